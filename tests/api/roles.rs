//! Every method of the protos and every HTTP route, by every role and a browser key, without a key and without TLS:
//! served or refused as the table says.

use std::collections::{BTreeMap, BTreeSet};

use baton_local_cluster::LocalNode;
use baton_model::access::{AccessRequirement, MethodAccess, Role};
use baton_wire::methods::{self, METHODS};
use prost_reflect::DescriptorPool;
use serde_json::Value;
use tests::caller::TestCaller;
use tests::curl::{CurlResponse, public_address};
use tests::raw::{call, empty};

use crate::harness::start_secured;

const REFUSALS: [&str; 3] = ["TLS_REQUIRED", "KEY_REQUIRED", "ROLE_REQUIRED"];

/// The path of each method that port 7400 serves, and whether it is a stream.
fn described() -> BTreeSet<(String, bool)> {
    let sets = [
        baton_wire::pb::FILE_DESCRIPTOR_SET,
        tonic_health::pb::FILE_DESCRIPTOR_SET,
        tonic_reflection::pb::v1::FILE_DESCRIPTOR_SET,
        tonic_reflection::pb::v1alpha::FILE_DESCRIPTOR_SET,
    ];
    let mut methods = BTreeSet::new();
    for pool in sets.map(|set| DescriptorPool::decode(set).unwrap()) {
        for service in pool.services().filter(|service| service.package_name() != "baton.peer.v1") {
            methods.extend(service.methods().map(|method| {
                (
                    format!("/{}/{}", service.full_name(), method.name()),
                    method.is_client_streaming() || method.is_server_streaming(),
                )
            }));
        }
    }
    methods
}

fn is_grpc(method: &MethodAccess) -> bool {
    method.path.contains(".v1")
}

#[test]
fn the_table_has_every_method_of_the_protos_and_no_other() {
    let listed: BTreeSet<_> = METHODS
        .iter()
        .filter(|method| is_grpc(method))
        .map(|method| (method.path.to_owned(), method.is_stream))
        .collect();
    assert_eq!(listed.symmetric_difference(&described()).collect::<Vec<_>>(), [] as [&(String, bool); 0]);
}

/// The table of roles in `docs/operations/security.md`.
fn role_table() -> String {
    let names = |is_listed: &dyn Fn(AccessRequirement) -> bool| {
        let mut services: BTreeMap<&str, Vec<String>> = BTreeMap::new();
        for method in METHODS.iter().filter(|method| is_listed(method.requirement)) {
            let grpc =
                method.path.rsplit_once('.').filter(|_| is_grpc(method)).and_then(|(_, end)| end.split_once('/'));
            let (service, name) = grpc.unwrap_or(("HTTP", method.path));
            let names = services.entry(service).or_default();
            let name = format!("`{name}`");
            // Reflection is served in two versions.
            if !names.contains(&name) {
                names.push(name);
            }
        }
        let lines: Vec<_> =
            services.iter().map(|(service, names)| format!("{service}: {}", names.join(", "))).collect();
        lines.join("<br>")
    };
    let mut rows = vec![
        "| Caller | Includes | May also call |\n|---|---|---|".to_owned(),
        format!("| no API key | | {} |", names(&|need| need == AccessRequirement::Nothing)),
        format!("| a browser key | | {} |", names(&|need| need == AccessRequirement::WriteKey)),
        format!(
            "| any other key, including `--metrics-only` | | {} |",
            names(&|need| need == AccessRequirement::AnyKey)
        ),
    ];
    rows.extend(Role::ALL.map(|role| {
        let included = Role::ALL.into_iter().filter(|other| *other != role && role.includes(*other));
        let included: Vec<_> = included.map(|other| format!("`{other}`")).collect();
        format!("| `{role}` | {} | {} |", included.join(", "), names(&|need| need.roles().contains(&role)))
    }));
    rows.join("\n")
}

#[test]
fn the_manual_has_the_role_table_of_the_code() {
    const BEGIN: &str = "<!-- Generated: BATON_GOLDEN=write cargo test -p tests --test api -- role_table -->\n\n";
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/operations/security.md");
    let page = std::fs::read_to_string(path).unwrap();
    let (before, rest) = page.split_once(BEGIN).unwrap();
    let (table, after) = rest.split_once("\n\n").unwrap();
    if std::env::var("BATON_GOLDEN").is_ok_and(|value| value == "write") {
        return std::fs::write(path, format!("{before}{BEGIN}{}\n\n{after}", role_table())).unwrap();
    }
    assert_eq!(table, role_table(), "the manual is out of date: run this test with BATON_GOLDEN=write");
}

#[tokio::test(flavor = "multi_thread")]
async fn each_role_has_exactly_its_listed_access() {
    use Role::{Admin, Approver, Author, Ingest, Operator, Privacy, Read};
    let (cluster, admin) = start_secured("telemetry.json = true\npublic.listen = '127.0.0.1:0'").await;
    let site: Value = admin.run("key create site --browser -o json").await.parse().unwrap();
    let site = TestCaller { key: site["secret"].as_str().map(str::to_owned), ..admin.clone() };
    admin.apply("{kind: Source, id: shop, webhook: {}, format: cloudevents}").await;
    let local = TestCaller { endpoint: admin.endpoint.replace("https", "http"), ..admin.clone() };
    // Each with the roles whose methods they may call, or why they may call none.
    let mut callers = vec![
        (TestCaller { key: None, ..local.clone() }, Err("KEY_REQUIRED")),
        (local.with_key("create local --role ingest").await, Ok(vec![Ingest])),
        (TestCaller { key: None, ..admin.clone() }, Err("KEY_REQUIRED")),
        (site, Err("ROLE_REQUIRED")),
        (admin.with_key("create prometheus --metrics-only").await, Ok(vec![])),
    ];
    let everything = vec![Admin, Ingest, Read, Author, Approver, Operator, Privacy, Role::Backup];
    let staff = [Author, Approver, Operator, Privacy, Role::Backup].map(|role| vec![role, Read]);
    for roles in [vec![Ingest], vec![Read]].into_iter().chain(staff).chain([everything]) {
        callers.push((admin.with_key(&format!("create as-{0} --role {0}", roles[0])).await, Ok(roles)));
    }
    for (caller, roles) in callers {
        let expected = |path: &str| match (methods::by_path(path).requirement, &roles) {
            (AccessRequirement::Nothing, _)
            | (AccessRequirement::AnyKey, Ok(_))
            | (AccessRequirement::WriteKey, Err("ROLE_REQUIRED")) => None,
            (_, Err(refusal)) => Some(*refusal),
            (need, Ok(roles)) => need.roles().iter().all(|role| !roles.contains(role)).then_some("ROLE_REQUIRED"),
        };
        let mut channel = caller.channel().await;
        let mut unary = Vec::new();
        for (path, is_stream) in described() {
            let answer = call(&mut channel, &path, &[], empty()).await;
            assert!(
                !["BROKEN", "Unimplemented", "KEY_UNKNOWN", "OUT_OF_TOUCH"].contains(&&*answer),
                "{path}: {answer}"
            );
            assert_eq!(REFUSALS.into_iter().find(|refusal| *refusal == answer), expected(&path), "{path} as {roles:?}");
            if path.starts_with("/baton.") && !is_stream {
                unary.push((path, answer));
            }
        }
        // One curl process requests every path in the braces, and prints the responses in order.
        let paths: Vec<_> = unary.iter().map(|(path, _)| path.as_str()).collect();
        let bodies = caller.post(&format!("{{{}}}", paths.join(",")), "").await.body;
        let mut replies = serde_json::Deserializer::from_str(&bodies).into_iter::<Value>();
        for (path, answer) in unary {
            let reply = replies.next().expect(&path).unwrap();
            let reason = REFUSALS.into_iter().find(|refusal| reply["details"][0]["reason"] == *refusal);
            assert_eq!((reason, reply.get("code").is_some()), (expected(&path), answer != "OK"), "{path}: {reply}");
        }
        // Links carry their own signature: `unsubscribe.rs`. So do providers and inboxes: `providers/`.
        let is_signed = |method: &MethodAccess| {
            ["{link}", "{provider}", "/inbox", "/sign-up/", "/images/"].iter().any(|it| method.path.contains(it))
        };
        for MethodAccess { path, .. } in METHODS.iter().filter(|method| !is_grpc(method) && !is_signed(method)) {
            let reply = visit(&caller, cluster.node(1), path).await;
            let status = expected(path).map_or(200, |refusal| if refusal == "ROLE_REQUIRED" { 403 } else { 401 });
            // A caller without a key cannot fill in `{key}`.
            let is_void = path.contains("{key}") && caller.key.is_none();
            assert!(reply.status == status || is_void, "{path} as {roles:?}: {reply:?}");
        }
    }
}

/// Requests an HTTP route on the listener that serves it.
async fn visit(caller: &TestCaller, node: &LocalNode, route: &str) -> CurlResponse {
    let (address, words) = match route {
        "/v1/{call}" => (public_address(node.log()), &["--json", r#"{"batch": []}"#][..]),
        "/in/{source}" => (public_address(node.log()), &["--json", "[]"][..]),
        "/v1/projects/{key}/settings" => (public_address(node.log()), &[][..]),
        "/openapi.json" => (node.grpc(), &[][..]),
        _ => (node.http(), &[][..]),
    };
    let path = route.replace("{call}", "batch").replace("{source}", "shop").replace("{page}", "customers");
    let path = path.replace("{key}", caller.key.as_deref().unwrap_or("none"));
    let (scheme, _) = caller.endpoint.split_once(':').unwrap();
    caller.curl(&format!("{scheme}://{address}{path}"), words).await
}

#[tokio::test(flavor = "multi_thread")]
async fn ingest_role_sees_leaders_but_no_customers() {
    let (cluster, admin) = start_secured("").await;
    let shop = admin.with_key("create shop --role ingest").await;
    shop.run("event send grace --trait timezone=Nowhere/Land").await;
    assert!(admin.run("cluster status -o json").await.contains("grace"));
    let routes = shop.run("cluster status -o json").await;
    assert!(routes.contains("\"leader\": 1") && !routes.contains("grace"), "{routes}");
    let backup = format!("backup {}", cluster.directory().join("backups").display());
    let staff = admin.with_key("create staff --role ingest,author,approver,operator").await;
    assert!(staff.try_run(&backup).await.unwrap_err().contains("requires the role backup"));
    admin.run(&backup).await;
}

//! What a cluster with default settings gives its operator: a context, a login link, a join token and a CA file.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Stdio;

use baton_local_cluster::{LocalCluster, ReservedPort};
use serde_json::Value;
use tests::caller::TestCaller;
use tests::curl::curl;
use tokio::process::{Child, Command};

use crate::harness::{baton, eventually, start_secured_and_gated};

/// Runs a command with nothing but the context that the first start has saved.
async fn with_context(cluster: &LocalCluster, words: &str) -> Option<String> {
    let mut command = Command::new(baton());
    command.args(words.split(' ')).env_clear().env("BATON_CONTEXTS", cluster.node(1).home().join("contexts.toml"));
    let output = command.output().await.unwrap();
    output.status.success().then(|| String::from_utf8(output.stdout).unwrap().trim().to_owned())
}

async fn token(admin: &TestCaller, options: &str) -> String {
    let shown: Value = admin.run(&format!("cluster token{options} -o json")).await.parse().unwrap();
    shown["join_token"].as_str().unwrap().to_owned()
}

/// Starts a node that knows only its own ports and a token. It logs to the file `log`.
fn join(directory: &Path, token: &str) -> Child {
    let mut command = Command::new(baton());
    command.arg("serve").current_dir(directory).env("BATON__CLUSTER__JOIN_TOKEN", token);
    command.envs(["GRPC", "PEER", "HTTP"].map(|port| (format!("BATON__NODE__{port}"), "127.0.0.1:0")));
    let log = fs::File::create(directory.join("log")).unwrap();
    command.stdout(Stdio::from(log.try_clone().unwrap())).stderr(log).kill_on_drop(true).spawn().unwrap()
}

/// Waits until a joining node logs `expected`.
async fn join_until(token: &str, expected: &str) {
    let directory = tempfile::tempdir().unwrap();
    let mut node = join(directory.path(), token);
    let log = || fs::read_to_string(directory.path().join("log")).unwrap();
    eventually(expected, async || log().contains(expected).then_some(())).await;
    node.kill().await.unwrap();
    assert!(!log().contains(token.split(':').nth(2).unwrap_or(token)), "{}", log());
}

#[tokio::test(flavor = "multi_thread")]
async fn the_first_start_saves_an_admin_context_and_logs_no_secret() {
    let (cluster, _) = start_secured_and_gated("telemetry.filter = 'info,baton=trace'").await;
    let keys = eventually("the context works", async || with_context(&cluster, "key list").await).await;
    assert!(keys.contains("first-admin"), "{keys}");
    let home = cluster.node(1).home();
    for (file, mode) in [("contexts.toml", 0o600), ("data/node.json", 0o600), ("data", 0o700)] {
        assert_eq!(fs::metadata(home.join(file)).unwrap().permissions().mode() & 0o777, mode, "{file}");
    }
    let contexts: toml::Table = fs::read_to_string(home.join("contexts.toml")).unwrap().parse().unwrap();
    let log = fs::read_to_string(cluster.node(1).log()).unwrap();
    for secret in [contexts["contexts"]["local"]["key"].as_str().unwrap(), "PRIVATE KEY", "login?link", "baton-join:"] {
        assert!(!log.contains(secret), "{secret}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_login_link_works_once_and_with_the_roles_of_its_key() {
    let (_cluster, admin) = start_secured_and_gated("").await;
    let analyst = admin.with_key("create analyst --role read").await;
    let (link, other) = tokio::join!(analyst.run("console"), analyst.run("console"));
    assert_ne!(link, other);
    let (console, sealed) = link.split_once("/login?link=").unwrap();
    for _ in 0..2 {
        assert_eq!(curl(&[&link], b"").await.status, 200, "a preview does not use the link up");
    }
    let log_in = async || curl(&[&format!("{console}/login"), "--data", &format!("link={sealed}")], b"").await;
    let mut replies = futures::future::join_all((0..6).map(|_| log_in())).await;
    replies.retain(|reply| reply.header("set-cookie").is_some());
    let [first] = &replies[..] else { panic!("{replies:?}") };
    let cookie = first.header("set-cookie").unwrap().split(';').next().unwrap();
    let page = curl(&[&format!("{console}/customers"), "--cookie", cookie], b"").await;
    assert!(page.status == 200 && page.body.contains("analyst"), "{page:?}");
    let second = log_in().await;
    assert_eq!((second.status, second.header("set-cookie")), (401, None));
    // Neither kind of sealed text stands for the other.
    let (name, session) = cookie.split_once('=').unwrap();
    assert_eq!(curl(&[&format!("{console}/login?link={session}")], b"").await.status, 401);
    let fresh = admin.run("console").await;
    let as_cookie = format!("{name}={}", fresh.split_once("link=").unwrap().1);
    assert_eq!(curl(&[&format!("{console}/customers"), "--cookie", &as_cookie], b"").await.status, 401);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_joins_with_a_token_alone_unless_that_was_replaced_or_has_expired() {
    let (_cluster, admin) = start_secured_and_gated("").await;
    let replaced = token(&admin, "").await;
    let brief = token(&admin, " --renew --for 1s").await;
    join_until(&replaced, "does not match this cluster").await;
    eventually("the token expires", async || admin.try_run("cluster token").await.err()).await;
    join_until(&brief, "cluster.join_token: expired at").await;

    let current = token(&admin, " --renew").await;
    join_until(current.split(':').nth(2).unwrap(), "cluster.id is missing").await;
    let directory = tempfile::tempdir().unwrap();
    let _node = join(directory.path(), &current);
    let socket = TestCaller::new(format!("unix:{}/data/admin.sock", directory.path().display()));
    eventually("the new node forwards a call", async || socket.try_run("key list").await.ok()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_joining_node_does_not_trust_another_cluster_at_its_seed() {
    let ((ours, admin), (theirs, _)) = tokio::join!(start_secured_and_gated(""), start_secured_and_gated(""));
    let [seed, impostor] = [&ours, &theirs].map(|cluster| cluster.node(1).peer().to_string());
    join_until(&token(&admin, "").await.replace(&seed, &impostor), "not signed by a trusted CA").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_secured_cluster_stays_secured_with_the_setting_that_opens_one() {
    let (mut cluster, admin) = start_secured_and_gated("").await;
    let file = cluster.directory().join("node-1.toml");
    let opened = fs::read_to_string(&file).unwrap().replace("insecure_plaintext = false", "insecure_plaintext = true");
    assert!(opened.contains("insecure_plaintext = true"));
    fs::write(file, opened).unwrap();
    cluster.node_mut(1).restart().await.unwrap();
    eventually("the node serves", async || admin.try_run("list").await.ok()).await;
    let stranger = TestCaller::new(admin.endpoint.replace("https", "http"));
    assert!(stranger.try_run("list").await.unwrap_err().contains("KEY_REQUIRED"));
}

#[tokio::test(flavor = "multi_thread")]
async fn after_a_restore_a_service_connects_with_its_old_key_and_ca_file() {
    let (old, old_admin) = start_secured_and_gated("").await;
    old_admin.apply("{kind: Segment, id: all, rule: customer.id != ''}").await;
    let service = old_admin.with_key("create shop --role ingest").await;
    let backups = old.directory().join("backups");
    old_admin.run(&format!("backup {}", backups.display())).await;

    let (_new, admin) = start_secured_and_gated("").await;
    let service = TestCaller { endpoint: admin.endpoint.clone(), ..service };
    assert!(service.try_run("event send ada Seen").await.unwrap_err().contains("not signed by a trusted CA"));
    admin.run(&format!("restore {}", backups.display())).await;
    // The operator's CA file works too, and curl builds its chains with another library.
    admin.release().await;
    service.run("event send ada Seen").await;
    for caller in [service, admin] {
        assert_eq!(caller.post("/baton.admin.v1.ClusterService/GetCluster", "{}").await.status, 200);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_script_can_wait_for_the_health_of_the_node_that_it_has_just_started() {
    let directory = tempfile::tempdir().unwrap();
    let command = |words: &[&str]| {
        let mut command = Command::new(baton());
        command.args(words).current_dir(&directory).env_clear().env("HOME", directory.path()).kill_on_drop(true);
        command
    };
    let port = ReservedPort::reserve().unwrap();
    let mut serve = command(&["serve", "--init"]);
    serve.env("BATON__NODE__GRPC", port.address().to_string()).env("BATON__CLUSTER__SHARD_COUNT", "1");
    serve.envs(["PEER", "HTTP"].map(|port| (format!("BATON__NODE__{port}"), "127.0.0.1:0")));
    let _node = serve.stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
    let endpoint = format!("https://{}", port.address());
    let health = command(&["cluster", "health", "--wait=1m", "--endpoint", &endpoint]).output().await.unwrap();
    assert!(health.status.success(), "{health:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_later_start_saves_the_context_if_the_cluster_has_no_key() {
    let (mut cluster, admin) = start_secured_and_gated("").await;
    for key in ["first-admin", "admin"] {
        admin.run(&format!("key revoke {key}")).await;
    }
    cluster.node_mut(1).restart().await.unwrap();
    eventually("the context works", async || with_context(&cluster, "key list").await).await;
}

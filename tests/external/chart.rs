//! The Helm chart, rendered with the values of `docs/operations/kubernetes.md`.

mod image;
mod pods;
pub(crate) mod scaling;

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::time::Duration;

use base64::prelude::{BASE64_STANDARD, Engine};
use baton_local_cluster::get;
use serde_json::{Value, json};
use tests::caller::TestCaller;
use tests::curl::CurlResponse;
use tests::page;
use tests::waiting::eventually;
use tokio::process::Child;
use tokio::time::sleep;

use self::image::ContainerImage;
use self::pods::{HelmRelease, NAMESPACE, address, items, text};
use crate::shell::{require, run, try_run};
use crate::{Skipped, libraries};

const CHART: &str = r#""$SOURCES/cluster/helm/baton" --values values.yaml"#;

/// Adds what the manual's values leave out.
const EVERYTHING: &str = "--set serviceMonitor.enabled=true,backup.location=/backups,backup.existingClaim=backups \
                          --set keys.old-shop.existingSecret=rotating,keys.old-shop.roles={read}";

/// What platforms and parent charts commonly set.
const PLATFORM: &str = "--set enabled=true,podLabels.team=growth,serviceAccountName=mailer,userId=auto \
    --set 'archive.location=s3://shop/archive,archive.recipients={age1a,age1b},archive.envSecret=bucket' \
    --set 'env[0].name=TMPDIR,env[0].value=/scratch' \
    --set 'extraVolumes[0].name=bundle,extraVolumes[0].configMap.name=roots' \
    --set 'extraVolumeMounts[0].name=bundle,extraVolumeMounts[0].mountPath=/bundle' \
    --set 'affinity.podAntiAffinity.requiredDuringSchedulingIgnoredDuringExecution[0].topologyKey=rack'";

/// The two secrets of a key that is being rotated.
const NEW: &str = "baton_new00000000000000000000000000000";
const OLD: &str = "baton_old00000000000000000000000000000";

pub(crate) async fn it_is_valid() -> Result<String, Skipped> {
    let temporary = tempfile::tempdir().unwrap();
    let directory = temporary.path();
    let release = render(temporary.path()).await?;
    libraries::for_python(directory).await?;
    for (version, values) in [("1.27", ""), ("1.36", EVERYTHING), ("1.36", PLATFORM)] {
        let commands = format!(
            "helm lint --strict {CHART} {values}
            helm template baton {CHART} {values} --kube-version {version} > all.yaml
            venv/bin/kubernetes-validate --strict --kubernetes-version {version} all.yaml"
        );
        assert!(run(directory, &commands).await.contains("passed for resource statefulset/baton"));
    }
    let customised = fs::read_to_string(directory.join("all.yaml")).unwrap();
    for value in ["growth", "mailer", "roots", "/bundle", "rack", "s3://shop/archive", "[age1a,age1b]"] {
        assert!(customised.contains(&format!("\"{value}\"")), "{value}");
    }
    assert!(!customised.contains("runAsUser"));
    let copies = if run(directory, "helm version --short").await.starts_with("v3") { 2 } else { 1 };
    assert!(customised.matches("TMPDIR").count() == copies && customised.contains("/scratch"), "{customised}");
    upgrades_need_ready_pods(directory).await;
    scaling::hooks_follow_the_replicas(directory).await;
    assert_eq!(
        node(&release)["spec"]["containers"][0]["lifecycle"]["preStop"]["exec"]["command"],
        json!(["sleep", "15"])
    );
    assert_eq!(
        release.object("CronJob", "baton-backup")["spec"]["jobTemplate"]["spec"]["activeDeadlineSeconds"],
        82_800
    );
    for mistake in [
        "replica=5",
        "replicas=2",
        "keys.shop.roles={root}",
        "backup.location=/backups",
        "generateSecrets=false",
        "backup.location=s3://shop/backups",
        "archive.location=s3://shop/archive",
    ] {
        try_run(directory, &format!("helm template baton {CHART} --set {mistake}")).await.expect_err(mistake);
    }
    for pod in [node(&release), backup(&release)].map(|template| &template["spec"]) {
        let outer = &pod["securityContext"];
        let inner = &pod["containers"][0]["securityContext"];
        assert!(outer["runAsNonRoot"] == true && outer["seccompProfile"]["type"] == "RuntimeDefault", "{outer}");
        assert!(inner["allowPrivilegeEscalation"] == false && inner["capabilities"] == json!({"drop": ["ALL"]}));
    }
    let spec = |kind, name| &release.object(kind, name)["spec"];
    let mut spread = items(&node(&release)["spec"]["topologySpreadConstraints"]);
    let zones = spread.find(|by| by["topologyKey"] == "topology.kubernetes.io/zone").unwrap();
    let mut spread = items(&node(&release)["spec"]["topologySpreadConstraints"]);
    let hosts = spread.find(|by| by["topologyKey"] == "kubernetes.io/hostname").unwrap();
    assert!(hosts["whenUnsatisfiable"] == "DoNotSchedule" && hosts["maxSkew"] == 1, "{hosts}");
    let peers = &spec("NetworkPolicy", "baton")["ingress"][0];
    assert_eq!(peers["ports"], json!([{"port": 7401}]));
    for selector in [
        &spec("Service", "baton")["selector"],
        &spec("Service", "baton-public")["selector"],
        &spec("PodDisruptionBudget", "baton")["selector"]["matchLabels"],
        &peers["from"][0]["podSelector"]["matchLabels"],
        &zones["labelSelector"]["matchLabels"],
        &hosts["labelSelector"]["matchLabels"],
    ] {
        assert!(selects(selector, node(&release)) && !selects(selector, backup(&release)), "{selector}");
    }
    let scraped = &spec("ServiceMonitor", "baton")["selector"]["matchLabels"];
    assert_eq!(release.objects.iter().filter(|object| selects(scraped, object)).count(), 1);
    Ok(format!("{} objects", release.objects.len()))
}

pub(crate) async fn it_runs_a_secured_cluster() -> Result<String, Skipped> {
    let directory = tempfile::tempdir().unwrap();
    require(directory.path(), "unshare --map-root-user --mount true").await?;
    let release = render(directory.path()).await?;
    let mut pods = [0, 1, 2].map(|ordinal| start(&release, ordinal));
    let first = until_healthy(&release).await;
    keys_work(&release).await;

    // The pod that initialises a cluster loses its volume while the others are down. It must wait for them.
    for pod in &mut pods {
        pod.kill().await.unwrap();
    }
    fs::remove_dir_all(release.root(0)).unwrap();
    pods[0] = start(&release, 0);
    let readiness = async || get((address(0), 7402).into(), "/readyz").await.ok();
    eventually("the pod has started", readiness).await;
    sleep(Duration::from_secs(3)).await;
    assert!(readiness().await.unwrap().body.contains("no_cluster"));
    pods[1] = start(&release, 1);
    pods[2] = start(&release, 2);
    assert_eq!(until_healthy(&release).await, first);

    // Without another node, every quorum needs the new one.
    pods[2].kill().await.unwrap();
    let ada = eventually("ada can be read", async || socket(&release).try_run("customer get ada").await.ok()).await;
    assert!(ada.contains("Lovelace"), "{ada}");
    pods[2] = start(&release, 2);
    until_healthy(&release).await;
    assert!(release.command(backup(&release), 3).status().await.unwrap().success());
    socket(&release).run(&format!("backup verify {}/backups", release.root(3).display())).await;

    // With the same id, the backups of an empty cluster would displace those of the lost one.
    for (ordinal, pod) in (0..).zip(&mut pods) {
        pod.kill().await.unwrap();
        fs::remove_dir_all(release.root(ordinal)).unwrap();
    }
    let _pods = [0, 1, 2].map(|ordinal| start(&release, ordinal));
    assert_ne!(until_healthy(&release).await, first);
    Ok("it kept its data after a volume was replaced".to_owned())
}

pub(crate) async fn it_runs_in_the_image() -> Result<String, Skipped> {
    let directory = tempfile::tempdir().unwrap();
    let mut release = render(directory.path()).await?;
    release.image = Some(ContainerImage::build(directory.path()).await?);
    let _pods = [0, 1, 2].map(|ordinal| start(&release, ordinal));
    until_healthy(&release).await;
    keys_work(&release).await;
    scaling::scale(&mut release, 4, 3).await.unwrap();
    assert!(release.command(backup(&release), 3).status().await.unwrap().success());
    socket(&release).run(&format!("backup verify {}/backups", release.root(3).display())).await;
    assert_eq!(fs::metadata(release.root(0).join("var/lib/baton/node.json")).unwrap().uid(), 10_001);
    Ok("three pods and both jobs ran as user 10001 on a read-only root".to_owned())
}

/// Renders an upgrade with a copy of the chart that looks up Kubernetes objects by their names in `existing`.
async fn try_upgrade(directory: &Path, existing: &Value, values: &str) -> Result<Vec<Value>, String> {
    fs::write(directory.join("objects.json"), json!({"global": existing}).to_string()).unwrap();
    let commands = format!(
        r#"rm -rf copy; cp -r "$SOURCES/cluster/helm/baton" copy
        sed -i -E 's/lookup .*Release.Namespace (\S+|\([^)]*\))( \||$| \}})/default (dict) (get $.Values.global \1)\2/' \
            copy/templates/upgradecheck.yaml copy/templates/_definitions.tpl
        helm template baton copy --is-upgrade --namespace {NAMESPACE} -f values.yaml -f objects.json {EVERYTHING} \
            --set {values} > upgrade.yaml"#
    );
    try_run(directory, &commands).await?;
    Ok(parse(&fs::read_to_string(directory.join("upgrade.yaml")).unwrap()))
}

async fn upgrades_need_ready_pods(directory: &Path) {
    let pod = |status: &str| json!({"status": {"conditions": [{"type": "Ready", "status": status}]}});
    let mut terminating = pod("True");
    terminating["metadata"] = json!({"deletionTimestamp": "2026-01-01T00:00:00Z"});
    for (last, values, is_allowed) in [
        (pod("True"), "replicas=5", true),
        (pod("False"), "replicas=4", false),
        (terminating, "replicas=4", false),
        (json!({}), "replicas=4", false),
        (pod("False"), "replicas=3", true),
        (pod("False"), "replicas=4,repairRevision=1", true),
        (pod("False"), "replicas=4,repairRevision=2", false),
    ] {
        let existing = json!({"baton": {"spec": {"replicas": 4}},
            "baton-0": pod("True"), "baton-1": pod("True"), "baton-2": pod("True"), "baton-3": last});
        match try_upgrade(directory, &existing, values).await {
            Ok(_) => assert!(is_allowed, "{values}: {last}"),
            Err(error) => assert!(!is_allowed && error.contains("pod baton-3 is not ready"), "{values}: {error}"),
        }
    }
}

async fn keys_work(release: &HelmRelease) {
    socket(release).apply("{kind: Topic, id: news, default: subscribed}").await;
    let key = |secret: &str| release.secret(secret).remove("key").unwrap();
    let shop = key("baton-key-shop");
    let ada = r#"{"userId": "ada", "traits": {"last_name": "Lovelace"}}"#;
    let public = format!("https://baton-public.{NAMESPACE}.svc:7403/v1/identify");
    assert_eq!(call(release, &public, Some(&shop), &["--json", ada]).await.status, 200);
    let admin = key("baton-key-admin");
    for (scheme, key, is_served) in [
        ("https", Some(admin.as_str()), true),
        ("https", Some(NEW), true),
        ("https", Some(OLD), true),
        ("https", Some(shop.as_str()), false),
        ("https", None, false),
        ("http", Some(admin.as_str()), true),
        ("http", None, false),
    ] {
        let url = format!("{scheme}://localhost:7400/baton.v1.CustomerService/Get");
        let reply = call(release, &url, key, &["--json", r#"{"customer_id": "ada"}"#]).await;
        assert_eq!(reply.body.contains("Lovelace"), is_served, "{scheme} {key:?}: {}", reply.body);
    }
    let scrape = &release.object("ServiceMonitor", "baton")["spec"]["endpoints"][0];
    let url = format!("https://{}:7402/metrics", text(&scrape["tlsConfig"]["serverName"]));
    let metrics = key(text(&scrape["authorization"]["credentials"]["name"]));
    assert!(call(release, &url, Some(&metrics), &[]).await.body.contains("baton_ready"));
    assert!(socket(release).run("key list").await.contains("config:old-shop"));
    assert!(socket(release).try_run("key revoke config:shop").await.unwrap_err().contains("configuration"));
}

/// Renders the chart, and adds the Secrets that its values name.
async fn render(directory: &Path) -> Result<HelmRelease, Skipped> {
    require(directory, "helm version").await?;
    let manual = page::read("docs/operations/kubernetes.md");
    let (_, values) = page::blocks(&manual).into_iter().find(|(language, _)| *language == "yaml").unwrap();
    fs::write(directory.join("values.yaml"), values).unwrap();
    let rendered = run(directory, &format!("helm template baton {CHART} {EVERYTHING} --namespace {NAMESPACE}")).await;
    let mut objects = parse(&rendered);
    let [password, new, old] = ["password", NEW, OLD].map(|secret| BASE64_STANDARD.encode(secret));
    objects.push(json!({"kind": "Secret", "metadata": {"name": "providers"}, "data": {"relay-password": password}}));
    objects.push(json!({"kind": "Secret", "metadata": {"name": "rotating"}, "data": {"key": new, "previous": old}}));
    Ok(HelmRelease { directory: directory.to_owned(), objects, image: None })
}

fn parse(rendered: &str) -> Vec<Value> {
    rendered.split("\n---\n").map(|one| serde_saphyr::from_str(one).unwrap()).collect()
}

fn node(release: &HelmRelease) -> &Value {
    &release.object("StatefulSet", "baton")["spec"]["template"]
}

fn backup(release: &HelmRelease) -> &Value {
    &release.object("CronJob", "baton-backup")["spec"]["jobTemplate"]["spec"]["template"]
}

fn selects(selector: &Value, object: &Value) -> bool {
    selector.as_object().unwrap().iter().all(|(label, value)| object["metadata"]["labels"][label] == *value)
}

fn start(release: &HelmRelease, ordinal: u8) -> Child {
    release.command(node(release), ordinal).env("BATON__TELEMETRY__FILTER", "error,openraft=off").spawn().unwrap()
}

/// Calls the first pod from inside.
fn socket(release: &HelmRelease) -> TestCaller {
    TestCaller::new(format!("unix:{}/var/lib/baton/admin.sock", release.root(0).display()))
}

/// Calls the first pod under the name in the URL, which its certificate must have.
async fn call(release: &HelmRelease, url: &str, key: Option<&str>, args: &[&str]) -> CurlResponse {
    let authority = Some(release.root(0).join("etc/baton/tls/ca.crt"));
    let key = key.map(str::to_owned);
    let route = ["--noproxy", "*", "--connect-to", &format!("::{}:", address(0))];
    TestCaller { ca_certificate: authority, key, ..TestCaller::default() }.curl(url, &[&route, args].concat()).await
}

/// Returns the cluster's id.
async fn until_healthy(release: &HelmRelease) -> String {
    let health = socket(release).run("cluster health --wait=3m").await;
    assert!(health.contains("3 nodes are ready") && !health.contains("unsecured"), "{health}");
    let status: Value = socket(release).run("cluster status -o json").await.parse().unwrap();
    text(&status["id"]).to_owned()
}

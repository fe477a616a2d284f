//! Tests the lifecycle of API keys and certificates on a secured node, and the CLI contexts that store them.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::time::Duration;

use baton_net::CertificateAuthority;
use serde_json::Value;
use tests::caller::TestCaller;
use tokio::process::Command;
use tokio::time::timeout;

use crate::harness::NodeProcess;
use crate::harness::{TestEventStream, baton, eventually, get, start_secured, start_with_certificate_files};

const WAIT_MAX: Duration = Duration::from_secs(30);

#[tokio::test(flavor = "multi_thread")]
async fn a_key_is_rotated_expires_and_is_revoked_with_its_streams() {
    let (_cluster, admin) = start_secured("").await;
    let first = admin.with_key("create shop --role ingest").await;
    let brief = admin.with_key("create brief --role read --for 1s").await;
    let was_used = async || {
        let keys: Value = serde_json::from_str(&admin.run("key list -o json").await).unwrap();
        keys["keys"].as_array().unwrap().iter().any(|key| key["name"] == "shop" && key["last_use_time"].is_string())
    };
    assert!(!was_used().await);
    let mut busy = TestEventStream::open(&first).await.unwrap();
    let second = admin.with_key("rotate shop").await;
    assert!(was_used().await);
    let mut idle = TestEventStream::open(&second).await.unwrap();
    first.run("event send ada --trait plan=pro").await;
    busy.send().await.unwrap();

    admin.run("key revoke shop").await;
    tokio::time::sleep(Duration::from_secs(1)).await;
    // On a busy machine, the node may be unsure whether its list of keys is current.
    let is_refusal = |reason: String| reason == "KEY_UNKNOWN" || reason == "OUT_OF_TOUCH";
    assert!(busy.send().await.is_err_and(is_refusal));
    assert!(timeout(WAIT_MAX, idle.receive()).await.unwrap().is_err_and(is_refusal));
    assert!(second.try_run("cluster status").await.unwrap_err().contains("KEY_UNKNOWN"));
    assert!(brief.try_run("list").await.unwrap_err().contains("KEY_EXPIRED"));
}

#[tokio::test(flavor = "multi_thread")]
async fn records_name_the_key_and_nothing_keeps_its_secret() {
    let (mut cluster, admin) = start_with_certificate_files("telemetry.filter = 'info,baton=trace'").await;
    let desk = admin.with_key("create desk --role ingest,approver").await;
    desk.run("event send grace --trait plan=pro").await;
    desk.run("customer pause grace --reason holiday").await;
    assert!(desk.run("customer timeline grace -o json").await.contains("ada (key desk)"));
    admin.run("key revoke admin").await;

    cluster.node_mut(1).restart().await.unwrap();
    cluster.wait_until_ready(WAIT_MAX).await.unwrap();
    let data = cluster.node(1).home().join("data");
    assert_eq!(fs::metadata(data.join("admin.sock")).unwrap().permissions().mode() & 0o777, 0o600);
    let key = TestCaller::new(cluster.node(1).socket()).with_key("create spare --role admin").await.key;
    assert!(admin.try_run("list").await.unwrap_err().contains("KEY_UNKNOWN"));
    let audit = TestCaller { key, ..admin }.run("cluster audit").await;
    assert!(
        ["ada (key admin)", "ada (socket)", "key desk: [ingest, approver]"].iter().all(|part| audit.contains(part)),
        "{audit}"
    );
    let found =
        Command::new("grep").args(["-rlF", &desk.key.unwrap()]).arg(cluster.directory()).output().await.unwrap();
    assert_eq!(String::from_utf8_lossy(&found.stdout), "");

    let file = cluster.directory().join("node-1.toml");
    let mut settings: toml::Table = fs::read_to_string(&file).unwrap().parse().unwrap();
    settings.remove("tls");
    fs::write(file, settings.to_string()).unwrap();
    cluster.node_mut(1).restart().await.unwrap();
    eventually("it ends", async || (!cluster.node_mut(1).is_running()).then_some(())).await;
    assert!(cluster.node(1).log_tail().contains("the cluster is secured, but this node has no certificate"));
}

#[tokio::test(flavor = "multi_thread")]
async fn context_credentials_apply_only_to_their_cluster() {
    let (cluster, admin) = start_with_certificate_files("").await;
    let home = cluster.directory();
    let key = admin.key.unwrap();
    fs::write(home.join("admin.key"), format!("\u{feff}{key}\r\n")).unwrap();
    let say = async |words: &str| {
        let output = Command::new(baton())
            .args(words.split(' '))
            .env_clear()
            .env("HOME", home)
            .current_dir(home)
            .output()
            .await
            .unwrap();
        String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
    };
    let endpoint = admin.endpoint;
    let other = cluster.node(1).grpc();
    for (words, expected) in [
        (format!("context add production --endpoint {endpoint} --ca certs/ca.pem --key-file admin.key"), "production"),
        (format!("context add guest --endpoint {endpoint} --ca certs/ca.pem"), "guest"),
        ("cluster health".to_owned(), "healthy"),
        (format!("cluster health --endpoint {other} --ca certs/ca.pem"), "KEY_REQUIRED"),
        (format!("cluster health --endpoint {other} --key-file admin.key"), "not signed by a trusted CA"),
        ("context use staging".to_owned(), "there is no context `staging`"),
        ("context use guest -o json".to_owned(), "\"current\": \"guest\""),
        ("cluster health".to_owned(), "KEY_REQUIRED"),
        ("cluster health --use-context production".to_owned(), "healthy"),
        ("context list -o json".to_owned(), "\"has_key\": true"),
        ("cert ca".to_owned(), "already contains a CA"),
        ("cert node node-1:7401".to_owned(), "without a port"),
    ] {
        let printed = say(&words).await;
        assert!(printed.contains(expected) && !printed.contains(&key), "baton {words}: {printed}");
    }
    for secret in [".config/baton/contexts.toml", "certs/ca.key", "certs/node-1.key"] {
        assert_eq!(fs::metadata(home.join(secret)).unwrap().permissions().mode() & 0o777, 0o600, "{secret}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn node_is_unready_while_its_certificate_is_expired() {
    let (mut cluster, admin) = start_with_certificate_files("").await;
    let renew = format!("cert node node-1 127.0.0.1 --dir {}", cluster.directory().join("certs").display());
    admin.run(&format!("{renew} --for 5s")).await;
    let says_so =
        async || get(cluster.node(1).http(), "/readyz").await.unwrap().body.contains("expired at").then_some(());
    eventually("it is not ready", says_so).await;
    admin.run(&format!("{renew} --for 2d")).await;
    cluster.wait_until_ready(WAIT_MAX).await.unwrap();
    let health = admin.run("cluster health").await;
    assert!(health.contains("renew it"), "a certificate that expires soon is only a warning: {health}");
    fs::write(cluster.directory().join("certs/node-1.key"), "not a key").unwrap();
    let warns = async || admin.run("cluster health").await.contains("would not start again").then_some(());
    eventually("health says that the renewal has failed", warns).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn health_warns_while_the_certificate_lacks_the_advertised_name() {
    let (cluster, admin) = start_with_certificate_files("node.advertise_grpc = 'baton.invalid:7400'").await;
    let warns = async || admin.run("cluster health").await.contains("does not name `baton.invalid`");
    eventually("health warns", async || warns().await.then_some(())).await;
    let certificates = cluster.directory().join("certs");
    admin.run(&format!("cert node node-1 127.0.0.1 baton.invalid --dir {}", certificates.display())).await;
    eventually("the warning has gone", async || (!warns().await).then_some(())).await;
}

#[tokio::test]
async fn a_configured_admin_key_counts_when_a_cluster_is_secured() {
    let secret = format!("baton_{:032}", 7);
    let node = NodeProcess::start_with(&format!("[keys.root]\nroles = ['admin']\nsecret = '{secret}'\n")).await;
    let admin = TestCaller { key: Some(secret), ..TestCaller::new(node.endpoint().to_owned()) };
    let refused = admin.try_run("cluster secure").await.unwrap_err();
    assert!(refused.contains("has no certificate") && !refused.contains("no admin API key"), "{refused}");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_expired_ca_makes_the_cluster_unhealthy() {
    let (cluster, _) = start_with_certificate_files("").await;
    let now = tests::waiting::now();
    let day = jiff::SignedDuration::from_hours(24);
    let ca = CertificateAuthority::create(now - day * 2, day).unwrap();
    let hosts = ["localhost", "127.0.0.1"].map(str::to_owned);
    let node = CertificateAuthority::from_key(&ca.key).unwrap().issue(&hosts, now, day * 365).unwrap();
    for (name, content) in [("ca.pem", ca.certificate), ("node-1.pem", node.certificate), ("node-1.key", node.key)] {
        fs::write(cluster.ca_certificate().unwrap().with_file_name(name), content).unwrap();
    }
    let operator = TestCaller::new(cluster.node(1).socket());
    eventually("health names the CA", async || {
        operator.try_run("cluster health").await.err().filter(|output| output.contains("the CA in `tls.ca` expired"))
    })
    .await;
}

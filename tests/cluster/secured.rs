//! Tests clusters with mutual TLS and API keys: peer authentication, rotation under load, and securing a running
//! cluster.

use std::fs;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use baton_local_cluster::{ElectionTimeouts, LocalCluster, LocalClusterConfig};
use baton_model::ids::NodeId;
use baton_net::{CertificateFiles, CertificateRequest, Dialer, NodeCertificates, PeerTls, TrustedCas};
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::event_result::Result as EventResult;
use baton_wire::pb::v1::event_service_client::EventServiceClient;
use jiff::SignedDuration;
use serde_json::{Value, json};
use tests::binary::baton;
use tests::caller::TestCaller;
use tests::events::identify;
use tests::raw::{call, empty};
use tests::securing::secure_under_load;
use tests::waiting::eventually;
use tokio::sync::watch;
use tokio::time::sleep;
use tonic::transport::Endpoint;

use crate::fixture::{READY_MAX, lock_cluster_tests};

const JOIN: &str = "/baton.peer.v1.PeerService/Join";
const VOTE: &str = "/baton.peer.v1.PeerService/Raft";
const READ: &str = "/baton.v1.DefinitionService/List";

/// Three nodes that run, and so many that join later.
async fn cluster(secured: bool, later: usize) -> LocalCluster {
    let config = LocalClusterConfig {
        secured,
        certificate_files: true,
        late_nodes: later,
        shard_count: 3,
        elections: Some(ElectionTimeouts::RELAXED),
        ..LocalClusterConfig::temporary(baton(), 3 + later)
    };
    LocalCluster::start(config).await.unwrap()
}

async fn cert(directory: &Path, words: &str) {
    TestCaller::default().run(&format!("cert {words} --dir {}", directory.display())).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn cluster_is_secured_under_load_and_never_starts_unsecured_again() {
    let _turn = lock_cluster_tests().await;
    let mut cluster = cluster(false, 0).await;
    println!("{} events were taken", secure_under_load(&mut cluster).await);
    for node in cluster.nodes() {
        let says_so = async || {
            fs::read_to_string(node.home().join("data/node.json")).unwrap().contains("\"closed\": true").then_some(())
        };
        eventually("the disk says that it is closed", says_so).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn only_nodes_with_their_own_certificate_join_read_and_vote() {
    let _turn = lock_cluster_tests().await;
    let mut cluster = cluster(true, 1).await;
    let ours = cluster.directory().join("certs");
    let theirs = cluster.directory().join("foreign");
    let port = cluster.node(1).peer().to_string();
    let id = cluster.cluster_id().unwrap().to_owned();
    cert(&theirs, "ca").await;
    let both = [&ours, &theirs].map(|directory| fs::read_to_string(directory.join("ca.pem")).unwrap()).concat();
    fs::write(theirs.join("ca.pem"), both).unwrap();
    let bearer = async |directory: &Path, words: &str| {
        cert(directory, &format!("node bearer {words}")).await;
        let [certificate, key, authority] = ["bearer.pem", "bearer.key", "ca.pem"].map(|file| directory.join(file));
        let certificates =
            NodeCertificates::load(CertificateFiles { certificate, key, ca: authority, host: None }).unwrap();
        Dialer::Peer(PeerTls { certificates, is_required: Arc::new(true.into()) }, port.clone())
    };
    let ask = async |dialer: &Dialer, node: &str, path: &str| {
        let mut channel = dialer.clone().lazy(&Endpoint::from_shared(format!("http://{port}")).unwrap(), READY_MAX);
        call(&mut channel, path, &[("baton-cluster", &id), ("baton-node", node)], empty()).await
    };
    let expired = bearer(&ours, "127.0.0.1 --for 4s").await;
    let expiring = sleep(Duration::from_secs(6));
    let good = bearer(&ours, "127.0.0.1").await;

    cert(&ours, "node node-4 elsewhere.example").await;
    cluster.node_mut(4).start().unwrap();
    let refused = cluster.node_mut(4).wait_until_ready(READY_MAX).await.unwrap_err().to_string();
    assert!(refused.contains("does not match the host of its peer address"), "{refused}");
    cert(&ours, "node node-4 127.0.0.1").await;
    cluster.node_mut(4).start().unwrap();
    cluster.wait_until_ready(READY_MAX).await.unwrap();
    expiring.await;
    for (dialer, expected) in [
        (Dialer::Plain, "TLS_REQUIRED"),
        (expired, "BROKEN"),
        (bearer(&theirs, "127.0.0.1").await, "BROKEN"),
        (bearer(&ours, "elsewhere.example").await, "WRONG_CERTIFICATE"),
    ] {
        for (node, path) in [("0", JOIN), ("2", VOTE), ("2", READ)] {
            assert_eq!(ask(&dialer, node, path).await, expected, "{path} by {dialer:?}");
        }
    }
    for (node, expected) in [("4", "OK"), ("0", "NODE_UNLISTED"), ("9", "NODE_UNLISTED")] {
        assert_eq!([ask(&good, node, VOTE).await, ask(&good, node, READ).await], [expected; 2], "as node {node}");
    }

    let channel = good.clone().lazy(&Endpoint::from_shared(format!("http://{port}")).unwrap(), READY_MAX);
    let mut request = tonic::Request::new(futures::stream::pending());
    request.metadata_mut().insert("baton-cluster", id.parse().unwrap());
    request.metadata_mut().insert("baton-node", 4.into());
    let mut stream = EventServiceClient::new(channel).ingest_stream(request).await.unwrap().into_inner();
    stream.message().await.unwrap();
    let admin = TestCaller::admin(&cluster, 1);
    admin.run("cluster decommission 4 --wait").await;
    tokio::time::timeout(READY_MAX, stream.message()).await.expect("its connections end").unwrap_err();
    assert_eq!(ask(&good, "4", VOTE).await, "NODE_REMOVED");
    eventually("it knows", async || {
        admin.get(cluster.node(4).http(), "/readyz").await.1.contains("removed").then_some(())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn credentials_rotate_under_load_and_an_isolated_node_refuses_commands() {
    let _turn = lock_cluster_tests().await;
    let mut cluster = cluster(true, 0).await;
    let admin = TestCaller::admin(&cluster, 1);
    let old = cluster.directory().join("certs");
    let new = cluster.directory().join("new");
    let (key, keys) = watch::channel(admin.with_key("create shop --role ingest").await.key);
    let load = [1, 2, 3].map(|node| tokio::spawn(send(TestCaller::admin(&cluster, node), keys.clone())));
    let reloads =
        |node| fs::read_to_string(cluster.node(node).log()).unwrap().matches("reloaded the TLS certificates").count();
    let reloaded = async |times| {
        eventually("the files are read", async || (1..=3).all(|node| reloads(node) == times).then_some(())).await;
    };

    cert(&new, "ca").await;
    fs::write(
        new.join("both.pem"),
        [&old, &new].map(|directory| fs::read_to_string(directory.join("ca.pem")).unwrap()).concat(),
    )
    .unwrap();
    fs::rename(new.join("both.pem"), old.join("ca.pem")).unwrap();
    reloaded(1).await;
    for node in 1..=3 {
        cert(&new, &format!("node node-{node} 127.0.0.1")).await;
        for file in ["key", "pem"].map(|ending| format!("node-{node}.{ending}")) {
            fs::rename(new.join(&file), old.join(&file)).unwrap();
        }
    }
    reloaded(2).await;
    key.send_replace(admin.with_key("rotate shop").await.key);
    sleep(Duration::from_secs(1)).await;
    fs::rename(new.join("ca.pem"), old.join("ca.pem")).unwrap();
    reloaded(3).await;
    // By then every connection with an old certificate has been ended.
    sleep(Duration::from_secs(4)).await;
    let last = key.borrow().clone();
    drop(key);
    for accepted in load {
        assert!(accepted.await.unwrap() > 100);
    }

    admin.run("key revoke shop").await;
    for node in 1..=3 {
        let revoked = TestCaller { key: last.clone(), ..TestCaller::admin(&cluster, node) };
        assert!(revoked.try_run("cluster status").await.unwrap_err().contains("KEY_UNKNOWN"), "at node {node}");
    }
    for node in [2, 3] {
        cluster.node_mut(node).kill().await.unwrap();
    }
    let mut channel = admin.channel().await;
    let diagnose = "/baton.admin.v1.ClusterService/GetDiagnostics";
    assert_eq!(call(&mut channel, diagnose, &[], empty()).await, "OK");
    eventually("it doubts its keys", async || {
        (call(&mut channel, diagnose, &[], empty()).await == "OUT_OF_TOUCH").then_some(())
    })
    .await;
    admin.run("customer get customer-1 --stale").await;
    assert_eq!(
        call(&mut TestCaller::new(cluster.node(1).socket()).channel().await, diagnose, &[], empty()).await,
        "OK"
    );
}

/// Nodes with managed certificates, which last a minute.
async fn managed_cluster(nodes: usize) -> LocalCluster {
    let mut config = LocalClusterConfig {
        secured: true,
        shard_count: 3,
        elections: Some(ElectionTimeouts::RELAXED),
        ..LocalClusterConfig::temporary(baton(), nodes)
    };
    config.every_node.settings = "node.certificate_minutes = 1".parse().unwrap();
    LocalCluster::start(config).await.unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn managed_certificates_renew_under_load_and_a_node_returns_after_its_own_has_expired() {
    let _turn = lock_cluster_tests().await;
    let mut cluster = managed_cluster(4).await;
    let admin = TestCaller::admin(&cluster, 1);
    admin.until_settled().await;
    admin.run("cluster maintenance 4 --wait").await;
    cluster.node_mut(4).stop().await.unwrap();
    let (key, keys) = watch::channel(admin.key.clone());
    let load = [1, 2, 3].map(|node| tokio::spawn(send(TestCaller::admin(&cluster, node), keys.clone())));
    // By then every certificate from before the load has expired.
    sleep(Duration::from_secs(70)).await;
    drop(key);
    for accepted in load {
        assert!(accepted.await.unwrap() > 100);
    }
    cluster.node_mut(4).start().unwrap();
    admin.run("cluster maintenance 4 --off").await;
    cluster.wait_until_ready(READY_MAX).await.unwrap();
    let health = admin.run("cluster health --wait=1m").await;
    assert!(!health.contains("certificate"), "{health}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_managed_certificate_is_good_only_for_its_own_node_until_that_is_removed() {
    let _turn = lock_cluster_tests().await;
    let cluster = managed_cluster(4).await;
    let port = cluster.node(1).peer().to_string();
    let ask = async |dialer: &Dialer, node: &str, path: &str| {
        let mut channel = dialer.clone().lazy(&Endpoint::from_shared(format!("http://{port}")).unwrap(), READY_MAX);
        let caller = [("baton-cluster", cluster.cluster_id().unwrap()), ("baton-node", node)];
        call(&mut channel, path, &caller, empty()).await
    };
    let identity: Value = fs::read_to_string(cluster.node(4).home().join("data/node.json")).unwrap().parse().unwrap();
    let id = identity["node"].as_u64().unwrap();
    let lifetime = SignedDuration::from_hours(1);
    let request = CertificateRequest { node: NodeId(id), hosts: Vec::new(), lifetime, root_secret: None };
    let cluster_ca = serde_json::from_value(identity["cluster_ca"].clone()).unwrap();
    let certificates = NodeCertificates::issue(cluster_ca, request).unwrap();
    let own = Dialer::Peer(PeerTls { certificates, is_required: Arc::new(true.into()) }, port.clone());
    let stranger = Dialer::Tls(TrustedCas::from_file(&cluster.ca_certificate().unwrap()).unwrap());
    let id = id.to_string();
    for path in [VOTE, READ] {
        assert_eq!(ask(&own, &id, path).await, "OK");
        assert_eq!(ask(&own, "1", path).await, "WRONG_CERTIFICATE");
        assert_eq!([ask(&stranger, "0", path).await, ask(&stranger, &id, path).await], ["NODE_UNLISTED"; 2]);
        assert_eq!(ask(&Dialer::Plain, &id, path).await, "TLS_REQUIRED");
    }
    let admin = TestCaller::admin(&cluster, 1);
    admin.run(&format!("cluster decommission {id} --wait")).await;
    eventually("it is refused", async || (ask(&own, &id, VOTE).await == "NODE_REMOVED").then_some(())).await;
}

/// Sends events without retries to one node, which forwards most. No call may fail or have an unknown outcome. Returns
/// the number accepted.
async fn send(caller: TestCaller, mut keys: watch::Receiver<Option<String>>) -> usize {
    let mut accepted = 0;
    while keys.has_changed().is_ok() {
        let caller = TestCaller { key: keys.borrow_and_update().clone(), ..caller.clone() };
        let mut service = EventServiceClient::new(caller.channel().await);
        while matches!(keys.has_changed(), Ok(false)) {
            let id = format!("{}-{accepted}", caller.endpoint);
            let events =
                (0..9).map(|customer| identify(&format!("customer-{customer}"), &id, &json!({"last": id}))).collect();
            let answers = service
                .ingest(pb::IngestRequest { workspace: 0, store_if_parked: false, events })
                .await
                .unwrap()
                .into_inner()
                .results;
            assert!(
                !answers.iter().any(|answer| matches!(answer.result, Some(EventResult::Unknown(_)))),
                "{answers:?}"
            );
            accepted += answers.iter().filter(|answer| matches!(answer.result, Some(EventResult::Accepted(_)))).count();
            sleep(Duration::from_millis(20)).await;
        }
    }
    accepted
}

//! Secures a running three-node cluster as `docs/operations/security.md` describes, while a client sends events.

use std::fs;
use std::time::Duration;

use baton_client::{Answer, Client};
use baton_local_cluster::LocalCluster;
use serde_json::json;
use tokio::sync::watch;

use crate::caller::TestCaller;
use crate::events::identify;
use crate::waiting::eventually;

/// How long a node may take until it is ready.
const READY_MAX: Duration = Duration::from_mins(1);

/// Secures the cluster, and returns the number of events sent meanwhile. All must be accepted.
pub async fn secure_under_load(cluster: &mut LocalCluster) -> usize {
    let stranger = TestCaller::new(cluster.endpoints().join(","));
    let socket = TestCaller::new(cluster.node(2).socket());
    let (service, client) = watch::channel(stranger.client());
    let (rounds, mut round) = watch::channel(0);
    let load = tokio::spawn(send(client, rounds));
    assert!(health(&stranger).await.contains("\nunsecured: any client that can reach"));
    assert!(fs::read_to_string(cluster.node(3).log()).unwrap().contains("this cluster is unsecured"));
    assert!(stranger.try_run("key create mine --role admin").await.unwrap_err().contains("KEY_REQUIRED"));
    let key =
        eventually("the format has keys", async || socket.try_run("key create root --role admin").await.ok()).await;

    let directory = cluster.directory().join("certs");
    socket.run(&format!("cert ca --dir {}", directory.display())).await;
    for number in 1..=3 {
        let refused = socket.try_run("cluster secure --force").await.unwrap_err();
        assert_eq!(refused.matches("has no certificate").count(), 4 - number, "{refused}");
        assert!(refused.contains("no admin API key has been used"), "{refused}");
        assert!(number == 1 || refused.contains("over mutual TLS"), "{refused}");
        let section = socket.run(&format!("cert node node-{number} 127.0.0.1 --dir {}", directory.display())).await;
        let file = cluster.directory().join(format!("node-{number}.toml"));
        fs::write(&file, format!("{}\n{section}", fs::read_to_string(&file).unwrap())).unwrap();
        cluster.node_mut(number).stop().await.unwrap();
        cluster.node_mut(number).start().unwrap();
        cluster.wait_until_ready(READY_MAX).await.unwrap();
    }

    let endpoint = stranger.endpoint.replace("http:", "https:");
    let admin = TestCaller { endpoint, ca_certificate: Some(directory.join("ca.pem")), key: Some(key) };
    let refused = admin.try_run("cluster secure").await.unwrap_err();
    assert!(refused.contains("/baton.v1.EventService/Ingest") && refused.contains("--force"), "{refused}");
    service.send_replace(admin.with_key("create shop --role ingest").await.client());
    let mut goes_on = async || {
        let before = *round.borrow();
        round.wait_for(|round| *round > before + 2).await.map(drop).unwrap();
    };
    goes_on().await;
    assert!(admin.run("cluster secure --force --dry-run").await.ends_with("nothing was changed"));
    stranger.run("cluster status").await;
    admin.run("cluster secure --force").await;
    goes_on().await;
    for endpoint in cluster.endpoints() {
        let refused =
            eventually("a key is required", async || TestCaller::new(endpoint.clone()).try_run("list").await.err())
                .await;
        assert!(refused.contains("KEY_REQUIRED"), "{refused}");
    }
    assert!(!health(&admin).await.contains("unsecured"));
    drop(service);
    load.await.unwrap()
}

/// The health report, once any election after a restart is over.
async fn health(caller: &TestCaller) -> String {
    caller.run("cluster health --wait=1m").await
}

/// Sends events with the latest client until the watch channel closes.
async fn send(client: watch::Receiver<Client>, rounds: watch::Sender<usize>) -> usize {
    let mut sent = 0;
    while client.has_changed().is_ok() {
        let event =
            |customer| identify(&format!("closing-{customer}"), &format!("closing-{sent}"), &json!({"sent": sent}));
        let client = client.borrow().clone();
        let answers = client.ingest((0..20).map(event).collect()).await;
        assert!(answers.iter().all(|answer| matches!(answer, Answer::Accepted(_) | Answer::Duplicate)), "{answers:?}");
        sent += answers.len();
        rounds.send_modify(|round| *round += 1);
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    sent
}

//! Tests how the launcher bootstraps three nodes, and how it reports failures.
//!
//! When started with `baton`'s arguments, this program acts as a fake node. That lets it simulate failures which a real
//! node would not produce.

#![expect(clippy::unwrap_used, reason = "a panic fails the test")]
#![expect(clippy::print_stdout, reason = "prints the output of the fake node")]

mod fake_node;

use std::time::Duration;

use baton_local_cluster::{ClusterStartError, LocalCluster, LocalClusterConfig, LocalNodeError};
use libtest_mimic::{Arguments, Trial};

use fake_node::{CLUSTER_ID, JOIN_TOKEN, MUTE, REFUSED};

const TIMEOUT: Duration = Duration::from_secs(30);

fn main() {
    let words: Vec<String> = std::env::args().skip(1).collect();
    match words.iter().map(String::as_str).collect::<Vec<&str>>().as_slice() {
        ["serve", "--config", path] => fake_node::serve(path),
        ["cluster", "init", options @ ..] => fake_node::init(options),
        _ => libtest_mimic::run(&Arguments::from_args(), trials()).exit(),
    }
}

fn trials() -> Vec<Trial> {
    vec![
        trial("three_nodes_bootstrap_through_relays", three_nodes_bootstrap_through_relays),
        trial("configured_cluster_id_is_used", configured_cluster_id_is_used),
        trial("failed_init_reports_its_reason", failed_init_reports_its_reason),
        trial("unready_node_is_reported", unready_node_is_reported),
    ]
}

fn trial(name: &str, test: impl AsyncFnOnce() + Send + 'static) -> Trial {
    Trial::test(name, || {
        tokio::runtime::Runtime::new()?.block_on(test());
        Ok(())
    })
}

fn config() -> LocalClusterConfig {
    let mut config = LocalClusterConfig::new(std::env::current_exe().unwrap(), 3);
    config.start_max = TIMEOUT;
    config
}

async fn three_nodes_bootstrap_through_relays() {
    let mut cluster = LocalCluster::start(LocalClusterConfig { relays: true, ..config() }).await.unwrap();
    assert_eq!((cluster.cluster_id(), cluster.join_token()), (Some(CLUSTER_ID), Some(JOIN_TOKEN)));
    for joined in [2, 3] {
        assert!(cluster.links().one_way_flow(joined, 1).passed > 0, "node {joined} did not join through its relay");
        assert!(cluster.links().one_way_flow(1, joined).passed > 0);
    }
    cluster.links().isolate(2).await;
    cluster.node_mut(2).restart().await.unwrap();
    let error = cluster.node_mut(2).wait_until_ready(Duration::from_millis(300)).await.unwrap_err();
    assert!(matches!(error, LocalNodeError::TimedOut { number: 2, .. }), "{error}");
    cluster.links().heal().unwrap();
    cluster.wait_until_ready(TIMEOUT).await.unwrap();
    let directory = cluster.directory().to_path_buf();
    drop(cluster);
    assert!(!directory.exists());
}

async fn configured_cluster_id_is_used() {
    let id = "0123456789abcdef0123456789abcdef";
    let cluster =
        LocalCluster::start(LocalClusterConfig { cluster_id: Some(id.to_owned()), ..config() }).await.unwrap();
    assert_eq!(cluster.cluster_id(), Some(id));
    assert_eq!(cluster.links().relays().count(), 0);
}

async fn failed_init_reports_its_reason() {
    let refused = LocalCluster::start(LocalClusterConfig { cluster_id: Some(REFUSED.to_owned()), ..config() }).await;
    let Err(ClusterStartError::Bootstrap { detail, directory }) = refused else { panic!("expected a bootstrap error") };
    assert!(detail.contains("the fake node refuses"), "{detail}");
    assert!(directory.join("node-1.log").is_file() && !directory.join("node-2.toml").exists());
    std::fs::remove_dir_all(directory).unwrap();
}

async fn unready_node_is_reported() {
    let mut config = LocalClusterConfig { start_max: Duration::from_secs(2), ..config() };
    config.per_node.entry(3).or_default().settings = toml::from_str(&format!("{MUTE} = true")).unwrap();
    let error = LocalCluster::start(config).await.unwrap_err();
    let ClusterStartError::Node(LocalNodeError::TimedOut { number: 3, detail, log, .. }) = &error else {
        panic!("{error}")
    };
    assert!(detail.contains("/readyz returned 503"), "{error}");
    std::fs::remove_dir_all(log.parent().unwrap()).unwrap();
}

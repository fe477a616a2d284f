//! Tests starting, killing, pausing, restarting and cleaning up one real node.

#![expect(clippy::unwrap_used, reason = "a panic fails the test")]

use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;
use std::time::Duration;

use baton_local_cluster::{
    BINARY_VARIABLE, ClusterStartError, ElectionTimeouts, LocalCluster, LocalClusterConfig, LocalNode, LocalNodeError,
    binary_under_test,
};

const TIMEOUT: Duration = Duration::from_secs(30);

/// Long enough for a node that can answer to do so.
const SHORT: Duration = Duration::from_millis(1_500);

fn config() -> LocalClusterConfig {
    static BINARY: OnceLock<PathBuf> = OnceLock::new();
    let binary = BINARY.get_or_init(|| {
        binary_under_test(std::env::var_os(BINARY_VARIABLE), std::env::var_os("CARGO").as_deref()).unwrap()
    });
    let mut config = LocalClusterConfig::temporary(binary, 1);
    config.shard_count = 2;
    config.elections = Some(ElectionTimeouts { heartbeat_ms: 50, election_min_ms: 150, election_max_ms: 250 });
    config
}

async fn start() -> LocalCluster {
    LocalCluster::start(config()).await.unwrap()
}

/// Returns whether the node's gRPC port accepts connections.
fn listens(node: &LocalNode) -> bool {
    TcpStream::connect(node.grpc()).is_ok()
}

/// Whether there is such a process, also one that ended and was not reaped.
fn exists(process: u32) -> bool {
    Path::new(&format!("/proc/{process}")).exists()
}

/// Whether no thread of a process runs or sleeps: all are stopped.
fn is_suspended(process: u32) -> bool {
    let threads = std::fs::read_dir(format!("/proc/{process}/task")).unwrap();
    let states: Vec<String> =
        threads.map(|it| std::fs::read_to_string(it.unwrap().path().join("stat")).unwrap()).collect();
    // `<thread> (<name>) <state> …`, and a name may have anything in it.
    !states.is_empty() && states.iter().all(|state| state.rsplit(") ").next().unwrap().starts_with('T'))
}

#[tokio::test]
async fn a_killed_node_comes_back_at_the_same_addresses_with_its_data() {
    let mut cluster = start().await;
    let node = cluster.node_mut(1);
    let addresses = (node.grpc(), node.http());
    let first = node.process_id().unwrap();
    let identity = std::fs::read(node.home().join("data/node.json")).unwrap();
    assert!(listens(node));
    node.kill().await.unwrap();
    assert!(!node.is_running() && !exists(first) && !listens(node));
    assert!(matches!(node.kill().await, Err(LocalNodeError::NotRunning { number: 1 })));
    node.restart().await.unwrap();
    node.wait_until_ready(TIMEOUT).await.unwrap();
    assert_ne!(node.process_id().unwrap(), first);
    assert_eq!((node.grpc(), node.http()), addresses);
    assert_eq!(std::fs::read(node.home().join("data/node.json")).unwrap(), identity);
}

/// An unexpected crash must not be mistaken for an injected one.
#[tokio::test]
async fn a_node_that_died_by_itself_cannot_be_killed() {
    let mut cluster = start().await;
    let node = cluster.node_mut(1);
    let script = format!("kill -KILL {}", node.process_id().unwrap());
    assert!(std::process::Command::new("sh").args(["-c", &script]).status().unwrap().success());
    let error = node.wait_until_ready(TIMEOUT).await;
    // It may have answered once more before it died.
    assert!(matches!(error, Ok(()) | Err(LocalNodeError::Exited { number: 1, .. })), "{error:?}");
    while node.is_running() {
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
    for error in [node.kill().await.unwrap_err(), node.pause().await.unwrap_err(), node.stop().await.unwrap_err()] {
        assert!(matches!(error, LocalNodeError::NotRunning { number: 1 }), "{error}");
    }
}

#[tokio::test]
async fn a_paused_node_takes_connections_and_answers_once_it_is_resumed() {
    let mut cluster = start().await;
    let node = cluster.node_mut(1);
    for _ in 0..2 {
        node.pause().await.unwrap();
        assert!(is_suspended(node.process_id().unwrap()));
    }
    assert!(node.is_running() && listens(node));
    let error = node.wait_until_ready(SHORT).await.unwrap_err();
    assert!(matches!(error, LocalNodeError::TimedOut { awaited: "ready", .. }), "{error}");
    node.resume().unwrap();
    node.wait_until_ready(TIMEOUT).await.unwrap();
}

#[tokio::test]
async fn node_stops_gracefully_even_when_paused() {
    let mut cluster = start().await;
    let node = cluster.node_mut(1);
    node.pause().await.unwrap();
    let status = node.stop().await.unwrap();
    assert!(status.success(), "{status}");
    assert!(!node.is_running() && !listens(node));
    node.start().unwrap();
    node.wait_until_ready(TIMEOUT).await.unwrap();
    cluster.stop().await.unwrap();
}

#[tokio::test]
async fn nothing_is_left_behind() {
    let mut cluster = start().await;
    let directory = cluster.directory().to_path_buf();
    let node = cluster.node_mut(1);
    let process = node.process_id().unwrap();
    let grpc = node.grpc();
    node.pause().await.unwrap();
    drop(cluster);
    assert!(!exists(process) && !directory.exists());
    assert!(TcpStream::connect(grpc).is_err());
}

#[tokio::test]
async fn directory_is_kept_on_request_and_not_reused() {
    let mut cluster = start().await;
    let directory = cluster.directory().to_path_buf();
    cluster.keep();
    drop(cluster);
    assert!(directory.join("node-1.toml").is_file() && directory.join("node-1.log").is_file());
    let mut same_directory = config();
    same_directory.directory = Some(directory.clone());
    let error = LocalCluster::start(same_directory).await.unwrap_err();
    assert!(matches!(error, ClusterStartError::File { .. }), "{error}");
    std::fs::remove_dir_all(directory).unwrap();
}

#[tokio::test]
async fn directory_is_kept_when_a_test_fails() {
    let kept = tokio::spawn(async {
        let mut cluster = start().await;
        let process = cluster.node_mut(1).process_id().unwrap();
        std::panic::panic_any((cluster.directory().to_path_buf(), process));
    });
    let (directory, process) = *kept.await.unwrap_err().into_panic().downcast::<(PathBuf, u32)>().unwrap();
    assert!(directory.join("node-1.log").is_file());
    assert!(!exists(process));
    std::fs::remove_dir_all(directory).unwrap();
}

#[tokio::test]
async fn a_node_that_refuses_to_start_says_why_and_keeps_its_log() {
    let mut config = config();
    config.every_node.settings = toml::from_str("cluster.fallback_time_zone = 'Mars/Base'").unwrap();
    let Err(ClusterStartError::Node(error)) = LocalCluster::start(config).await else { panic!("it started") };
    let LocalNodeError::Exited { log, tail, .. } = &error else { panic!("{error}") };
    assert!(tail.contains("cluster.fallback_time_zone"), "{error}");
    assert!(log.is_file());
    std::fs::remove_dir_all(log.parent().unwrap()).unwrap();
}

//! Tests a real node while it starts: its HTTP probes, and its first delivery attempts.

use std::net::SocketAddr;
use std::time::Duration;

use baton_config::{ClusterConfig, NodeConfig, StorageConfig};
use baton_control::suppression::SuppressionList;
use baton_delivery::providers::standalone_delivery;
use baton_model::permission::ContactIntent;
use baton_model::send::Category;
use baton_model::suppression::{SuppressionAction, SuppressionCause, SuppressionScope, SuppressionStatement};
use baton_model::taxonomy::{ChannelKind, Taxonomy};
use baton_model::value::Fields;
use baton_ports::channel::{EmailMessage, RenderedMessage};
use baton_ports::courier::ScreeningInput;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::oneshot;

use super::*;

/// The number of blocking threads, which a test occupies to stall disk access.
const DISK_THREADS: usize = 2;

fn config(directory: &std::path::Path) -> Config {
    let any: SocketAddr = ([127, 0, 0, 1], 0).into();
    Config {
        node: NodeConfig { grpc: any, peer: any, http: any, ..NodeConfig::default() },
        cluster: ClusterConfig { shard_count: 1, ..ClusterConfig::default() },
        storage: StorageConfig { dir: directory.to_owned(), ..StorageConfig::default() },
        ..Config::default()
    }
}

/// Returns the response for `path`, as soon as the port is open.
async fn http_get(http: SocketAddr, path: &str) -> String {
    let mut stream = loop {
        match TcpStream::connect(http).await {
            Ok(stream) => break stream,
            Err(_) => tokio::time::sleep(Duration::from_millis(5)).await,
        }
    };
    let request = format!("GET {path} HTTP/1.1\r\nHost: node\r\nConnection: close\r\n\r\n");
    stream.write_all(request.as_bytes()).await.unwrap();
    let mut response = String::new();
    stream.read_to_string(&mut response).await.unwrap();
    response
}

#[test]
fn a_node_that_reads_its_disk_is_alive_and_not_ready() {
    let mut runtime = tokio::runtime::Builder::new_multi_thread();
    let runtime = runtime.max_blocking_threads(DISK_THREADS).enable_all().build().unwrap();
    runtime.block_on(async {
        let directory = tempfile::tempdir().unwrap();
        let mut config = config(directory.path());
        let _held = free_ports::reserve(&mut config).unwrap();
        let http = config.node.http;

        // Disk access is blocked until these tasks end.
        let others: Vec<_> = (0..DISK_THREADS)
            .map(|_| {
                let (release, released) = oneshot::channel::<()>();
                tokio::task::spawn_blocking(move || released.blocking_recv());
                release
            })
            .collect();
        let starting = tokio::spawn(start(config, BootstrapMode::SingleNode));
        let alive = http_get(http, "/livez").await;
        assert!(alive.starts_with("HTTP/1.1 200"), "{alive}");
        let ready = http_get(http, "/readyz").await;
        assert!(ready.starts_with("HTTP/1.1 503") && ready.contains("starting"), "{ready}");
        assert!(!starting.is_finished());

        drop(others);
        let node = starting.await.unwrap().unwrap();
        assert_eq!(node.http(), http);
        node.ready().await;
        assert!(http_get(http, "/readyz").await.starts_with("HTTP/1.1 200"));
        node.stop().await;
    });
}

#[tokio::test(flavor = "multi_thread")]
async fn a_start_that_fails_frees_its_port() {
    let directory = tempfile::tempdir().unwrap();
    let mut config = config(directory.path());
    let held = free_ports::reserve(&mut config).unwrap();
    let http = config.node.http;
    std::fs::write(directory.path().join("log"), "no folder").unwrap();
    assert!(start(config, BootstrapMode::SingleNode).await.is_err());
    drop(held);
    let listens_again = async {
        while TcpListener::bind(http).await.is_err() {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(10), listens_again).await.unwrap();
}

/// Starts the parts one by one, so that the node's only confirmation is older than the list.
#[tokio::test(flavor = "multi_thread")]
async fn a_new_suppression_list_applies_before_its_first_confirmation() {
    let directory = tempfile::tempdir().unwrap();
    let config = config(directory.path());
    let identity =
        Box::pin(bootstrap::load_or_create_identity(&config, BootstrapMode::SingleNode, None)).await.unwrap();
    let context = StartContext::new(config, identity, None);
    let disk = NodeStorage::open(&context).await.unwrap();
    let raft = RaftRuntime::start(&context, &disk).unwrap();
    let system = system_group::open(&context, &disk, &raft).await.unwrap();
    tokio::spawn(system.clone().follow());
    let init = context.identity.init_settings.clone().unwrap();
    let settings = context.config.cluster.clone();
    system.clone().initialise_when_leader(context.cluster(), 1, init, context.first_node(), settings).await;

    let list = SuppressionList::new(system.clone(), context.peers(), context.clock(), None);
    assert!(list.is_being_copied(), "the node is not ready without a list or a confirmation");
    tokio::select! {
        () = list.clone().run_confirmations() => unreachable!("it runs until the node stops"),
        () = list.wait_until_allowed(Category::Transactional) => {}
    }
    tokio::spawn(system.clone().reconcile());
    system.watch_topology().wait_for(|topology| topology.list_group.is_some()).await.unwrap();
    list.start(&raft.groups, &disk.customers).await.unwrap();
    tokio::spawn(list.clone().run_writer());
    tokio::spawn(list.clone().run_lookups());

    let address = "ada@example.org";
    let destination = list.destination(ChannelKind::Email, address, &Fields::new());
    let bounce = SuppressionStatement {
        address: destination.clone().unwrap().address,
        action: SuppressionAction::Suppress(SuppressionCause::Bounce, SuppressionScope::Everything),
        at: None,
        id: "1".to_owned(),
        by: "operator".to_owned(),
        detail: String::new(),
    };
    list.write_statements(vec![bounce]).await.unwrap();

    let mut attempt = standalone_delivery(email_to(address), &*context.clock());
    let screening = ScreeningInput { journey: None, destination, contact: ContactIntent::TRANSACTIONAL, profile: None };
    // On a slow machine the confirmation has expired, and the email is postponed instead of refused.
    list.screen(&mut attempt, screening, &Taxonomy::default()).await.expect_err("the address has bounced");
    raft.groups.shutdown().await;
}

fn email_to(address: &str) -> RenderedMessage {
    RenderedMessage::Email(EmailMessage {
        from: None,
        reply_to: None,
        to: address.to_owned(),
        unsubscribe: None,
        subject: "Reset your password".to_owned(),
        text: None,
        html: None,
        extras: Box::default(),
    })
}

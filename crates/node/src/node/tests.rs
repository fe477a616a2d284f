//! Tests, on a whole node, behaviour that depends on how its parts are wired together.

use std::path::Path;

use baton_config::{ClusterConfig, NodeConfig, StorageConfig};
use baton_control::clock::WallClock;
use baton_control::definitions::DefinitionStore;
use baton_control::definitions::requests::ApplyRequest;
use baton_control::system::SystemGroup;
use baton_wire::pb::v1::DocumentFile;

use super::*;

/// Looks back further than events are kept by default.
const LONG_WINDOW_SEGMENT: &str = "kind: Segment\nid: loyal\nrule: {did: {event: Order Completed, within: 500d}}\n";

/// A node with one shard.
fn config(directory: &Path, cluster: ClusterConfig) -> Config {
    let any: SocketAddr = ([127, 0, 0, 1], 0).into();
    Config {
        node: NodeConfig { grpc: any, peer: any, http: any, ..NodeConfig::default() },
        cluster: ClusterConfig { shard_count: 1, ..cluster },
        storage: StorageConfig { dir: directory.to_owned(), ..StorageConfig::default() },
        ..Config::default()
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn no_task_outlives_a_stopped_node() {
    let directory = tempfile::tempdir().unwrap();
    let tasks = tokio::runtime::Handle::current().metrics();
    let before = tasks.num_alive_tasks();
    let node = RunningNode::start(config(directory.path(), ClusterConfig::default()), BootstrapMode::SingleNode)
        .await
        .unwrap();
    node.ready().await;
    assert!(tasks.num_alive_tasks() > before);
    node.stop().await;
    assert_eq!(tasks.num_alive_tasks(), before);
}

#[tokio::test(flavor = "multi_thread")]
async fn documents_compile_with_the_stored_retention_before_settings_load() {
    let directory = tempfile::tempdir().unwrap();
    let config = config(directory.path(), ClusterConfig { history_days: 800, ..ClusterConfig::default() });
    let node = RunningNode::start(config, BootstrapMode::SingleNode).await.unwrap();
    node.ready().await;

    // As after a crash: the rows come from the log, and have not been read yet.
    let group = node.leadership.system.group().clone();
    let clock = Arc::new(WallClock::default());
    let system =
        SystemGroup::new(group, clock.clone(), node.leadership.system.node(), node.leadership.system.local().clone());
    assert_eq!(system.topology().cluster, None);
    let definitions = DefinitionStore::new(system, clock, false, Vec::new(), Arc::default());
    let sources = vec![DocumentFile { name: "long.yaml".to_owned(), text: LONG_WINDOW_SEGMENT.to_owned() }];
    let applied = definitions.apply(&ApplyRequest { sources, ..ApplyRequest::default() }).await.unwrap();
    assert_eq!(applied.version, definitions.version());
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn start_rejects_an_invalid_config_before_touching_the_disk() {
    let directory = tempfile::tempdir().unwrap();
    let joins = Some(baton_providers::Secret::new("a-token"));
    let mut wrong = config(directory.path(), ClusterConfig { join_token: joins, ..ClusterConfig::default() });
    let started = |config: Config| async {
        RunningNode::start(config, BootstrapMode::AsConfigured).await.err().map(|error| error.to_string())
    };
    let checked = RunningNode::check(&wrong).unwrap_err().to_string();
    assert!(checked.contains("cluster.id is missing"), "{checked}");
    assert_eq!(started(wrong.clone()).await, Some(checked));

    let provider = "[providers.crm]\ntype = 'webhook'\nurl = 'crm.example'\nsecret = 'whsec_YQ=='\n";
    wrong.cluster.join_token = None;
    wrong.delivery = toml::from_str(provider).unwrap();
    let checked = RunningNode::check(&wrong).unwrap_err().to_string();
    assert!(checked.contains("delivery.providers.crm.url"), "{checked}");
    assert_eq!(started(wrong).await, Some(checked));
    assert_eq!(std::fs::read_dir(directory.path()).unwrap().count(), 0);
}

#[test]
fn a_check_never_shows_a_secret() {
    let files = [
        "[delivery.providers.hook]\ntype = 'webhook'\nurl = 'http://127.0.0.1:1/'\nsecret",
        "[delivery.providers.asked]\ntype = 'call'\nhosts = []\nauthorization",
        "[delivery.providers.relay]\ntype = 'smtp'\nhost = 'localhost'\nfrom = 'a@example.org'\nport = 25\nuser = 'shop'\npassword",
        "[cluster]\njoin_token",
    ];
    for file in files {
        for value in ["48151623", "-48151623", "[48151623]", "\"48151623", "x 48151623"] {
            let config: Config = toml::from_str(&format!("{file} = '{value}'\n")).unwrap();
            let shown = format!("{:?}", RunningNode::check(&config).map_err(|error| error.to_string()));
            assert!(!shown.contains("48151623"), "{shown}");
        }
    }
}

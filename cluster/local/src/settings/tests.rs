//! Tests the generated configuration files as text, because developers read them after a failure.

use crate::config::ElectionTimeouts;

use super::*;

fn address(port: u16) -> SocketAddr {
    SocketAddr::from(([127, 0, 0, 1], port))
}

/// Returns peer settings without seeds.
fn alone() -> PeerSettings {
    PeerSettings { listen: address(20_003), seeds: Vec::new(), dial: BTreeMap::new() }
}

fn check(config: &LocalClusterConfig, peers: PeerSettings, secrets: Option<(&str, &str)>, expected: &str) {
    let place = LocalNodeContext {
        number: 2,
        grpc: address(20_001),
        http: address(20_002),
        home: Path::new("/c/node-2"),
        peers,
        cluster_id: secrets.map(|(id, _)| id),
        join_token: secrets.map(|(_, token)| token),
    };
    assert_eq!(file(config, &place).to_string().trim(), expected.trim());
}

#[test]
fn single_node_has_no_seeds() {
    let expected = r#"
[cluster]
shard_count = 12

[node]
advertise_peer = "127.0.0.1:20003"
grpc = "127.0.0.1:20001"
http = "127.0.0.1:20002"
insecure_plaintext = true
peer = "127.0.0.1:20003"
zone = "zone-2"

[public]
url = "https://news.shop.example"

[storage]
dir = "/c/node-2/data"
"#;
    check(&LocalClusterConfig::new("baton", 1), alone(), None, expected);
}

#[test]
fn a_node_that_joins_knows_cluster_seeds_and_relays() {
    let peers = PeerSettings {
        listen: address(20_003),
        seeds: vec![address(20_103)],
        dial: BTreeMap::from([(address(20_103), address(20_500))]),
    };
    let mut config = LocalClusterConfig::new("baton", 2);
    config.elections = Some(ElectionTimeouts::RELAXED);
    let expected = r#"
[cluster]
id = "1d"
join_token = "secret"
seeds = ["127.0.0.1:20103"]
shard_count = 12

[node]
advertise_peer = "127.0.0.1:20003"
grpc = "127.0.0.1:20001"
http = "127.0.0.1:20002"
insecure_plaintext = true
peer = "127.0.0.1:20003"
zone = "zone-2"

[node.dial]
"127.0.0.1:20103" = "127.0.0.1:20500"

[public]
url = "https://news.shop.example"

[raft]
election_max_ms = 2000
election_min_ms = 1000
heartbeat_ms = 250

[storage]
dir = "/c/node-2/data"
"#;
    check(&config, peers, Some(("1d", "secret")), expected);
}

#[test]
fn per_node_settings_override_shared_and_generated_ones() {
    let mut config = LocalClusterConfig::new("baton", 1);
    config.every_node.settings =
        toml::from_str("node.zone = 'all'\ncluster.dedup_days = 1\nstorage.dir = 'all'").unwrap();
    let one = NodeOptions { settings: toml::from_str("node.zone = 'one'").unwrap(), ..NodeOptions::default() };
    config.per_node.insert(2, one);
    let expected = r#"
[cluster]
dedup_days = 1
shard_count = 12

[node]
advertise_peer = "127.0.0.1:20003"
grpc = "127.0.0.1:20001"
http = "127.0.0.1:20002"
insecure_plaintext = true
peer = "127.0.0.1:20003"
zone = "one"

[public]
url = "https://news.shop.example"

[storage]
dir = "all"
"#;
    check(&config, alone(), None, expected);
}

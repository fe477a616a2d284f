//! The configuration file of a node, as the launcher writes it.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::Path;

use toml::{Table, Value};

use crate::config::{LocalClusterConfig, NodeOptions};

/// Marketing email needs a public URL. Its links lead nowhere unless the options name another one.
const PUBLIC_URL: &str = "https://news.shop.example";

/// The inputs from which one node's configuration is generated.
#[derive(Debug)]
pub(crate) struct LocalNodeContext<'a> {
    pub(crate) number: usize,
    pub(crate) grpc: SocketAddr,
    pub(crate) http: SocketAddr,
    /// The node's working directory.
    pub(crate) home: &'a Path,
    /// How it and its peers find each other.
    pub(crate) peers: PeerSettings,
    /// The id, if it is known.
    pub(crate) cluster_id: Option<&'a str>,
    /// The token with which the node joins the cluster.
    pub(crate) join_token: Option<&'a str>,
}

/// How a node and its peers find each other.
#[derive(Debug)]
pub(crate) struct PeerSettings {
    /// Where it listens for them.
    pub(crate) listen: SocketAddr,
    /// The addresses through which to join. Empty for the node that initialises the cluster.
    pub(crate) seeds: Vec<SocketAddr>,
    /// What it dials instead of a peer's own address.
    pub(crate) dial: BTreeMap<SocketAddr, SocketAddr>,
}

/// Builds a node's configuration from the generated settings, then the options for all nodes, then its own.
pub(crate) fn file(config: &LocalClusterConfig, context: &LocalNodeContext<'_>) -> Table {
    let mut file = generated_settings(config, context);
    for options in options(config, context.number) {
        merge(&mut file, &options.settings);
    }
    file
}

/// Returns the options that apply to a node. Later ones take precedence.
pub(crate) fn options(config: &LocalClusterConfig, number: usize) -> impl Iterator<Item = &NodeOptions> {
    std::iter::once(&config.every_node).chain(config.per_node.get(&number))
}

fn generated_settings(config: &LocalClusterConfig, context: &LocalNodeContext<'_>) -> Table {
    let mut node = Table::new();
    node.insert("zone".to_owned(), Value::String(format!("zone-{}", context.number)));
    node.insert("grpc".to_owned(), text(&context.grpc));
    node.insert("http".to_owned(), text(&context.http));
    node.insert("insecure_plaintext".to_owned(), Value::Boolean(!config.secured));
    let mut cluster = Table::new();
    cluster.insert("shard_count".to_owned(), Value::Integer(config.shard_count.into()));
    let known = [("id", context.cluster_id), ("join_token", context.join_token)];
    cluster.extend(known.into_iter().filter_map(|(key, value)| Some((key.to_owned(), text(&value?)))));
    let peers = &context.peers;
    node.insert("peer".to_owned(), text(&peers.listen));
    node.insert("advertise_peer".to_owned(), text(&peers.listen));
    if !peers.dial.is_empty() {
        let dial = peers.dial.iter().map(|(peer, relay)| (peer.to_string(), text(relay)));
        node.insert("dial".to_owned(), Value::Table(dial.collect()));
    }
    if !peers.seeds.is_empty() {
        cluster.insert("seeds".to_owned(), Value::Array(peers.seeds.iter().map(text).collect()));
    }
    let mut file = Table::new();
    file.insert("node".to_owned(), Value::Table(node));
    file.insert("cluster".to_owned(), Value::Table(cluster));
    file.insert("public".to_owned(), Value::Table(Table::from_iter([("url".to_owned(), text(&PUBLIC_URL))])));
    if let Some(elections) = config.elections {
        let milliseconds = [
            ("heartbeat_ms", elections.heartbeat_ms),
            ("election_min_ms", elections.election_min_ms),
            ("election_max_ms", elections.election_max_ms),
        ];
        let integer = |value: u64| Value::Integer(i64::try_from(value).unwrap_or(i64::MAX));
        let raft = milliseconds.into_iter().map(|(key, value)| (key.to_owned(), integer(value)));
        file.insert("raft".to_owned(), Value::Table(raft.collect()));
    }
    let dir = context.home.join("data").display().to_string();
    file.insert("storage".to_owned(), Value::Table(Table::from_iter([("dir".to_owned(), Value::String(dir))])));
    file
}

fn text(value: &impl ToString) -> Value {
    Value::String(value.to_string())
}

/// Tables are merged, anything else is replaced.
fn merge(file: &mut Table, more: &Table) {
    for (key, value) in more {
        match (file.get_mut(key), value) {
            (Some(Value::Table(table)), Value::Table(more)) => merge(table, more),
            _ => {
                file.insert(key.clone(), value.clone());
            }
        }
    }
}

#[cfg(test)]
mod tests;

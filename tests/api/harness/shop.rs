//! A cluster as the world sees it.

use std::io::Write;
use std::net::SocketAddr;

use baton_local_cluster::{Config, LocalCluster, get};
use flate2::Compression;
use flate2::write::GzEncoder;
use serde_json::{Value, json};
use tests::binary::baton;
use tests::caller::Caller;
use tests::curl::{Reply, curl, public_address};

/// An open cluster whose first node serves the world, and a key with the role `ingest`.
pub(crate) struct Shop {
    pub(crate) cluster: LocalCluster,
    pub(crate) address: SocketAddr,
    pub(crate) operator: Caller,
    pub(crate) key: String,
}

impl Shop {
    pub(crate) async fn start(nodes: usize, settings: &str) -> Self {
        let mut config = Config::new(baton(), nodes);
        let settings = format!("telemetry.json = true\npublic.listen = '127.0.0.1:0'\n{settings}");
        config.shard_count = 2;
        config.every_node.settings = settings.parse().unwrap();
        let cluster = LocalCluster::start(config).await.unwrap();
        let address = public_address(cluster.node(1).log());
        let operator = Caller::to(cluster.node(1).socket());
        let key = operator.does("key create shop --role ingest").await;
        Self { cluster, address, operator, key }
    }

    pub(crate) async fn ask(&self, path: &str, words: &[&str], body: &[u8]) -> Reply {
        let url = format!("http://{}{path}", self.address);
        let data = if body.is_empty() { &[][..] } else { &["--data-binary", "@-"] };
        curl(&[&[url.as_str()], words, data].concat(), body).await
    }

    /// With the key as libraries on servers show it.
    pub(crate) async fn post(&self, path: &str, body: &Value) -> Reply {
        self.ask(path, &["--user", &format!("{}:", self.key)], body.to_string().as_bytes()).await
    }

    /// The events of a customer, the oldest first.
    pub(crate) async fn events(&self, customer: &str) -> Vec<Value> {
        let request = json!({"customer_id": customer, "page_size": 1_000}).to_string();
        let caller = Caller::to(self.cluster.node(1).endpoint());
        let timeline = caller.post("/baton.v1.CustomerService/Timeline", &request).await.json();
        timeline["entries"]
            .as_array()
            .into_iter()
            .flatten()
            .rev()
            .filter_map(|entry| entry.get("event").cloned())
            .collect()
    }

    pub(crate) async fn metrics(&self) -> String {
        get(self.cluster.node(1).http(), "/metrics").await.unwrap().body
    }
}

pub(crate) fn gzip(bytes: &[u8]) -> Vec<u8> {
    let mut packed = GzEncoder::new(Vec::new(), Compression::fast());
    packed.write_all(bytes).unwrap();
    packed.finish().unwrap()
}

//! A fixture for tests of the public HTTP listener.

use std::io::Write;
use std::net::SocketAddr;

use baton_local_cluster::{LocalCluster, LocalClusterConfig, get};
use flate2::Compression;
use flate2::write::GzEncoder;
use serde_json::{Value, json};
use tests::binary::baton;
use tests::caller::TestCaller;
use tests::curl::{CurlResponse, curl, public_address};

/// An unsecured cluster whose first node has a public listener, and an API key with the role `ingest`.
pub(crate) struct IngressFixture {
    pub(crate) cluster: LocalCluster,
    pub(crate) address: SocketAddr,
    pub(crate) operator: TestCaller,
    pub(crate) key: String,
}

impl IngressFixture {
    pub(crate) async fn start(nodes: usize, settings: &str) -> Self {
        let mut config = LocalClusterConfig::temporary(baton(), nodes);
        let settings = format!("telemetry.json = true\npublic.listen = '127.0.0.1:0'\n{settings}");
        config.shard_count = 2;
        config.every_node.settings = settings.parse().unwrap();
        let cluster = LocalCluster::start(config).await.unwrap();
        let address = public_address(cluster.node(1).log());
        let operator = TestCaller::new(cluster.node(1).socket());
        let key = operator.run("key create shop --role ingest").await;
        Self { cluster, address, operator, key }
    }

    pub(crate) async fn request(&self, path: &str, args: &[&str], body: &[u8]) -> CurlResponse {
        let url = format!("http://{}{path}", self.address);
        let data = if body.is_empty() { &[][..] } else { &["--data-binary", "@-"] };
        curl(&[&[url.as_str()], args, data].concat(), body).await
    }

    /// Posts JSON, authenticating as server-side analytics libraries do.
    pub(crate) async fn post(&self, path: &str, body: &Value) -> CurlResponse {
        self.request(path, &["--user", &format!("{}:", self.key)], body.to_string().as_bytes()).await
    }

    /// The events of a customer, the oldest first.
    pub(crate) async fn events(&self, customer: &str) -> Vec<Value> {
        let request = json!({"customer_id": customer, "page_size": 1_000}).to_string();
        let caller = TestCaller::new(self.cluster.node(1).endpoint());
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

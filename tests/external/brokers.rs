//! Sources that read from a broker: a real NATS server, and the Kafka broker that librdkafka has for tests.

pub(crate) mod crashes;
pub(crate) mod nats;
pub(crate) mod offsets;

use std::time::Duration;

use async_nats::jetstream::stream;
use baton_client::{Client, ClientConfig};
use baton_local_cluster::{ElectionTimeouts, LocalCluster, LocalClusterConfig};
use baton_wire::json::from_pb;
use baton_wire::pb::v1 as pb;
use tests::binary::baton;
use tests::broker::{BrokerProcess, TestBrokerKind};
use tests::caller::TestCaller;
use tokio::time::{Instant, sleep};

use crate::Skipped;

/// How long a source may make no progress.
const STALL_MAX: Duration = Duration::from_mins(1);

/// How the source `orders` maps a record to an event.
const EVENT_MAPPING: &str =
    "{customer: [item.user, {trait: email, is: item.email}, item.otherwise], event: Ordered, properties: {n: item.n}}";

async fn start_broker(kind: TestBrokerKind, stream: stream::Config) -> Result<BrokerProcess, Skipped> {
    if kind == TestBrokerKind::Kafka && !cfg!(feature = "kafka") {
        return Err(Skipped("it needs `--features kafka`, which `cargo xtask` passes if BATON_FULL is set".to_owned()));
    }
    BrokerProcess::start(kind, stream).await.map_err(Skipped)
}

/// A cluster that has the connection `shop`.
struct BrokerFixture {
    cluster: LocalCluster,
    client: Client,
    operator: TestCaller,
}

impl BrokerFixture {
    async fn start(nodes: usize, connection: &str) -> Self {
        Self::start_as(None, nodes, connection, "").await
    }

    async fn start_as(cluster_id: Option<String>, nodes: usize, connection: &str, settings: &str) -> Self {
        let mut config = LocalClusterConfig { cluster_id, ..LocalClusterConfig::temporary(baton(), nodes) };
        config.shard_count = 3;
        config.elections = Some(ElectionTimeouts::RELAXED);
        config.every_node.settings =
            format!("sources.connections.shop = {{{connection}}}\n{settings}").parse().unwrap();
        let cluster = LocalCluster::start(config).await.unwrap();
        let client = Client::connect(ClientConfig::to(cluster.endpoints())).unwrap();
        Self { operator: TestCaller::new(cluster.endpoints().join(",")), cluster, client }
    }

    /// Publishes the source `orders`, with `more` fields.
    async fn publish_source(&self, server: &BrokerProcess, more: &str) {
        self.operator
            .apply(&format!("{{kind: Source, id: orders, {}, events: [{EVENT_MAPPING}], {more}}}", server.origin("")))
            .await;
    }

    /// Waits until the source's status meets the condition. It times out only if the source stops making progress.
    async fn until(&self, what: &str, condition: impl Fn(&pb::SourceStatus) -> bool) -> pb::SourceStatus {
        let mut most = 0;
        let mut since = Instant::now();
        loop {
            let request = pb::ListSourcesRequest { workspace: 0, source: "orders".to_owned() };
            let listed = self.client.ask(request, async |node, request| node.sources().list(request).await).await;
            let status = listed.unwrap_or_default().sources.pop().unwrap_or_default();
            if condition(&status) {
                return status;
            }
            if status.payloads > most {
                most = status.payloads;
                since = Instant::now();
            }
            assert!(since.elapsed() < STALL_MAX, "never: {what}: {status:?}");
            sleep(Duration::from_millis(50)).await;
        }
    }

    /// The number in the local cluster of the node with that id.
    async fn number_of(&self, id: u64) -> usize {
        let request = baton_wire::pb::admin::v1::GetClusterRequest {};
        let view =
            self.client.ask(request, async |node, request| node.cluster().get_cluster(request).await).await.unwrap();
        let address = &view.nodes.iter().find(|node| node.id == id).unwrap().address;
        self.cluster.nodes().iter().find(|node| node.grpc().to_string() == *address).unwrap().number()
    }

    /// The numbers of a customer's orders, oldest first.
    async fn orders(&self, customer: &str) -> Vec<usize> {
        let request = pb::TimelineRequest { customer_id: customer.to_owned(), page_size: 1_000, ..Default::default() };
        let timeline = self.client.ask(request, async |node, request| node.customers().timeline(request).await).await;
        let events = timeline.unwrap_or_default().entries.into_iter().rev().filter_map(|entry| entry.event);
        events.filter_map(|event| from_pb(&event)["properties"]["n"].as_u64()?.try_into().ok()).collect()
    }
}

/// Records of Ada with these numbers.
fn ada_records(numbers: std::ops::Range<usize>) -> Vec<(String, String)> {
    numbers.map(|n| ("ada".to_owned(), format!(r#"{{"user":"ada","n":{n}}}"#))).collect()
}

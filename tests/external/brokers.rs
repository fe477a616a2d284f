//! Sources that read from a broker: a real NATS server, and the Kafka broker that librdkafka has for tests.

pub(crate) mod crashes;
pub(crate) mod nats;
pub(crate) mod offsets;

use std::time::Duration;

use async_nats::jetstream::stream;
use baton_client::{Client, ClientConfig};
use baton_local_cluster::{Config, Elections, LocalCluster};
use baton_wire::json::from_pb;
use baton_wire::pb::v1 as pb;
use tests::binary::baton;
use tests::broker::{Kind, Server};
use tests::caller::Caller;
use tokio::time::{Instant, sleep};

use crate::Skipped;

/// For how long a source may stand still.
const STILL_MAX: Duration = Duration::from_mins(1);

/// The line of the source `orders`.
const LINE: &str =
    "{customer: [item.user, {trait: email, is: item.email}, item.otherwise], event: Ordered, properties: {n: item.n}}";

async fn start_broker(kind: Kind, stream: stream::Config) -> Result<Server, Skipped> {
    if kind == Kind::Kafka && !cfg!(feature = "kafka") {
        return Err(Skipped("it needs `--features kafka`".to_owned()));
    }
    Server::start(kind, stream).await.map_err(Skipped)
}

/// A cluster that has the connection `shop`.
struct Shop {
    cluster: LocalCluster,
    client: Client,
    operator: Caller,
}

impl Shop {
    async fn start(nodes: usize, connection: &str) -> Self {
        Self::start_as(None, nodes, connection, "").await
    }

    async fn start_as(cluster_id: Option<String>, nodes: usize, connection: &str, settings: &str) -> Self {
        let mut config = Config { cluster_id, ..Config::new(baton(), nodes) };
        config.shard_count = 3;
        config.elections = Some(Elections::CALM);
        config.every_node.settings =
            format!("sources.connections.shop = {{{connection}}}\n{settings}").parse().unwrap();
        let cluster = LocalCluster::start(config).await.unwrap();
        let client = Client::connect(ClientConfig::to(cluster.endpoints())).unwrap();
        Self { operator: Caller::to(cluster.endpoints().join(",")), cluster, client }
    }

    /// Publishes the source `orders`, with `more` fields.
    async fn reads(&self, server: &Server, more: &str) {
        self.operator
            .applies(&format!("{{kind: Source, id: orders, {}, events: [{LINE}], {more}}}", server.origin("")))
            .await;
    }

    /// How the source does, once it is so. It may take any time while it gets on.
    async fn until(&self, what: &str, is_so: impl Fn(&pb::SourceStatus) -> bool) -> pb::SourceStatus {
        let mut most = 0;
        let mut since = Instant::now();
        loop {
            let request = pb::ListSourcesRequest { workspace: 0, source: "orders".to_owned() };
            let listed = self.client.ask(request, async |node, request| node.sources().list(request).await).await;
            let status = listed.unwrap_or_default().sources.pop().unwrap_or_default();
            if is_so(&status) {
                return status;
            }
            if status.payloads > most {
                most = status.payloads;
                since = Instant::now();
            }
            assert!(since.elapsed() < STILL_MAX, "never: {what}: {status:?}");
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
fn of_ada(numbers: std::ops::Range<usize>) -> Vec<(String, String)> {
    numbers.map(|n| ("ada".to_owned(), format!(r#"{{"user":"ada","n":{n}}}"#))).collect()
}

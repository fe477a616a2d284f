//! Helpers for a secured node, which requires TLS and API keys.

use baton_local_cluster::{LocalCluster, LocalClusterConfig};
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::event_service_client::EventServiceClient;
use futures::SinkExt;
use futures::channel::mpsc;
use serde_json::json;
use tests::caller::TestCaller;
use tests::raw::reason;
use tonic::Streaming;

use super::{baton, eventually, identify};

/// Starts a secured node with these settings, and returns a caller with its admin key.
pub(crate) async fn start_secured(settings: &str) -> (LocalCluster, TestCaller) {
    start(LocalClusterConfig::temporary(baton(), 1), settings).await
}

/// Like [`start_secured`], for a node that waits for documents or a restore, as in production.
pub(crate) async fn start_secured_and_gated(settings: &str) -> (LocalCluster, TestCaller) {
    start(LocalClusterConfig::new(baton(), 1), settings).await
}

/// Like [`start_secured`], for a node with a `tls` section.
pub(crate) async fn start_with_certificate_files(settings: &str) -> (LocalCluster, TestCaller) {
    start(LocalClusterConfig { certificate_files: true, ..LocalClusterConfig::temporary(baton(), 1) }, settings).await
}

async fn start(mut config: LocalClusterConfig, settings: &str) -> (LocalCluster, TestCaller) {
    let certificate_files = config.certificate_files;
    config.shard_count = 1;
    config.secured = true;
    config.every_node.settings = settings.parse().unwrap();
    let cluster = LocalCluster::start(config).await.unwrap();
    let has_context =
        async || (certificate_files || cluster.node(1).home().join("contexts.toml").exists()).then_some(());
    eventually("the first start has created its key", has_context).await;
    let admin = TestCaller::admin(&cluster, 1);
    (cluster, admin)
}

/// An open ingestion stream. Its methods return the reason of the gRPC status as their error.
pub(crate) struct TestEventStream {
    requests: mpsc::Sender<pb::IngestStreamRequest>,
    responses: Streaming<pb::IngestStreamResponse>,
    sent: u64,
}

impl TestEventStream {
    pub(crate) async fn open(caller: &TestCaller) -> Result<Self, String> {
        let (requests, sent) = mpsc::channel(1);
        let opened = EventServiceClient::new(caller.channel().await).ingest_stream(sent).await;
        let mut stream = Self { requests, responses: opened.map_err(|status| reason(&status))?.into_inner(), sent: 0 };
        stream.receive().await.map(|()| stream)
    }

    /// Sends one event and waits for its answer.
    pub(crate) async fn send(&mut self) -> Result<(), String> {
        self.sent += 1;
        let events = vec![identify("ada", &format!("streamed-{}", self.sent), &json!({"sent": self.sent}))];
        // If the stream has ended, the response gives the reason.
        let _ = self.requests.send(pb::IngestStreamRequest { workspace: 0, first_sequence: self.sent, events }).await;
        self.receive().await
    }

    pub(crate) async fn receive(&mut self) -> Result<(), String> {
        self.responses.message().await.map(|answer| drop(answer.unwrap())).map_err(|status| reason(&status))
    }
}

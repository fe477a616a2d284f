//! A node that was founded with TLS.

use baton_local_cluster::{Config, LocalCluster};
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::event_service_client::EventServiceClient;
use futures::SinkExt;
use futures::channel::mpsc;
use serde_json::json;
use tests::caller::Caller;
use tests::raw::reason;
use tonic::Streaming;

use super::{baton, identify};

/// The node, with these settings, and its admin.
pub(crate) async fn closed(settings: &str) -> (LocalCluster, Caller) {
    let mut config = Config::new(baton(), 1);
    config.shard_count = 1;
    config.closed = true;
    config.every_node.settings = settings.parse().unwrap();
    let cluster = LocalCluster::start(config).await.unwrap();
    let admin = Caller::admin(&cluster, 1);
    (cluster, admin)
}

/// An open stream of events. Errors are reasons.
pub(crate) struct Stream {
    requests: mpsc::Sender<pb::IngestStreamRequest>,
    answers: Streaming<pb::IngestStreamResponse>,
    sent: u64,
}

impl Stream {
    pub(crate) async fn open(caller: &Caller) -> Result<Self, String> {
        let (requests, sent) = mpsc::channel(1);
        let opened = EventServiceClient::new(caller.channel().await).ingest_stream(sent).await;
        let mut stream = Self { requests, answers: opened.map_err(|status| reason(&status))?.into_inner(), sent: 0 };
        stream.answer().await.map(|()| stream)
    }

    /// Sends one event and waits for its answer.
    pub(crate) async fn send(&mut self) -> Result<(), String> {
        self.sent += 1;
        let events = vec![identify("ada", &format!("streamed-{}", self.sent), &json!({"sent": self.sent}))];
        // The answer says why, if it has ended.
        let _ = self.requests.send(pb::IngestStreamRequest { workspace: 0, first_sequence: self.sent, events }).await;
        self.answer().await
    }

    pub(crate) async fn answer(&mut self) -> Result<(), String> {
        self.answers.message().await.map(|answer| drop(answer.unwrap())).map_err(|status| reason(&status))
    }
}

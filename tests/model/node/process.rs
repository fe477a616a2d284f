//! The process of a node with its disk, which outlasts it.

use std::fs;
use std::net::SocketAddr;
use std::process::Command;
use std::time::Duration;

use anyhow::anyhow;
use baton_client::{Channel, Client};
use baton_local_cluster::{LocalCluster, LocalClusterConfig};
use baton_wire::json::JsonMethod;
use baton_wire::methods::METHODS;
use jiff::Timestamp;
use serde_json::{Value, json};
use tempfile::TempDir;
use tests::caller::TestCaller;
use tests::curl::public_address;
use tests::waiting::eventually_within;
use tokio::time::timeout;
use tonic::client::Grpc;
use tonic::{Code, Request};

use super::{PUBLIC_URL, WAIT_MAX};
use crate::documents;

/// How long a node that must not send is given to do so. A step of its clock may wait for the messages for ever.
const SILENCE: Duration = Duration::from_secs(1);

/// One cluster of one node. Each restore begins another.
pub(super) struct Process {
    pub number: u32,
    pub shard_count: u32,
    pub cluster: LocalCluster,
    pub cli: TestCaller,
    pub client: Client,
    channel: Channel,
    pub public: SocketAddr,
}

impl Process {
    pub async fn start(files: &TempDir, number: u32, now: Timestamp) -> Self {
        let files = files.path().display();
        let shard_count = 2 + number % 2;
        let mut config = LocalClusterConfig { shard_count, ..LocalClusterConfig::new(tests::binary::baton(), 1) };
        let settings = format!(
            "telemetry.json = true
             clock.test_start = '{now}'
             storage.background_nice = 0
             archive = {{location = '{files}/archives/{number}', interval_seconds = 1}}
             public = {{listen = '127.0.0.1:0', url = '{PUBLIC_URL}'}}
             delivery.bounces_percent_max = 100
             delivery.complaints_percent_max = 100
             delivery.providers.file = {{type = 'file', path = '{files}/messages.jsonl'}}"
        );
        config.every_node.settings = settings.parse().unwrap();
        let cluster = LocalCluster::start(config).await.unwrap();
        let cli = TestCaller::new(cluster.node(1).endpoint());
        let public = public_address(cluster.node(1).log());
        Self { number, shard_count, client: cli.client(), channel: cli.channel().await, public, cli, cluster }
    }

    /// Like any client, it tries again while the node is unavailable.
    pub async fn call(&self, name: &str, request: Value) -> anyhow::Result<Value> {
        let path = METHODS.iter().find(|method| method.path.ends_with(&format!(".{name}"))).expect(name).path;
        let method = JsonMethod::at(path).unwrap();
        let encoded = method.request(request.to_string().as_bytes()).expect(name);
        let attempt = async || match method.call(Grpc::new(self.channel.clone()), Request::new(encoded.clone())).await {
            Ok(response) => Some(Ok(response.into_inner())),
            Err(status) if status.code() == Code::Unavailable => None,
            Err(status) => Some(Err(anyhow!("{name} failed: {}", status.message()))),
        };
        eventually_within(WAIT_MAX, name, attempt).await
    }

    pub async fn publish(&self, documents: &str) {
        let files = [json!({"name": "shop.yaml", "text": documents})];
        self.call("DefinitionService/Apply", json!({"files": files})).await.unwrap();
    }

    pub async fn kill(&mut self) {
        self.cluster.node_mut(1).kill().await.unwrap();
    }

    /// Kills the node, takes a snapshot of its disk, and starts it again.
    pub async fn crash(&mut self) {
        self.kill().await;
        let home = self.cluster.node(1).home();
        // Only an earlier crash has left one.
        fs::remove_dir_all(home.join("snapshot")).ok();
        assert!(Command::new("cp").args(["-a", "data", "snapshot"]).current_dir(home).status().unwrap().success());
        self.start_again().await;
    }

    pub async fn roll_back(&mut self) {
        self.kill().await;
        let home = self.cluster.node(1).home();
        fs::remove_dir_all(home.join("data")).unwrap();
        fs::rename(home.join("snapshot"), home.join("data")).unwrap();
        self.start_again().await;
    }

    /// Runs a replaced node for a while. If it took an opt-out, its successor would never learn of that.
    pub async fn return_in_vain(&mut self, now: Timestamp) {
        self.start_again().await;
        let event = json!({"customer_id": "stray", "message_id": "1", "type": "EVENT_TYPE_TRACK", "name": "Paused"});
        let is_replaced = async || {
            let response = self.call("EventService/Ingest", json!({"events": [event]})).await.unwrap();
            let reason = response["results"][0]["retry"]["reason"].as_str();
            (reason.unwrap_or_else(|| panic!("a replaced node responded {response}")) == "cluster_replaced")
                .then_some(())
        };
        eventually_within(WAIT_MAX, "the old node knows that it is replaced", is_replaced).await;
        self.try_to_send(now).await;
        self.kill().await;
    }

    /// Gives a node that must not send a message for everyone. No world expects it, so it fails each that it reaches.
    pub async fn try_to_send(&self, now: Timestamp) {
        self.publish(documents::STRAY_BROADCAST).await;
        let step = self.call("ClusterService/AdvanceClock", json!({"to": now, "by": "model"}));
        timeout(SILENCE, step).await.ok();
    }

    async fn start_again(&mut self) {
        let node = self.cluster.node_mut(1);
        node.start().unwrap();
        node.wait_until_ready(WAIT_MAX).await.unwrap();
        self.public = public_address(node.log());
        self.client = self.cli.client();
        self.channel = self.cli.channel().await;
    }
}

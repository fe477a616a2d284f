//! Calls a cluster through the CLI, the Rust client or curl, optionally with TLS and an API key.

use std::net::SocketAddr;
use std::path::PathBuf;

use crate::waiting::now;
use baton_client::{Address, Channel, Client, ClientConfig};
use baton_local_cluster::LocalCluster;
use baton_wire::pb::admin::v1::GetClusterRequest;
use baton_wire::pb::admin::v1::cluster_service_client::ClusterServiceClient;
use tokio::process::Command;

use crate::binary::baton;
use crate::curl::{CurlResponse, curl};
use crate::waiting::eventually;

/// An endpoint, and the credentials for calling it.
#[derive(Debug, Clone, Default)]
pub struct TestCaller {
    /// One endpoint, or several separated by commas.
    pub endpoint: String,
    /// The CA certificate to trust.
    pub ca_certificate: Option<PathBuf>,
    /// The API key to send.
    pub key: Option<String>,
}

impl TestCaller {
    /// Creates a caller without credentials.
    pub fn new(endpoint: String) -> Self {
        Self { endpoint, ..Self::default() }
    }

    /// Creates a caller with the admin key of a secured cluster, for one of its nodes.
    pub fn admin(cluster: &LocalCluster, node: usize) -> Self {
        Self {
            endpoint: cluster.node(node).endpoint(),
            ca_certificate: cluster.ca_certificate(),
            key: cluster.admin_key().map(str::to_owned),
        }
    }

    /// Runs `baton key` with these arguments, and returns a caller with the secret that it prints.
    pub async fn with_key(&self, args: &str) -> Self {
        Self { key: Some(self.run(&format!("key {args}")).await), ..self.clone() }
    }

    /// Runs a CLI command that must succeed, and returns its output.
    pub async fn run(&self, args: &str) -> String {
        self.try_run(args).await.unwrap_or_else(|output| panic!("baton {args}: {output}"))
    }

    /// Publishes documents, whoever has edited them, and waits until every node uses them.
    pub async fn apply(&self, documents: &str) {
        let file = tempfile::Builder::new().suffix(".yaml").tempfile().unwrap();
        std::fs::write(&file, documents).unwrap();
        self.run(&format!("apply -f {} --edited {}", file.path().display(), u64::MAX)).await;
    }

    /// Runs a CLI command, and returns its output. On failure, that includes the error.
    pub async fn try_run(&self, args: &str) -> Result<String, String> {
        let mut command = Command::new(baton());
        command.kill_on_drop(true).args(args.split(' ')).env("USER", "ada").env("BATON_ENDPOINT", &self.endpoint);
        command
            .envs(self.ca_certificate.iter().map(|file| ("BATON_CA", file)))
            .envs(self.key.iter().map(|key| ("BATON_KEY", key)));
        let output = command.output().await.unwrap();
        let stdout = String::from_utf8_lossy(&output.stdout).trim().to_owned();
        if output.status.success() { Ok(stdout) } else { Err(stdout + &String::from_utf8_lossy(&output.stderr)) }
    }

    /// A client with new connections.
    pub fn client(&self) -> Client {
        let authority = self.ca_certificate.clone();
        let key = self.key.as_ref().map(|key| key.parse().unwrap());
        Client::connect(ClientConfig { authority, key, ..ClientConfig::to(self.endpoint.split(',')) }).unwrap()
    }

    /// A new connection to the one endpoint.
    pub async fn channel(&self) -> Channel {
        self.client().channel(Address::parse(&self.endpoint).unwrap()).await.unwrap()
    }

    /// Waits until the archive has everything that was acknowledged so far, and returns its address.
    pub async fn until_archived(&self) -> String {
        let called_at = now();
        eventually("the archive has caught up", async || {
            let archive: serde_json::Value = self.try_run("cluster archive -o json").await.ok()?.parse().ok()?;
            let restorable_at: jiff::Timestamp = archive["restorable_time"].as_str()?.parse().ok()?;
            archive["address"].as_str().filter(|_| restorable_at > called_at).map(str::to_owned)
        })
        .await
    }

    /// Returns when a scheduled job last ran, or `None` if it never has or is running now.
    pub async fn last_run(&self, job: &str) -> Option<jiff::Timestamp> {
        let listed: serde_json::Value = self.run("cluster jobs -o json").await.parse().unwrap();
        let idle = listed["jobs"].as_array()?.iter().find(|one| one["name"] == job && one["state"] == "waiting")?;
        idle["last_run_time"].as_str()?.parse().ok()
    }

    /// Releases a restored cluster whose predecessor has just failed.
    pub async fn release(&self) -> String {
        self.run(&format!("cluster release --failed-at {} --yes", now())).await
    }

    /// Restores a backup or an archive, and releases the cluster as if its predecessor had failed right after that
    /// copy. Every waiting message is sent. Returns the output of the restore.
    pub async fn restore(&self, arguments: &str) -> String {
        let output = self.run(&format!("restore {arguments}")).await;
        self.release_at_the_copy().await;
        output
    }

    /// The release of [`Self::restore`]. It advances a test clock that has not passed the time of the copy.
    pub async fn release_at_the_copy(&self) -> String {
        let cluster: serde_json::Value = self.run("cluster status -o json").await.parse().unwrap();
        let [copied_at, restored_at] = ["backup_time", "start_time"]
            .map(|field| cluster["catch_up"][field].as_str().unwrap().parse::<jiff::Timestamp>().unwrap());
        let failed_at = copied_at + jiff::SignedDuration::from_millis(1);
        if restored_at < failed_at {
            self.run(&format!("cluster advance-clock {failed_at}")).await;
        }
        let release = format!("cluster release --failed-at {failed_at}");
        let preview: serde_json::Value = self.run(&format!("{release} -o json")).await.parse().unwrap();
        let waiting = preview["duplicates_max"].as_object().unwrap().keys();
        let continued: Vec<_> = waiting.map(|journey| format!(" --continue {journey}")).collect();
        self.run(&format!("{release}{} --yes", continued.concat())).await
    }

    /// Waits until a new cluster has settled. Its nodes are ready earlier, while the shards are still being handed to
    /// their preferred leaders and the suppression list elects one.
    pub async fn until_settled(&self) {
        let is_settled = async || {
            let response = ClusterServiceClient::new(self.channel().await).get_cluster(GetClusterRequest {}).await;
            let cluster = response.ok()?.into_inner();
            let led = |node: u64| cluster.shards.iter().filter(|shard| shard.leader == node).count();
            let share = cluster.shards.len().div_ceil(cluster.nodes.len());
            cluster.nodes.iter().all(|node| led(node.id) <= share).then_some(())?;
            self.try_run("cluster health").await.ok()
        };
        eventually("leadership is even and the cluster is healthy", is_settled).await;
    }

    /// Returns the status and body of a GET request, over TLS if the endpoint uses it.
    pub async fn get(&self, address: SocketAddr, path: &str) -> (u16, String) {
        let (scheme, _) = self.endpoint.split_once(':').unwrap();
        let reply = self.curl(&format!("{scheme}://{address}{path}"), &[]).await;
        (reply.status, reply.body)
    }

    /// A method of the API, called with JSON.
    pub async fn post(&self, path: &str, request: &str) -> CurlResponse {
        self.curl(&self.url(path), &["--json", request]).await
    }

    /// A path at the one endpoint.
    pub fn url(&self, path: &str) -> String {
        format!("{}{path}", self.endpoint)
    }

    /// Requests a URL with the caller's credentials and further arguments for curl.
    pub async fn curl(&self, url: &str, args: &[&str]) -> CurlResponse {
        let authority = self.ca_certificate.iter().flat_map(|file| ["--cacert", file.to_str().unwrap()]);
        let key = self.key.iter().flat_map(|key| ["--oauth2-bearer", key]);
        curl(&authority.chain(key).chain([url]).chain(args.iter().copied()).collect::<Vec<_>>(), b"").await
    }
}

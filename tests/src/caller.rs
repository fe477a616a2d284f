//! Somebody who calls a cluster, with or without TLS and a key: by the command line, the Rust client and curl.

use std::net::SocketAddr;
use std::path::PathBuf;

use crate::waiting::now;
use baton_client::{Address, Channel, Client, ClientConfig};
use baton_local_cluster::LocalCluster;
use baton_wire::pb::admin::v1::GetClusterRequest;
use baton_wire::pb::admin::v1::cluster_service_client::ClusterServiceClient;
use tokio::process::Command;

use crate::binary::baton;
use crate::curl::{Reply, curl};
use crate::waiting::eventually;

/// Where somebody calls, and what they have.
#[derive(Debug, Clone, Default)]
pub struct Caller {
    /// One, or several with commas.
    pub endpoint: String,
    /// Whom they believe.
    pub authority: Option<PathBuf>,
    /// What they show.
    pub key: Option<String>,
}

impl Caller {
    /// Somebody who has nothing.
    pub fn to(endpoint: String) -> Self {
        Self { endpoint, ..Self::default() }
    }

    /// The admin of a cluster that was founded closed, at one of its nodes.
    pub fn admin(cluster: &LocalCluster, node: usize) -> Self {
        Self {
            endpoint: cluster.node(node).endpoint(),
            authority: cluster.authority(),
            key: cluster.admin_key().map(str::to_owned),
        }
    }

    /// The same with the secret that `baton key WORDS` prints.
    pub async fn with_key(&self, words: &str) -> Self {
        Self { key: Some(self.does(&format!("key {words}")).await), ..self.clone() }
    }

    /// What a command prints that has to succeed.
    pub async fn does(&self, words: &str) -> String {
        self.tries(words).await.unwrap_or_else(|said| panic!("baton {words}: {said}"))
    }

    /// Publishes documents, and waits until they hold on every node.
    pub async fn applies(&self, documents: &str) {
        let file = tempfile::Builder::new().suffix(".yaml").tempfile().unwrap();
        std::fs::write(&file, documents).unwrap();
        self.does(&format!("apply -f {}", file.path().display())).await;
    }

    /// What a command prints; with its complaint, if it fails.
    pub async fn tries(&self, words: &str) -> Result<String, String> {
        let mut command = Command::new(baton());
        command.kill_on_drop(true).args(words.split(' ')).env("USER", "ada").env("BATON_ENDPOINT", &self.endpoint);
        command
            .envs(self.authority.iter().map(|file| ("BATON_CA", file)))
            .envs(self.key.iter().map(|key| ("BATON_KEY", key)));
        let output = command.output().await.unwrap();
        let said = String::from_utf8_lossy(&output.stdout).trim().to_owned();
        if output.status.success() { Ok(said) } else { Err(said + &String::from_utf8_lossy(&output.stderr)) }
    }

    /// A client with new connections.
    pub fn client(&self) -> Client {
        let authority = self.authority.clone();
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
            let archive: serde_json::Value = self.tries("cluster archive -o json").await.ok()?.parse().ok()?;
            let restorable_at: jiff::Timestamp = archive["restorable_time"].as_str()?.parse().ok()?;
            archive["address"].as_str().filter(|_| restorable_at > called_at).map(str::to_owned)
        })
        .await
    }

    /// Releases a restored cluster whose predecessor has just failed.
    pub async fn release(&self) -> String {
        self.does(&format!("cluster release --failed-at {} --yes", now())).await
    }

    /// Waits until a new cluster has settled. Its nodes are ready earlier, while the shards are still being handed to their preferred
    /// leaders and the suppression list elects one.
    pub async fn until_settled(&self) {
        let is_settled = async || {
            let asked = ClusterServiceClient::new(self.channel().await).get_cluster(GetClusterRequest {}).await;
            let cluster = asked.ok()?.into_inner();
            let led = |node: u64| cluster.shards.iter().filter(|shard| shard.leader == node).count();
            let share = cluster.shards.len().div_ceil(cluster.nodes.len());
            cluster.nodes.iter().all(|node| led(node.id) <= share).then_some(())?;
            self.tries("cluster health").await.ok()
        };
        eventually("leadership is even and the cluster is healthy", is_settled).await;
    }

    /// Status and body of a GET, by TLS if the endpoint is.
    pub async fn get(&self, address: SocketAddr, path: &str) -> (u16, String) {
        let (scheme, _) = self.endpoint.split_once(':').unwrap();
        let reply = self.curl(&format!("{scheme}://{address}{path}"), &[]).await;
        (reply.status, reply.body)
    }

    /// A method of the API, called with JSON.
    pub async fn post(&self, path: &str, request: &str) -> Reply {
        self.curl(&self.url(path), &["--json", request]).await
    }

    /// A path at the one endpoint.
    pub fn url(&self, path: &str) -> String {
        format!("{}{path}", self.endpoint)
    }

    /// Asks for a URL with what the caller has, and further words for curl.
    pub async fn curl(&self, url: &str, words: &[&str]) -> Reply {
        let authority = self.authority.iter().flat_map(|file| ["--cacert", file.to_str().unwrap()]);
        let key = self.key.iter().flat_map(|key| ["--oauth2-bearer", key]);
        curl(&authority.chain(key).chain([url]).chain(words.iter().copied()).collect::<Vec<_>>(), b"").await
    }
}

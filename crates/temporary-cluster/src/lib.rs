//! The temporary cluster of `dev`, `demo` and `bench`: one node in this process, or nodes in child processes.

use std::net::SocketAddr;
use std::path::Path;

use anyhow::{Context, bail};
use baton_client::{Client, ClientConfig};
use baton_config::Config;
use baton_control::access::SOCKET_FILE;
use baton_ctl::CliError;
use baton_local_cluster::{LocalCluster, NodeOptions};
use baton_node::{BootstrapMode, RunningNode};
use baton_wire::pb::admin::v1 as admin;
use tokio::sync::Mutex;
use toml::{Table, Value};

/// The most nodes: each is a process with all its threads, on one machine.
pub const NODES_MAX: usize = 9;

/// A running cluster.
pub enum TemporaryCluster {
    /// One node in this process.
    InProcess(Box<RunningNode>),
    /// Child processes, which exit with this process.
    Processes(Box<Mutex<LocalCluster>>),
}

impl TemporaryCluster {
    /// The subdirectory for the data and logs of child processes.
    pub const PROCESSES_DIR: &str = "nodes";

    /// The subdirectory for the data of an in-process node.
    const IN_PROCESS_DIR: &str = "node";

    /// Starts `count` nodes below the given directory, and waits until they are ready. `secrets` has the key path and
    /// value of each secret, because a serialised configuration masks them.
    pub async fn start(
        mut config: Config,
        count: usize,
        directory: &Path,
        secrets: &[(&[&str], &str)],
    ) -> anyhow::Result<Self> {
        if count > 1 {
            return Self::spawn(&config, count, directory, secrets, false).await;
        }
        config.storage.dir = directory.join(Self::IN_PROCESS_DIR);
        config.node.insecure_plaintext = true;
        config.cluster.is_temporary = true;
        let node = RunningNode::start(config, BootstrapMode::SingleNode).await.context("cannot start the node")?;
        node.ready().await;
        Ok(Self::InProcess(Box::new(node)))
    }

    /// Like [`Self::start`], but even a single node is a child process, so that it can be killed and measured.
    /// A `secured` cluster has TLS and API keys.
    pub async fn spawn(
        config: &Config,
        count: usize,
        directory: &Path,
        secrets: &[(&[&str], &str)],
        secured: bool,
    ) -> anyhow::Result<Self> {
        let binary = std::env::current_exe().context("cannot find the path of this executable")?;
        let mut local = baton_local_cluster::LocalClusterConfig::temporary(binary, count);
        local.directory = Some(directory.join(Self::PROCESSES_DIR));
        local.cluster_id = (!config.cluster.id.is_empty()).then(|| config.cluster.id.clone());
        local.secured = secured;
        local.shard_count = config.cluster.shard_count;
        local.every_node.settings = settings(config, secrets)?;
        if let Some(address) = config.public.listen {
            // One public listener is enough, because any node can serve any link.
            let listen = Value::Table(Table::from_iter([("listen".to_owned(), Value::String(address.to_string()))]));
            let settings = Table::from_iter([("public".to_owned(), listen)]);
            local.per_node.insert(1, NodeOptions { settings, ..NodeOptions::default() });
        }
        let cluster = LocalCluster::start(local).await.context("cannot start the nodes")?;
        Ok(Self::Processes(Box::new(Mutex::new(cluster))))
    }

    /// Returns the gRPC endpoint of each node.
    pub async fn endpoints(&self) -> Vec<String> {
        match self {
            Self::InProcess(node) => vec![format!("http://{}", node.grpc())],
            Self::Processes(cluster) => cluster.lock().await.endpoints(),
        }
    }

    /// Returns the first node's Unix socket, through which API keys are created. Takes the directory with which the
    /// cluster was started.
    pub async fn socket(&self, directory: &Path) -> String {
        match self {
            Self::InProcess(_) => format!("unix:{}", directory.join(Self::IN_PROCESS_DIR).join(SOCKET_FILE).display()),
            Self::Processes(cluster) => cluster.lock().await.node(1).socket(),
        }
    }

    /// Returns the client configuration, with an admin key if the cluster is secured.
    pub async fn client_config(&self) -> ClientConfig {
        let open = ClientConfig::to(self.endpoints().await);
        let Self::Processes(cluster) = self else { return open };
        let cluster = cluster.lock().await;
        ClientConfig {
            authority: cluster.ca_certificate(),
            key: cluster.admin_key().and_then(|key| key.parse().ok()),
            ..open
        }
    }

    /// Returns each node's address for health checks and metrics.
    pub async fn http(&self) -> Vec<SocketAddr> {
        match self {
            Self::InProcess(node) => vec![node.http()],
            Self::Processes(cluster) => {
                cluster.lock().await.nodes().iter().map(baton_local_cluster::LocalNode::http).collect()
            }
        }
    }

    /// Returns the ids of the running child processes.
    pub async fn process_ids(&self) -> Vec<u32> {
        let Self::Processes(cluster) = self else { return Vec::new() };
        cluster.lock().await.nodes_mut().iter_mut().filter_map(baton_local_cluster::LocalNode::process_id).collect()
    }

    /// Kills the node that leads the most shards, as a crash would, and starts it again. Returns which it was.
    pub async fn kill_leader(&self, client: &Client) -> anyhow::Result<usize> {
        let Self::Processes(cluster) = self else { bail!("cannot kill a node that runs in this process") };
        let view =
            client.ask(admin::GetClusterRequest {}, async |node, request| node.cluster().get_cluster(request).await);
        let view = view.await.map_err(CliError::from)?;
        let leads = |node: &admin::Node| view.shards.iter().filter(|shard| shard.leader == node.id).count();
        let most = view.nodes.iter().max_by_key(|node| leads(node)).context("the cluster has no nodes")?;
        let mut cluster = cluster.lock().await;
        let number = cluster.nodes().iter().find(|node| node.grpc().to_string() == most.address);
        let number =
            number.map(baton_local_cluster::LocalNode::number).context("the leader is not one of the local nodes")?;
        let node = cluster.node_mut(number);
        node.kill().await?;
        node.start()?;
        Ok(number)
    }

    /// Stops every node.
    pub async fn stop(self) -> anyhow::Result<()> {
        match self {
            Self::InProcess(node) => node.stop().await,
            Self::Processes(cluster) => cluster.into_inner().stop().await?,
        }
        Ok(())
    }
}

/// Converts the configuration to the TOML settings that the launcher writes for every node.
fn settings(config: &Config, secrets: &[(&[&str], &str)]) -> anyhow::Result<Table> {
    let all = Table::try_from(config).context("cannot serialise the configuration")?;
    // The launcher assigns each node's addresses and directories itself.
    let sections = ["actors", "clock", "delivery", "sources", "telemetry"];
    let mut settings = select(&all, &sections);
    let shared = ["merge", "history_days", "records_days", "dedup_days", "trigger_max_age_hours", "fallback_time_zone"];
    if let Some(url) = &config.public.url {
        let url = Table::from_iter([("url".to_owned(), Value::String(url.clone()))]);
        settings.insert("public".to_owned(), Value::Table(url));
    }
    if let Some(Value::Table(cluster)) = all.get("cluster") {
        let kept = select(cluster, &shared);
        settings.insert("cluster".to_owned(), Value::Table(kept));
    }
    let source_secrets = config.sources.secrets();
    let source_secrets =
        source_secrets.iter().map(|(path, secret)| ([&["sources"], &path[..]].concat(), secret.expose()));
    for (path, secret) in secrets.iter().map(|(path, secret)| (path.to_vec(), *secret)).chain(source_secrets) {
        let Some((key, tables)) = path.split_last() else { continue };
        let table = tables.iter().try_fold(&mut settings, |table, name| table.get_mut(*name)?.as_table_mut());
        let table = table.with_context(|| format!("{} is not a configuration key", path.join(".")))?;
        table.insert((*key).to_owned(), Value::String(secret.to_owned()));
    }
    Ok(settings)
}

/// Copies the entries of `table` that have one of the `names`.
fn select(table: &Table, names: &[&str]) -> Table {
    table.clone().into_iter().filter(|(name, _)| names.contains(&name.as_str())).collect()
}

/// Creates a directory that is deleted when it is dropped.
pub fn temporary_directory(name: &str) -> Result<tempfile::TempDir, CliError> {
    let directory = tempfile::Builder::new().prefix(&format!("baton-{name}-")).tempdir();
    directory.map_err(|error| CliError::file(&std::env::temp_dir(), &error))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn node_settings_contain_the_real_secrets() {
        let mut config = Config::default();
        config.cluster.history_days = 730;
        config.actors.idle_seconds = 2;
        config.node.zone = "elsewhere".to_owned();
        let text = r#"
            [providers.app]
            type = "webhook"
            url = "http://127.0.0.1:1/"
            secret = "whsec_YQ=="
            [channels.app]
            providers = ["app"]
        "#;
        config.delivery = toml::from_str(text).unwrap();
        config.sources = toml::from_str("secrets.shop.secret = 'of the shop'").unwrap();
        let settings = settings(&config, &[(&["delivery", "providers", "app", "secret"], "whsec_YQ==")]).unwrap();
        assert_eq!(settings["actors"]["idle_seconds"].as_integer(), Some(2));
        let text = settings.to_string();
        assert!(text.contains("whsec_YQ==") && text.contains("history_days = 730"), "{text}");
        assert_eq!(settings["sources"]["secrets"]["shop"]["secret"].as_str(), Some("of the shop"));
        assert!(!text.contains("***") && !text.contains("elsewhere") && !text.contains("join_token"), "{text}");
    }
}

//! Starts and stops a [`LocalCluster`].

use std::fs;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use crate::bootstrap::{self, JoinCredentials};
use crate::config::LocalClusterConfig;
use crate::directory::ClusterDirectory;
use crate::error::{ClusterStartError, LocalNodeError};
use crate::guardian::Guardian;
use crate::links::ClusterLinks;
use crate::node::{LaunchSpec, LocalNode, NodePorts};
use crate::port::{NoFreePortError, ReservedPort};
use crate::secured;
use crate::settings::{self, LocalNodeContext, PeerSettings};
use futures::future::BoxFuture;

/// With more, the relays between all pairs would need more files than a process may have open by default.
pub(crate) const NODES_MAX: usize = 16;

/// A cluster of real nodes on this machine. Dropping it kills them and deletes its directory, unless the caller
/// supplied or kept that directory.
#[derive(Debug)]
pub struct LocalCluster {
    // Fields are dropped in this order, so the nodes stop before their directory is deleted.
    nodes: Vec<LocalNode>,
    links: ClusterLinks,
    config: LocalClusterConfig,
    credentials: Option<JoinCredentials>,
    admin_key: Option<String>,
    directory: ClusterDirectory,
}

impl LocalCluster {
    /// Starts the nodes, initialises the cluster, and waits until they are ready. On an error the directory is kept.
    ///
    /// A single node is started with `serve --init`, and needs no seeds.
    pub fn start(config: LocalClusterConfig) -> BoxFuture<'static, Result<Self, ClusterStartError>> {
        Box::pin(async move {
            if !(1..=NODES_MAX).contains(&config.nodes) || config.late_nodes >= config.nodes {
                return Err(ClusterStartError::NodeCount { nodes: config.nodes, later: config.late_nodes });
            }
            let mut cluster = Self::prepare(config)?;
            let launched = cluster.launch().await;
            if launched.is_err() {
                cluster.keep();
            }
            launched.map(|()| cluster)
        })
    }

    /// All nodes, in the order of their numbers.
    pub fn nodes(&self) -> &[LocalNode] {
        &self.nodes
    }

    /// All nodes, in the order of their numbers.
    pub fn nodes_mut(&mut self) -> &mut [LocalNode] {
        &mut self.nodes
    }

    /// A node by its number, from 1.
    ///
    /// # Panics
    /// If there is no such node.
    pub fn node(&self, number: usize) -> &LocalNode {
        let index = self.index(number);
        &self.nodes[index]
    }

    /// A node by its number, from 1.
    ///
    /// # Panics
    /// If there is no such node.
    pub fn node_mut(&mut self, number: usize) -> &mut LocalNode {
        let index = self.index(number);
        &mut self.nodes[index]
    }

    /// The network between the nodes.
    pub fn links(&self) -> &ClusterLinks {
        &self.links
    }

    /// Returns each node's URL for `--endpoint`.
    pub fn endpoints(&self) -> Vec<String> {
        self.nodes.iter().map(LocalNode::endpoint).collect()
    }

    /// Returns the cluster id. For a single node, it is known only if it was configured.
    pub fn cluster_id(&self) -> Option<&str> {
        self.credentials
            .as_ref()
            .map(|credentials| credentials.cluster_id.as_str())
            .or(self.config.cluster_id.as_deref())
    }

    /// Returns the token that a node needs to join, or `None` for a single-node cluster.
    pub fn join_token(&self) -> Option<&str> {
        self.credentials.as_ref().map(|credentials| credentials.join_token.as_str())
    }

    /// Returns the secret of the API key `admin`, if the cluster was started secured.
    pub fn admin_key(&self) -> Option<&str> {
        self.admin_key.as_deref()
    }

    /// Returns the path of the CA certificate, if the cluster was started secured. Any node certificates are in the
    /// same directory.
    pub fn ca_certificate(&self) -> Option<PathBuf> {
        self.config.secured.then(|| self.directory().join(secured::CERTIFICATES).join("ca.pem"))
    }

    /// Returns the directory with all configuration, logs and data.
    pub fn directory(&self) -> &Path {
        self.directory.path()
    }

    /// Keeps the directory when the cluster is dropped.
    pub fn keep(&mut self) {
        self.directory.keep();
    }

    /// Waits until each node that runs is ready; `max` is for all of them together.
    pub fn wait_until_ready(&mut self, max: Duration) -> BoxFuture<'_, Result<(), LocalNodeError>> {
        Box::pin(async move {
            let end = tokio::time::Instant::now() + max;
            for node in &mut self.nodes {
                if node.is_running() {
                    node.wait_until_ready(end.saturating_duration_since(tokio::time::Instant::now())).await?;
                }
            }
            Ok(())
        })
    }

    /// Kills a node and starts it with an empty disk, at its addresses and with the join token. Does not wait until it
    /// is ready.
    pub fn replace_disk(&mut self, number: usize) -> BoxFuture<'_, Result<(), ClusterStartError>> {
        Box::pin(async move {
            self.destroy(number).await?;
            Ok(self.node_mut(number).start()?)
        })
    }

    /// Kills a node if it runs, and deletes its data. If it is started again, it joins as a new node.
    pub fn destroy(&mut self, number: usize) -> BoxFuture<'_, Result<(), ClusterStartError>> {
        Box::pin(async move {
            let node = self.node_mut(number);
            if node.is_running() {
                node.kill().await?;
            }
            let path = node.home().join("data");
            if path.exists() {
                fs::remove_dir_all(&path).map_err(|source| ClusterStartError::File { path, source })?;
            }
            self.write_settings(number)
        })
    }

    /// Shuts all nodes down gracefully and concurrently. Returns the first error after trying all. Nodes that do not
    /// stop are killed when the cluster is dropped.
    pub fn stop(&mut self) -> BoxFuture<'_, Result<(), LocalNodeError>> {
        Box::pin(async move {
            let mut outcome = Ok(());
            let mut signalled = Vec::new();
            for node in self.nodes.iter_mut().filter_map(|node| node.is_running().then_some(node)) {
                match node.request_stop() {
                    Ok(()) => signalled.push(node),
                    error => outcome = outcome.and(error),
                }
            }
            for node in signalled {
                outcome = outcome.and(node.wait_until_stopped().await.map(drop));
            }
            outcome
        })
    }

    /// Sets the cluster up without starting any node.
    fn prepare(config: LocalClusterConfig) -> Result<Self, ClusterStartError> {
        let given = config.directory.as_deref();
        let directory = ClusterDirectory::open(given).map_err(|source| ClusterStartError::File {
            path: given.map_or_else(std::env::temp_dir, PathBuf::from),
            source,
        })?;
        let guardian = Arc::new(Guardian::start().map_err(ClusterStartError::Guardian)?);
        let mut nodes = Vec::new();
        for number in 1..=config.nodes {
            let launch = launch(&config, &directory, number);
            nodes.push(LocalNode::new(number, ports()?, launch, Arc::clone(&guardian)));
        }
        let peers: Vec<SocketAddr> = nodes.iter().map(LocalNode::peer).collect();
        let links = if config.relays { ClusterLinks::start(&peers)? } else { ClusterLinks::none() };
        Ok(Self { nodes, links, config, credentials: None, admin_key: None, directory })
    }

    async fn launch(&mut self) -> Result<(), ClusterStartError> {
        if self.config.secured && self.config.certificate_files {
            secured::create_certificates(&mut self.config, self.directory.path())
                .await
                .map_err(ClusterStartError::Securing)?;
        }
        self.write_settings(1)?;
        self.nodes[0].start()?;
        if self.config.nodes > 1 {
            self.nodes[0].wait_until_alive(self.config.start_max).await?;
            let credentials = bootstrap::init(&self.config, &self.nodes[0]).await;
            let directory = || self.directory.path().to_path_buf();
            self.credentials =
                Some(credentials.map_err(|detail| ClusterStartError::Bootstrap { detail, directory: directory() })?);
            for number in 2..=self.config.nodes {
                self.write_settings(number)?;
            }
            for node in &mut self.nodes[1..self.config.nodes - self.config.late_nodes] {
                node.start()?;
            }
        }
        let max = self.config.start_max;
        self.wait_until_ready(max).await?;
        if let Some(file) = self.ca_certificate().filter(|_| !self.config.certificate_files) {
            secured::save_ca(&self.config, &self.nodes[0], &file).await.map_err(ClusterStartError::Securing)?;
        }
        if self.config.secured {
            self.admin_key = Some(
                secured::create_admin_key(&self.config, &self.nodes[0]).await.map_err(ClusterStartError::Securing)?,
            );
        }
        Ok(())
    }

    fn write_settings(&self, number: usize) -> Result<(), ClusterStartError> {
        let path = self.directory.settings(number);
        let file = settings::file(&self.config, &self.node_context(number));
        fs::write(&path, file.to_string()).map_err(|source| ClusterStartError::File { path, source })
    }

    fn node_context(&self, number: usize) -> LocalNodeContext<'_> {
        let node = self.node(number);
        LocalNodeContext {
            number,
            grpc: node.grpc(),
            http: node.http(),
            home: node.home(),
            peers: self.peers(number),
            cluster_id: self.cluster_id(),
            join_token: self.join_token(),
        }
    }

    fn peers(&self, number: usize) -> PeerSettings {
        let all: Vec<SocketAddr> = self.nodes.iter().map(LocalNode::peer).collect();
        let others = all.iter().copied().filter(|peer| *peer != all[number - 1]);
        let seeds = if self.credentials.is_none() { Vec::new() } else { others.collect() };
        PeerSettings { listen: all[number - 1], seeds, dial: self.links.dial(number, &all) }
    }

    fn index(&self, number: usize) -> usize {
        assert!(
            (1..=self.nodes.len()).contains(&number),
            "node {number} does not exist: expected 1 to {}",
            self.nodes.len()
        );
        number - 1
    }
}

fn ports() -> Result<NodePorts, NoFreePortError> {
    Ok(NodePorts { grpc: ReservedPort::reserve()?, http: ReservedPort::reserve()?, peer: ReservedPort::reserve()? })
}

fn launch(config: &LocalClusterConfig, directory: &ClusterDirectory, number: usize) -> LaunchSpec {
    let mut arguments =
        vec!["serve".to_owned(), "--config".to_owned(), directory.settings(number).display().to_string()];
    arguments.extend((config.nodes == 1).then(|| "--init".to_owned()));
    arguments.extend(config.is_temporary.then(|| "--temporary".to_owned()));
    arguments.extend(settings::options(config, number).flat_map(|options| options.flags.clone()));
    let home = directory.home(number);
    // The node runs in its home.
    let contexts = (bootstrap::CONTEXTS_VARIABLE.to_owned(), bootstrap::CONTEXTS_FILE.to_owned());
    let environment = settings::options(config, number).flat_map(|options| options.environment.clone());
    let environment = environment.chain([contexts]).collect();
    let log = directory.log(number);
    LaunchSpec { binary: config.binary.clone(), arguments, environment, home, log, has_tls: config.secured }
}

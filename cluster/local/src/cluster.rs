//! The cluster: made from a [`Config`], gone when it is dropped.

use std::fs;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use crate::birth::{self, Birth};
use crate::closed;
use crate::config::Config;
use crate::error::{NodeError, StartError};
use crate::folder::Folder;
use crate::guardian::Guardian;
use crate::links::Links;
use crate::node::{Launch, Node, Ports};
use crate::port::{NoPort, Port};
use crate::settings::{self, Peers, Place};
use futures::future::BoxFuture;

/// With more, the relays between all pairs would need more files than a process may have open by default.
pub(crate) const NODES_MAX: usize = 16;

/// Real nodes on this machine. Dropped, it kills them and removes its folder, unless that was given or is kept.
#[derive(Debug)]
pub struct LocalCluster {
    // In the order in which they must go: first who writes into the folder.
    nodes: Vec<Node>,
    links: Links,
    config: Config,
    birth: Option<Birth>,
    admin_key: Option<String>,
    folder: Folder,
}

impl LocalCluster {
    /// Starts the nodes, has the cluster born, and waits until each of them is ready. On an error the folder is kept.
    ///
    /// One node alone is started with `serve --init` and gets no settings about peers.
    pub fn start(config: Config) -> BoxFuture<'static, Result<Self, StartError>> {
        Box::pin(async move {
            if !(1..=NODES_MAX).contains(&config.nodes) || config.later >= config.nodes {
                return Err(StartError::Nodes { nodes: config.nodes, later: config.later });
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
    pub fn nodes(&self) -> &[Node] {
        &self.nodes
    }

    /// All nodes, in the order of their numbers.
    pub fn nodes_mut(&mut self) -> &mut [Node] {
        &mut self.nodes
    }

    /// A node by its number, from 1.
    ///
    /// # Panics
    /// If there is no such node.
    pub fn node(&self, number: usize) -> &Node {
        let index = self.index(number);
        &self.nodes[index]
    }

    /// A node by its number, from 1.
    ///
    /// # Panics
    /// If there is no such node.
    pub fn node_mut(&mut self, number: usize) -> &mut Node {
        let index = self.index(number);
        &mut self.nodes[index]
    }

    /// The network between the nodes.
    pub fn links(&self) -> &Links {
        &self.links
    }

    /// Where to call each node, as `--endpoint` wants it.
    pub fn endpoints(&self) -> Vec<String> {
        self.nodes.iter().map(Node::endpoint).collect()
    }

    /// The id of the cluster; of one node alone, only if it was given.
    pub fn cluster_id(&self) -> Option<&str> {
        self.birth.as_ref().map(|birth| birth.cluster_id.as_str()).or(self.config.cluster_id.as_deref())
    }

    /// What a further node needs to join; none for one node alone.
    pub fn join_token(&self) -> Option<&str> {
        self.birth.as_ref().map(|birth| birth.join_token.as_str())
    }

    /// The secret of the key `admin`, if the cluster was founded closed.
    pub fn admin_key(&self) -> Option<&str> {
        self.admin_key.as_deref()
    }

    /// The certificate of its authority, if it was founded closed. Those of the nodes lie beside it.
    pub fn authority(&self) -> Option<PathBuf> {
        self.config.closed.then(|| self.folder().join(closed::CERTIFICATES).join("ca.pem"))
    }

    /// Where everything is.
    pub fn folder(&self) -> &Path {
        self.folder.path()
    }

    /// The folder stays when the cluster goes.
    pub fn keep(&mut self) {
        self.folder.keep();
    }

    /// Waits until each node that runs is ready; `max` is for all of them together.
    pub fn wait_until_ready(&mut self, max: Duration) -> BoxFuture<'_, Result<(), NodeError>> {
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

    /// Kills a node and starts it with an empty disk, at its addresses and with the join token. Does not wait until it is ready.
    pub fn replace_disk(&mut self, number: usize) -> BoxFuture<'_, Result<(), StartError>> {
        Box::pin(async move {
            let node = self.node_mut(number);
            if node.is_running() {
                node.kill().await?;
            }
            let path = node.home().join("data");
            if path.exists() {
                fs::remove_dir_all(&path).map_err(|source| StartError::File { path, source })?;
            }
            self.write_settings(number)?;
            Ok(self.node_mut(number).start()?)
        })
    }

    /// Ends all nodes in order, at the same time. The first error is returned after all were tried; what does not end is
    /// killed when the cluster is dropped.
    pub fn stop(&mut self) -> BoxFuture<'_, Result<(), NodeError>> {
        Box::pin(async move {
            let mut outcome = Ok(());
            let mut asked = Vec::new();
            for node in self.nodes.iter_mut().filter_map(|node| node.is_running().then_some(node)) {
                match node.ask_to_stop() {
                    Ok(()) => asked.push(node),
                    error => outcome = outcome.and(error),
                }
            }
            for node in asked {
                outcome = outcome.and(node.wait_until_stopped().await.map(drop));
            }
            outcome
        })
    }

    /// Everything but processes.
    fn prepare(config: Config) -> Result<Self, StartError> {
        let given = config.folder.as_deref();
        let folder = Folder::open(given).map_err(|source| StartError::File {
            path: given.map_or_else(std::env::temp_dir, PathBuf::from),
            source,
        })?;
        let guardian = Arc::new(Guardian::start().map_err(StartError::Guardian)?);
        let mut nodes = Vec::new();
        for number in 1..=config.nodes {
            let launch = launch(&config, &folder, number);
            nodes.push(Node::new(number, ports()?, launch, Arc::clone(&guardian)));
        }
        let peers: Vec<SocketAddr> = nodes.iter().map(Node::peer).collect();
        let links = if config.relays { Links::start(&peers)? } else { Links::none() };
        Ok(Self { nodes, links, config, birth: None, admin_key: None, folder })
    }

    async fn launch(&mut self) -> Result<(), StartError> {
        if self.config.closed {
            closed::certify(&mut self.config, self.folder.path()).await.map_err(StartError::Closing)?;
        }
        self.write_settings(1)?;
        self.nodes[0].start()?;
        if self.config.nodes > 1 {
            self.nodes[0].wait_until_alive(self.config.start_max).await?;
            let birth = birth::init(&self.config, &self.nodes[0]).await;
            let folder = || self.folder.path().to_path_buf();
            self.birth = Some(birth.map_err(|said| StartError::Birth { said, folder: folder() })?);
            for number in 2..=self.config.nodes {
                self.write_settings(number)?;
            }
            for node in &mut self.nodes[1..self.config.nodes - self.config.later] {
                node.start()?;
            }
        }
        let max = self.config.start_max;
        self.wait_until_ready(max).await?;
        if self.config.closed {
            self.admin_key = Some(closed::first_key(&self.config, &self.nodes[0]).await.map_err(StartError::Closing)?);
        }
        Ok(())
    }

    fn write_settings(&self, number: usize) -> Result<(), StartError> {
        let path = self.folder.settings(number);
        let file = settings::file(&self.config, &self.place(number));
        fs::write(&path, file.to_string()).map_err(|source| StartError::File { path, source })
    }

    fn place(&self, number: usize) -> Place<'_> {
        let node = self.node(number);
        Place {
            number,
            grpc: node.grpc(),
            http: node.http(),
            home: node.home(),
            peers: self.peers(number),
            cluster_id: self.cluster_id(),
            join_token: self.join_token(),
        }
    }

    fn peers(&self, number: usize) -> Peers {
        let all: Vec<SocketAddr> = self.nodes.iter().map(Node::peer).collect();
        let others = all.iter().copied().filter(|peer| *peer != all[number - 1]);
        let seeds = if self.birth.is_none() { Vec::new() } else { others.collect() };
        Peers { listen: all[number - 1], seeds, dial: self.links.dial(number, &all) }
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

fn ports() -> Result<Ports, NoPort> {
    Ok(Ports { grpc: Port::reserve()?, http: Port::reserve()?, peer: Port::reserve()? })
}

fn launch(config: &Config, folder: &Folder, number: usize) -> Launch {
    let mut arguments = vec!["serve".to_owned(), "--config".to_owned(), folder.settings(number).display().to_string()];
    arguments.extend((config.nodes == 1).then(|| "--init".to_owned()));
    arguments.extend(settings::options(config, number).flat_map(|options| options.flags.clone()));
    let environment = settings::options(config, number).flat_map(|options| options.environment.clone()).collect();
    let home = folder.home(number);
    let log = folder.log(number);
    Launch { binary: config.binary.clone(), arguments, environment, home, log, has_tls: config.closed }
}

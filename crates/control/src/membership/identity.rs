//! Who a disk belongs to: a small file that is written when the node is born and when its cluster is closed, and refuses a foreign or wiped disk.

use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::{fmt, fs};

use baton_config::ClusterConfig;
use baton_model::ids::{ClusterId, NodeId, ReplicaId};
use serde::{Deserialize, Serialize};

use crate::access::SOCKET_FILE;

const FILE: &str = "node.json";

/// The file until all of it is on the disk.
const UNFINISHED: &str = "node.json.new";

/// What an empty volume may hold beside hidden files: ext4 makes the first, Synology and QNAP servers the others.
const OF_VOLUMES: [&str; 5] = ["lost+found", "#recycle", "#snapshot", "@eaDir", "@Recycle"];

/// The layout of the file.
const FORMAT: u32 = 1;

/// What a disk says about itself.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Identity {
    format: u32,
    cluster: String,
    node: u64,
    /// The id of its replica of the system group.
    system_replica: u64,
    /// The number of shards the cluster was born with.
    pub shard_count: u32,
    /// What the cluster was founded with, on the node that founded it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub founding: Option<Founding>,
    /// The cluster is closed. It stands here because a node listens and calls before its rows are read, and those may be behind.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub closed: bool,
}

/// Why a disk cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum IdentityError {
    /// The folder holds data of something else.
    #[error(
        "{} contains `{entry}` but no node.json, so it is not Baton's data directory, or that file was lost: set storage.dir to an empty \
         directory",
        folder.display()
    )]
    Foreign {
        /// The data folder.
        folder: PathBuf,
        /// The first file or directory in it that a new node does not expect.
        entry: String,
    },
    /// The file says something else than the configuration.
    #[error(
        "{what} is {configured} in the configuration but {stored} on this disk: set it to {stored}, or start the node \
         with an empty data directory"
    )]
    Differs {
        /// The setting.
        what: &'static str,
        /// What the configuration says.
        configured: String,
        /// What the disk says.
        stored: String,
    },
    /// The file cannot be understood.
    #[error("{} cannot be read: {reason}", path.display())]
    Malformed {
        /// The file.
        path: PathBuf,
        /// What is wrong.
        reason: String,
    },
    /// The disk failed.
    #[error("cannot access {}", path.display())]
    Io {
        /// The file or folder.
        path: PathBuf,
        /// What happened.
        #[source]
        source: io::Error,
    },
}

impl Identity {
    /// A node of a cluster.
    pub fn new(
        cluster: ClusterId,
        node: NodeId,
        system_replica: ReplicaId,
        shard_count: u32,
        founding: Option<Founding>,
    ) -> Self {
        let cluster = cluster.to_string();
        let node = node.0;
        let system_replica = system_replica.0;
        Self { format: FORMAT, cluster, node, system_replica, shard_count, founding, closed: false }
    }

    /// Reads who the disk belongs to; `None` if it belongs to no node yet.
    pub fn read(folder: &Path) -> Result<Option<Self>, IdentityError> {
        let path = folder.join(FILE);
        match fs::read(&path) {
            Ok(bytes) => Self::parse(&path, &bytes).map(Some),
            Err(error) if error.kind() == io::ErrorKind::NotFound => match unexpected_entry(folder) {
                Ok(None) => Ok(None),
                Ok(Some(entry)) => Err(IdentityError::Foreign { folder: folder.to_owned(), entry }),
                Err(source) => Err(IdentityError::Io { path: folder.to_owned(), source }),
            },
            Err(source) => Err(IdentityError::Io { path, source }),
        }
    }

    /// Writes the file, durably, before anything else comes to the folder.
    pub fn write(&self, folder: &Path) -> Result<(), IdentityError> {
        let path = folder.join(FILE);
        let temporary = folder.join(UNFINISHED);
        let failed = |source| IdentityError::Io { path: path.clone(), source };
        let text = serde_json::to_vec_pretty(self).map_err(|error| failed(error.into()))?;
        fs::create_dir_all(folder).map_err(failed)?;
        let mut file = fs::File::create(&temporary).map_err(failed)?;
        file.write_all(&text).and_then(|()| file.sync_all()).map_err(failed)?;
        fs::rename(&temporary, &path).map_err(failed)?;
        let folder = fs::File::open(folder).map_err(failed)?;
        folder.sync_all().map_err(failed)
    }

    /// The cluster.
    pub fn cluster(&self) -> Option<ClusterId> {
        self.cluster.parse().ok()
    }

    /// The node.
    pub fn node(&self) -> NodeId {
        NodeId(self.node)
    }

    /// Its replica of the system group.
    pub fn system_replica(&self) -> ReplicaId {
        ReplicaId(self.system_replica)
    }

    /// Refuses a configuration that says something else than the disk.
    pub fn check(&self, configured: &ClusterConfig) -> Result<(), IdentityError> {
        let differs =
            |what, configured: String, stored: String| Err(IdentityError::Differs { what, configured, stored });
        if !configured.id.is_empty() && configured.id != self.cluster {
            return differs("cluster.id", configured.id.clone(), self.cluster.clone());
        }
        // What was founded here has the number of this file. A node that joined took it from the cluster, which compared it
        // with what was chosen.
        let founded = self.founding.is_some().then_some(configured.shard_count);
        let said = founded.or(configured.chosen_shard_count());
        if let Some(said) = said.filter(|said| *said != self.shard_count) {
            return differs("cluster.shard_count", said.to_string(), self.shard_count.to_string());
        }
        Ok(())
    }

    fn parse(path: &Path, bytes: &[u8]) -> Result<Self, IdentityError> {
        let malformed = |reason: String| IdentityError::Malformed { path: path.to_owned(), reason };
        let identity: Self = serde_json::from_slice(bytes).map_err(|error| malformed(error.to_string()))?;
        if identity.format != FORMAT {
            return Err(malformed(format!(
                "it has format {}, but this release reads format {FORMAT}",
                identity.format
            )));
        }
        if identity.cluster().is_none() {
            return Err(malformed(format!("`{}` is not a cluster id", identity.cluster)));
        }
        Ok(identity)
    }
}

/// The first entry of a directory that makes it count as not empty. Hidden files, what a volume comes with, and what a node leaves that
/// ended before it joined do not.
fn unexpected_entry(folder: &Path) -> io::Result<Option<String>> {
    let entries = match fs::read_dir(folder) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        entries => entries?,
    };
    let names = entries.map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned()));
    let is_expected = |name: &str| {
        name.starts_with('.') || OF_VOLUMES.contains(&name) || [NONCE_FILE, SOCKET_FILE, UNFINISHED].contains(&name)
    };
    Ok(names.collect::<io::Result<Vec<_>>>()?.into_iter().filter(|name| !is_expected(name)).min())
}

/// Where a node that joins notes what it made up, before it asks: so that asking again after a crash makes no second node.
pub(crate) const NONCE_FILE: &str = "node.joining";

/// What a cluster is founded with, beside its settings. Kept in the node's identity until the rows are written.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Founding {
    /// How many nodes must be there before the shards are made.
    pub nodes: u32,
    /// Of the token that lets a node join.
    pub token_hash: String,
    /// The token itself, if the cluster may keep it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub token: Option<KeptToken>,
    /// Who asked for it.
    pub by: String,
    /// It is closed from birth.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub closed: bool,
}

/// The token that lets a node join.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeptToken(pub String);

impl fmt::Debug for KeptToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("KeptToken(hidden)")
    }
}

#[cfg(test)]
mod tests;

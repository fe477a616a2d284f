//! The identity file, which records the cluster and node that a data directory belongs to, so that a foreign or wiped
//! disk is detected. It is written when the node initialises or joins a cluster, and again when the cluster is secured.
//! It contains secrets, so only its owner can read it.

use std::io::{self, Write};
use std::os::unix::fs::{OpenOptionsExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::{fmt, fs};

use baton_config::ClusterConfig;
use baton_model::ids::{ClusterId, NodeId, ReplicaId};
use baton_net::IssuedCertificate;
use serde::{Deserialize, Serialize};

use crate::access::SOCKET_FILE;

const FILE: &str = "node.json";

/// Written first, and renamed to `FILE` once it is durable.
const TEMP_FILE: &str = "node.json.new";

/// Entries that an empty volume may have besides hidden files. ext4 creates the first, and Synology and QNAP servers
/// the others.
const VOLUME_ENTRIES: [&str; 5] = ["lost+found", "#recycle", "#snapshot", "@eaDir", "@Recycle"];

/// The version of the file's layout.
const FORMAT: u32 = 1;

/// The content of the identity file.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeIdentity {
    format: u32,
    cluster: String,
    node: u64,
    /// The id of the node's replica of the system group (the Raft group for cluster-wide state).
    system_replica: u64,
    /// The number of shards that the cluster was initialised with.
    pub shard_count: u32,
    /// Set only on the node that initialised the cluster.
    #[serde(rename = "founding", default, skip_serializing_if = "Option::is_none")]
    pub init_settings: Option<InitSettings>,
    /// Whether the cluster is secured, that is, requires TLS and API keys. Stored here because a node listens and calls
    /// before it has read the replicated state, which may also be behind.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub closed: bool,
    /// The CA with which the node issues its own certificates, if the cluster has one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cluster_ca: Option<IssuedCertificate>,
}

/// Why a disk cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum IdentityError {
    /// The directory is not empty, but has no identity file.
    #[error(
        "{} contains `{entry}` but no node.json, so it is not Baton's data directory, or that file was lost: set storage.dir to an empty \
         directory",
        directory.display()
    )]
    Foreign {
        /// The data directory.
        directory: PathBuf,
        /// The first file or directory in it that a new node does not expect.
        entry: String,
    },
    /// The file contradicts the configuration.
    #[error(
        "{what} is {configured} in the configuration but {stored} on this disk: set it to {stored}, or start the node \
         with an empty data directory"
    )]
    Mismatch {
        /// The setting.
        what: &'static str,
        /// The configured value.
        configured: String,
        /// The value in the file.
        stored: String,
    },
    /// The file cannot be parsed.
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
        /// The file or directory.
        path: PathBuf,
        /// What happened.
        #[source]
        source: io::Error,
    },
}

impl NodeIdentity {
    /// Creates the identity of a node in an unsecured cluster.
    pub fn new(
        cluster: ClusterId,
        node: NodeId,
        system_replica: ReplicaId,
        shard_count: u32,
        init_settings: Option<InitSettings>,
    ) -> Self {
        let cluster = cluster.to_string();
        let node = node.0;
        let system_replica = system_replica.0;
        Self {
            format: FORMAT,
            cluster,
            node,
            system_replica,
            shard_count,
            init_settings,
            closed: false,
            cluster_ca: None,
        }
    }

    /// Reads the identity of a data directory. Returns `None` if the directory belongs to no node yet.
    pub fn read(directory: &Path) -> Result<Option<Self>, IdentityError> {
        let path = directory.join(FILE);
        match fs::read(&path) {
            Ok(bytes) => Self::parse(&path, &bytes).map(Some),
            Err(error) if error.kind() == io::ErrorKind::NotFound => match unexpected_entry(directory) {
                Ok(None) => Ok(None),
                Ok(Some(entry)) => Err(IdentityError::Foreign { directory: directory.to_owned(), entry }),
                Err(source) => Err(IdentityError::Io { path: directory.to_owned(), source }),
            },
            Err(source) => Err(IdentityError::Io { path, source }),
        }
    }

    /// Writes the file atomically and durably. Must be called before other data is written to the directory.
    pub fn write(&self, directory: &Path) -> Result<(), IdentityError> {
        let path = directory.join(FILE);
        let temporary = directory.join(TEMP_FILE);
        let failed = |source| IdentityError::Io { path: path.clone(), source };
        let text = serde_json::to_vec_pretty(self).map_err(|error| failed(error.into()))?;
        fs::create_dir_all(directory).map_err(failed)?;
        // The records have secrets too. This fails for a volume that belongs to another user, who then decides.
        let _ = fs::set_permissions(directory, fs::Permissions::from_mode(0o700));
        let file = fs::File::options().write(true).create(true).truncate(true).mode(0o600).open(&temporary);
        let mut file = file.map_err(failed)?;
        file.write_all(&text).and_then(|()| file.sync_all()).map_err(failed)?;
        fs::rename(&temporary, &path).map_err(failed)?;
        let directory = fs::File::open(directory).map_err(failed)?;
        directory.sync_all().map_err(failed)
    }

    /// Returns the cluster's id, or `None` if it is malformed.
    pub fn cluster(&self) -> Option<ClusterId> {
        self.cluster.parse().ok()
    }

    /// The node.
    pub fn node(&self) -> NodeId {
        NodeId(self.node)
    }

    /// Returns the id of the node's replica of the system group.
    pub fn system_replica(&self) -> ReplicaId {
        ReplicaId(self.system_replica)
    }

    /// Checks that the configuration agrees with the stored cluster id and shard count.
    pub fn check(&self, configured: &ClusterConfig) -> Result<(), IdentityError> {
        let mismatch =
            |what, configured: String, stored: String| Err(IdentityError::Mismatch { what, configured, stored });
        if !configured.id.is_empty() && configured.id != self.cluster {
            return mismatch("cluster.id", configured.id.clone(), self.cluster.clone());
        }
        // The node that initialised the cluster took the count from its configuration, so that must always match. A
        // node that joined took it from the cluster, so only a non-default count must match.
        let initial_count = self.init_settings.is_some().then_some(configured.shard_count);
        let expected = initial_count.or(configured.chosen_shard_count());
        if let Some(expected) = expected.filter(|expected| *expected != self.shard_count) {
            return mismatch("cluster.shard_count", expected.to_string(), self.shard_count.to_string());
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

/// Returns the first entry that makes a directory count as not empty. Ignores hidden files, `VOLUME_ENTRIES` and the
/// leftovers of a node that stopped before it joined.
fn unexpected_entry(directory: &Path) -> io::Result<Option<String>> {
    let entries = match fs::read_dir(directory) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        entries => entries?,
    };
    let names = entries.map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned()));
    let is_expected = |name: &str| {
        name.starts_with('.') || VOLUME_ENTRIES.contains(&name) || [NONCE_FILE, SOCKET_FILE, TEMP_FILE].contains(&name)
    };
    Ok(names.collect::<io::Result<Vec<_>>>()?.into_iter().filter(|name| !is_expected(name)).min())
}

/// Stores the random id of a join request before it is sent, so that a retry after a crash does not register a second
/// node.
pub(crate) const NONCE_FILE: &str = "node.joining";

/// The parameters of initialising a cluster that its configuration lacks. The identity file preserves them until the
/// initial cluster state is written.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct InitSettings {
    /// How many nodes must have joined before the shards are created.
    pub nodes: u32,
    /// The hash of the join token.
    pub token_hash: String,
    /// The token itself. The first four data formats stored only its hash.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub token: Option<StoredJoinToken>,
    /// The caller who initialised the cluster, for the audit log.
    pub by: String,
    /// Whether the cluster is secured from the start.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub closed: bool,
}

/// The token that lets a node join. `Debug` hides it.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredJoinToken(pub String);

impl fmt::Debug for StoredJoinToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("StoredJoinToken(hidden)")
    }
}

#[cfg(test)]
mod tests;

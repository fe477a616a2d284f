//! Why a node does not start.

use std::io;
use std::path::PathBuf;

use baton_control::definitions::LoadDefinitionsError;
use baton_control::membership::bootstrap::BootstrapError;
use baton_control::membership::identity::IdentityError;
use baton_delivery::providers::ProviderError;
use baton_model::format::DataFormat;

/// Why a node does not start. Nothing is served, and the disk is as it was.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The disk belongs to something else.
    #[error(transparent)]
    Identity(#[from] IdentityError),
    /// A folder cannot be used.
    #[error("cannot use the directory {}", folder.display())]
    Folder {
        /// The folder.
        folder: PathBuf,
        /// What happened.
        #[source]
        source: io::Error,
    },
    /// The disk is older than others remember it.
    #[error(transparent)]
    Incarnations(#[from] baton_control::membership::incarnations::IncarnationError),
    /// The other nodes write what this one does not read.
    #[error(transparent)]
    Format(#[from] baton_control::controller::upgrade::UnsupportedFormatError),
    /// The section `archive` is invalid.
    #[error("{0}")]
    Archive(String),
    /// The files of the section `tls` cannot be used.
    #[error(transparent)]
    Tls(#[from] baton_net::TlsError),
    /// No other node would talk to this one.
    #[error(
        "the cluster is secured, but this node has no certificate: create one with `baton cert node` and add a `tls` \
         section to the configuration"
    )]
    NoCertificate,
    /// A cluster that is closed from birth would have no keys.
    #[error(
        "a cluster initialised with TLS needs API keys, which data format {0} does not support: remove \
         `cluster.format_max`"
    )]
    NoKeys(DataFormat),
    /// The Raft log cannot be used.
    #[error(transparent)]
    Log(#[from] baton_storage::log::error::OpenLogError),
    /// The records cannot be opened.
    #[error(transparent)]
    Records(#[from] baton_ports::record_store::RecordError),
    /// The records' generations cannot be read.
    #[error(transparent)]
    Generations(#[from] baton_consensus::state_machine::generations::GenerationError),
    /// Consensus refuses its settings.
    #[error(transparent)]
    Groups(#[from] baton_consensus::group::error::OpenGroupsError),
    /// The system lets this process open too few files.
    #[error(
        "the open file limit is {files}, but a node needs {needed}: set `ulimit -n 65536`, or LimitNOFILE=65536 in \
         its systemd unit"
    )]
    OpenFiles {
        /// So many.
        files: u64,
        /// At least so many are needed.
        needed: u64,
    },
    /// The threads of Raft do not start.
    #[error("cannot start the Raft threads")]
    Raft(#[source] io::Error),
    /// A group does not start.
    #[error(transparent)]
    Group(#[from] baton_consensus::group::error::CreateGroupError),
    /// A replica of a shard does not start or end.
    #[error(transparent)]
    Replica(#[from] baton_worker::shards::ReplicaError),
    /// The documents cannot be used.
    #[error(transparent)]
    Definitions(#[from] LoadDefinitionsError),
    /// The actors' threads do not start.
    #[error(transparent)]
    Actors(#[from] baton_actors::StartArbitersError),
    /// A provider cannot be used.
    #[error(transparent)]
    Provider(#[from] ProviderError),
    /// A connection to a broker cannot be used.
    #[error(transparent)]
    Connection(#[from] baton_control::source_credentials::SourceConnectionError),
    /// The gRPC address cannot be used.
    #[error(transparent)]
    Rpc(#[from] baton_rpc::server::RpcServerError),
    /// The HTTP address cannot be used.
    #[error(transparent)]
    Http(#[from] baton_http::BindError),
    /// The fallback zone does not exist.
    #[error("cluster.fallback_time_zone: unknown time zone `{name}`: expected an IANA name such as `Europe/Berlin`")]
    Zone {
        /// As configured.
        name: String,
    },
    /// Something ended before it should.
    #[error("a startup task ended unexpectedly: {reason}")]
    Ended {
        /// What.
        reason: String,
    },
    /// No free port can be taken.
    #[error("cannot reserve a free port on {address}")]
    Port {
        /// Where.
        address: std::net::SocketAddr,
        /// What the system says.
        #[source]
        source: io::Error,
    },
    /// This node cannot join its cluster.
    #[error(transparent)]
    Join(BootstrapError),
    /// What the disk says of the cluster cannot be read.
    #[error(transparent)]
    System(#[from] baton_control::system::SystemReadError),
}

impl From<BootstrapError> for StartError {
    /// Problems with the disk get the same advice whenever they occur.
    fn from(error: BootstrapError) -> Self {
        match error {
            BootstrapError::Directory { folder, source } => Self::Folder { folder, source },
            BootstrapError::Identity(error) => Self::Identity(error),
            BootstrapError::InvalidConfig { .. } | BootstrapError::Refused { .. } => Self::Join(error),
        }
    }
}

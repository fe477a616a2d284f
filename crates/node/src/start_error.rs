//! Why a node does not start.

use std::io;
use std::path::PathBuf;

use baton_control::definitions::LoadDefinitionsError;
use baton_control::membership::bootstrap::BootstrapError;
use baton_control::membership::identity::IdentityError;
use baton_delivery::providers::ProviderSetupError;

/// Why a node does not start. Nothing is served, and the disk is as it was.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The identity on the disk cannot be used, for example because it is another cluster's.
    #[error(transparent)]
    Identity(#[from] IdentityError),
    /// A directory cannot be used.
    #[error("cannot use the directory {}", path.display())]
    Directory {
        /// The path of the directory.
        path: PathBuf,
        /// The I/O error.
        #[source]
        source: io::Error,
    },
    /// The disk is older than the other nodes remember it.
    #[error(transparent)]
    Incarnations(#[from] baton_control::membership::incarnations::IncarnationError),
    /// The cluster uses a data format that this node cannot read.
    #[error(transparent)]
    Format(#[from] baton_control::controller::upgrade::UnsupportedFormatError),
    /// The section `archive` is invalid.
    #[error(transparent)]
    Archive(baton_jobs::archive::ArchiveConfigError),
    /// The files of the section `tls` cannot be used.
    #[error(transparent)]
    Tls(#[from] baton_net::TlsError),
    /// The cluster is secured, so no other node would accept this one without a certificate.
    #[error(
        "the cluster is secured, but this node has no certificate: create one with `baton cert node` and add a `tls` \
         section to the configuration"
    )]
    NoCertificate,
    /// The node cannot issue its managed certificate.
    #[error("cannot issue a certificate for node.advertise_peer, node.advertise_grpc and node.certificate_names")]
    Issue(#[from] baton_net::IssueError),
    /// The cluster is not secured, and the configuration does not accept that.
    #[error(
        "this node's cluster is not secured, so anyone who reaches it can read and change all data. To keep it so, set \
         node.insecure_plaintext = true. To secure it, set that for now, follow `Secure a running cluster` in \
         docs/operations/security.md, and then remove it"
    )]
    Unsecured,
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
        /// The current limit.
        files: u64,
        /// The minimum limit.
        needed: u64,
    },
    /// The threads of Raft or of deliveries do not start.
    #[error("cannot start threads")]
    Threads(#[source] io::Error),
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
    Provider(#[from] ProviderSetupError),
    /// A connection to a broker cannot be used.
    #[error(transparent)]
    Connection(#[from] baton_control::source_credentials::SourceConnectionError),
    /// The gRPC address cannot be used.
    #[error(transparent)]
    Rpc(#[from] baton_rpc::server::RpcServerError),
    /// The HTTP address cannot be used.
    #[error(transparent)]
    Http(#[from] baton_http::BindError),
    /// The fallback time zone does not exist.
    #[error("cluster.fallback_time_zone: unknown time zone `{name}`: expected an IANA name such as `Europe/Berlin`")]
    TimeZone {
        /// The configured name.
        name: String,
    },
    /// A startup task panicked or was cancelled.
    #[error("a startup task ended unexpectedly: {reason}")]
    TaskFailed {
        /// The task's error.
        reason: String,
    },
    /// No free port can be reserved.
    #[error("cannot reserve a free port on {address}")]
    Port {
        /// The configured address.
        address: std::net::SocketAddr,
        /// The I/O error.
        #[source]
        source: io::Error,
    },
    /// This node cannot join its cluster.
    #[error(transparent)]
    Join(BootstrapError),
    /// The rows of the system group cannot be read.
    #[error(transparent)]
    System(#[from] baton_control::system::SystemReadError),
}

impl From<BootstrapError> for StartError {
    /// Problems with the disk get the same advice whenever they occur.
    fn from(error: BootstrapError) -> Self {
        match error {
            BootstrapError::Directory { path, source } => Self::Directory { path, source },
            BootstrapError::Identity(error) => Self::Identity(error),
            BootstrapError::Authority(error) => Self::Issue(error),
            BootstrapError::InvalidConfig { .. } | BootstrapError::Refused { .. } => Self::Join(error),
        }
    }
}

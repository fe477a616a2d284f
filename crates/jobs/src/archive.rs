//! Continuous backup. The controller (the leader of the system group) runs [rounds], in which each leader archives the
//! new [log] entries of its Raft groups. Independently, leaders write [bases], which are full snapshots. The controller
//! also [audit]s the files, and looks after the archive's [predecessors].
//! `baton-backup` defines the files and how one round follows another.

mod audit;
mod bases;
mod log;
mod predecessors;
mod rounds;

use std::collections::BTreeMap;
use std::error::Error;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use baton_backup::archive::{ArchiveBase, ArchiveRound, ClusterArchive};
use baton_backup::{
    AgeRecipients, BackupError, BackupErrorKind, S3Config, StoreAddress, StoreAddressError, StoreDirectory,
};
use baton_config::ArchiveConfig;
use baton_consensus::group::GroupHandle;
use baton_consensus::group::leadership::GroupLeadership;
use baton_control::suppression::SuppressionList;
use baton_placement::observed::RaftGroup;
use baton_rpc::peer::PeerChannels;
use baton_storage::records::archive;
use baton_worker::customers::LocalCustomers;
use baton_worker::job_runner::{Job, JobRunner};
use jiff::SignedDuration;
use tokio::sync::{OnceCell, Semaphore};
use tokio::time::timeout;

pub use self::bases::pieces;
use crate::lock;

/// The job and instance under which a request for a base is stored.
pub const BASE_REQUEST: (&str, &str) = ("archive", "base request");

/// The bases that one node writes at a time.
const BASES_AT_ONCE: usize = 2;

/// While nothing changes, only every so many intervals have a round. That one notices if the location is gone.
const IDLE_INTERVALS: u32 = 15;

/// How long a quorum may take to confirm a leader.
const CONFIRM_MAX: Duration = Duration::from_secs(1);

type Result<T, E = Box<dyn Error + Send + Sync>> = std::result::Result<T, E>;

/// The validated `archive` section of the configuration.
pub struct ArchiveTarget {
    address: StoreAddress,
    server: S3Config,
    recipients: AgeRecipients,
    config: ArchiveConfig,
}

/// Why the `archive` section of the configuration is invalid.
#[derive(Debug, thiserror::Error)]
pub enum ArchiveConfigError {
    /// It names neither a directory nor a bucket.
    #[error("archive.location is invalid: {0}")]
    Location(StoreAddressError),
    /// A recipient is not a public key of age, or a bucket has none.
    #[error("archive.recipients: {0}: {advice}", advice = .0.advice)]
    Recipients(BackupError),
}

impl ArchiveTarget {
    /// `None` if no archive is configured.
    pub fn from_config(config: &ArchiveConfig) -> Result<Option<Self>, ArchiveConfigError> {
        let Some(location) = &config.location else { return Ok(None) };
        let address = location.parse().map(StoreAddress::absolute).map_err(ArchiveConfigError::Location)?;
        let recipients = AgeRecipients::choose(&config.recipients, &address).map_err(ArchiveConfigError::Recipients)?;

        let server = S3Config { s3_endpoint: config.s3_endpoint.clone(), variables: ArchiveConfig::environment() };
        Ok(Some(Self { address, server, recipients, config: config.clone() }))
    }
}

/// This node's part in archiving.
pub struct Archiver {
    target: ArchiveTarget,
    customers: Arc<LocalCustomers>,
    list: Arc<SuppressionList>,
    peers: PeerChannels,
    location: OnceCell<StoreDirectory>,
    base_slots: Semaphore,
    /// The newest base that this node has written of each group, with the name of its archive.
    bases: Mutex<BTreeMap<u32, (String, ArchiveBase)>>,
    /// The predecessors that still existed when this node last looked.
    predecessors: Mutex<BTreeMap<String, predecessors::PredecessorState>>,
    /// A file that the last audit has missed, until a new base makes it unnecessary.
    damage: Mutex<Option<String>>,
}

impl Archiver {
    /// Creates the archiver without accessing the archive's location.
    pub fn new(
        target: ArchiveTarget,
        customers: Arc<LocalCustomers>,
        list: Arc<SuppressionList>,
        peers: PeerChannels,
    ) -> Arc<Self> {
        Arc::new(Self {
            target,
            customers,
            list,
            peers,
            location: OnceCell::new(),
            base_slots: Semaphore::new(BASES_AT_ONCE),
            bases: Mutex::default(),
            predecessors: Mutex::default(),
            damage: Mutex::default(),
        })
    }

    /// Returns the archiver's background jobs.
    pub fn jobs(self: &Arc<Self>, runner: &JobRunner) -> [Job; 5] {
        let system = &self.customers.system;
        [
            Job::continuous("archive", self, Self::run_rounds).on_controller(system),
            Job::continuous("archive-retention", self, Self::expire).on_controller(system),
            Job::continuous("archive-audit", self, Self::audit).on_controller(system),
            Job::continuous("archive-predecessors", self, Self::watch_predecessors).on_controller(system),
            Job::continuous("archive-progress", &(Arc::clone(self), runner.clone()), |(this, runner)| {
                this.follow_rounds(runner)
            }),
        ]
    }

    /// The address of `archive.location`.
    pub fn location_address(&self) -> String {
        self.target.address.to_string()
    }

    /// What keeps the archive from being restored, and the predecessors that a cluster still writes to. Only the
    /// controller reports them.
    pub fn problems(&self) -> Vec<String> {
        let system = &self.customers.system;
        let damage = lock(&self.damage).clone().filter(|_| system.leader_term().is_some() && system.may_archive());
        let damage =
            damage.map(|damage| format!("the archive cannot be restored until its new base is complete: {damage}"));
        damage.into_iter().chain(self.running_predecessors()).collect()
    }

    /// Opens an archive that was begun. It creates no directory, which might be below the mount point of a lost volume.
    async fn open(&self, name: &str) -> Result<ClusterArchive> {
        self.find(name).await?.ok_or_else(|| self.gone_error(name))
    }

    /// Returns `None` if the archive's directory or bucket does not exist.
    async fn find(&self, name: &str) -> Result<Option<ClusterArchive>> {
        let location = self.location().await.map(|location| location.subdirectory(name));
        match location.and_then(|location| location.check_exists().map(|()| location)) {
            Err(error) if error.kind == BackupErrorKind::NotFound => Ok(None),
            location => Ok(Some(ClusterArchive { location: location? })),
        }
    }

    async fn location(&self) -> Result<&StoreDirectory, BackupError> {
        self.location.get_or_try_init(|| StoreDirectory::open(&self.target.address, &self.target.server)).await
    }

    fn address_of(&self, name: &str) -> String {
        format!("{}/{name}", self.target.address)
    }

    fn gone_error(&self, name: &str) -> Box<dyn Error + Send + Sync> {
        let address = self.address_of(name);
        format!(
            "{address} has disappeared, and all nodes must share archive.location: bring it back, or begin another \
             archive with `baton cluster archive --new-base`"
        )
        .into()
    }

    fn interval(&self) -> Duration {
        Duration::from_secs(self.target.config.interval_seconds.into())
    }

    fn retention(&self) -> SignedDuration {
        SignedDuration::from_hours(24 * i64::from(self.target.config.keep_days))
    }

    /// The newest round that this node knows to be committed.
    async fn stored_round(&self) -> Result<Option<ArchiveRound>> {
        let text = self.customers.system.read(|records| archive::round(records)).await?;
        Ok(text.as_deref().map(ArchiveRound::from_text).transpose()?)
    }

    fn led_shards(&self) -> Vec<GroupHandle> {
        // Also the children of splits, which are not served yet.
        let is_led = |group: &GroupHandle| matches!(*group.leadership().borrow(), GroupLeadership::Leading { .. });
        let is_shard = |group: &GroupHandle| RaftGroup::from_number(group.id().0).shard().is_some();
        self.customers.system.local().groups.all().into_iter().filter(is_shard).filter(is_led).collect()
    }

    /// Every node has these groups, so the controller archives its own copies.
    fn shared_groups(&self) -> Vec<GroupHandle> {
        self.list.group().into_iter().chain([self.customers.system.group().clone()]).collect()
    }

    /// Returns when the replica here has everything that was acknowledged before the call.
    async fn confirm(&self, group: &GroupHandle) -> Result<()> {
        match RaftGroup::from_number(group.id().0) {
            RaftGroup::SuppressionList => Ok(self.list.catch_up().await?),
            _ => Ok(timeout(CONFIRM_MAX, group.ensure_linearizable()).await??),
        }
    }
}

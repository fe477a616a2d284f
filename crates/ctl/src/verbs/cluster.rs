//! `baton cluster`

mod advance_clock;
mod archive;
mod audit;
mod balancer;
pub(crate) mod ca;
mod catch_up;
mod check;
mod decommission;
mod diagnose;
pub(super) mod health;
pub(super) mod init;
mod jobs;
mod kill_switch;
mod node_lifecycle;
mod operations;
mod plan;
pub(super) mod quorum;
mod rebuild;
mod release;
mod replica;
mod scrub;
mod secure;
mod settings;
mod split;
mod status;
mod token;
mod wait;

use baton_wire::pb::admin::v1 as admin;

use crate::{CliError, ClusterConnection, CommandOutput, ProcessEnv};

/// Initialise, inspect and manage a cluster.
#[derive(Debug, clap::Subcommand)]
pub enum ClusterVerb {
    /// Initialise a cluster and print the configuration for its other nodes
    ///
    /// The node at `--endpoint` becomes the first node of the cluster.
    Init(init::ClusterInitArgs),
    /// Show or renew the token that new nodes need to join
    Token(token::ClusterTokenArgs),
    /// Print the CA file with which clients verify the nodes
    Ca,
    /// Require TLS and an API key from clients, and certificates from nodes
    ///
    /// If the cluster cannot be secured yet, the command lists the reasons.
    Secure(secure::ClusterSecureArgs),
    /// Show the status of nodes and shards
    Status,
    /// Collect logs, status, metrics and configuration in a support archive
    ///
    /// The archive contains no secrets and no customer data.
    Diagnose(diagnose::ClusterDiagnoseArgs),
    /// Check the health of the cluster
    ///
    /// If the cluster is unhealthy, the command lists the problems and exits with code 7.
    Health(health::ClusterHealthArgs),
    /// Verify the consistency of the stored data
    ///
    /// Checks that every enrolment has something that will wake it, and that rows and counters agree.
    Check,
    /// List the background jobs of all nodes, failing jobs first
    Jobs {
        /// Also list routine jobs that work normally. JSON output always has every job
        #[arg(long)]
        all: bool,
    },
    /// Show or change the cluster-wide settings
    Settings(settings::ClusterSettingsArgs),
    /// Plan the moves that would make the cluster fully replicated and balanced
    ///
    /// Nothing moves until you run `baton cluster apply-plan`.
    Plan(plan::ClusterPlanArgs),
    /// Start the moves of a plan
    ApplyPlan(plan::ApplyPlanArgs),
    /// Move one replica of a shard to another node
    Move(replica::ClusterMoveArgs),
    /// Split shards in two while they keep working
    Split(split::ClusterSplitArgs),
    /// Transfer the leadership of a shard to another node
    Transfer(replica::ClusterTransferArgs),
    /// Pin the leadership of a shard to a node, or unpin it
    Pin(replica::ClusterPinArgs),
    /// List running and recently finished replica moves and splits
    Operations,
    /// Watch replica moves and splits until they finish
    Watch(operations::ClusterWatchArgs),
    /// Cancel a replica move or a split
    Cancel(operations::ClusterCancelArgs),
    /// Transfer all shard leadership away from a node
    ///
    /// The next plan may give leadership back to the node. To prevent that, use `baton cluster maintenance`.
    Drain(node_lifecycle::ClusterDrainArgs),
    /// Start or end maintenance on a node, during which it leads no shards
    Maintenance(node_lifecycle::ClusterMaintenanceArgs),
    /// Move all replicas off nodes, and then remove them from the cluster
    Decommission(decommission::ClusterDecommissionArgs),
    /// Cancel the decommissioning of a node
    Recommission(node_lifecycle::ClusterRecommissionArgs),
    /// Remove a node that has no replicas now, instead of after its grace period
    Remove(node_lifecycle::ClusterRemoveArgs),
    /// Rebuild a shard, or the system group and the suppression list, after the loss of a majority
    ///
    /// Without `--confirm`, the command only shows what may be lost.
    Rebuild(rebuild::ClusterRebuildArgs),
    /// Allow a restored or rebuilt cluster, or a rebuilt shard, to send messages again
    Release(release::ClusterReleaseArgs),
    /// Show how far the cluster is archived, or request a new base
    Archive(archive::ClusterArchiveArgs),
    /// Pause automatic moves, splits and removals for a limited time
    PauseBalancer(balancer::PauseBalancerArgs),
    /// Resume automatic moves, splits and removals
    ResumeBalancer(balancer::ResumeBalancerArgs),
    /// Change how fast replicas move, and when the cluster moves, splits and removes by itself
    Throttle(balancer::ClusterThrottleArgs),
    /// Pause or resume sending for a journey, a channel or the whole cluster
    ///
    /// Without `--journey`, `--channel` or `--everything`, the command lists the active kill switches.
    KillSwitch(kill_switch::KillSwitchArgs),
    /// Preview what a restored cluster or a rebuilt shard would send if its catch-up finished now
    CatchUp(catch_up::CatchUpArgs),
    /// Remove the data of erased customers from the disks of all nodes now
    ///
    /// Baton does this by itself before the deadline of each erasure. A scrub rewrites all customer data on every node.
    /// If one is already running, it starts again.
    Scrub(scrub::ClusterScrubArgs),
    /// Show the audit log of changes by operators and the balancer
    ///
    /// The newest entries come first. Refused requests are included.
    Audit(audit::ClusterAuditArgs),
    /// Advance the test clock and run everything that becomes due
    AdvanceClock(advance_clock::AdvanceClockArgs),
}

impl ClusterVerb {
    pub(super) async fn run(
        self,
        connection: &ClusterConnection,
        process_env: &ProcessEnv,
    ) -> Result<CommandOutput, CliError> {
        match self {
            Self::Init(verb) => verb.run(connection, process_env).await,
            Self::Ca => ca::run(connection).await,
            Self::Token(verb) => verb.run(connection).await,
            Self::Secure(verb) => verb.run(connection).await,
            Self::Diagnose(verb) => verb.run(connection).await,
            Self::Status => status::run(connection).await,
            Self::Health(_) => health::report(connection, process_env.now).await,
            Self::Jobs { all } => jobs::run(connection, all).await,
            Self::Rebuild(verb) => verb.run(connection).await,
            Self::Release(verb) => verb.run(connection, process_env).await,
            Self::Archive(verb) => verb.run(connection).await,
            Self::Check => check::run(connection).await,
            Self::Settings(verb) => verb.run(connection).await,
            Self::Plan(verb) => verb.run(connection).await,
            Self::ApplyPlan(verb) => verb.run(connection).await,
            Self::Move(verb) => verb.run(connection).await,
            Self::Split(verb) => verb.run(connection).await,
            Self::Transfer(verb) => verb.run(connection).await,
            Self::Pin(verb) => verb.run(connection).await,
            Self::Operations => operations::list(connection).await,
            Self::Watch(verb) => verb.run(connection).await,
            Self::Cancel(verb) => verb.run(connection).await,
            Self::Drain(verb) => verb.run(connection).await,
            Self::Maintenance(verb) => verb.run(connection).await,
            Self::Decommission(verb) => verb.run(connection).await,
            Self::Recommission(verb) => verb.run(connection).await,
            Self::Remove(verb) => verb.run(connection).await,
            Self::PauseBalancer(verb) => verb.run(connection).await,
            Self::ResumeBalancer(verb) => verb.run(connection).await,
            Self::Throttle(verb) => verb.run(connection).await,
            Self::KillSwitch(verb) => verb.run(connection).await,
            Self::CatchUp(verb) => verb.run(connection).await,
            Self::Scrub(verb) => verb.run(connection).await,
            Self::Audit(verb) => verb.run(connection).await,
            Self::AdvanceClock(verb) => verb.run(connection).await,
        }
    }
}

/// Fetches the current status of the cluster.
pub(super) async fn fetch_cluster(connection: &ClusterConnection) -> Result<admin::Cluster, CliError> {
    let call = async |node: baton_client::Node, request| node.cluster().get_cluster(request).await;
    Ok(connection.client().ask(admin::GetClusterRequest {}, call).await?)
}

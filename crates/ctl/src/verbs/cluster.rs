//! `baton cluster`

mod advance_clock;
mod audit;
mod backup;
mod balancer;
mod catch_up;
mod check;
mod close;
mod diagnose;
mod duty;
mod health;
mod init;
mod kill_switch;
mod operations;
mod plan;
pub(super) mod quorum;
mod replica;
mod settings;
mod status;
mod token;
mod wait;

use baton_wire::pb::admin::v1 as admin;

use super::restore::Restore;
use crate::{Answer, Connection, Failure, Surroundings};

/// Found a cluster, and ask about it.
#[derive(Debug, clap::Subcommand)]
pub enum ClusterVerb {
    /// Found a cluster, and show what its other nodes need to join
    Init(init::Init),
    /// Show what a new node needs to join, and make another token
    Token(token::Token),
    /// From now on calls need TLS and a key, and nodes a certificate; or say what stands in the way
    Close(close::Close),
    /// Nodes, shards and where they stand
    Status,
    /// Pack what helps somebody to help you: logs, status, metrics and configuration, without secrets and customers
    Diagnose(diagnose::Diagnose),
    /// Whether all is well; if not, what is wrong, and exit code 7
    Health(health::Health),
    /// Walk all enrolments: does each have something that wakes it, and do rows and counters agree?
    Check,
    /// What is equal on every node; with options, change it
    Settings(settings::Settings),
    /// What would make the cluster safe and even; nothing happens before it is applied
    Plan,
    /// Begin what a plan says
    ApplyPlan(plan::ApplyPlan),
    /// Move one replica of a shard to another node
    Move(replica::Move),
    /// Have another node lead a shard
    Transfer(replica::Transfer),
    /// Choose who leads a shard, for good
    Pin(replica::Pin),
    /// Replicas on their way, and those that arrived last
    Operations,
    /// Show operations until they are over
    Watch(operations::Watch),
    /// End an operation without effect
    Cancel(operations::Cancel),
    /// Have other nodes lead what a node leads
    Drain(duty::Drain),
    /// Keep a node from leading shards, for as long as it is worked on
    Maintenance(duty::Maintenance),
    /// Have all replicas leave a node
    Decommission(duty::Decommission),
    /// Take a node back that is being decommissioned
    Recommission(duty::Recommission),
    /// Forget a node that has no replica any more
    Remove(duty::Remove),
    /// Have no replica begin to move by itself for a while
    PauseBalancer(balancer::PauseBalancer),
    /// Have replicas move by themselves again
    ResumeBalancer(balancer::ResumeBalancer),
    /// Change how fast replicas move, and how soon by themselves
    Throttle(balancer::Throttle),
    /// Hold what a journey or a channel sends, or everything; without a scope, list what is held
    KillSwitch(kill_switch::KillSwitch),
    /// Preview what a restored cluster would send if its catch-up were finished now
    CatchUp(catch_up::CatchUp),
    /// As `baton backup`, but the folder itself is the backup
    #[command(hide = true)]
    Backup(backup::OneBackup),
    /// As `baton restore`
    #[command(hide = true)]
    Restore(Restore),
    /// What operators and the balancer changed, and what they were refused
    Audit(audit::Audit),
    /// Development only: step customer time, and let everything due until then happen
    AdvanceClock(advance_clock::AdvanceClock),
}

impl ClusterVerb {
    pub(super) async fn run(self, connection: &Connection, surroundings: &Surroundings) -> Result<Answer, Failure> {
        match self {
            Self::Init(verb) => verb.run(connection).await,
            Self::Token(verb) => verb.run(connection).await,
            Self::Close(verb) => verb.run(connection).await,
            Self::Diagnose(verb) => verb.run(connection).await,
            Self::Status => status::run(connection).await,
            Self::Health(verb) => verb.run(connection, surroundings.now).await,
            Self::Check => check::run(connection).await,
            Self::Settings(verb) => verb.run(connection).await,
            Self::Plan => plan::run(connection).await,
            Self::ApplyPlan(verb) => verb.run(connection).await,
            Self::Move(verb) => verb.run(connection).await,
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
            Self::Backup(verb) => verb.run(connection, surroundings).await,
            Self::Restore(verb) => verb.run(connection, surroundings).await,
            Self::Audit(verb) => verb.run(connection).await,
            Self::AdvanceClock(verb) => verb.run(connection).await,
        }
    }
}

/// The cluster as its nodes see it now.
async fn view(connection: &Connection) -> Result<admin::Cluster, Failure> {
    let call = async |node: baton_client::Node, request| node.cluster().get_cluster(request).await;
    Ok(connection.client().ask(admin::GetClusterRequest {}, call).await?)
}

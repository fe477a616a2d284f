//! A deterministic simulation of shards on three nodes with fault injection. It uses real customers, and the real epoch
//! gate, leadership state and batch chain of `shard-protocol`.
//!
//! ```text
//!  clients ──▶ server: leadership, batches, customers ──▶ Raft, a replica on each node ──▶ gate, rows
//!     ▲              │ applied effects                      │ committed entries
//!     └─ responses ──┴──▶ provider                          └──▶ oracle: invariants 1 to 7
//! ```
//!
//! A run begins with a *storm*: messages are lost, repeated and reordered; nodes crash, stall and are partitioned;
//! leadership changes are reported late, twice or never; proposals are refused or have an unknown outcome. In the
//! *calm* phase that follows, all started work must finish. The simulation takes one small step at a time, and checks
//! the invariants after each. The seed determines the whole run.
//!
//! The module `merges` simulates merges and erasures, which involve two shards.

mod client;
mod cluster;
mod documents;
mod edge_cases;
mod fault;
mod final_checks;
mod invariants;
#[cfg(test)]
mod merges;
mod network;
mod node;
mod oracle;
mod output;
mod raft;
mod replica;
mod restart_in_lease;
mod rows;
mod server;

pub use edge_cases::EdgeCaseCounts;
pub use fault::ProtocolBug;
pub use restart_in_lease::vote_after_restart;

use baton_model::text_id::CustomerId;

use cluster::SimCluster;

/// The number of steps with fault injection.
const STORM_STEPS: u64 = 4_000;

/// All work must finish within this many steps after the faults stop.
const CALM_STEPS_MAX: u64 = 60_000;

/// What happened in a run.
#[derive(Debug, Clone, Copy, Default)]
pub struct SimulationSummary {
    /// The number of simulation steps.
    pub steps: u64,
    /// Epochs that a leader opened for decisions.
    pub epochs: usize,
    /// Batches that were proposed under an older epoch or out of order, and refused.
    pub refused_batches: usize,
    /// Events that were acknowledged while the storm was on.
    pub acknowledged_in_storm: usize,
    /// Delivery attempts.
    pub attempts: usize,
    /// Distinct sends that the provider accepted.
    pub sends: usize,
    /// How often each edge case occurred.
    pub cases: EdgeCaseCounts,
}

/// Runs the simulation for a seed, with a deliberate bug if `fault` is set. The error describes the first violation.
pub fn simulate(seed: u64, fault: Option<ProtocolBug>) -> Result<SimulationSummary, String> {
    let groups = if seed % 4 == 3 { 2 } else { 1 };
    let mut cluster = SimCluster::new(seed, groups, fault);
    let found = |cluster: &SimCluster, found: String| format!("seed {seed}, step {}: {found}", cluster.steps);
    for _ in 0..STORM_STEPS {
        cluster.stormy_step().map_err(|violation| found(&cluster, violation))?;
    }
    let in_storm = final_checks::acknowledged(&cluster);
    cluster.heal();
    let mut calm = 0;
    while !cluster.is_finished() {
        cluster.calm_step().map_err(|violation| found(&cluster, violation))?;
        calm += 1;
        if calm > CALM_STEPS_MAX {
            return Err(found(
                &cluster,
                format!("the cluster does not settle after the faults end: {}", cluster.describe()),
            ));
        }
    }
    final_checks::check(&cluster).map_err(|violation| found(&cluster, violation))?;
    Ok(SimulationSummary { acknowledged_in_storm: in_storm, ..final_checks::summary(&cluster) })
}

/// Returns the id that is used for a command without a customer.
fn placeholder_customer() -> CustomerId {
    CustomerId::new("nobody").expect("the id is valid")
}

#[cfg(test)]
mod tests;

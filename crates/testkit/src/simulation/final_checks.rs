//! The checks at the end of a simulation, after the faults have stopped and all work has finished.

use std::collections::BTreeSet;

use baton_customer::HistoryInput;
use baton_model::ids::SendId;
use baton_model::send::SendState;
use baton_shard_protocol::entry::ApplyOutcome;

use super::SimulationSummary;
use super::cluster::SimCluster;
use super::documents::SENDS_PER_EVENT;
use super::edge_cases::EdgeCaseCounts;
use super::oracle::{CommittedCustomer, ShardOracle};

/// Checks the end of a run.
pub(super) fn check(cluster: &SimCluster) -> Result<(), String> {
    every_replica_is_the_same(cluster)?;
    let customers = || cluster.oracles.iter().flat_map(|oracle| oracle.customers.values());
    for oracle in &cluster.oracles {
        if let Some(committed) =
            oracle.customers.values().find(|committed| !committed.inputs_are_unchanged(&oracle.rows))
        {
            return Err(format!("an input of {} was written over", committed.customer.id()));
        }
    }
    for committed in customers() {
        every_send_is_made_once(cluster, committed)?;
        every_timer_fired_once(cluster, committed)?;
    }
    let taken: usize = customers().map(|committed| committed.events().count()).sum();
    let acknowledged = acknowledged(cluster);
    if taken == acknowledged { Ok(()) } else { Err(format!("{taken} events are taken, {acknowledged} acknowledged")) }
}

/// How many events were acknowledged.
pub(super) fn acknowledged(cluster: &SimCluster) -> usize {
    cluster.oracles.iter().flat_map(|oracle| oracle.acknowledged.values()).map(BTreeSet::len).sum()
}

/// Returns the statistics of a run.
pub(super) fn summary(cluster: &SimCluster) -> SimulationSummary {
    let count = |count: fn(&ShardOracle) -> usize| cluster.oracles.iter().map(count).sum();
    let replicas = || cluster.nodes.iter().flat_map(|node| &node.groups).map(|(replica, _)| replica);
    let mut cases = EdgeCaseCounts {
        lease_regained: cluster.leases.regained,
        appended_after_refusal: replicas().map(|replica| replica.appended_after_refusal).sum(),
        restarted_in_lease: replicas().map(|replica| replica.restarted_in_lease).sum(),
        ..EdgeCaseCounts::default()
    };
    cluster.oracles.iter().for_each(|oracle| cases += EdgeCaseCounts::from_epochs(oracle));
    SimulationSummary {
        steps: cluster.steps,
        epochs: count(|oracle| oracle.epoch_leaders.len()),
        refused_batches: count(|oracle| oracle.verdicts().filter(|verdict| *verdict == ApplyOutcome::Refused).count()),
        attempts: count(|oracle| oracle.attempts.len()),
        acknowledged_in_storm: 0,
        cases,
        sends: cluster.delivered.iter().map(|attempt| attempt.send).collect::<BTreeSet<SendId>>().len(),
    }
}

/// Checks that all replicas have the rows that follow from the committed log.
fn every_replica_is_the_same(cluster: &SimCluster) -> Result<(), String> {
    for (index, node) in cluster.nodes.iter().enumerate() {
        for (group, (replica, _)) in node.groups.iter().enumerate() {
            if replica.state.rows != cluster.oracles[group].rows {
                return Err(format!("the rows of group {group} on node {index} are not those of the others"));
            }
        }
    }
    Ok(())
}

/// Checks that each event has led to its sends, and that each send reached the provider under one id and is recorded as
/// accepted.
fn every_send_is_made_once(cluster: &SimCluster, committed: &CommittedCustomer) -> Result<(), String> {
    let id = committed.customer.id();
    let sends = committed.customer.sections().ledger.sends();
    let expected = committed.events().count() * SENDS_PER_EVENT;
    if sends.len() != expected {
        return Err(format!("{id} has {} sends instead of {expected}", sends.len()));
    }
    let settled = |state: &SendState| matches!(state, SendState::Accepted { .. });
    if let Some(open) = sends.iter().find(|send| !settled(&send.state)) {
        return Err(format!("send {} of {id} ended as {:?}", open.id, open.state));
    }
    let to_them = cluster.delivered.iter().filter(|attempt| attempt.customer == *id).map(|attempt| attempt.send);
    let arrived: BTreeSet<SendId> = to_them.collect();
    if arrived == sends.iter().map(|send| send.id).collect() {
        return Ok(());
    }
    Err(format!("the sends that the provider saw for {id} are not those that were decided"))
}

/// No timer fired twice, and none that was due is armed any more.
fn every_timer_fired_once(cluster: &SimCluster, committed: &CommittedCustomer) -> Result<(), String> {
    let id = committed.customer.id();
    let mut fired = BTreeSet::new();
    for input in &committed.inputs {
        if let HistoryInput::Timer { timer, due } = &input.input
            && !fired.insert((*due, *timer))
        {
            return Err(format!("timer {timer:?} of {id} fired twice"));
        }
    }
    let left = committed.timers.first().filter(|(due, _)| *due <= cluster.end());
    left.map_or(Ok(()), |(due, timer)| Err(format!("timer {timer:?} of {id} was due at {due} and never fired")))
}

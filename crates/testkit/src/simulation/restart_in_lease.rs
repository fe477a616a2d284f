//! A scripted run in which a voter restarts during the lease that it granted. Random runs produce this too rarely.
//!
//! One follower is cut off from the leader, and is about to start an election. The other follower restarts, and the
//! leader is isolated. If the restarted node votes at once, a new leader is elected while the old one still trusts its
//! lease and serves reads.

use std::collections::VecDeque;

use super::client::SimClient;
use super::cluster::SimCluster;
use super::documents::message;
use super::fault::ProtocolBug;
use super::raft::VOTERS;
use super::server::stored_events;

/// How long before the election the voter restarts.
const BEFORE_ELECTION_MS: u64 = 20;

/// More steps than any phase of the run needs.
const STEPS_MAX: usize = 20_000;

/// Runs the script, with a deliberate bug if `fault` is set. Fails if the old leader could serve a read that misses an
/// acknowledged event.
pub fn vote_after_restart(seed: u64, fault: Option<ProtocolBug>) -> Result<(), String> {
    let mut cluster = SimCluster::new(seed, 1, fault);
    cluster.heal();
    run_until(&mut cluster, SimCluster::is_finished)?;
    let leads = |cluster: &SimCluster, index: usize| cluster.nodes[index].groups[0].0.raft.leader_term().is_some();
    let leader = (0..VOTERS).find(|index| leads(&cluster, *index)).ok_or("there is no leader")?;
    let near = (leader + 1) % VOTERS;
    let far = (leader + 2) % VOTERS;
    cluster.network.cut[leader][far] = true;
    cluster.network.cut[far][leader] = true;
    run_until(&mut cluster, |cluster| cluster.nodes[far].groups[0].0.raft.due() <= cluster.now + BEFORE_ELECTION_MS)?;
    cluster.isolate(leader);
    cluster.crash_and_restart(near);
    let customer = cluster.customers[0].clone();
    let event = message(99, 0);
    cluster.clients[0] = SimClient::for_node(far, VecDeque::from([(customer.clone(), event.clone())]));
    let acknowledged =
        |cluster: &SimCluster| cluster.oracles[0].acknowledged.get(&customer).is_some_and(|all| all.contains(&event));
    run_until(&mut cluster, acknowledged)?;
    let (replica, _) = &cluster.nodes[leader].groups[0];
    let seen = stored_events(&replica.state.rows, &customer)?;
    let needs_lease = fault != Some(ProtocolBug::ReadsWithoutLease);
    let serves_reads = replica.raft.read_index(cluster.now, needs_lease).is_some();
    if serves_reads && !seen.contains(&event) {
        return Err(format!("a read at node {leader} would be stale: {event} is acknowledged"));
    }
    Ok(())
}

fn run_until(cluster: &mut SimCluster, until: impl Fn(&SimCluster) -> bool) -> Result<(), String> {
    for _ in 0..STEPS_MAX {
        if until(cluster) {
            return Ok(());
        }
        cluster.calm_step()?;
    }
    Err(format!("the expected state was not reached: {}", cluster.describe()))
}

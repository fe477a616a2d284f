//! Restores the two shards from different moments of a run, as an archive has them, and lets them work off their requests.

use std::collections::BTreeSet;

use baton_customer::{CommandResponse, HistoryInput};
use baton_ports::record_store::{KeyRange, Records};
use baton_shard_protocol::entry::RowWrite;
use baton_storage::records::{erasures, merges};
use jiff::Timestamp;

use super::judge::Judge;
use super::node::Node;
use super::shard::{Batch, Step, shard_of};
use super::world::{Trouble, World};
use super::{Plan, STEPS_MAX};

/// Each shard has its batches before its end in `log`. Returns the violations. Without `repairs`, only the rows are restored.
pub(super) fn restore(log: &[(i64, Batch)], ends: [usize; 2], repairs: bool) -> Vec<String> {
    let archived = &log[..ends[0].max(ends[1])];
    let mut world = World::new(&Plan { seed: 0, acts: Vec::new(), trouble: Trouble::None, fault: None });
    for (index, (millis, batch)) in archived.iter().enumerate() {
        world.now = *millis;
        if index < ends[shard_of(&batch.customer)] {
            world.shard(&batch.customer).rows.write(&batch.writes);
        }
    }
    if repairs {
        repair(&mut world, archived, ends);
    }
    for shard in &mut world.shards {
        shard.leader.epoch = u64::from(u32::MAX);
        shard.elect();
    }
    let node = Node::new(world);
    (0..2).for_each(|place| node.start_jobs(place));
    (0..STEPS_MAX).all(|_| node.step());
    let world = &mut *node.world();
    world.tasks.clear();

    let mut judge = Judge::default();
    for (_, Batch { customer, decision, .. }) in &log[..ends[0].min(ends[1])] {
        for row in decision.iter().flat_map(|decision| &decision.history) {
            if let HistoryInput::Event { event, .. } = &row.input {
                judge.acknowledged.insert(event.message_id.clone(), (customer.clone(), event.name.clone()));
            }
        }
    }
    let ids: BTreeSet<_> = log.iter().map(|(_, batch)| &batch.customer).collect();
    for id in &ids {
        judge.load(id, &world.shard(id).rows);
    }
    judge.check_end(&world.shards);
    // This judge has seen no permit.
    judge.violations.retain(|violation| !violation.ends_with("were delivered"));
    for id in ids {
        for alias in world.shard(id).customer(id).sections().identity.aliases.clone() {
            if world.shard(&alias.secondary).customer(&alias.secondary).sections().identity.seal.is_none() {
                judge.violations.push(format!("{} was absorbed by {id}, and is no alias", alias.secondary));
            }
        }
    }
    judge.violations
}

/// What `api/src/backups` adds to the rows: requests for half-archived merges, and the erasures that the suppression list has.
fn repair(world: &mut World, archived: &[(i64, Batch)], ends: [usize; 2]) {
    let rows = world.shards.iter().flat_map(|shard| shard.rows.range(KeyRange::all())).map(Result::unwrap);
    let rows: Vec<_> = rows.map(|row| RowWrite { key: row.key, value: Some(row.value) }).collect();
    for request in merges::repairs_after_restore(&rows, Timestamp::MIN).unwrap() {
        world.shard(&request.customer).rows.write(&[merges::request_write(&request)]);
    }
    for (index, (_, Batch { customer, decision, .. })) in archived.iter().enumerate() {
        // A tombstone is copied when its erasure ends, and before an alias is erased.
        let is_alias = |id| decision.iter().flat_map(|decision| &decision.requests).any(|request| request.other == id);
        let is_copied = archived[index..].iter().any(|(_, later)| match later.step {
            Some(Step::EndErasure) => later.customer == *customer,
            Some(Step::RecordErasure) => is_alias(later.customer.clone()),
            _ => false,
        });
        if let Some(CommandResponse::Erased(tombstone)) = decision.as_ref().map(|decision| &decision.response)
            && is_copied
            && index >= ends[shard_of(customer)]
        {
            world.shard(customer).rows.write(&[erasures::pending_write(customer, tombstone)]);
        }
    }
}

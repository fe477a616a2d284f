//! Retention of sends that have ended: they are removed when they are too old, or too many.

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;

use baton_model::ids::SendId;
use baton_model::send::OutboundMessage;
use jiff::Timestamp;

use crate::ledger::{Ledger, newest};
use crate::policy::reaches_back_to;
use crate::world::World;

/// Expires the sends that ended before the end of `expiring`. They leave the inbox. They also leave the ledger, unless a cap, a gap or a
/// spacing still counts them, or `is_needed` says so. Returns those that leave the ledger and those within `expiring`: older ones were
/// returned by an earlier call.
pub fn forget_old(
    ledger: &mut Arc<Ledger>,
    world: &World<'_>,
    expiring: Range<Timestamp>,
    is_needed: impl Fn(&OutboundMessage) -> bool,
) -> Vec<SendId> {
    let old: Vec<OutboundMessage> = ledger.sends().ended().iter().filter(|send| newest(send) < expiring.end).collect();
    let leaving = old.iter().filter(|send| !is_counted(send, world) && !is_needed(send));
    let leaving: BTreeSet<SendId> = leaving.map(|send| send.id).collect();
    if !leaving.is_empty() {
        Arc::make_mut(ledger).remove(&leaving);
    }
    for send in &old {
        if ledger.contents().inbox.contains_key(&send.id) {
            Arc::make_mut(ledger).dismiss(send.id);
        }
    }
    old.iter().filter(|send| newest(send) >= expiring.start || leaving.contains(&send.id)).map(|send| send.id).collect()
}

/// Removes ended sends above [`Ledger::ENDED_MAX`], the oldest first: of those that are neither counted by a cap, a gap or a spacing nor
/// awaited by their enrolment; then of the awaited ones; and only then of those that are counted. Returns their ids.
pub fn forget_surplus(
    ledger: &mut Arc<Ledger>,
    world: &World<'_>,
    is_awaited: impl Fn(&OutboundMessage) -> bool,
) -> BTreeSet<SendId> {
    let ended = ledger.sends().ended();
    let surplus = ended.len().saturating_sub(Ledger::ENDED_MAX);
    if surplus == 0 {
        return BTreeSet::new();
    }
    let rank = |send: OutboundMessage| (is_counted(&send, world), is_awaited(&send), newest(&send), send.id);
    let mut all: Vec<_> = ended.iter().map(rank).collect();
    all.sort_unstable();
    let leaving: BTreeSet<SendId> = all[..surplus].iter().map(|(.., id)| *id).collect();
    Arc::make_mut(ledger).remove(&leaving);
    leaving
}

fn is_counted(send: &OutboundMessage, world: &World<'_>) -> bool {
    send.counted_at().is_some_and(|counted| reaches_back_to(world.policies, send, counted, world.at))
}

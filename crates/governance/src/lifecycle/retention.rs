//! Removes ended sends from a customer's ledger when they are too old or too many. A *send* is one message to one
//! customer on one channel.

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;

use baton_model::ids::SendId;
use baton_model::send::OutboundMessage;
use jiff::Timestamp;

use crate::context::PolicyContext;
use crate::ledger::{SendLedger, last_activity_at};
use crate::policy::is_still_counted;

/// Expires the sends that ended before `expiring.end`. They are removed from the in-app inbox. They are also removed
/// from the ledger, unless a frequency cap or a gap still counts them or `is_needed` returns `true`.
///
/// Returns the sends removed from the ledger and those that ended within `expiring`. An earlier call has returned the
/// older ones.
pub fn expire_old_sends(
    ledger: &mut Arc<SendLedger>,
    context: &PolicyContext<'_>,
    expiring: Range<Timestamp>,
    is_needed: impl Fn(&OutboundMessage) -> bool,
) -> Vec<SendId> {
    let old: Vec<OutboundMessage> =
        ledger.sends().ended().iter().filter(|send| last_activity_at(send) < expiring.end).collect();
    let removed = old.iter().filter(|send| !is_counted_by_policy(send, context) && !is_needed(send));
    let removed: BTreeSet<SendId> = removed.map(|send| send.id).collect();
    if !removed.is_empty() {
        Arc::make_mut(ledger).remove(&removed);
    }
    for send in &old {
        if ledger.contents().inbox.contains_key(&send.id) {
            Arc::make_mut(ledger).dismiss(send.id);
        }
    }
    old.iter()
        .filter(|send| last_activity_at(send) >= expiring.start || removed.contains(&send.id))
        .map(|send| send.id)
        .collect()
}

/// Removes the ended sends above [`SendLedger::ENDED_MAX`], and returns their ids.
///
/// Sends that nothing needs go first, then those that their journey still waits on (`is_awaited`), and last those that
/// a frequency cap or a gap counts. Within each group, the oldest goes first.
pub fn evict_surplus_sends(
    ledger: &mut Arc<SendLedger>,
    context: &PolicyContext<'_>,
    is_awaited: impl Fn(&OutboundMessage) -> bool,
) -> BTreeSet<SendId> {
    let ended = ledger.sends().ended();
    let surplus = ended.len().saturating_sub(SendLedger::ENDED_MAX);
    if surplus == 0 {
        return BTreeSet::new();
    }
    let rank = |send: OutboundMessage| {
        (is_counted_by_policy(&send, context), is_awaited(&send), last_activity_at(&send), send.id)
    };
    let mut all: Vec<_> = ended.iter().map(rank).collect();
    all.sort_unstable();
    let removed: BTreeSet<SendId> = all[..surplus].iter().map(|(.., id)| *id).collect();
    Arc::make_mut(ledger).remove(&removed);
    removed
}

fn is_counted_by_policy(send: &OutboundMessage, context: &PolicyContext<'_>) -> bool {
    send.counted_at().is_some_and(|counted| is_still_counted(context.policies, send, counted, context.at))
}

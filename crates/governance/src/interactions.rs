//! How a customer has interacted with the messages in their ledger. Decisions and fits read it in the same way.

use baton_model::text_id::ChannelId;
use jiff::Timestamp;
use jiff::tz::TimeZone;

use crate::ledger::Ledger;

/// The local hour of the first interaction with each message, oldest first.
pub fn hours(ledger: &Ledger, zone: &TimeZone) -> Vec<usize> {
    let own = ledger.sends().iter().filter(|send| send.kind.is_to_customer());
    let mut instants: Vec<_> = own.filter_map(|send| send.engagement.get().first_reaction_at()).collect();
    instants.sort_unstable();
    instants.into_iter().map(|instant| hour(instant, zone)).collect()
}

/// The channel of each message that was sent by then, and whether the customer has interacted with it, oldest first. A message to
/// several devices counts once.
pub fn messages(ledger: &Ledger, sent_by: Timestamp) -> Vec<(ChannelId, bool)> {
    let mut all = Vec::new();
    for send in ledger.sends().iter().filter(|send| send.kind.is_to_customer()) {
        let Some(sent) = send.counted_at().filter(|sent| *sent <= sent_by) else { continue };
        let others: Vec<_> = ledger.to_other_devices(&send).filter(|other| other.counted_at().is_some()).collect();
        if others.iter().all(|other| send.id < other.id) {
            let is_hit = others.iter().chain([&send]).any(|one| one.engagement.get().first_reaction_at().is_some());
            all.push((sent, send.kind.channel.clone(), is_hit));
        }
    }
    all.sort_unstable();
    all.into_iter().map(|(_, channel, is_hit)| (channel, is_hit)).collect()
}

/// The hour of the day at an instant.
pub(crate) fn hour(at: Timestamp, zone: &TimeZone) -> usize {
    usize::from(zone.to_datetime(at).hour().unsigned_abs())
}

//! Extracts a customer's interactions with messages, such as clicks, from the ledger of their messages. Choosing a
//! channel or an hour and training the engagement model both use these functions, so that they agree.

use baton_model::text_id::ChannelId;
use jiff::Timestamp;
use jiff::tz::TimeZone;

use crate::ledger::SendLedger;

/// Returns the local hour of the first interaction with each message, oldest first.
pub fn local_hours(ledger: &SendLedger, zone: &TimeZone) -> Vec<usize> {
    let sends = ledger.sends().iter().filter(|send| send.kind.is_to_customer());
    let mut instants: Vec<_> = sends.filter_map(|send| send.engagement.get().first_reaction_at()).collect();
    instants.sort_unstable();
    instants.into_iter().map(|instant| local_hour(instant, zone)).collect()
}

/// Returns the channel of each message sent up to `sent_by`, and whether the customer has interacted with it, oldest
/// first. A message to several devices counts once.
pub fn by_message(ledger: &SendLedger, sent_by: Timestamp) -> Vec<(ChannelId, bool)> {
    let mut messages = Vec::new();
    for send in ledger.sends().iter().filter(|send| send.kind.is_to_customer()) {
        let Some(sent) = send.counted_at().filter(|sent| *sent <= sent_by) else { continue };
        // The send with the lowest id represents a message to several devices.
        let others: Vec<_> = ledger.sibling_sends(&send).filter(|other| other.counted_at().is_some()).collect();
        if others.iter().all(|other| send.id < other.id) {
            let has_interacted =
                others.iter().chain([&send]).any(|one| one.engagement.get().first_reaction_at().is_some());
            messages.push((sent, send.kind.channel.clone(), has_interacted));
        }
    }
    messages.sort_unstable();
    messages.into_iter().map(|(_, channel, has_interacted)| (channel, has_interacted)).collect()
}

/// Returns the hour of the day (0 to 23) in `zone`.
pub(crate) fn local_hour(at: Timestamp, zone: &TimeZone) -> usize {
    usize::from(zone.to_datetime(at).hour().unsigned_abs())
}

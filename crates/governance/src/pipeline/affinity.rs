//! `strategy: affinity`: how likely the customer is to interact with a message on each channel.

use baton_learning::engagement::hits_on;
use baton_learning::{to_f64, to_share};
use baton_model::decision::CheckRecord;
use baton_model::text_id::ChannelId;
use jiff::Timestamp;

use super::passed;
use crate::context::PolicyContext;
use crate::interactions;
use crate::ledger::SendLedger;
use crate::message::MessageSpec;

/// Returns a function that estimates the probability of an interaction on a channel. Without a *fit* (a model trained
/// on all customers), it adds one interaction in two messages to the customer's own counts, so that a single message
/// does not decide.
pub(super) fn chances<'w>(ledger: &SendLedger, context: &PolicyContext<'w>) -> impl Fn(&ChannelId) -> f64 + use<'w> {
    let history = interactions::by_message(ledger, Timestamp::MAX);
    let fit = context.engagement;
    move |channel| {
        let (hits, sent) = hits_on(channel, &history);
        fit.map_or_else(|| to_f64(hits + 1) / to_f64(sent + 2), |(_, fit)| to_share(fit.chance_on(channel, &history)))
    }
}

/// Returns a passed check that shows each channel's probability in the decision record.
pub(crate) fn check(message: &MessageSpec<'_>, ledger: &SendLedger, context: &PolicyContext<'_>) -> CheckRecord {
    let chance = chances(ledger, context);
    let chances: Vec<_> = message.channels.iter().map(|id| format!("{id} {:.1}%", 100.0 * chance(id))).collect();
    let source = context.engagement.map_or_else(String::new, |(number, _)| format!(" and engagement fit {number}"));
    passed("affinity", format!("chance of an interaction, by the customer's history{source}: {}", chances.join(", ")))
}

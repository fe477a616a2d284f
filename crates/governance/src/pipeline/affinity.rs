//! `strategy: affinity`: how likely the customer is to interact with a message on each channel.

use baton_learning::engagement::hits_on;
use baton_learning::{real, to_share};
use baton_model::decision::CheckRecord;
use baton_model::text_id::ChannelId;
use jiff::Timestamp;

use super::passed;
use crate::interactions;
use crate::ledger::Ledger;
use crate::message::Message;
use crate::world::World;

/// The chance on a channel. Without a fit, one interaction in two messages is added to the customer's own, so that a single message
/// does not decide.
pub(super) fn chances<'w>(ledger: &Ledger, world: &World<'w>) -> impl Fn(&ChannelId) -> f64 + use<'w> {
    let own = interactions::messages(ledger, Timestamp::MAX);
    let fit = world.engagement;
    move |channel| {
        let (hits, sent) = hits_on(channel, &own);
        fit.map_or_else(|| real(hits + 1) / real(sent + 2), |(_, fit)| to_share(fit.chance_on(channel, &own)))
    }
}

/// Records the chances by which the channel of a message is chosen.
pub(crate) fn check(message: &Message<'_>, ledger: &Ledger, world: &World<'_>) -> CheckRecord {
    let chance = chances(ledger, world);
    let chances: Vec<_> = message.channels.iter().map(|id| format!("{id} {:.1}%", 100.0 * chance(id))).collect();
    let source = world.engagement.map_or_else(String::new, |(number, _)| format!(" and engagement fit {number}"));
    passed("affinity", format!("chance of an interaction, by the customer's history{source}: {}", chances.join(", ")))
}

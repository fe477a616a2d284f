//! A channel pauses by itself when too many of its messages bounce or are complained about: providers close accounts for that.
//! Transactional messages are counted separately, and only their own rates pause them.
//!
//! Each node counts what it has sent in the last day, in memory. A report counts only where this node sent to that shard in that hour, so
//! those about the messages of an earlier leader weigh on nobody.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use baton_config::DeliveryConfig;
use baton_control::definitions::DefinitionStore;
use baton_control::system::SystemGroup;
use baton_model::ids::ShardId;
use baton_model::kill_switch::KillSwitchScope;
use baton_model::profile::SendingPause;
use baton_model::send::{Category, MessageStatus};
use baton_model::text_id::ChannelId;
use jiff::Timestamp;
use tokio::time::sleep;

use crate::provider_health::ProviderHealth;

/// Who pauses a whole channel, because of the rates of its transactional messages.
const BY_TRANSACTIONAL: &str = "reputation of transactional messages";

/// For how long, unless somebody turns it off.
const PAUSE: Duration = Duration::from_hours(24);

/// The hours that count.
const HOURS: i64 = 24;

/// Fewer messages, or fewer reports, say nothing of a rate.
const SENT_MIN: u32 = 200;
const REPORTS_MIN: u32 = 5;

const LOOK_EVERY: Duration = Duration::from_secs(1);

/// What became of the messages of this node, by channel, hour and shard.
#[derive(Debug, Default)]
pub struct Reputation(Mutex<BTreeMap<Stream, Hours>>);

/// The messages that have one rate: a channel's transactional ones, or its others.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Stream {
    channel: ChannelId,
    is_transactional: bool,
}

impl Stream {
    /// That of a message from a journey of that category.
    pub fn of(channel: ChannelId, category: Category) -> Self {
        Self { channel, is_transactional: category == Category::Transactional }
    }
}

type Hours = BTreeMap<(i64, ShardId), Counts>;

#[derive(Debug, Clone, Copy, Default)]
struct Counts {
    sent: u32,
    bounced: u32,
    complained: u32,
}

impl Reputation {
    /// Counts a message that a provider took, or refused for its address.
    pub(crate) fn sent(&self, stream: &Stream, shard: ShardId, now: Timestamp) {
        let mut all = self.all();
        let counts = all.entry(stream.clone()).or_default().entry((hour(now), shard)).or_default();
        counts.sent = counts.sent.saturating_add(1);
    }

    /// Counts the first report of a kind about a message. `lineage` is the customer's shard, and those that it was split from.
    pub fn reported(
        &self,
        stream: &Stream,
        lineage: impl IntoIterator<Item = ShardId>,
        sent_at: Timestamp,
        status: MessageStatus,
    ) {
        let mut all = self.all();
        for shard in lineage {
            let Some(counts) = all.get_mut(stream).and_then(|hours| hours.get_mut(&(hour(sent_at), shard))) else {
                continue;
            };
            let count = match status {
                MessageStatus::Bounced => &mut counts.bounced,
                MessageStatus::Complained => &mut counts.complained,
                _ => return,
            };
            if *count < counts.sent {
                *count += 1;
                return;
            }
        }
    }

    /// The channels that have passed a limit, and which.
    fn beyond(&self, limits: &DeliveryConfig, now: Timestamp) -> Vec<(Stream, String)> {
        let judge = |(stream, hours): (&Stream, &mut Hours)| {
            hours.retain(|(sent_in, _), _| hour(now) - sent_in < HOURS);
            let sum = |count: fn(&Counts) -> u32| hours.values().map(count).fold(0, u32::saturating_add);
            let sent = sum(|counts| counts.sent);
            let reports = [
                (sum(|counts| counts.bounced), "bounced", limits.bounces_percent_max),
                (sum(|counts| counts.complained), "drew complaints", limits.complaints_percent_max),
            ];
            let is_beyond = |(count, _, percent): &(u32, &str, f64)| {
                *count >= REPORTS_MIN && f64::from(*count) * 100.0 > f64::from(sent) * percent
            };
            let (count, what, percent) = reports.into_iter().find(is_beyond).filter(|_| sent >= SENT_MIN)?;
            Some((stream.clone(), format!("{count} of {sent} messages {what}, more than {percent} %")))
        };
        self.all().iter_mut().filter_map(judge).collect()
    }

    fn all(&self) -> MutexGuard<'_, BTreeMap<Stream, Hours>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Pauses channels until the node stops. `hold` turns the kill switch of a channel on: by whom, why, and for how long.
pub async fn watch<F, E>(
    providers: Arc<ProviderHealth>,
    system: Arc<SystemGroup>,
    definitions: Arc<DefinitionStore>,
    limits: DeliveryConfig,
    hold: impl Fn(ChannelId, &'static str, String, Duration) -> F,
) where
    F: Future<Output = Result<(), E>>,
    E: std::fmt::Display,
{
    let ProviderHealth { reputation, clock, metrics, .. } = &*providers;
    loop {
        let now = clock.now();
        let topology = system.topology();
        for channel in definitions.newest().current().taxonomy.channels.keys() {
            let mut switches =
                topology.kill_switches.on.iter().filter(|switch| switch.hold.until.is_none_or(|until| until > now));
            let held =
                switches.find(|switch| matches!(&switch.scope, KillSwitchScope::Channel(held) if held == channel));
            metrics.recipes.set_channel_paused(
                channel.as_str(),
                held.is_some_and(|switch| {
                    [SendingPause::BY_REPUTATION, BY_TRANSACTIONAL].contains(&switch.hold.by.as_str())
                }),
            );
            if let Some(switch) = held {
                // The person who resumes the channel has seen these reports.
                let is_partial = !switch.hold.applies_to(Category::Transactional);
                reputation
                    .all()
                    .retain(|stream, _| stream.channel != *channel || (is_partial && stream.is_transactional));
            }
        }
        for (stream, reason) in reputation.beyond(&limits, now) {
            let channel = &stream.channel;
            let by = if stream.is_transactional { BY_TRANSACTIONAL } else { SendingPause::BY_REPUTATION };
            match hold(channel.clone(), by, reason.clone(), PAUSE).await {
                Ok(()) => {
                    reputation.all().remove(&stream);
                    tracing::error!(%channel, reason, "paused a channel because of its bounce or complaint rate");
                }
                Err(error) => tracing::debug!(%channel, %error, "cannot pause a channel yet"),
            }
        }
        sleep(LOOK_EVERY).await;
    }
}

fn hour(at: Timestamp) -> i64 {
    at.as_second().div_euclid(3_600)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_channel_is_beyond_its_limit_by_the_messages_that_this_node_sent_within_a_day() {
        let channel = ChannelId::new("email").unwrap();
        let at = |hour: i64| Timestamp::from_second(hour * 3_600).unwrap();
        let judged = |sent, (reports, status), shard, now| {
            let reputation = Reputation::default();
            let stream = Stream::of(channel.clone(), Category::Marketing);
            (0..sent).for_each(|_| reputation.sent(&stream, ShardId(0), at(1)));
            (0..reports).for_each(|_| reputation.reported(&stream, [ShardId(9), ShardId(shard)], at(1), status));
            reputation.beyond(&DeliveryConfig::default(), at(now)).pop().map(|(_, reason)| reason).unwrap_or_default()
        };
        let bounced = MessageStatus::Bounced;
        let complained = MessageStatus::Complained;
        assert_eq!(judged(200, (21, bounced), 0, 24), "21 of 200 messages bounced, more than 10 %");
        assert_eq!(judged(800, (5, complained), 0, 1), "5 of 800 messages drew complaints, more than 0.5 %");
        assert_eq!(judged(200, (20, bounced), 0, 1), "");
        assert_eq!(judged(199, (199, bounced), 0, 1), "", "too few messages");
        assert_eq!(judged(200, (4, complained), 0, 1), "", "too few reports");
        assert_eq!(judged(200, (21, bounced), 1, 1), "", "another node sent them");
        assert_eq!(judged(200, (21, bounced), 0, 25), "", "that was yesterday");
    }
}

//! Pauses sending automatically when a bounce or complaint rate is too high, because providers close such accounts.
//! Each transactional journey is rated and paused by itself. All other messages are rated and paused by channel.
//!
//! Each node counts the messages that it sent in the last day, in memory. A report counts only if this node sent for
//! that shard in that hour, so reports about an earlier leader's messages are ignored.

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
use baton_model::text_id::{ChannelId, JourneyId};
use jiff::Timestamp;
use tokio::time::sleep;

use crate::provider_health::ProviderHealth;

/// The author recorded on a kill switch that pauses a transactional journey.
const BY_TRANSACTIONAL: &str = "reputation of transactional messages";

/// How long a pause lasts, unless an operator ends it.
const PAUSE: Duration = Duration::from_hours(24);

/// The window over which rates are computed.
const WINDOW_HOURS: i64 = 24;

/// With fewer messages or reports than these, a rate is not meaningful.
const SENT_MIN: u32 = 200;
const REPORTS_MIN: u32 = 5;

const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Counts this node's messages, bounces and complaints by channel, hour and shard.
#[derive(Debug, Default)]
pub struct ReputationTracker(Mutex<BTreeMap<ReputationStream, HourlyCounts>>);

/// A group of messages on one channel that are rated together.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct ReputationStream {
    channel: ChannelId,
    /// The journey, if the messages are transactional.
    journey: Option<JourneyId>,
}

impl ReputationStream {
    /// Returns the stream of a message. A test message has no journey.
    pub fn new(channel: ChannelId, category: Category, journey: Option<&JourneyId>) -> Self {
        Self { channel, journey: journey.filter(|_| category == Category::Transactional).cloned() }
    }

    /// The kill switch that pauses the stream.
    fn scope(&self) -> KillSwitchScope {
        self.journey.clone().map_or_else(|| KillSwitchScope::Channel(self.channel.clone()), KillSwitchScope::Journey)
    }
}

type HourlyCounts = BTreeMap<(i64, ShardId), Counts>;

#[derive(Debug, Clone, Copy, Default)]
struct Counts {
    sent: u32,
    bounced: u32,
    complained: u32,
}

impl ReputationTracker {
    /// Counts a message that a provider accepted, or refused because of its address.
    pub(crate) fn record_sent(&self, stream: &ReputationStream, shard: ShardId, now: Timestamp) {
        let mut all = self.lock();
        let counts = all.entry(stream.clone()).or_default().entry((hour(now), shard)).or_default();
        counts.sent = counts.sent.saturating_add(1);
    }

    /// Counts the first report of a kind about a message. `lineage` is the customer's shard, and those that it was
    /// split from.
    pub fn record_report(
        &self,
        stream: &ReputationStream,
        lineage: impl IntoIterator<Item = ShardId>,
        sent_at: Timestamp,
        status: MessageStatus,
    ) {
        let mut all = self.lock();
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

    /// Returns the streams that exceed a limit, each with a description, and drops expired counts.
    fn over_limit(&self, limits: &DeliveryConfig, now: Timestamp) -> Vec<(ReputationStream, String)> {
        let mut all = self.lock();
        all.retain(|_, hours| {
            hours.retain(|(sent_in, _), _| hour(now) - sent_in < WINDOW_HOURS);
            !hours.is_empty()
        });
        let judge = |(stream, hours): (&ReputationStream, &HourlyCounts)| {
            let sum = |count: fn(&Counts) -> u32| hours.values().map(count).fold(0, u32::saturating_add);
            let mut sent = sum(|counts| counts.sent);
            if sent < SENT_MIN && stream.journey.is_some() {
                // A small journey has no meaningful rate, but its reports alone can endanger the account.
                let transactional =
                    all.iter().filter(|(other, _)| other.channel == stream.channel && other.journey.is_some());
                sent = transactional
                    .flat_map(|(_, hours)| hours.values())
                    .map(|counts| counts.sent)
                    .fold(0, u32::saturating_add);
            }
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
        all.iter().filter_map(judge).collect()
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<ReputationStream, HourlyCounts>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Pauses streams that exceed a limit, until the node stops. `pause` turns on a kill switch with an author,
/// a reason and a duration.
pub async fn watch<F, E>(
    providers: Arc<ProviderHealth>,
    system: Arc<SystemGroup>,
    definitions: Arc<DefinitionStore>,
    limits: DeliveryConfig,
    pause: impl Fn(KillSwitchScope, &'static str, String, Duration) -> F,
) where
    F: Future<Output = Result<(), E>>,
    E: std::fmt::Display,
{
    let ProviderHealth { reputation, clock, metrics, .. } = &*providers;
    loop {
        let now = clock.now();
        let topology = system.topology();
        let library = definitions.newest();
        let current = library.current();
        let switches =
            || topology.kill_switches.on.iter().filter(|switch| switch.hold.until.is_none_or(|until| until > now));
        let automatic = || {
            switches()
                .filter(|switch| [SendingPause::BY_REPUTATION, BY_TRANSACTIONAL].contains(&switch.hold.by.as_str()))
        };
        for channel in current.taxonomy.channels.keys() {
            let is_affected = automatic().any(|switch| match &switch.scope {
                KillSwitchScope::Journey(id) => current
                    .journeys
                    .get(id)
                    .is_some_and(|journey| journey.messages().any(|(_, step)| step.channels.contains(channel))),
                scope => *scope == KillSwitchScope::Channel(channel.clone()),
            });
            metrics.recipes.set_channel_paused(channel.as_str(), is_affected);
        }
        // The person who ends a pause has seen the reports so far. A journey that is not published cannot be paused.
        reputation.lock().retain(|stream, _| {
            switches().all(|switch| switch.scope != stream.scope())
                && stream.journey.as_ref().is_none_or(|id| current.journeys.contains_key(id))
        });
        for (stream, reason) in reputation.over_limit(&limits, now) {
            let scope = stream.scope();
            let by = if stream.journey.is_some() { BY_TRANSACTIONAL } else { SendingPause::BY_REPUTATION };
            match pause(scope.clone(), by, reason.clone(), PAUSE).await {
                Ok(()) => {
                    reputation.lock().remove(&stream);
                    tracing::error!(%scope, reason, "paused sending because of a bounce or complaint rate");
                }
                Err(error) => tracing::debug!(%scope, %error, "cannot pause sending yet"),
            }
        }
        sleep(CHECK_INTERVAL).await;
    }
}

fn hour(at: Timestamp) -> i64 {
    at.as_second().div_euclid(3_600)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rates_cover_the_messages_that_this_node_sent_within_a_day() {
        let channel = ChannelId::new("email").unwrap();
        let at = |hour: i64| Timestamp::from_second(hour * 3_600).unwrap();
        let judged = |sent, (reports, status), shard, now| {
            let reputation = ReputationTracker::default();
            let stream = ReputationStream::new(channel.clone(), Category::Marketing, None);
            (0..sent).for_each(|_| reputation.record_sent(&stream, ShardId(0), at(1)));
            (0..reports).for_each(|_| reputation.record_report(&stream, [ShardId(9), ShardId(shard)], at(1), status));
            reputation
                .over_limit(&DeliveryConfig::default(), at(now))
                .pop()
                .map(|(_, reason)| reason)
                .unwrap_or_default()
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

    #[test]
    fn complaints_about_a_transactional_journey_pause_only_that_journey() {
        let at = Timestamp::UNIX_EPOCH;
        let stream = |journey: &str| {
            ReputationStream::new("email".parse().unwrap(), Category::Transactional, Some(&journey.parse().unwrap()))
        };
        let paused = |receipts, sign_ups| {
            let reputation = ReputationTracker::default();
            (0..receipts).for_each(|_| reputation.record_sent(&stream("receipt"), ShardId(0), at));
            (0..sign_ups).for_each(|_| reputation.record_sent(&stream("form"), ShardId(0), at));
            (0..5).for_each(|_| reputation.record_report(&stream("form"), [ShardId(0)], at, MessageStatus::Complained));
            reputation
                .over_limit(&DeliveryConfig::default(), at)
                .iter()
                .map(|(stream, _)| stream.scope())
                .collect::<Vec<_>>()
        };
        let form = [KillSwitchScope::Journey("form".parse().unwrap())];
        assert_eq!(paused(200, 5), form);
        assert_eq!(paused(5_000, 200), form, "its own rate counts");
        assert_eq!(paused(5_000, 5), [], "it is too small to endanger the account");
    }
}

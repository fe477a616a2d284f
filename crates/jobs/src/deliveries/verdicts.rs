//! Decides which automatic kill switches must be on. This module is pure.
//!
//! | Evidence | What stops | Until |
//! |---|---|---|
//! | A provider fails to deliver most of a journey's recent messages | That journey at that provider | A probe arrives |
//! | A provider refuses ten of its recipients in a row on one node | The same | A probe is accepted |
//! | A transactional journey has too many bounces or complaints | That journey at every provider | A probe arrives |
//! | All other messages of a channel have too many | Those messages | An operator resumes them |
//!
//! Each journey is judged by its own messages, so that a bad list or template does not stop another journey's receipts.

use std::collections::{BTreeMap, BTreeSet};

use baton_config::DeliveryConfig;
use baton_journey::definitions::Definitions;
use baton_model::kill_switch::{KillSwitchScope, KillSwitches};
use baton_model::send::Category;
use baton_model::taxonomy::ChannelKind;
use baton_model::text_id::{ChannelId, JourneyId};
use baton_stats::delivery::{DeliveryCounts, DeliveryHistory, exceeds};
use baton_wire::pb::peer::v1 as pb;
use jiff::Timestamp;

/// With fewer messages or reports than these, a rate of bounces or complaints is not meaningful.
const SENT_MIN: i64 = 200;
const REPORTS_MIN: i64 = 5;

/// The channels on which a sender has a reputation. Device tokens and chat ids expire routinely.
const RATED_KINDS: [ChannelKind; 4] = [ChannelKind::Email, ChannelKind::Sms, ChannelKind::Whatsapp, ChannelKind::Voice];

/// The state that a kill switch must have.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Verdict {
    pub scope: KillSwitchScope,
    /// Why it must be on, or `None` if it must be off.
    pub reason: Option<String>,
}

/// The recent outcomes of the whole cluster.
pub(super) struct Evidence {
    /// The outcomes of the messages that each switch would stop.
    by_scope: BTreeMap<KillSwitchScope, DeliveryHistory>,
    /// The same for each channel, for the switches that protect the sender's reputation.
    rated: BTreeMap<(KillSwitchScope, ChannelId), DeliveryHistory>,
    /// The switches that a node asks for, because a provider refuses one recipient after another.
    refusing: BTreeSet<KillSwitchScope>,
    /// The number of transactional messages on each channel.
    transactional: BTreeMap<ChannelId, i64>,
    now: Timestamp,
}

impl Verdict {
    /// Whether its reason needs the provider's own words.
    pub(super) fn quotes_provider(&self) -> bool {
        self.reason.is_some() && matches!(self.scope, KillSwitchScope::Delivery { provider: Some(_), .. })
    }
}

impl Evidence {
    /// Sorts the outcomes by the switches that they count towards. Those of unpublished journeys are ignored.
    pub(super) fn new(
        buckets: impl Iterator<Item = pb::OutcomeBucket>,
        documents: &Definitions,
        now: Timestamp,
    ) -> Self {
        let mut evidence = Self {
            by_scope: BTreeMap::new(),
            rated: BTreeMap::new(),
            refusing: BTreeSet::new(),
            transactional: BTreeMap::new(),
            now,
        };
        for bucket in buckets {
            evidence.add(bucket, documents);
        }
        evidence
    }

    /// Returns the switches to turn on or off, and those that stay on for a provider, whose reason may have changed.
    pub(super) fn verdicts(&self, switches: &KillSwitches, limits: &DeliveryConfig) -> Vec<Verdict> {
        let on = || switches.on.iter().filter(|switch| switch.hold.is_active(self.now));
        let counted_from = |scope: &KillSwitchScope| {
            let is_off = on().all(|switch| switch.scope != *scope);
            is_off.then(|| switches.cleared.get(scope).copied().unwrap_or(Timestamp::MIN))
        };
        let mut reasons = BTreeMap::new();
        for switch in on().filter(|switch| matches!(switch.scope, KillSwitchScope::Delivery { .. })) {
            let failing = self.by_scope.get(&switch.scope).filter(|it| !it.has_recovered(switch.hold.since, self.now));
            if failing.is_none() || is_for_provider(&switch.scope) {
                reasons.insert(&switch.scope, failing.map(undelivered));
            }
        }
        for (scope, history) in self.by_scope.iter().filter(|(scope, _)| is_for_provider(scope)) {
            let is_failing =
                |since| self.refusing.contains(scope) || history.is_failing(since, limits.undelivered_percent_max);
            if counted_from(scope).is_some_and(is_failing) {
                reasons.insert(scope, Some(undelivered(history)));
            }
        }
        for ((scope, channel), history) in &self.rated {
            let Some(mut counts) = counted_from(scope).map(|since| history.sum(since)) else { continue };
            if counts.sent < SENT_MIN && matches!(scope, KillSwitchScope::Delivery { .. }) {
                // A small journey has no meaningful rate, but its reports alone can endanger the account.
                counts.sent = self.transactional.get(channel).copied().unwrap_or_default();
            }
            reasons.extend(bad_rate(&counts, limits).map(|reason| (scope, Some(reason))));
        }
        reasons.into_iter().map(|(scope, reason)| Verdict { scope: scope.clone(), reason }).collect()
    }

    fn add(&mut self, bucket: pb::OutcomeBucket, documents: &Definitions) -> Option<()> {
        let pb::OutcomeBucket {
            journey,
            channel,
            provider,
            sent,
            undelivered,
            bounced,
            complained,
            delivered,
            reason,
            ..
        } = bucket;
        let report_delays = bucket.report_delay_seconds;
        let counts = DeliveryCounts { sent, undelivered, bounced, complained, delivered, report_delays, reason };
        let start = Timestamp::from_second(bucket.start_unix_seconds).ok()?;
        let journey = JourneyId::new(&journey).ok()?;
        let category = documents.journeys.get(&journey)?.category;
        let at_provider = KillSwitchScope::Delivery { journey: journey.clone(), provider: Some(provider) };
        self.refusing.extend(bucket.is_refusing.then(|| at_provider.clone()));
        self.by_scope.entry(at_provider).or_default().add(start, &counts, self.now);

        let channel = documents.taxonomy.channels.get(&ChannelId::new(&channel).ok()?)?;
        if RATED_KINDS.contains(&channel.kind) {
            let mut scope = KillSwitchScope::Channel(channel.id.clone());
            if category == Category::Transactional {
                scope = KillSwitchScope::Delivery { journey, provider: None };
                self.by_scope.entry(scope.clone()).or_default().add(start, &counts, self.now);
                let is_recent = baton_stats::delivery::bucket_start(start, self.now).is_some();
                *self.transactional.entry(channel.id.clone()).or_default() += if is_recent { sent } else { 0 };
            }
            self.rated.entry((scope, channel.id.clone())).or_default().add(start, &counts, self.now);
        }
        Some(())
    }
}

fn is_for_provider(scope: &KillSwitchScope) -> bool {
    matches!(scope, KillSwitchScope::Delivery { provider: Some(_), .. })
}

fn undelivered(history: &DeliveryHistory) -> String {
    let reason = history.sum(Timestamp::MIN).reason;
    let latest = if reason.is_empty() { reason } else { format!("; the latest reason: {reason}") };
    format!("its recent messages were not delivered{latest}")
}

fn bad_rate(counts: &DeliveryCounts, limits: &DeliveryConfig) -> Option<String> {
    let sent = counts.sent;
    let reports = [
        (counts.bounced, "bounced", limits.bounces_percent_max),
        (counts.complained, "drew complaints", limits.complaints_percent_max),
    ];
    let (count, what, percent) = reports
        .into_iter()
        .find(|(count, _, percent)| sent >= SENT_MIN && *count >= REPORTS_MIN && exceeds(*count, sent, *percent))?;
    Some(format!("{count} of {sent} messages {what}, more than {percent} %"))
}

#[cfg(test)]
mod tests;

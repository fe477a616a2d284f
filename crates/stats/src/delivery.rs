//! The recent outcomes of each journey's messages at each provider, by which Baton decides to stop sending.
//!
//! Outcomes count in the *bucket* of time in which their message was sent, however late they are reported. New buckets
//! are short, so that a failure that has just begun stands out. Older ones are merged, so that a day needs few.

use std::collections::BTreeMap;

use baton_model::kill_switch::OUTCOME_WINDOW;
use baton_model::time::saturating_add;
use jiff::{SignedDuration, Timestamp};

use crate::counter::{CounterKind, CounterMap};

/// The length of a bucket in seconds, after the age in seconds from which it applies. Each divides the next.
const BUCKET_SECONDS: [(i64, i64); 4] = [(0, 10), (120, 120), (1_200, 1_200), (7_200, 7_200)];

/// With fewer undelivered messages than this, a run of bad luck could look like a failing provider.
const UNDELIVERED_MIN: i64 = 20;

/// A probe without a report has arrived if no failure is reported within this multiple of the usual delay of such
/// reports, and within the two limits below.
const REPORT_DELAYS: f64 = 4.0;
const PROBE_WAIT_MIN: SignedDuration = SignedDuration::from_secs(30);
const PROBE_WAIT_MAX: SignedDuration = SignedDuration::from_mins(30);

/// What became of a message at its provider.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum DeliveryOutcome {
    /// The provider has accepted or refused it. Each of the other outcomes counts in addition.
    Sent,
    /// It was refused or did not arrive, although its address may be good.
    Undelivered,
    /// Its address does not exist.
    Bounced,
    /// Its recipient has reported it as spam.
    Complained,
    /// It was reported as delivered while its journey was stopped, so it was probably a probe.
    Delivered,
}

/// The outcomes of some messages.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct DeliveryCounts {
    /// See [`DeliveryOutcome::Sent`].
    pub sent: i64,
    /// See [`DeliveryOutcome::Undelivered`].
    pub undelivered: i64,
    /// See [`DeliveryOutcome::Bounced`].
    pub bounced: i64,
    /// See [`DeliveryOutcome::Complained`].
    pub complained: i64,
    /// See [`DeliveryOutcome::Delivered`].
    pub delivered: i64,
    /// The seconds from sending to reporting, summed over all failures.
    pub report_delays: f64,
    /// The provider's words about one of the undelivered messages, if they were looked up.
    pub reason: String,
}

/// Outcomes by the start of their bucket.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct DeliveryHistory(BTreeMap<Timestamp, DeliveryCounts>);

impl DeliveryCounts {
    /// Adds the outcomes of other messages. Their reason replaces this one.
    pub fn add(&mut self, more: &Self) {
        self.sent += more.sent;
        self.undelivered += more.undelivered;
        self.bounced += more.bounced;
        self.complained += more.complained;
        self.delivered += more.delivered;
        self.report_delays += more.report_delays;
        if !more.reason.is_empty() {
            self.reason.clone_from(&more.reason);
        }
    }

    fn failures(&self) -> i64 {
        self.undelivered + self.bounced + self.complained
    }
}

impl DeliveryHistory {
    /// Adds the outcomes of messages that were sent at `sent_at`, unless they are too old to count at `now`.
    pub fn add(&mut self, sent_at: Timestamp, counts: &DeliveryCounts, now: Timestamp) {
        if let Some(start) = bucket_start(sent_at, now) {
            self.0.entry(start).or_default().add(counts);
        }
    }

    /// Sums the buckets that began at or after `since`.
    pub fn sum(&self, since: Timestamp) -> DeliveryCounts {
        let mut sum = DeliveryCounts::default();
        self.0.range(since..).for_each(|(_, counts)| sum.add(counts));
        sum
    }

    /// Whether more than `percent_max` of the messages since some instant were undelivered. That instant must not be
    /// before `since`.
    pub fn is_failing(&self, since: Timestamp, percent_max: f64) -> bool {
        let mut recent = DeliveryCounts::default();
        self.0.range(since..).rev().any(|(_, counts)| {
            recent.add(counts);
            recent.undelivered >= UNDELIVERED_MIN && exceeds(recent.undelivered, recent.sent, percent_max)
        })
    }

    /// Whether a probe that was sent after `stopped_at` and after the last failure seems to have arrived. That is also
    /// true once all failures are too old to count, because a journey that has ended sends no probes.
    pub fn has_recovered(&self, stopped_at: Timestamp, now: Timestamp) -> bool {
        let all = self.sum(Timestamp::MIN);
        if all.failures() == 0 {
            return true;
        }
        let delay = SignedDuration::try_from_secs_f64(REPORT_DELAYS * all.report_delays / as_float(all.failures()));
        let wait = delay.unwrap_or(PROBE_WAIT_MAX).clamp(PROBE_WAIT_MIN, PROBE_WAIT_MAX);
        let mut probes = self.0.range(stopped_at..).rev().take_while(|(_, counts)| counts.failures() == 0);
        // If the provider has only refused messages, there is no report to wait for.
        let is_settled =
            |start| all.report_delays <= 0.0 || saturating_add(start, bucket_length(start, now) + wait) <= now;
        probes.any(|(start, counts)| counts.delivered > 0 || (counts.sent > 0 && is_settled(*start)))
    }
}

/// Whether `part` is more than `percent` of `whole`.
pub fn exceeds(part: i64, whole: i64, percent: f64) -> bool {
    as_float(part.min(whole)) * 100.0 > as_float(whole) * percent
}

/// Returns the start of the bucket that a message belongs to at `now`, or `None` if it is too old to count.
pub fn bucket_start(sent_at: Timestamp, now: Timestamp) -> Option<Timestamp> {
    let second = sent_at.as_second();
    let start = Timestamp::from_second(second - second.rem_euclid(bucket_length(sent_at, now).as_secs())).ok()?;
    (now.duration_since(start) < OUTCOME_WINDOW).then_some(start)
}

/// Merges the older buckets of a page, and removes those that are too old to count.
pub fn compact(page: &mut CounterMap, now: Timestamp) {
    for (mut key, amount) in std::mem::take(page) {
        if let CounterKind::Delivery { start, .. } = &mut key.measure {
            let Some(merged) = bucket_start(*start, now) else { continue };
            *start = merged;
        }
        page.entry(key).or_default().add(&amount);
    }
}

fn bucket_length(sent_at: Timestamp, now: Timestamp) -> SignedDuration {
    let age = now.duration_since(sent_at).as_secs();
    let (_, seconds) = BUCKET_SECONDS.into_iter().rfind(|(from, _)| age >= *from).unwrap_or(BUCKET_SECONDS[0]);
    SignedDuration::from_secs(seconds)
}

#[expect(clippy::cast_precision_loss, reason = "counts are far below 2^53")]
fn as_float(count: i64) -> f64 {
    count as f64
}

#[cfg(test)]
mod tests;

//! The report of the demo: its fields and its checks.

mod text;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use baton_wire::pb::admin::v1 as admin;
use serde::Serialize;

use super::findings::DemoFindings;
use super::replay::ReplayStats;
use super::results::DemoResults;
use super::story::CustomerStory;

/// The report. The fields are the contract of `baton demo -o json`.
#[derive(Debug, Clone, Serialize)]
pub(super) struct DemoReport {
    /// Messages, conversions, revenue and lift of each journey.
    results: DemoResults,
    /// Visitors who were merged into a customer.
    visitors_signed_in: u64,
    /// Enrolments that began under a visitor's id and continued under the customer's.
    enrolments_continued: usize,
    /// Events in the customers' histories, except those that Baton added for merges.
    events_accepted: u64,
    /// Events that were sent, the repeats at the end not counted.
    events_sent: usize,
    /// Orders that were recognised as duplicates when all were sent again.
    duplicates_refused: usize,
    /// Sending all orders again changed no decision and made no message.
    repeat_changed_nothing: bool,
    /// Enrolments by outcome.
    enrolments: BTreeMap<String, u64>,
    /// The same by journey.
    journeys: BTreeMap<String, BTreeMap<String, u64>>,
    /// Entries that were refused, by reason.
    entries_refused: BTreeMap<String, u64>,
    /// Distinct messages at the sinks, by channel.
    messages: BTreeMap<String, usize>,
    /// Every message that the records call accepted arrived, and no other did.
    messages_agree: bool,
    /// Messages that reached customers who never consented.
    messages_without_consent: usize,
    /// Messages that were deferred, by reason.
    held: BTreeMap<String, u64>,
    /// Messages that never went out, by reason.
    dropped: BTreeMap<String, u64>,
    /// A hash of all decisions, which is the same on every run and every machine.
    decisions_digest: String,
    /// How late timers fired, in customer time.
    timer_lateness_ms: Lateness,
    /// Events accepted durably per second of real time.
    events_per_second: f64,
    /// Enrolments that nothing would have woken, and rows that disagree.
    wake_source_violations: usize,
    /// How long the demo took in real time.
    seconds: ElapsedSeconds,
    /// One customer's timeline, as an example.
    story: Option<CustomerStory>,
}

#[derive(Debug, Clone, Copy, Serialize)]
struct Lateness {
    p50: i64,
    p99: i64,
    max: i64,
}

#[derive(Debug, Clone, Copy, Serialize)]
struct ElapsedSeconds {
    ingest: f64,
    replay: f64,
    total: f64,
}

impl DemoReport {
    /// Builds the report. `findings` are from before the orders were sent again.
    pub fn new(
        findings: &DemoFindings,
        results: DemoResults,
        replayed: ReplayStats,
        duplicates_refused: usize,
        check: &admin::CheckResponse,
        story: Option<CustomerStory>,
    ) -> Self {
        let mut enrolments = BTreeMap::new();
        let mut journeys: BTreeMap<String, BTreeMap<String, u64>> = BTreeMap::new();
        for ((journey, outcome), count) in &findings.enrolments {
            *enrolments.entry(outcome.clone()).or_default() += count;
            journeys.entry(journey.clone()).or_default().insert(outcome.clone(), *count);
        }
        let received = findings.received.iter();
        let none = BTreeSet::new();
        let agree = |(channel, ids): (&&str, _)| findings.accepted.get(*channel).unwrap_or(&none) == ids;
        let in_records: usize = findings.accepted.values().map(BTreeSet::len).sum();
        let at_sinks: usize = findings.received.values().map(BTreeSet::len).sum();
        let ingest = replayed.ingest.as_secs_f64();
        Self {
            results,
            visitors_signed_in: findings.visitors_signed_in,
            enrolments_continued: findings.enrolments_continued,
            events_accepted: findings.events,
            events_sent: replayed.events,
            duplicates_refused,
            repeat_changed_nothing: false,
            enrolments,
            journeys,
            entries_refused: findings.entries_refused.clone(),
            messages: received.clone().map(|(channel, ids)| ((*channel).to_owned(), ids.len())).collect(),
            messages_agree: received.clone().all(agree) && in_records == at_sinks,
            messages_without_consent: findings.received_without_consent,
            held: findings.deferred.clone(),
            dropped: findings.dropped.clone(),
            decisions_digest: findings.digest.clone(),
            timer_lateness_ms: lateness(&findings.timer_lateness_ms),
            events_per_second: rate(replayed.events, ingest),
            wake_source_violations: check.violations.len(),
            seconds: ElapsedSeconds { ingest, replay: replayed.elapsed.as_secs_f64(), total: 0.0 },
            story,
        }
    }

    /// Adds the result of sending all orders again, and the total time.
    pub fn with_repeat(self, changed_nothing: bool, total: Duration) -> Self {
        let seconds = ElapsedSeconds { total: total.as_secs_f64(), ..self.seconds };
        Self { repeat_changed_nothing: changed_nothing, seconds, ..self }
    }

    /// Whether every check passed.
    pub fn all_checks_passed(&self) -> bool {
        self.checks().iter().all(|(_, passed)| *passed)
    }

    /// Each requirement, and whether it was met.
    fn checks(&self) -> [(&'static str, bool); 6] {
        let all_recorded = u64::try_from(self.events_sent).is_ok_and(|sent| sent == self.events_accepted);
        [
            ("every event must be recorded exactly once", all_recorded),
            ("sending every order again must change nothing", self.repeat_changed_nothing),
            ("the messages received must match the decision records", self.messages_agree),
            ("no message may be sent without consent", self.messages_without_consent == 0),
            ("the cluster check must find no violations", self.wake_source_violations == 0),
            ("every message must render", !self.dropped.contains_key("render_error")),
        ]
    }
}

/// Computes the percentiles of sorted values.
fn lateness(ascending: &[i64]) -> Lateness {
    let rank = |percent: usize| {
        let index = (ascending.len() * percent).div_ceil(100).saturating_sub(1);
        ascending.get(index).copied().unwrap_or(0)
    };
    Lateness { p50: rank(50), p99: rank(99), max: rank(100) }
}

#[expect(clippy::cast_precision_loss, reason = "the rate is only displayed")]
fn rate(events: usize, seconds: f64) -> f64 {
    if seconds > 0.0 { events as f64 / seconds } else { 0.0 }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn percentiles_come_from_the_values() {
        let check = |values: &[i64], expected: (i64, i64, i64)| {
            let Lateness { p50, p99, max } = lateness(values);
            assert_eq!((p50, p99, max), expected);
        };
        check(&[], (0, 0, 0));
        check(&[7], (7, 7, 7));
        check(&(1..=200).collect::<Vec<_>>(), (100, 198, 200));
    }

    fn report(findings: &DemoFindings) -> DemoReport {
        let replayed = ReplayStats { events: 0, ingest: Duration::ZERO, elapsed: Duration::ZERO };
        let check = admin::CheckResponse::default();
        DemoReport::new(findings, DemoResults::default(), replayed, 0, &check, None)
            .with_repeat(true, Duration::from_secs(1))
    }

    #[test]
    fn mismatch_between_records_and_sinks_is_detected() {
        let ids = |ids: &[&str]| ids.iter().map(|id| (*id).to_owned()).collect::<BTreeSet<_>>();
        let check = |accepted: &[&str], received: &[&str], expected: bool| {
            let findings = DemoFindings {
                accepted: BTreeMap::from([("email".to_owned(), ids(accepted))]),
                received: BTreeMap::from([("email", ids(received)), ("app", ids(&[]))]),
                ..DemoFindings::default()
            };
            assert_eq!(report(&findings).all_checks_passed(), expected, "{accepted:?} {received:?}");
        };
        check(&["a", "b"], &["a", "b"], true);
        check(&["a", "b"], &["a"], false);
        check(&["a"], &["a", "b"], false);
        check(&["a"], &["b"], false);
    }

    #[test]
    fn a_message_without_consent_fails_the_demo() {
        assert!(report(&DemoFindings::default()).all_checks_passed());
        assert!(!report(&DemoFindings { received_without_consent: 1, ..DemoFindings::default() }).all_checks_passed());
    }

    #[test]
    fn an_example_that_cannot_be_rendered_fails_the_demo() {
        let dropped =
            |reason: &str| DemoFindings { dropped: [(reason.to_owned(), 1)].into(), ..DemoFindings::default() };
        assert!(report(&dropped("guard_false")).all_checks_passed());
        assert!(!report(&dropped("render_error")).all_checks_passed());
    }

    #[test]
    fn json_fields_are_stable() {
        let value = serde_json::to_value(report(&DemoFindings::default())).unwrap();
        for field in [
            "results",
            "visitors_signed_in",
            "enrolments_continued",
            "events_accepted",
            "duplicates_refused",
            "enrolments",
            "messages",
            "held",
            "dropped",
            "decisions_digest",
            "timer_lateness_ms",
            "events_per_second",
            "wake_source_violations",
        ] {
            assert!(value.get(field).is_some(), "{field}");
        }
        for field in ["p50", "p99", "max"] {
            assert!(value["timer_lateness_ms"].get(field).is_some(), "{field}");
        }
    }
}

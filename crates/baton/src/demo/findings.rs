//! Counts the results of the demo, from the decision records and the sinks that received the messages.

use std::collections::{BTreeMap, BTreeSet};

use baton_model::identity::{CUSTOMER_MERGED, VISITOR_PREFIX};
use baton_wire::pb::v1 as pb;
use baton_wire::{comparable, instant};
use futures::{StreamExt, TryStreamExt, stream};
use jiff::Timestamp;
use xxhash_rust::xxh3::Xxh3;

use super::cluster::DemoCluster;
use super::customers::{Shopper, Shoppers};

/// How many customers are read in parallel.
const READS_AT_ONCE: usize = 16;

/// Timeline entries per request.
const PAGE_SIZE: i32 = 500;

/// The longest timeline that is short enough to print as an example.
const STORY_ENTRIES_MAX: usize = 40;

/// Everything that is counted.
#[derive(Default)]
pub(super) struct DemoFindings {
    /// Events in the customers' histories, except those that Baton added for merges.
    pub events: u64,
    /// Visitors who were merged into a customer.
    pub visitors_signed_in: u64,
    /// Enrolments that began under a visitor's id, and had a further decision under the customer's.
    pub enrolments_continued: usize,
    /// Enrolments by journey and outcome; `running` has none yet.
    pub enrolments: BTreeMap<(String, String), u64>,
    /// Entries that were refused, by reason.
    pub entries_refused: BTreeMap<String, u64>,
    /// Sends that had to wait, by reason; a send that waited for two reasons counts for each.
    pub deferred: BTreeMap<String, u64>,
    /// Messages that never went out, by reason.
    pub dropped: BTreeMap<String, u64>,
    /// The ids of the sends that a provider accepted, by channel, according to the records.
    pub accepted: BTreeMap<String, BTreeSet<String>>,
    /// The ids of the sends that the sinks received, by channel.
    pub received: BTreeMap<&'static str, BTreeSet<String>>,
    /// The number of sends that reached customers without consent.
    pub received_without_consent: usize,
    /// How late timers fired, in customer time, ascending. Milliseconds.
    pub timer_lateness_ms: Vec<i64>,
    /// A hash of all decisions, in customer order.
    pub digest: String,
    /// A customer with both a sent and an unsent message.
    pub example: Option<ExampleCustomer>,
    /// Sends ever decided for customers without consent.
    pub without_consent: BTreeSet<String>,
}

/// A customer with one send and one message that was not sent.
#[derive(Clone)]
pub(super) struct ExampleCustomer {
    pub customer: String,
    pub sent: String,
    pub not_sent: String,
}

impl DemoFindings {
    /// Reads every customer's timeline and both sinks.
    pub async fn read(cluster: &DemoCluster, shoppers: &Shoppers) -> anyhow::Result<Self> {
        let mut shoppers: Vec<&Shopper> = shoppers.values().collect();
        shoppers.sort_by(|a, b| a.id.cmp(&b.id));
        let mut timelines =
            stream::iter(shoppers.into_iter().map(|shopper| read_timelines(cluster, shopper))).buffered(READS_AT_ONCE);
        let mut findings = Self::default();
        let mut digest = Xxh3::new();
        while let Some((shopper, as_visitor, history)) = timelines.try_next().await? {
            digest.update(shopper.id.as_bytes());
            digest.update(&[0]);
            findings.add_customer(shopper, &as_visitor, &history, &mut digest);
        }
        findings.digest = format!("{:032x}", digest.digest128());
        findings.timer_lateness_ms.sort_unstable();
        findings.received = cluster.received();
        let arrived = findings.received.values().flatten();
        findings.received_without_consent = arrived.filter(|send| findings.without_consent.contains(*send)).count();
        Ok(findings)
    }

    /// Counts one customer's timelines as a visitor and under their own id, each oldest first.
    fn add_customer(
        &mut self,
        shopper: &Shopper,
        as_visitor: &[pb::TimelineEntry],
        history: &[pb::TimelineEntry],
        digest: &mut Xxh3,
    ) {
        // The merge has copied the visitor's events, but not the decisions.
        for event in history.iter().filter_map(|entry| entry.event.as_ref()) {
            match event.name.as_str() {
                CUSTOMER_MERGED => self.visitors_signed_in += 1,
                // Baton adds these when they trigger a journey.
                "Segment Entered" | "Segment Left" | "Journey Scheduled" => {}
                _ => self.events += 1,
            }
        }
        self.enrolments_continued += enrolments(as_visitor).intersection(&enrolments(history)).count();
        let mut own = CustomerDecisions::default();
        for entry in as_visitor.iter().chain(history) {
            self.timer_lateness_ms.extend(lateness_ms(entry));
            for record in &entry.records {
                if let Some(bytes) = comparable::bytes(record) {
                    digest.update(&bytes);
                }
                own.add_record(record);
            }
        }
        if !shopper.consents {
            self.without_consent.extend(own.outcomes.keys().cloned());
        }
        if self.example.is_none() && history.len() <= STORY_ENTRIES_MAX {
            self.example = own.example(&shopper.id);
        }
        self.add(own);
    }

    fn add(&mut self, history: CustomerDecisions) {
        for (journey, outcome) in history.enrolments.into_values() {
            *self.enrolments.entry((journey, outcome)).or_default() += 1;
        }
        for (_, reason) in history.deferred {
            *self.deferred.entry(reason).or_default() += 1;
        }
        for reason in history.refusals {
            *self.entries_refused.entry(reason).or_default() += 1;
        }
        for reason in history.no_sends {
            *self.dropped.entry(reason).or_default() += 1;
        }
        for (send, LastSendOutcome { channel, state: word, reason }) in history.outcomes {
            match word.as_str() {
                "accepted" | "accepted_after_exit" => {
                    self.accepted.entry(channel).or_default().insert(send);
                }
                "dropped" | "cancelled" => *self.dropped.entry(reason).or_default() += 1,
                "expired" | "failed" | "unknown" | "dead" | "guard_false" | "render_error" => {
                    *self.dropped.entry(word).or_default() += 1;
                }
                _ => {}
            }
        }
    }
}

/// One customer's decisions.
#[derive(Default)]
struct CustomerDecisions {
    /// Journey and outcome, by enrolment.
    enrolments: BTreeMap<String, (String, String)>,
    /// The latest outcome, by send id.
    outcomes: BTreeMap<String, LastSendOutcome>,
    /// The send id and reason of each deferral.
    deferred: BTreeSet<(String, String)>,
    refusals: Vec<String>,
    no_sends: Vec<String>,
}

struct LastSendOutcome {
    channel: String,
    state: String,
    reason: String,
}

impl CustomerDecisions {
    fn add_record(&mut self, record: &pb::DecisionRecord) {
        let pb::DecisionRecord { journey, enrolment, reason, send, channel, fate, .. } = record.clone();
        match record.verdict.as_str() {
            "entered" => {
                self.enrolments.insert(enrolment, (journey, "running".to_owned()));
            }
            "exited" => {
                self.enrolments.insert(enrolment, (journey, reason));
            }
            "entry_refused" => self.refusals.push(reason),
            "no_send" => self.no_sends.push(reason),
            "send" => {
                if matches!(fate.as_str(), "deferred" | "held") {
                    self.deferred.insert((send.clone(), reason.clone()));
                }
                self.outcomes.insert(send, LastSendOutcome { channel, state: fate, reason });
            }
            _ => {}
        }
    }

    /// Picks an accepted send, and one that was not sent for a more interesting reason than missing consent.
    fn example(&self, customer: &str) -> Option<ExampleCustomer> {
        let find = |wanted: fn(&LastSendOutcome) -> bool| {
            self.outcomes.iter().find(|(_, outcome)| wanted(outcome)).map(|(send, _)| send.clone())
        };
        let sent = find(|outcome| outcome.state == "accepted")?;
        let not_sent = find(|outcome| {
            matches!(outcome.state.as_str(), "dropped" | "cancelled" | "expired" | "guard_false")
                && outcome.reason != "consent"
        })?;
        Some(ExampleCustomer { customer: customer.to_owned(), sent, not_sent })
    }
}

/// Returns the lateness of the timer that caused the entry, if a timer did and it led to a decision.
fn lateness_ms(entry: &pb::TimelineEntry) -> Option<i64> {
    let record = entry.records.first()?;
    let due: Timestamp = record.cause.strip_prefix("timer ")?.parse().ok()?;
    let fired = instant::from_pb(entry.time?).ok()?;
    Some((fired.as_millisecond() - due.as_millisecond()).max(0))
}

/// The ids of the enrolments that have a decision in this timeline.
fn enrolments(timeline: &[pb::TimelineEntry]) -> BTreeSet<&str> {
    let records = timeline.iter().flat_map(|entry| &entry.records);
    records.map(|record| record.enrolment.as_str()).filter(|id| !id.is_empty()).collect()
}

/// A customer with their timelines as a visitor and under their own id.
async fn read_timelines<'a>(
    cluster: &DemoCluster,
    shopper: &'a Shopper,
) -> anyhow::Result<(&'a Shopper, Vec<pb::TimelineEntry>, Vec<pb::TimelineEntry>)> {
    let as_visitor =
        if let Some(visitor) = &shopper.visitor { read_timeline(cluster, visitor).await? } else { Vec::new() };
    Ok((shopper, as_visitor, read_timeline(cluster, &shopper.id).await?))
}

/// Everything that happened to a customer, or to a visitor before their merge, oldest first.
pub(super) async fn read_timeline(cluster: &DemoCluster, id: &str) -> anyhow::Result<Vec<pb::TimelineEntry>> {
    let mut request = pb::TimelineRequest {
        customer_id: id.to_owned(),
        page_size: PAGE_SIZE,
        before_merge: id.starts_with(VISITOR_PREFIX),
        ..pb::TimelineRequest::default()
    };
    let mut entries = Vec::new();
    loop {
        let client = cluster.connection.client();
        let call = client.ask(request.clone(), async |node, request| node.customers().timeline(request).await);
        let page = call.await.map_err(baton_ctl::CliError::from)?;
        entries.extend(page.entries);
        request.page_token = page.next_page_token;
        if request.page_token.is_empty() {
            entries.reverse();
            return Ok(entries);
        }
    }
}

#[cfg(test)]
mod tests;

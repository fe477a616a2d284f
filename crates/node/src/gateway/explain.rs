//! Why something about a customer is as it is: the decisions about it, and what rules say now.

use std::collections::{BTreeMap, BTreeSet};

use baton_customer::{Customer, Environment};
use baton_journey::library::Library;
use baton_journey::nearest::nearest;
use baton_model::decision::{Check, DecisionRecord, Verdict};
use baton_model::ids::{EnrolmentId, Epoch};
use baton_model::send::Send;
use baton_model::text_id::{CustomerId, JourneyId, SegmentId};
use baton_ports::gateway::{Aged, AskError, ExplainSubject, Explanation, ReadLevel, Stay};
use baton_ports::record_store::Records;
use baton_storage::records::{ReadError, attempts, decision_records, inputs};
use jiff::Timestamp;
use jiff::tz::TimeZone;

use super::Gateway;

/// The most ignored events that an explanation shows, the newest.
const IGNORED_MAX: usize = 20;

impl Gateway {
    /// Why something is as it is.
    pub(super) async fn explain_now(
        &self,
        customer: &CustomerId,
        subject: ExplainSubject,
        level: ReadLevel,
    ) -> Result<Aged<Explanation>, AskError> {
        let known = self.customer_at(level, customer).await?;
        let (id, about) = (customer.clone(), subject.clone());
        let read = move |rows: &dyn Records| records_about(rows, &id, &about);
        let Aged { answer: mut records, staleness } = self.read_at(level, customer, read).await?;
        records.reverse();
        // Whichever is older.
        let staleness = staleness.max(known.staleness);
        let known = known.answer;
        self.add_ignored(known.clone(), &subject, Timestamp::MAX, level, &mut records).await?;
        let sections = known.sections();
        let mut answer = Explanation { records, ..Explanation::default() };
        match &subject {
            ExplainSubject::Send(send) => {
                answer.send = sections.ledger.get(*send);
                if answer.send.is_none() && answer.records.is_empty() {
                    return Err(AskError::NotFound { what: "message", id: send.to_string() });
                }
                let (id, about) = (customer.clone(), answer.send.clone());
                let read = move |rows: &dyn Records| attempts(rows, &id, &about);
                answer.attempts = self.read_at(level, customer, read).await?.answer.remove(send).unwrap_or_default();
                let waiting = self.providers.waiting.all();
                answer.attempts.extend(answer.send.as_ref().and_then(|send| self.why_waiting(&waiting, send)));
            }
            ExplainSubject::Segment(segment) => {
                answer.member_since = sections.segments.members.get(segment).copied();
                answer.member = Some(answer.member_since.is_some());
            }
            ExplainSubject::Journey(journey) => {
                let live = sections.enrolments.live.values().filter(|live| live.journey == *journey);
                let newest = live.max_by_key(|live| (live.entered_at, live.id));
                answer.stay =
                    newest.map(|live| Stay { since: live.entered_at, step: Some(live.position.step.clone()) });
            }
        }
        let looked = self.look(known, subject, answer.send.clone(), !answer.records.is_empty()).await?;
        let Looked { checks, expires, zone, at } = looked;
        Ok(Aged { answer: Explanation { checks, expires, zone: Some(zone), at, ..answer }, staleness })
    }

    /// Adds the newest refusals up to `until` that were not stored, because the journey ignored the event.
    async fn add_ignored(
        &self,
        mut customer: Customer,
        subject: &ExplainSubject,
        until: Timestamp,
        level: ReadLevel,
        records: &mut Vec<DecisionRecord>,
    ) -> Result<(), AskError> {
        let ExplainSubject::Journey(journey) = subject.clone() else { return Ok(()) };
        let (id, key) = (customer.id().clone(), customer.id().clone());
        let read = move |rows: &dyn Records| inputs(rows, &key, u64::MAX, usize::MAX);
        let rows = self.read_at(level, &id, read).await?.answer;
        // Earlier releases stored these refusals.
        let is_entry =
            |record: &&DecisionRecord| matches!(record.verdict, Verdict::Entered(_) | Verdict::EntryRefused { .. });
        let decided: BTreeSet<_> = records.iter().filter(is_entry).map(|record| record.input).collect();
        let library = self.definitions.newest();
        let (settings, cluster, at) = (self.decision_settings(), self.cluster, self.clock.now());
        let derive = move || {
            let environment = Environment { library: &library, cluster, settings: &settings, epoch: Epoch(0), at };
            let rows = rows.iter().filter(|row| row.at <= until && !decided.contains(&row.number));
            let refusals = rows.flat_map(|row| customer.explain_ignored(row, Some(&journey), &environment));
            refusals.take(IGNORED_MAX).collect::<Vec<_>>()
        };
        let ignored = tokio::task::spawn_blocking(derive).await;
        records.extend(ignored.map_err(|error| AskError::Internal { detail: error.to_string() })?);
        records.sort_by_key(|record| record.input);
        Ok(())
    }

    /// What can be said of the customer now beside the decisions: what the rule of a segment says, or the entry of a journey about which
    /// nothing was decided, and times. Of what is no longer published there are only the decisions, if it `was_there`.
    async fn look(
        &self,
        mut customer: Customer,
        subject: ExplainSubject,
        send: Option<Send>,
        was_there: bool,
    ) -> Result<Looked, AskError> {
        let library = self.definitions.newest();
        let (settings, cluster, at) = (self.decision_settings(), self.cluster, self.clock.now());
        let look = move || {
            let environment = Environment { library: &library, cluster, settings: &settings, epoch: Epoch(0), at };
            let checks = match &subject {
                ExplainSubject::Segment(segment) => {
                    customer.explain_segment(segment, &environment).map(|check| vec![check])
                }
                ExplainSubject::Journey(journey) if !was_there => customer.explain_entry(journey, &environment),
                ExplainSubject::Send(_) | ExplainSubject::Journey(_) => Some(Vec::new()),
            };
            let checks = checks.or(was_there.then(Vec::new)).ok_or_else(|| unpublished(&library, &subject))?;
            let expires = send.as_ref().and_then(|send| customer.explain_expiry(send, &environment));
            let journey = match &subject {
                ExplainSubject::Journey(journey) => Some(journey),
                _ => send.as_ref().map(|send| &send.kind.journey),
            };
            Ok(Looked { checks, expires, zone: customer.explain_zone(journey, &environment), at })
        };
        // As much work as a decision, and nobody else on these threads.
        let looked = tokio::task::spawn_blocking(look).await;
        looked.map_err(|error| AskError::Internal { detail: error.to_string() })?
    }

    /// Why something was as it was then: the decisions that are kept, and before them those that are made again.
    pub(super) async fn explain_then(
        &self,
        customer: &CustomerId,
        subject: &ExplainSubject,
        until: Timestamp,
    ) -> Result<Explanation, AskError> {
        let id = customer.clone();
        let all = move |rows: &dyn Records| decision_records(rows, &id).collect::<Result<Vec<_>, _>>();
        let mut kept = self.read(customer, all).await?;
        kept.reverse();
        let (mut records, mut begins_late) = (Vec::new(), false);
        if kept.first().is_none_or(|first| first.number > 1) {
            let first = kept.first().map(|first| first.input);
            let again = self.decided_until(customer, until).await?;
            records = again.records;
            records.retain(|record| first.is_none_or(|first| record.input < first));
            begins_late = again.begins_late;
        }
        records.extend(kept.into_iter().filter(|record| record.at <= until));
        records.retain(|record| is_about(record, subject));
        let entered = |record: &&DecisionRecord| matches!(record.verdict, Verdict::Segment { entered: true, .. });
        let member_since = records.last().filter(entered).map(|record| record.at);
        let member = segment_of(subject).map(|_| member_since.is_some());
        let stay = stay(&records);
        let known = self.customer(customer).await?;
        self.add_ignored(known.clone(), subject, until, ReadLevel::Linearizable, &mut records).await?;
        let Looked { zone, .. } = self.look(known, subject.clone(), None, true).await?;
        let answer = Explanation { member, member_since, records, begins_late, stay, ..Explanation::default() };
        Ok(Explanation { at: until, zone: Some(zone), ..answer })
    }
}

/// What can be said of a customer beside the decisions.
struct Looked {
    checks: Vec<Check>,
    expires: Option<Timestamp>,
    zone: TimeZone,
    at: Timestamp,
}

/// Where the newest enrolment stood after these records that had not ended.
fn stay(records: &[DecisionRecord]) -> Option<Stay> {
    let mut live: BTreeMap<EnrolmentId, Option<Stay>> = BTreeMap::new();
    for record in records {
        let Some(enrolled) = record.verdict.enrolled() else { continue };
        let known = live.entry(enrolled.enrolment).or_default();
        let step = match &record.verdict {
            Verdict::Entered(_) => None,
            Verdict::StepLeft { to, .. } => to.clone(),
            Verdict::Followed { to, .. } => Some(to.clone()),
            Verdict::Exited { .. } => {
                *known = None;
                continue;
            }
            _ => continue,
        };
        *known = Some(Stay { since: known.as_ref().map_or(record.at, |known| known.since), step });
    }
    live.into_values().flatten().max_by_key(|stay| stay.since)
}

/// The error of a segment or journey that is not published.
pub(super) fn unpublished(library: &Library, subject: &ExplainSubject) -> AskError {
    let current = library.current();
    let (what, id, known): (_, _, Vec<&str>) = match subject {
        ExplainSubject::Send(send) => ("message", send.to_string(), Vec::new()),
        ExplainSubject::Segment(segment) => {
            ("segment", segment.to_string(), current.segments.iter().map(|known| known.id.as_str()).collect())
        }
        ExplainSubject::Journey(journey) => {
            ("journey", journey.to_string(), current.journeys.keys().map(JourneyId::as_str).collect())
        }
    };
    match nearest(&id, &known) {
        Some(meant) => AskError::Misspelt { what, meant: meant.to_owned(), id },
        None => AskError::NotFound { what, id },
    }
}

/// The records about a subject, newest first.
fn records_about(
    records: &dyn Records,
    customer: &CustomerId,
    subject: &ExplainSubject,
) -> Result<Vec<DecisionRecord>, ReadError> {
    decision_records(records, customer)
        .filter(|record| record.as_ref().map_or(true, |record| is_about(record, subject)))
        .collect()
}

/// The segment, if it is about one.
fn segment_of(subject: &ExplainSubject) -> Option<&SegmentId> {
    if let ExplainSubject::Segment(segment) = subject { Some(segment) } else { None }
}

fn is_about(record: &DecisionRecord, subject: &ExplainSubject) -> bool {
    match (&record.verdict, subject) {
        (Verdict::Send { send, .. }, ExplainSubject::Send(about)) => send == about,
        (Verdict::Segment { segment, .. }, ExplainSubject::Segment(about)) => segment == about,
        (Verdict::EntryRefused { journey, .. }, ExplainSubject::Journey(about)) => journey == about,
        (verdict, ExplainSubject::Journey(about)) => verdict.enrolled().is_some_and(|one| one.journey == *about),
        _ => false,
    }
}

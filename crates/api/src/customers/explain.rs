//! Explains a customer's message, segment membership or journey, from the recorded decisions and from evaluating the
//! rules now.

use std::collections::{BTreeMap, BTreeSet};

use baton_customer::Customer;
use baton_jobs::unknown_id_error;
use baton_journey::journey::EntryTrigger;
use baton_journey::library::DefinitionsLibrary;
use baton_model::attempt_summary::AttemptSummary;
use baton_model::decision::{CheckRecord, DecisionOutcome, DecisionRecord};
use baton_model::ids::{EnrolmentId, SendId};
use baton_model::send::OutboundMessage;
use baton_model::text_id::{CustomerId, JourneyId, SegmentId, StepId};
use baton_ports::errors::QueryError;
use baton_ports::record_store::Records;
use baton_rpc::request::{self, RequestError, invalid_field};
use baton_rpc::status::RpcError;
use baton_storage::records::{ReadRowError, attempts, decision_records, inputs};
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::explain_request::Subject;
use baton_wire::summary::{Clock, sentence};
use baton_wire::{decision, instant, message};
use baton_worker::customers::{AgedRead, ReadLevel};
use jiff::Timestamp;
use jiff::tz::TimeZone;

use super::{CustomerService, read_level, staleness_to_pb};
use crate::blocking;
use crate::messages::list::why_waiting;
use crate::not_found::{no_journey, no_message};
use crate::replay::decided_until;

/// The most ignored events that an explanation shows, the newest.
const IGNORED_MAX: usize = 20;

/// What to explain.
#[derive(Clone)]
enum ExplainSubject {
    /// A send, or why it was not made.
    Send(SendId),
    /// A segment's membership.
    Segment(SegmentId),
    /// A journey: entries, refusals and exits.
    Journey(JourneyId),
}

/// The facts that explain a subject.
#[derive(Default)]
struct Explanation {
    /// The send, if it is the subject.
    send: Option<OutboundMessage>,
    /// The send's delivery attempts, oldest first.
    attempts: Vec<AttemptSummary>,
    /// Every record about the subject, oldest first.
    records: Vec<DecisionRecord>,
    /// Whether the customer is a member, if the subject is a segment.
    member: Option<bool>,
    /// Since when the customer has been a member.
    member_since: Option<Timestamp>,
    /// The current result of the segment's rule, or of the journey's entry conditions if no decision about the journey
    /// is recorded.
    checks: Vec<CheckRecord>,
    /// The customer's first inputs have expired, so the decisions that followed from them are missing.
    is_truncated: bool,
    /// Expired records were found by a replay that may differ from what happened.
    is_approximate: bool,
    /// The position of the newest enrolment, if the subject is a journey.
    position: Option<JourneyPosition>,
    /// When the message expires if it is still waiting.
    expires: Option<Timestamp>,
    /// The time that the explanation is about.
    at: Timestamp,
    /// The time zone in which times are shown. `None` means UTC.
    zone: Option<TimeZone>,
}

/// Where a customer is in a journey.
struct JourneyPosition {
    /// When the customer entered.
    since: Timestamp,
    /// The current step, if it is known.
    step: Option<StepId>,
}

impl CustomerService {
    pub(super) async fn explain_here(
        &self,
        request: pb::ExplainRequest,
        customer: CustomerId,
    ) -> Result<pb::ExplainResponse, RpcError> {
        let subject = parse_subject(request.subject)?;
        let as_of = request::parse_optional_timestamp("as_of", request.as_of)?;
        let AgedRead { value: found, staleness: age } = match as_of {
            None => self.explain_now(&customer, subject.clone(), read_level(request.stale)).await?,
            Some(until) => AgedRead { value: self.explain_at(&customer, &subject, until).await?, staleness: None },
        };
        Ok(pb::ExplainResponse {
            staleness: age.map(staleness_to_pb),
            message: found.send.as_ref().map(|send| message::attempted_to_pb(&customer, send, &found.attempts)),
            records: found.records.iter().map(decision::to_pb).collect(),
            member: found.member,
            begins_late: found.is_truncated,
            approximate: found.is_approximate,
            member_since: found.member_since.map(instant::to_pb),
            checks: found.checks.iter().map(decision::check_to_pb).collect(),
            sentence: summarise(&subject, &found),
        })
    }

    /// Explains the current state of a subject.
    async fn explain_now(
        &self,
        customer: &CustomerId,
        subject: ExplainSubject,
        level: ReadLevel,
    ) -> Result<AgedRead<Explanation>, QueryError> {
        let known = self.customers.customer_at(level, customer).await?;
        let id = customer.clone();
        let about = subject.clone();
        let library = self.definitions.newest();
        let read = move |rows: &dyn Records| records_about(rows, &id, &about, &library);
        let AgedRead { value: mut records, staleness } = self.customers.read_at(level, customer, read).await?;
        records.reverse();
        // Report the staler of the two reads.
        let staleness = staleness.max(known.staleness);
        let known = known.value;
        self.add_ignored(known.clone(), &subject, Timestamp::MAX, level, &mut records).await?;
        let sections = known.sections();
        let mut explanation = Explanation { records, ..Explanation::default() };
        match &subject {
            ExplainSubject::Send(send) => {
                explanation.send = sections.ledger.get(*send);
                if explanation.send.is_none() && explanation.records.is_empty() {
                    return Err(no_message(*send));
                }
                let id = customer.clone();
                let about = explanation.send.clone();
                let read = move |rows: &dyn Records| attempts(rows, &id, &about);
                explanation.attempts =
                    self.customers.read_at(level, customer, read).await?.value.remove(send).unwrap_or_default();
                let waiting = self.waiting.all();
                explanation
                    .attempts
                    .extend(explanation.send.as_ref().and_then(|send| why_waiting(&waiting, send, self.clock.now())));
            }
            ExplainSubject::Segment(segment) => {
                explanation.member_since = sections.segments.members.get(segment).copied();
                explanation.member = Some(explanation.member_since.is_some());
            }
            ExplainSubject::Journey(journey) => {
                let live = sections.enrolments.live.values().filter(|live| live.journey == *journey);
                let newest = live.max_by_key(|live| (live.entered_at, live.id));
                explanation.position = newest
                    .map(|live| JourneyPosition { since: live.entered_at, step: Some(live.position.step.clone()) });
            }
        }
        let evaluation =
            self.evaluate_now(known, subject, explanation.send.clone(), !explanation.records.is_empty()).await?;
        let CurrentEvaluation { checks, expires, zone, at } = evaluation;
        Ok(AgedRead { value: Explanation { checks, expires, zone: Some(zone), at, ..explanation }, staleness })
    }

    /// Adds the newest refusals up to `until` that were not stored, because the journey ignored the event.
    async fn add_ignored(
        &self,
        mut customer: Customer,
        subject: &ExplainSubject,
        until: Timestamp,
        level: ReadLevel,
        records: &mut Vec<DecisionRecord>,
    ) -> Result<(), QueryError> {
        let ExplainSubject::Journey(journey) = subject.clone() else { return Ok(()) };
        let id = customer.id().clone();
        let key = customer.id().clone();
        let read = move |rows: &dyn Records| inputs(rows, &key, u64::MAX, usize::MAX);
        let rows = self.customers.read_at(level, &id, read).await?.value;
        // Old timelines have these refusals as records, and they must not appear twice.
        let is_entry = |record: &&DecisionRecord| {
            matches!(record.verdict, DecisionOutcome::Entered(_) | DecisionOutcome::EntryRefused { .. })
        };
        let decided: BTreeSet<_> = records.iter().filter(is_entry).map(|record| record.input).collect();
        let snapshot = self.customers.environment_snapshot();
        let derive = move || {
            let environment = snapshot.environment();
            let rows = rows.iter().filter(|row| row.at <= until && !decided.contains(&row.number));
            let refusals = rows.flat_map(|row| customer.explain_ignored(row, Some(&journey), &environment));
            refusals.take(IGNORED_MAX).collect::<Vec<_>>()
        };
        records.extend(blocking(derive).await?);
        records.sort_by_key(|record| record.input);
        Ok(())
    }

    /// Evaluates the segment's rule, or the entry of a journey without recorded decisions, and computes the message's
    /// expiry.
    ///
    /// A subject that is no longer published is an error, unless `has_records` says that there are decisions about it.
    async fn evaluate_now(
        &self,
        mut customer: Customer,
        subject: ExplainSubject,
        send: Option<OutboundMessage>,
        has_records: bool,
    ) -> Result<CurrentEvaluation, QueryError> {
        let snapshot = self.customers.environment_snapshot();
        let evaluate = move || {
            let environment = snapshot.environment();
            let checks = match &subject {
                ExplainSubject::Segment(segment) => {
                    customer.explain_segment(segment, &environment).map(|check| vec![check])
                }
                ExplainSubject::Journey(journey) if !has_records => customer.explain_entry(journey, &environment),
                ExplainSubject::Send(_) | ExplainSubject::Journey(_) => Some(Vec::new()),
            };
            let checks =
                checks.or(has_records.then(Vec::new)).ok_or_else(|| unpublished_error(&snapshot.library, &subject))?;
            let expires = send.as_ref().and_then(|send| customer.explain_expiry(send, &environment));
            let journey = match &subject {
                ExplainSubject::Journey(journey) => Some(journey),
                _ => send.as_ref().map(|send| &send.kind.journey),
            };
            Ok(CurrentEvaluation {
                checks,
                expires,
                zone: customer.explain_zone(journey, &environment),
                at: snapshot.at,
            })
        };
        blocking(evaluate).await?
    }

    /// Explains a subject as of `until`, from the retained decision records and a replay of the time before them.
    async fn explain_at(
        &self,
        customer: &CustomerId,
        subject: &ExplainSubject,
        until: Timestamp,
    ) -> Result<Explanation, QueryError> {
        let id = customer.clone();
        let all = move |rows: &dyn Records| decision_records(rows, &id).collect::<Result<Vec<_>, _>>();
        let mut kept = self.customers.read(customer, all).await?;
        kept.reverse();
        let mut records = Vec::new();
        let mut begins_late = false;
        let mut is_approximate = false;
        if kept.first().is_none_or(|first| first.number > 1) {
            let first = kept.first().map(|first| first.input);
            let reread = decided_until(&self.customers, customer, until).await?;
            records = reread.records;
            records.retain(|record| first.is_none_or(|first| record.input < first));
            begins_late = reread.is_truncated;
            is_approximate = reread.is_approximate;
        }
        records.extend(kept.into_iter().filter(|record| record.at <= until));
        records.retain(|record| is_about(record, subject));
        let entered =
            |record: &&DecisionRecord| matches!(record.verdict, DecisionOutcome::Segment { entered: true, .. });
        let member_since = records.last().filter(entered).map(|record| record.at);
        let member = segment_of(subject).map(|_| member_since.is_some());
        let stay = position_after(&records);
        let known = self.customers.customer(customer).await?;
        self.add_ignored(known.clone(), subject, until, ReadLevel::Linearizable, &mut records).await?;
        let CurrentEvaluation { zone, .. } = self.evaluate_now(known, subject.clone(), None, true).await?;
        let explanation = Explanation {
            records,
            member,
            member_since,
            is_truncated: begins_late,
            is_approximate,
            position: stay,
            ..Explanation::default()
        };
        Ok(Explanation { at: until, zone: Some(zone), ..explanation })
    }
}

/// The parts of an [`Explanation`] that are computed now instead of read from decision records.
struct CurrentEvaluation {
    checks: Vec<CheckRecord>,
    expires: Option<Timestamp>,
    zone: TimeZone,
    at: Timestamp,
}

/// Returns the position of the newest enrolment that is still running after these records.
fn position_after(records: &[DecisionRecord]) -> Option<JourneyPosition> {
    let mut live: BTreeMap<EnrolmentId, Option<JourneyPosition>> = BTreeMap::new();
    for record in records {
        let Some(enrolled) = record.verdict.enrolled() else { continue };
        let known = live.entry(enrolled.enrolment).or_default();
        let step = match &record.verdict {
            DecisionOutcome::Entered(_) => None,
            DecisionOutcome::StepLeft { to, .. } => to.clone(),
            DecisionOutcome::Followed { to, .. } => Some(to.clone()),
            DecisionOutcome::Exited { .. } => {
                *known = None;
                continue;
            }
            _ => continue,
        };
        *known = Some(JourneyPosition { since: known.as_ref().map_or(record.at, |known| known.since), step });
    }
    live.into_values().flatten().max_by_key(|stay| stay.since)
}

/// The records about a subject, newest first. An entry that a segment triggered gets the check that changed the
/// membership.
fn records_about(
    records: &dyn Records,
    customer: &CustomerId,
    subject: &ExplainSubject,
    library: &DefinitionsLibrary,
) -> Result<Vec<DecisionRecord>, ReadRowError> {
    let mut about = Vec::<DecisionRecord>::new();
    for record in decision_records(records, customer) {
        let record = record?;
        if is_about(&record, subject) {
            about.push(record);
        } else if let Some(entry) = about.last_mut().filter(|entry| is_trigger_of(entry, &record, library)) {
            entry.checks.splice(..0, record.checks);
        }
    }
    Ok(about)
}

fn is_trigger_of(entry: &DecisionRecord, earlier: &DecisionRecord, library: &DefinitionsLibrary) -> bool {
    let (DecisionOutcome::Entered(enrolled), DecisionOutcome::Segment { segment, entered }) =
        (&entry.verdict, &earlier.verdict)
    else {
        return false;
    };
    let trigger = EntryTrigger::Segment { segment: segment.clone(), entered: *entered };
    let journey = || library.version(enrolled.version)?.journeys.get(&enrolled.journey);
    entry.at == earlier.at && journey().is_some_and(|journey| journey.entry.on == trigger)
}

fn segment_of(subject: &ExplainSubject) -> Option<&SegmentId> {
    if let ExplainSubject::Segment(segment) = subject { Some(segment) } else { None }
}

fn is_about(record: &DecisionRecord, subject: &ExplainSubject) -> bool {
    match (&record.verdict, subject) {
        (DecisionOutcome::Send { send, .. }, ExplainSubject::Send(about)) => send == about,
        (DecisionOutcome::Segment { segment, .. }, ExplainSubject::Segment(about)) => segment == about,
        (DecisionOutcome::EntryRefused { journey, .. }, ExplainSubject::Journey(about)) => journey == about,
        (verdict, ExplainSubject::Journey(about)) => verdict.enrolled().is_some_and(|one| one.journey == *about),
        _ => false,
    }
}

fn unpublished_error(library: &DefinitionsLibrary, subject: &ExplainSubject) -> QueryError {
    match subject {
        ExplainSubject::Send(send) => no_message(*send),
        ExplainSubject::Segment(segment) => {
            let known: Vec<&str> = library.current().segments.iter().map(|known| known.id.as_str()).collect();
            unknown_id_error("segment", segment.as_str(), &known)
        }
        ExplainSubject::Journey(journey) => no_journey(library, journey),
    }
}

fn parse_subject(subject: Option<Subject>) -> Result<ExplainSubject, RequestError> {
    match subject {
        Some(Subject::Message(id)) => {
            let id: SendId = id.parse().map_err(|error| invalid_field("message", error))?;
            Ok(ExplainSubject::Send(id))
        }
        Some(Subject::Segment(id)) => {
            SegmentId::new(&id).map(ExplainSubject::Segment).map_err(|error| invalid_field("segment", error))
        }
        Some(Subject::Journey(id)) => {
            JourneyId::new(&id).map(ExplainSubject::Journey).map_err(|error| invalid_field("journey", error))
        }
        None => Err(invalid_field("subject", "is required: specify one of `message`, `segment` or `journey`")),
    }
}

/// Summarises an explanation in one sentence.
fn summarise(subject: &ExplainSubject, explanation: &Explanation) -> String {
    let Explanation { records, checks, .. } = explanation;
    let utc = TimeZone::UTC;
    let clock = Clock { now: explanation.at, zone: explanation.zone.as_ref().unwrap_or(&utc) };
    match subject {
        ExplainSubject::Send(_) => sentence::of_send(explanation.send.as_ref(), records, explanation.expires, clock),
        ExplainSubject::Segment(_) => {
            let member = explanation.member.unwrap_or_default();
            sentence::of_segment(explanation.member_since, member, checks.first(), clock)
        }
        ExplainSubject::Journey(_) => {
            let stay = explanation.position.as_ref().map(|stay| (stay.since, stay.step.as_ref()));
            sentence::of_journey(stay, records, checks, clock)
        }
    }
}

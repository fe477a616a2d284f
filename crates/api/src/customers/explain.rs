//! Why something about a customer is as it is: the decisions about it, and what rules say now.

use std::collections::{BTreeMap, BTreeSet};

use baton_customer::Customer;
use baton_jobs::unknown;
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
use baton_worker::customers::{Aged, ReadLevel};
use jiff::Timestamp;
use jiff::tz::TimeZone;

use super::{CustomerService, level, staleness};
use crate::blocking;
use crate::messages::list::why_waiting;
use crate::missing::{no_journey, no_message};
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

/// Why something is as it is.
#[derive(Default)]
struct Explanation {
    /// The send itself, when one was asked for.
    send: Option<OutboundMessage>,
    /// The attempts at it, oldest first.
    attempts: Vec<AttemptSummary>,
    /// Every record about the subject, oldest first.
    records: Vec<DecisionRecord>,
    /// Whether the customer is in the segment, when one was asked for.
    member: Option<bool>,
    /// Since when.
    member_since: Option<Timestamp>,
    /// What the segment's rule says of the customer now, or, when nothing was decided about the journey, what its entry would.
    checks: Vec<CheckRecord>,
    /// The first inputs of the customer are no longer kept, and what followed from them is missing.
    begins_late: bool,
    /// Where the customer is in the journey that was asked for: the newest of several enrolments.
    stay: Option<Stay>,
    /// When the message has waited for too long.
    expires: Option<Timestamp>,
    /// The time that was asked about.
    at: Timestamp,
    /// The clock on which the customer is told times; `None`: UTC.
    zone: Option<TimeZone>,
}

/// Where somebody is in a journey.
struct Stay {
    /// Since when they are in it.
    since: Timestamp,
    /// The step on which they stand, if that is known.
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
        let Aged { answer: found, staleness: age } = match as_of {
            None => self.explain_now(&customer, subject.clone(), level(request.stale)).await?,
            Some(until) => Aged { answer: self.explain_then(&customer, &subject, until).await?, staleness: None },
        };
        Ok(pb::ExplainResponse {
            staleness: age.map(staleness),
            message: found.send.as_ref().map(|send| message::attempted_to_pb(&customer, send, &found.attempts)),
            records: found.records.iter().map(decision::to_pb).collect(),
            member: found.member,
            begins_late: found.begins_late,
            member_since: found.member_since.map(instant::to_pb),
            checks: found.checks.iter().map(decision::check_to_pb).collect(),
            sentence: in_words(&subject, &found),
        })
    }

    /// Why something is as it is.
    async fn explain_now(
        &self,
        customer: &CustomerId,
        subject: ExplainSubject,
        level: ReadLevel,
    ) -> Result<Aged<Explanation>, QueryError> {
        let known = self.customers.customer_at(level, customer).await?;
        let id = customer.clone();
        let about = subject.clone();
        let library = self.definitions.newest();
        let read = move |rows: &dyn Records| records_about(rows, &id, &about, &library);
        let Aged { answer: mut records, staleness } = self.customers.read_at(level, customer, read).await?;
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
                    return Err(no_message(*send));
                }
                let id = customer.clone();
                let about = answer.send.clone();
                let read = move |rows: &dyn Records| attempts(rows, &id, &about);
                answer.attempts =
                    self.customers.read_at(level, customer, read).await?.answer.remove(send).unwrap_or_default();
                let waiting = self.waiting.all();
                answer
                    .attempts
                    .extend(answer.send.as_ref().and_then(|send| why_waiting(&waiting, send, self.clock.now())));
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
    ) -> Result<(), QueryError> {
        let ExplainSubject::Journey(journey) = subject.clone() else { return Ok(()) };
        let id = customer.id().clone();
        let key = customer.id().clone();
        let read = move |rows: &dyn Records| inputs(rows, &key, u64::MAX, usize::MAX);
        let rows = self.customers.read_at(level, &id, read).await?.answer;
        // Earlier releases stored these refusals.
        let is_entry = |record: &&DecisionRecord| {
            matches!(record.verdict, DecisionOutcome::Entered(_) | DecisionOutcome::EntryRefused { .. })
        };
        let decided: BTreeSet<_> = records.iter().filter(is_entry).map(|record| record.input).collect();
        let world = self.customers.world();
        let derive = move || {
            let environment = world.environment();
            let rows = rows.iter().filter(|row| row.at <= until && !decided.contains(&row.number));
            let refusals = rows.flat_map(|row| customer.explain_ignored(row, Some(&journey), &environment));
            refusals.take(IGNORED_MAX).collect::<Vec<_>>()
        };
        records.extend(blocking(derive).await?);
        records.sort_by_key(|record| record.input);
        Ok(())
    }

    /// What can be said of the customer now beside the decisions: what the rule of a segment says, or the entry of a journey about which
    /// nothing was decided, and times. Of what is no longer published there are only the decisions, if it `was_there`.
    async fn look(
        &self,
        mut customer: Customer,
        subject: ExplainSubject,
        send: Option<OutboundMessage>,
        was_there: bool,
    ) -> Result<Looked, QueryError> {
        let world = self.customers.world();
        let look = move || {
            let environment = world.environment();
            let checks = match &subject {
                ExplainSubject::Segment(segment) => {
                    customer.explain_segment(segment, &environment).map(|check| vec![check])
                }
                ExplainSubject::Journey(journey) if !was_there => customer.explain_entry(journey, &environment),
                ExplainSubject::Send(_) | ExplainSubject::Journey(_) => Some(Vec::new()),
            };
            let checks = checks.or(was_there.then(Vec::new)).ok_or_else(|| unpublished(&world.library, &subject))?;
            let expires = send.as_ref().and_then(|send| customer.explain_expiry(send, &environment));
            let journey = match &subject {
                ExplainSubject::Journey(journey) => Some(journey),
                _ => send.as_ref().map(|send| &send.kind.journey),
            };
            Ok(Looked { checks, expires, zone: customer.explain_zone(journey, &environment), at: world.at })
        };
        blocking(look).await?
    }

    /// Why something was as it was then: the decisions that are kept, and before them those that are made again.
    async fn explain_then(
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
        if kept.first().is_none_or(|first| first.number > 1) {
            let first = kept.first().map(|first| first.input);
            let again = decided_until(&self.customers, customer, until).await?;
            records = again.records;
            records.retain(|record| first.is_none_or(|first| record.input < first));
            begins_late = again.begins_late;
        }
        records.extend(kept.into_iter().filter(|record| record.at <= until));
        records.retain(|record| is_about(record, subject));
        let entered =
            |record: &&DecisionRecord| matches!(record.verdict, DecisionOutcome::Segment { entered: true, .. });
        let member_since = records.last().filter(entered).map(|record| record.at);
        let member = segment_of(subject).map(|_| member_since.is_some());
        let stay = stay(&records);
        let known = self.customers.customer(customer).await?;
        self.add_ignored(known.clone(), subject, until, ReadLevel::Linearizable, &mut records).await?;
        let Looked { zone, .. } = self.look(known, subject.clone(), None, true).await?;
        let answer = Explanation { records, member, member_since, begins_late, stay, ..Explanation::default() };
        Ok(Explanation { at: until, zone: Some(zone), ..answer })
    }
}

/// What can be said of a customer beside the decisions.
struct Looked {
    checks: Vec<CheckRecord>,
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
            DecisionOutcome::Entered(_) => None,
            DecisionOutcome::StepLeft { to, .. } => to.clone(),
            DecisionOutcome::Followed { to, .. } => Some(to.clone()),
            DecisionOutcome::Exited { .. } => {
                *known = None;
                continue;
            }
            _ => continue,
        };
        *known = Some(Stay { since: known.as_ref().map_or(record.at, |known| known.since), step });
    }
    live.into_values().flatten().max_by_key(|stay| stay.since)
}

/// The records about a subject, newest first. An entry that a segment triggered gets the check that changed the membership.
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

/// The segment, if it is about one.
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

fn unpublished(library: &DefinitionsLibrary, subject: &ExplainSubject) -> QueryError {
    match subject {
        ExplainSubject::Send(send) => no_message(*send),
        ExplainSubject::Segment(segment) => {
            let known: Vec<&str> = library.current().segments.iter().map(|known| known.id.as_str()).collect();
            unknown("segment", segment.as_str(), &known)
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

/// The whole in one sentence.
fn in_words(subject: &ExplainSubject, explanation: &Explanation) -> String {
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
            let stay = explanation.stay.as_ref().map(|stay| (stay.since, stay.step.as_ref()));
            sentence::of_journey(stay, records, checks, clock)
        }
    }
}

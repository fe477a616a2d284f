//! Questions about one customer, from the committed rows of its shard; stale ones, from what of them is applied here.

use baton_customer::{
    Answer, Asked, AttemptOutcome, Command, Customer, Enrolment, Environment, HistoryRow, Input, Parked, Waiting,
};
use baton_model::address::Address;
use baton_model::history::InputNumber;
use baton_model::ids::{Epoch, SendId};
use baton_model::profile::Pause;
use baton_model::text_id::{CustomerId, Owner};
use baton_model::value::Fields;
use baton_ports::gateway::{
    Aged, AskError, CustomerView, Customers, EnrolmentView, ExplainSubject, Explanation, MemberFilter, MemberPage,
    ParkingView, PauseRequest, ReadLevel, Search, SearchPage, Searched, SegmentView, Timeline, TimelineEntry,
    TimelineFact,
};
use baton_ports::record_store::Records;
use baton_storage::records::{ReadError, backlog, decision_records, inputs, load_customer};
use futures::FutureExt;
use futures::future::BoxFuture;
use jiff::Timestamp;

use super::Gateway;

impl Customers for Gateway {
    fn get(&self, customer: CustomerId, level: ReadLevel) -> BoxFuture<'_, Result<Aged<CustomerView>, AskError>> {
        let get = async move {
            let found = self.customer_at(level, &customer).await?;
            let cluster = self.system.topology().cluster.clone();
            let fallback_zone = cluster.map_or_else(|| "UTC".to_owned(), |cluster| cluster.fallback_zone);
            let (library, settings) = (self.definitions.newest(), self.decision_settings());
            let (cluster, at) = (self.cluster, self.clock.now());
            let environment = Environment { library: &library, cluster, settings: &settings, epoch: Epoch(0), at };
            let mut found = found.map(|customer| view(customer, &environment, fallback_zone));
            if let Some(parking) = &mut found.answer.parking {
                let id = customer.clone();
                let numbers = self.read_at(level, &customer, move |records| backlog(records, &id)).await?.answer;
                parking.stored_events = numbers.end - numbers.start;
            }
            Ok(found)
        };
        get.boxed()
    }

    fn timeline(
        &self,
        customer: CustomerId,
        before: Option<InputNumber>,
        limit: usize,
        level: ReadLevel,
    ) -> BoxFuture<'_, Result<Aged<Timeline>, AskError>> {
        let before = before.map_or(u64::MAX, |number| number.0);
        let timeline = async move {
            let id = customer.clone();
            let read = move |records: &dyn Records| read_timeline(records, &id, before, limit);
            let timeline = self.read_at(level, &customer, read).await?;
            if timeline.answer.entries.is_empty() && before == u64::MAX {
                return Err(unknown(&customer));
            }
            Ok(timeline)
        };
        timeline.boxed()
    }

    fn explain(
        &self,
        customer: CustomerId,
        subject: ExplainSubject,
        as_of: Option<Timestamp>,
        level: ReadLevel,
    ) -> BoxFuture<'_, Result<Aged<Explanation>, AskError>> {
        let explain = async move {
            let Some(until) = as_of else {
                return self.explain_now(&customer, subject, level).await;
            };
            let answer = self.explain_then(&customer, &subject, until).await?;
            Ok(Aged { answer, staleness: None })
        };
        explain.boxed()
    }

    fn pause(&self, customer: CustomerId, request: PauseRequest) -> BoxFuture<'_, Result<(), AskError>> {
        let PauseRequest { by, reason, until } = request;
        let pause = async move {
            self.customer(&customer).await?;
            let pause = Pause { by, reason, since: self.clock.now(), until };
            self.done(customer, Command::Pause(pause)).await
        };
        pause.boxed()
    }

    fn resume(&self, customer: CustomerId, by: Owner) -> BoxFuture<'_, Result<(), AskError>> {
        let resume = async move {
            self.customer(&customer).await?;
            self.done(customer, Command::Resume { by, reason: String::new() }).await
        };
        resume.boxed()
    }

    fn segments(&self) -> BoxFuture<'_, Result<Vec<SegmentView>, AskError>> {
        self.list_segments().boxed()
    }

    fn members(&self, filter: MemberFilter) -> BoxFuture<'_, Result<MemberPage, AskError>> {
        self.list_members(filter).boxed()
    }

    fn holders(&self, addresses: Vec<Address>) -> BoxFuture<'_, Result<Searched, AskError>> {
        self.find_holders(addresses).boxed()
    }

    fn search(&self, search: Search) -> BoxFuture<'_, Result<SearchPage, AskError>> {
        self.search_shard(search).boxed()
    }
}

impl Gateway {
    /// The customer as the committed rows say.
    pub(super) async fn customer(&self, customer: &CustomerId) -> Result<Customer, AskError> {
        self.customer_at(ReadLevel::Linearizable, customer).await.map(|found| found.answer)
    }

    /// The customer as the rows say that are asked for.
    pub(super) async fn customer_at(
        &self,
        level: ReadLevel,
        customer: &CustomerId,
    ) -> Result<Aged<Customer>, AskError> {
        let id = customer.clone();
        let found = self.read_at(level, customer, move |records| load_customer(records, &id)).await?;
        let Aged { answer, staleness } = found;
        let answer = answer.ok_or_else(|| unknown(customer))?;
        Ok(Aged { answer, staleness })
    }

    /// Has a command carried out that answers nothing else.
    pub(super) async fn done(&self, customer: CustomerId, command: Command) -> Result<(), AskError> {
        match self.command(customer, command).await? {
            Answer::Done | Answer::Unknown => Ok(()),
            // Only what is asked about a message.
            Answer::Refused(message) => Err(AskError::Invalid { field: "message_id", message }),
            other => Err(AskError::Internal { detail: format!("the command was answered {other:?}") }),
        }
    }
}

pub(super) fn unknown(customer: &CustomerId) -> AskError {
    AskError::NotFound { what: "customer", id: customer.to_string() }
}

fn view(mut customer: Customer, environment: &Environment<'_>, fallback_zone: String) -> CustomerView {
    let (zone, caps) = (customer.explain_zone(None, environment), customer.explain_caps(environment));
    let sections = customer.sections();
    let mut enrolments: Vec<EnrolmentView> = sections.enrolments.live.values().map(enrolment_view).collect();
    enrolments.sort_by_key(|enrolment| (enrolment.started_at, enrolment.enrolment));
    let mut pending_sends: Vec<_> = sections.ledger.pending().cloned().collect();
    pending_sends.sort_by_key(|send| (send.decided_at, send.id));
    CustomerView {
        customer: customer.id().clone(),
        profile: sections.profile.clone(),
        segments: sections.segments.members.iter().map(|(id, since)| (id.clone(), *since)).collect(),
        at: environment.at,
        zone,
        caps,
        enrolments,
        pending_sends,
        next_deadline: sections.timers.armed.values().min().copied(),
        parking: customer.parked(environment.library.current().version).map(parking_view),
        fallback_zone,
    }
}

pub(super) fn parking_view(parked: &Parked) -> ParkingView {
    ParkingView {
        since: parked.since,
        dead_letter: parked.dead_letter.clone(),
        version: parked.version,
        stored_events: 0,
    }
}

fn enrolment_view(enrolment: &Enrolment) -> EnrolmentView {
    let position = &enrolment.position;
    let deadline = match &position.waiting {
        Waiting::Until { deadline } | Waiting::Retry { deadline } => Some(*deadline),
        Waiting::Conditions { deadline, .. } | Waiting::Sends { deadline } | Waiting::Approval { deadline, .. } => {
            *deadline
        }
        Waiting::Arriving | Waiting::Finishing { .. } | Waiting::Faulted { .. } => None,
    };
    EnrolmentView {
        enrolment: enrolment.id,
        journey: enrolment.journey.clone(),
        version: enrolment.version,
        key: enrolment.key.clone(),
        run: enrolment.run,
        started_at: enrolment.entered_at,
        step: position.step.clone(),
        visit: position.visit,
        since: position.entered_at,
        deadline,
    }
}

fn read_timeline(
    records: &dyn Records,
    customer: &CustomerId,
    before: u64,
    limit: usize,
) -> Result<Timeline, ReadError> {
    let rows = inputs(records, customer, before, limit + 1)?;
    let more = rows.len() > limit;
    let mut entries: Vec<TimelineEntry> = rows.into_iter().take(limit).map(entry).collect();
    let oldest = entries.last().map_or(InputNumber(u64::MAX), |entry| entry.number);
    for record in decision_records(records, customer) {
        let record = record?;
        if record.input < oldest {
            break;
        }
        // Entries are in descending order of their numbers.
        if let Ok(place) = entries.binary_search_by(|entry| record.input.cmp(&entry.number)) {
            entries[place].records.insert(0, record);
        }
    }
    Ok(Timeline { next: more.then_some(oldest), entries })
}

fn entry(row: HistoryRow) -> TimelineEntry {
    let fact = match row.input {
        Input::Event { event, traits, .. } => TimelineFact::Event { event: event.as_ref().clone(), traits },
        Input::Emitted { event } => TimelineFact::Event { event: event.as_ref().clone(), traits: Fields::new() },
        Input::Timer { timer, due } => TimelineFact::Routine(format!("a timer was due at {}", timer.instant(due))),
        Input::Permit { send, .. } => TimelineFact::Routine(format!("a sender asked to attempt {send}")),
        Input::Outcome { send, outcome } => attempted(send, &outcome, &Asked::default(), false),
        Input::OutcomeNoted { send, outcome } => attempted(send, &outcome, &Asked::default(), true),
        Input::Attempted { send, outcome, asked, only_noted } => attempted(send, &outcome, &asked, only_noted),
        Input::Report { send, status, .. } => TimelineFact::Routine(format!("{send} was reported {}", status.name())),
        Input::Redelivered { send, by, .. } => TimelineFact::Other(format!("{by} decided about {send}")),
        Input::Resent { send, again, by, .. } if again == send.retry() => {
            TimelineFact::Other(format!("{by} retried {send} as {again}"))
        }
        Input::Resent { send, again, by, reason, .. } => {
            TimelineFact::Other(format!("{by} had {send} sent again as {again}: {reason}"))
        }
        Input::JourneyEnded { journey, key, by, reason } => {
            let key = key.map(|key| format!(" with key {key}")).unwrap_or_default();
            TimelineFact::Other(format!("{by} ended journey {journey}{key}: {reason}"))
        }
        Input::Approved { enrolment, approved, by, reason, .. } => {
            let answer = if approved { "approved" } else { "rejected" };
            let why = if reason.is_empty() { String::new() } else { format!(": {reason}") };
            TimelineFact::Other(format!("{by} {answer} a step of enrolment {enrolment}{why}"))
        }
        Input::Paused(pause) => TimelineFact::Other(format!("{} paused the customer: {}", pause.by, pause.reason)),
        Input::Resumed { by, .. } => TimelineFact::Other(format!("{by} resumed the customer")),
        Input::Unheld => TimelineFact::Other("a kill switch was turned off".to_owned()),
        Input::Overdue { send, drop: true } => {
            TimelineFact::Other(format!("{send} was due before the failure that led to a restore"))
        }
        Input::Overdue { send, drop: false } => TimelineFact::Routine(format!("{send} was due during a catch-up")),
        Input::Adopted(version) => TimelineFact::Routine(format!("version {version} of the documents was adopted")),
        Input::SetAside { dead_letter, .. } => TimelineFact::Other(format!("a command was set aside as {dead_letter}")),
    };
    TimelineEntry { number: row.number, at: row.at, fact, records: Vec::new() }
}

/// How an attempt ended, in words.
fn attempted(send: SendId, outcome: &AttemptOutcome, asked: &Asked, only_noted: bool) -> TimelineFact {
    let ended = match outcome {
        AttemptOutcome::Accepted => "was accepted",
        AttemptOutcome::Answered(_) => "was answered",
        AttemptOutcome::Filed(_) => "put it into the inbox",
        AttemptOutcome::Prepared(_) => "was prepared with the items of its catalogs",
        AttemptOutcome::Refused(_) => "was refused for good",
        AttemptOutcome::Failed(_) => "failed and will be repeated",
        AttemptOutcome::NotAsked(_) => "was not made and will be",
        AttemptOutcome::InDoubt(_) => "may have gone out",
        AttemptOutcome::Exhausted { .. } => "was the last one",
        AttemptOutcome::RenderError(_) => "could not be rendered",
    };
    let said = match (outcome.said(asked), asked.provider.as_str(), outcome.reason()) {
        (_, "", Some(reason)) => format!(": {reason}"),
        (said, "", None) if said.is_empty() => said,
        (said, "", None) => format!(" {said}"),
        (said, provider, _) if said.is_empty() => format!(" ({provider})"),
        (said, provider, _) => format!(" ({provider}: {said})"),
    };
    let noted = if only_noted { "; nothing was decided about what follows" } else { "" };
    TimelineFact::Routine(format!("an attempt of {send} {ended}{said}{noted}"))
}

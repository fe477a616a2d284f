//! A shard with one customer: rows, a clock that is only moved, and nothing that runs by itself.
//!
//! Every decision is checked: rows are added and removed exactly once, sections that were not said to change have not, and the
//! customer restored from sections and rows is the customer that decided.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use baton_customer::replay::{
    RecordedHistory, ReplayDocuments, ReplayedPermit, recover_enrolment_data, replay, replay_permit,
};
use baton_customer::{
    AttemptOutcome, CommandResponse, Customer, CustomerCommand, Decision, DecisionEnvironment, DecisionSettings,
    DedupEntry, DeliveryPermit, EnrolmentData, EventEntry, HistoryRow, IngestVerdict, PermitResponse, ProviderReply,
    SectionSet, StoredCustomer, StoredSections, TimerChange, TimerKey,
};
use baton_journey::library::DefinitionsLibrary;
use baton_model::decision::{DecisionOutcome, DecisionRecord};
use baton_model::history::InputNumber;
use baton_model::ids::{ClusterId, Epoch, SendId};
use baton_model::reason::{Reason, ReasonCode};
use baton_model::send::OutboundMessage;
use baton_model::text_id::CustomerId;
use jiff::Timestamp;

use super::delivery::{Act, Delivery};
use super::figures::Books;
use super::happening::{Happening, of_record};
use super::items;
use super::load::{Content, Render};

/// The most attempts and timers at one instant; more is a circle.
const ACTS_MAX: usize = 10_000;

/// The most permits that are asked for again at the end: for each the whole life happens again.
const PERMITS_MAX: usize = 5;

/// One customer, their rows, and the world around.
pub(crate) struct Shard {
    pub customer: Customer,
    pub library: DefinitionsLibrary,
    pub settings: DecisionSettings,
    pub now: Timestamp,
    pub delivery: Delivery,
    pub happenings: Vec<Happening>,
    /// A kill switch was on: what is held now says nothing of what was held then.
    pub was_held: bool,
    pub render: Option<Render>,
    /// The address and the content of each attempted message.
    contents: BTreeMap<SendId, (String, Option<Content>)>,
    timers: BTreeSet<(Timestamp, TimerKey)>,
    history: Vec<HistoryRow>,
    seen: Vec<DedupEntry>,
    records: Vec<DecisionRecord>,
    permits: Permits,
    books: Books,
}

/// The permits that senders were given.
#[derive(Default)]
struct Permits {
    /// By those who have not told what came of it.
    in_use: BTreeMap<SendId, DeliveryPermit>,
    /// By those who got the message through, or tried last.
    used: BTreeMap<SendId, DeliveryPermit>,
    accepted: BTreeSet<SendId>,
}

impl Permits {
    fn end(&mut self, send: SendId, outcome: &AttemptOutcome) {
        let Some(permitted) = self.in_use.remove(&send) else { return };
        let is_accepted = matches!(outcome, AttemptOutcome::Accepted | AttemptOutcome::Responded(_));
        let is_attempted = !matches!(outcome, AttemptOutcome::NotAttempted(_)) && !self.accepted.contains(&send);
        if is_accepted || is_attempted {
            self.used.insert(send, permitted);
        }
        if is_accepted {
            self.accepted.insert(send);
        }
    }
}

impl Shard {
    /// A shard with a customer nothing is known of.
    pub fn new(customer: CustomerId, now: Timestamp) -> Self {
        Self {
            customer: Customer::new(customer),
            library: DefinitionsLibrary::new(),
            settings: DecisionSettings::default(),
            now,
            delivery: Delivery::default(),
            happenings: Vec::new(),
            was_held: false,
            render: None,
            contents: BTreeMap::new(),
            timers: BTreeSet::new(),
            history: Vec::new(),
            seen: Vec::new(),
            records: Vec::new(),
            permits: Permits::default(),
            books: Books::default(),
        }
    }

    /// Moves the clock to `until`, firing what becomes due on the way, each timer at its instant.
    pub fn advance(&mut self, until: Timestamp) -> Result<(), String> {
        self.fire_timers(until).map(|()| self.now = self.now.max(until))
    }

    /// The same, but the clock stays at the last timer.
    pub fn fire_timers(&mut self, until: Timestamp) -> Result<(), String> {
        for _ in 0..ACTS_MAX {
            let due = self.timers.first().map(|(due, _)| *due).filter(|due| *due <= until);
            let Some(due) = due else {
                return Ok(());
            };
            self.now = self.now.max(due);
            self.decide(CustomerCommand::Wake)?;
            if self.timers.first().is_some_and(|(still, _)| *still <= self.now) {
                return Err("a timer that is due stays armed after it fired".to_owned());
            }
            self.deliver()?;
        }
        Err(format!("more than {ACTS_MAX} timers"))
    }

    /// Decides about a command, then lets senders work until nothing is left for them at this instant.
    pub fn command(&mut self, command: CustomerCommand) -> Result<CommandResponse, String> {
        let answer = self.decide(command)?;
        self.deliver()?;
        Ok(answer)
    }

    /// Lets senders work.
    pub fn deliver(&mut self) -> Result<(), String> {
        for _ in 0..ACTS_MAX {
            let ledger = self.customer.sections().ledger;
            let channel =
                |send| ledger.get(send).map_or_else(String::new, |send| send.kind.channel.as_str().to_owned());
            match self.delivery.next(channel) {
                None => return Ok(()),
                Some(Act::Ask(send)) => self.ask(send)?,
                Some(Act::Tell(send, outcome)) => self.settle(send, outcome)?,
            }
        }
        Err(format!("more than {ACTS_MAX} attempts at one instant"))
    }

    fn settle(&mut self, send: SendId, outcome: AttemptOutcome) -> Result<(), String> {
        self.delivery.end(send);
        self.permits.end(send, &outcome);
        self.decide(CustomerCommand::Settle { send, attempt: None, outcome, asked: ProviderReply::default() }).map(drop)
    }

    fn ask(&mut self, send: SendId) -> Result<(), String> {
        match self.decide(CustomerCommand::Permit { send, epoch: Epoch(1) })? {
            CommandResponse::Permit(PermitResponse::Given(permitted)) if permitted.send == send => {
                if let Some(items) = items::for_guard(&permitted, &self.library) {
                    self.settle(send, AttemptOutcome::ItemsFetched(items))?;
                    return self.ask(send);
                }
                self.delivery.begin(send);
                self.permits.in_use.insert(send, *permitted.clone());
                let mut permitted = permitted;
                if let Some(items) = items::of(&permitted, &self.library).filter(|_| permitted.lacks_items) {
                    permitted.reveal();
                    permitted.vars.extend(items.to_fields());
                }
                let render = self.render.filter(|_| permitted.call.is_none());
                let address = permitted.address.clone();
                match render.map(|render| render(self.customer.id(), *permitted, &self.library)).transpose() {
                    Ok(content) => drop(self.contents.insert(send, (address, content))),
                    Err(error) => {
                        self.settle(send, AttemptOutcome::RenderError(Reason::new(ReasonCode::Render, error)))?;
                    }
                }
            }
            CommandResponse::Permit(PermitResponse::Given(other)) => {
                return Err(format!("asked for {send}, got {}", other.send));
            }
            _ => self.delivery.end(send),
        }
        Ok(())
    }

    /// Decides about a command and follows what was decided.
    pub fn decide(&mut self, command: CustomerCommand) -> Result<CommandResponse, String> {
        let before = self.stored().sections;
        let counted_from = self.customer.stats_baseline();
        let environment = DecisionEnvironment {
            library: &self.library,
            cluster: ClusterId(1),
            epoch: Epoch(1),
            settings: &self.settings,
            at: self.now,
        };
        let mut decision = self.customer.apply(command.clone(), &environment);
        if decision.response == CommandResponse::EventsNeeded {
            let on_disk = self.customer.events_on_disk();
            let events = self.events().filter(|event| on_disk.contains(&event.number.0)).collect();
            self.customer.load_events(events).map_err(|error| error.to_string())?;
            decision = self.customer.apply(command, &environment);
        }
        self.books.take(&counted_from, &self.customer, &decision, &self.library);
        // Scenarios also expect the refusals that are not stored, as `explain` shows them.
        let ignored = decision.history.iter().flat_map(|row| self.customer.explain_ignored(row, None, &environment));
        self.happenings.extend(ignored.map(|record| of_record(&record, |_| None)));
        self.follow(&decision)?;
        self.check_sections(&before, decision.sections)?;
        Ok(decision.response)
    }

    fn follow(&mut self, decision: &Decision) -> Result<(), String> {
        if decision.at != self.now {
            return Err(format!("decided at {} instead of {}", decision.at, self.now));
        }
        if let Some(violation) = decision.wake_violations.first() {
            return Err(format!("nothing would wake {}: {}", violation.enrolment, violation.detail));
        }
        for change in &decision.timers {
            let (fine, row) = match change {
                TimerChange::Disarm { due, timer } => (self.timers.remove(&(*due, *timer)), (due, timer)),
                TimerChange::Arm { due, timer } => (self.timers.insert((*due, *timer)), (due, timer)),
            };
            if !fine {
                return Err(format!("timer row {row:?} is changed twice: {change:?}"));
            }
        }
        for change in &decision.outbox {
            self.delivery.follow(*change)?;
        }
        self.history.extend(decision.history.iter().cloned());
        self.history.retain(|row| !decision.history_removed.contains(&row.number.0));
        self.seen.extend(decision.dedup_entries.iter().cloned());
        self.seen.retain(|seen| !decision.dedup_entries_removed.contains(&seen.number));
        self.records.extend(decision.records.iter().cloned());
        self.note_happenings(decision);
        self.check_restored()
    }

    /// What the decisions have counted adds up.
    pub fn check_figures(&self) -> Result<(), String> {
        self.books.check(&self.customer, &self.library)
    }

    /// Whoever lives the life again comes to the same decisions. A life whose beginning is forgotten cannot be lived again.
    pub fn check_replay(&self) -> Result<(), String> {
        if self.was_held || self.history.first().is_some_and(|oldest| oldest.number > InputNumber(1)) {
            return Ok(());
        }
        let recorded = RecordedHistory { customer: self.customer.id().clone(), inputs: self.history.clone() };
        let documents = ReplayDocuments::Original(Arc::new(self.library.clone()));
        let until = self.history.last().map_or(self.now, |newest| newest.at);
        let mut again =
            replay(recorded, documents, ClusterId(1), &self.settings, until).map_err(|error| error.to_string())?;
        again.retain(|record| record.number != 0);
        let differs = self.records.iter().zip(&again).find(|(then, now)| then != now);
        match differs {
            Some((then, now)) => Err(format!("lived again, another decision is made:\n{then:?}\n{now:?}")),
            None if self.records.len() == again.len() => self.check_permits(),
            None => Err(format!("lived again, there are {} decisions instead of {}", again.len(), self.records.len())),
        }
    }

    /// What a message was written from.
    pub fn carried(&self, send: &OutboundMessage) -> Result<Option<EnrolmentData>, String> {
        let recorded = RecordedHistory { customer: self.customer.id().clone(), inputs: self.history.clone() };
        let library = Arc::new(self.library.clone());
        recover_enrolment_data(&self.customer, send, recorded, library, ClusterId(1), &self.settings)
            .map_err(|error| error.to_string())
    }

    /// Whoever asks what a message was written from is told what its sender was told.
    fn check_permits(&self) -> Result<(), String> {
        for (send, used) in self.permits.used.iter().rev().take(PERMITS_MAX) {
            let recorded = RecordedHistory { customer: self.customer.id().clone(), inputs: self.history.clone() };
            let again = replay_permit(recorded, *send, Arc::new(self.library.clone()), ClusterId(1), &self.settings);
            match again.map_err(|error| error.to_string())? {
                ReplayedPermit::Given { permitted, .. } if *permitted == *used => {}
                other => {
                    return Err(format!("permitted again, {send} is written from\n{other:?}\ninstead of\n{used:?}"));
                }
            }
        }
        Ok(())
    }

    fn note_happenings(&mut self, decision: &Decision) {
        let ledger = self.customer.sections().ledger;
        let find = |send: SendId| -> Option<OutboundMessage> { ledger.get(send) };
        for record in &decision.records {
            let mut happening = of_record(record, find);
            if let DecisionOutcome::Send { send, .. } = &record.verdict
                && let Some((to, content)) = self.contents.get(send).filter(|_| happening.is_send())
            {
                let subject = content.as_ref().map_or("", |content| &content.subject);
                happening = Happening {
                    body: content.as_ref().map(|content| content.body.clone()),
                    ..happening.with("to", to).with("subject", subject)
                };
            }
            self.happenings.push(happening);
        }
        match &decision.response {
            CommandResponse::Ingest(IngestVerdict::Duplicate) => {
                self.happenings.push(Happening::new(decision.at, "duplicate", &[]));
            }
            CommandResponse::Ingest(IngestVerdict::Rejected(rejection)) => {
                let words = [rejection.reason.as_str(), rejection.field.as_str()];
                self.happenings.push(Happening::new(decision.at, "reject", &words).with("detail", &rejection.detail));
            }
            _ => {}
        }
    }

    /// The customer must be what its sections and rows say, and goes on without its past, as whoever comes back does.
    fn check_restored(&mut self) -> Result<(), String> {
        let mut stored = self.stored();
        let restored = Customer::restore(self.customer.id().clone(), stored.clone());
        let known = |customer: &Customer| -> Vec<_> {
            customer
                .event_entries(0..u64::MAX)
                .map(|event| (event.number, event.message_id_hash, event.is_visible_to_rules))
                .collect()
        };
        let same = sections(&restored) == stored.sections && known(&restored) == known(&self.customer);
        let armed: BTreeSet<_> = stored.sections.timers.armed.iter().map(|(timer, due)| (*due, *timer)).collect();
        stored.events = restored.event_entries(0..u64::MAX).collect();
        self.customer = Customer::restore(self.customer.id().clone(), stored);
        match (same, armed == self.timers) {
            (true, true) => Ok(()),
            (false, _) => Err("the customer is another one after it was restored".to_owned()),
            (true, false) => Err("the timer rows are not the timers that are armed".to_owned()),
        }
    }

    /// Only sections that were said to change may have changed.
    fn check_sections(&self, before: &StoredSections, changed: SectionSet) -> Result<(), String> {
        let after = self.stored().sections;
        let parts = [
            (SectionSet::HEAD, before.head == after.head, "head"),
            (SectionSet::PROFILE, before.profile == after.profile, "profile"),
            (SectionSet::SEGMENTS, before.segments == after.segments, "segments"),
            (SectionSet::ENROLMENTS, before.enrolments == after.enrolments, "enrolments"),
            (SectionSet::LEDGER, before.ledger == after.ledger, "ledger"),
            (SectionSet::MARKS, before.marks == after.marks, "marks"),
            (SectionSet::TIMERS, before.timers == after.timers, "timers"),
            (SectionSet::FAILURES, before.failures == after.failures, "failures"),
        ];
        let silent = parts.into_iter().find(|(section, same, _)| !same && !changed.contains(*section));
        silent.map_or(Ok(()), |(_, _, name)| Err(format!("section {name} changed and would not be written")))
    }

    fn stored(&self) -> StoredCustomer {
        StoredCustomer {
            sections: sections(&self.customer),
            events: self.events().collect(),
            dedup_entries: self.seen.clone(),
            ..StoredCustomer::default()
        }
    }

    /// The events that are kept.
    fn events(&self) -> impl Iterator<Item = EventEntry> {
        self.history.iter().filter_map(EventEntry::from_input)
    }
}

fn sections(customer: &Customer) -> StoredSections {
    let sections = customer.sections();
    StoredSections {
        head: *sections.head,
        profile: sections.profile.clone(),
        segments: sections.segments.clone(),
        enrolments: sections.enrolments.clone(),
        ledger: sections.ledger.clone(),
        marks: sections.marks.clone(),
        timers: sections.timers.clone(),
        failures: sections.failures.clone(),
        identity: sections.identity.clone(),
    }
}

/// The sends of a step, newest visit first.
pub(crate) fn sends_of(customer: &Customer, step: &str) -> Vec<OutboundMessage> {
    let sends = customer.sections().ledger.sends().iter();
    let mut found: Vec<OutboundMessage> = sends.filter(|send| send.kind.step.as_str() == step).collect();
    found.sort_by_key(|send| (send.decided_at, send.visit));
    found.reverse();
    found
}

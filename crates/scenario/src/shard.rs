//! A simulated shard with one customer, rows in memory, a manual clock and no background work.
//!
//! It checks every decision: rows are added and removed exactly once, sections of the customer's state that are not
//! marked as changed are unchanged, and restoring the customer from storage gives the same customer.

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

use super::delivery::{ScenarioDelivery, SenderAction};
use super::items;
use super::load::{RenderFn, ScenarioMessage};
use super::observed::{ObservedDecision, from_record};
use super::stats_check::StatsChecker;

/// The most timers or delivery actions in one call. More indicate an endless loop.
const ACTIONS_MAX: usize = 10_000;

/// The most permits that are checked at the end. Each check replays the whole history.
const REPLAYED_PERMITS_MAX: usize = 5;

/// One customer, their rows, and the simulated clock and providers.
pub(crate) struct ScenarioShard {
    pub customer: Customer,
    pub library: DefinitionsLibrary,
    pub settings: DecisionSettings,
    pub now: Timestamp,
    pub delivery: ScenarioDelivery,
    pub observed: Vec<ObservedDecision>,
    /// Whether a kill switch was ever on. A replay is then impossible, because it knows only the current switches.
    pub used_kill_switch: bool,
    pub render: Option<RenderFn>,
    /// The address and the content of each attempted message.
    contents: BTreeMap<SendId, (String, Option<ScenarioMessage>)>,
    timers: BTreeSet<(Timestamp, TimerKey)>,
    history: Vec<HistoryRow>,
    seen: Vec<DedupEntry>,
    records: Vec<DecisionRecord>,
    permits: PermitLog,
    stats_checker: StatsChecker,
}

/// The permits that the customer has granted for delivery attempts.
#[derive(Default)]
struct PermitLog {
    /// The permits of attempts whose outcome is not reported yet.
    in_use: BTreeMap<SendId, DeliveryPermit>,
    /// For each send, the permit of its accepted attempt, or else of its last one.
    used: BTreeMap<SendId, DeliveryPermit>,
    accepted: BTreeSet<SendId>,
}

impl PermitLog {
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

impl ScenarioShard {
    /// Creates a shard with a new customer.
    pub fn new(customer: CustomerId, now: Timestamp) -> Self {
        Self {
            customer: Customer::new(customer),
            library: DefinitionsLibrary::new(),
            settings: DecisionSettings::default(),
            now,
            delivery: ScenarioDelivery::default(),
            observed: Vec::new(),
            used_kill_switch: false,
            render: None,
            contents: BTreeMap::new(),
            timers: BTreeSet::new(),
            history: Vec::new(),
            seen: Vec::new(),
            records: Vec::new(),
            permits: PermitLog::default(),
            stats_checker: StatsChecker::default(),
        }
    }

    /// Advances the clock to `until`, and fires each timer at its due time.
    pub fn advance(&mut self, until: Timestamp) -> Result<(), String> {
        self.fire_timers(until).map(|()| self.now = self.now.max(until))
    }

    /// Fires the timers that are due by `until`, and leaves the clock at the last one.
    pub fn fire_timers(&mut self, until: Timestamp) -> Result<(), String> {
        for _ in 0..ACTIONS_MAX {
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
        Err(format!("more than {ACTIONS_MAX} timers"))
    }

    /// Applies a command, and then makes all delivery attempts that are possible at this instant.
    pub fn command(&mut self, command: CustomerCommand) -> Result<CommandResponse, String> {
        let response = self.decide(command)?;
        self.deliver()?;
        Ok(response)
    }

    /// Makes all delivery attempts that are possible at this instant.
    pub fn deliver(&mut self) -> Result<(), String> {
        for _ in 0..ACTIONS_MAX {
            let ledger = self.customer.sections().ledger;
            let channel =
                |send| ledger.get(send).map_or_else(String::new, |send| send.kind.channel.as_str().to_owned());
            match self.delivery.next_action(channel) {
                None => return Ok(()),
                Some(SenderAction::RequestPermit(send)) => self.request_permit(send)?,
                Some(SenderAction::ReportOutcome(send, outcome)) => self.settle(send, outcome)?,
            }
        }
        Err(format!("more than {ACTIONS_MAX} attempts at one instant"))
    }

    fn settle(&mut self, send: SendId, outcome: AttemptOutcome) -> Result<(), String> {
        self.delivery.end(send);
        self.permits.end(send, &outcome);
        self.decide(CustomerCommand::Settle { send, attempt: None, outcome, provider_reply: ProviderReply::default() })
            .map(drop)
    }

    fn request_permit(&mut self, send: SendId) -> Result<(), String> {
        match self.decide(CustomerCommand::Permit { send, epoch: Epoch(1) })? {
            CommandResponse::Permit(PermitResponse::Given(permitted)) if permitted.send == send => {
                if let Some(items) = items::for_guard(&permitted, &self.library) {
                    self.settle(send, AttemptOutcome::ItemsFetched(items))?;
                    return self.request_permit(send);
                }
                self.delivery.begin(send);
                self.permits.in_use.insert(send, *permitted.clone());
                let mut permitted = permitted;
                if let Some(items) = items::for_message(&permitted, &self.library).filter(|_| permitted.lacks_items) {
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

    /// Applies a command to the customer, and stores and checks the decision.
    #[expect(clippy::needless_pass_by_value, reason = "like `Customer::apply`, which it may have to repeat")]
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
        while decision.response == CommandResponse::EventsNeeded {
            let on_disk = self.customer.events_on_disk();
            let events = self.events().filter(|event| on_disk.contains(&event.number.0)).collect();
            self.customer.load_events(events).map_err(|error| error.to_string())?;
            decision = self.customer.apply(command.clone(), &environment);
        }
        self.stats_checker.record(&counted_from, &self.customer, &decision, &self.library);
        // Scenarios also expect the refusals that are not stored, as `explain` shows them.
        let ignored = decision.history.iter().flat_map(|row| self.customer.explain_ignored(row, None, &environment));
        self.observed.extend(ignored.map(|record| from_record(&record, |_| None)));
        self.apply_decision(&decision)?;
        self.check_sections(&before, decision.sections)?;
        Ok(decision.response)
    }

    fn apply_decision(&mut self, decision: &Decision) -> Result<(), String> {
        if decision.at != self.now {
            return Err(format!("decided at {} instead of {}", decision.at, self.now));
        }
        if let Some(violation) = decision.wake_violations.first() {
            return Err(format!("nothing would wake {}: {}", violation.enrolment, violation.detail));
        }
        for change in &decision.timers {
            let (has_changed, row) = match change {
                TimerChange::Disarm { due, timer } => (self.timers.remove(&(*due, *timer)), (due, timer)),
                TimerChange::Arm { due, timer } => (self.timers.insert((*due, *timer)), (due, timer)),
            };
            if !has_changed {
                return Err(format!("timer row {row:?} is changed twice: {change:?}"));
            }
        }
        for change in &decision.outbox {
            self.delivery.apply_change(*change)?;
        }
        self.history.extend(decision.history.iter().cloned());
        self.history.retain(|row| !decision.history_removed.contains(&row.number.0));
        self.seen.extend(decision.dedup_entries.iter().cloned());
        self.seen.retain(|seen| !decision.dedup_entries_removed.contains(&seen.number));
        self.records.extend(decision.records.iter().cloned());
        self.record_observations(decision);
        self.check_restored()
    }

    /// Checks that the counted statistics agree with the customer's state.
    pub fn check_stats(&self) -> Result<(), String> {
        self.stats_checker.check(&self.customer, &self.library)
    }

    /// Checks that replaying the history gives the same decisions. Does nothing if the oldest inputs have expired or a
    /// kill switch was used.
    pub fn check_replay(&self) -> Result<(), String> {
        if self.used_kill_switch || self.history.first().is_some_and(|oldest| oldest.number > InputNumber(1)) {
            return Ok(());
        }
        let recorded = RecordedHistory { customer: self.customer.id().clone(), inputs: self.history.clone() };
        let documents = ReplayDocuments::Original(Arc::new(self.library.clone()));
        let until = self.history.last().map_or(self.now, |newest| newest.at);
        let mut replayed =
            replay(recorded, documents, ClusterId(1), &self.settings, until).map_err(|error| error.to_string())?;
        replayed.retain(|record| record.number != 0);
        let differs = self.records.iter().zip(&replayed).find(|(then, now)| then != now);
        match differs {
            Some((then, now)) => Err(format!("the replay made a different decision:\n{then:?}\n{now:?}")),
            None if self.records.len() == replayed.len() => self.check_permits(),
            None => Err(format!("the replay made {} decisions instead of {}", replayed.len(), self.records.len())),
        }
    }

    /// Returns the enrolment data from which a message was rendered.
    pub fn enrolment_data(&self, send: &OutboundMessage) -> Result<Option<EnrolmentData>, String> {
        let recorded = RecordedHistory { customer: self.customer.id().clone(), inputs: self.history.clone() };
        let library = Arc::new(self.library.clone());
        recover_enrolment_data(&self.customer, send, recorded, library, ClusterId(1), &self.settings)
            .map_err(|error| error.to_string())
    }

    /// Checks that a replay reconstructs the permits from which the messages were rendered.
    fn check_permits(&self) -> Result<(), String> {
        for (send, used) in self.permits.used.iter().rev().take(REPLAYED_PERMITS_MAX) {
            let recorded = RecordedHistory { customer: self.customer.id().clone(), inputs: self.history.clone() };
            let replayed = replay_permit(
                recorded,
                *send,
                self.customer.sections().ledger.get(*send).as_ref(),
                Arc::new(self.library.clone()),
                ClusterId(1),
                &self.settings,
            );
            match replayed.map_err(|error| error.to_string())? {
                ReplayedPermit::Given { permitted, .. } if *permitted == *used => {}
                other => {
                    return Err(format!("the replay renders {send} from\n{other:?}\ninstead of\n{used:?}"));
                }
            }
        }
        Ok(())
    }

    fn record_observations(&mut self, decision: &Decision) {
        let ledger = self.customer.sections().ledger;
        let find = |send: SendId| -> Option<OutboundMessage> { ledger.get(send) };
        for record in &decision.records {
            let mut observed = from_record(record, find);
            if let DecisionOutcome::Send { send, .. } = &record.verdict
                && let Some((to, content)) = self.contents.get(send).filter(|_| observed.is_send())
            {
                let subject = content.as_ref().map_or("", |content| &content.subject);
                observed = ObservedDecision {
                    body: content.as_ref().map(|content| content.body.clone()),
                    ..observed.with("to", to).with("subject", subject)
                };
            }
            self.observed.push(observed);
        }
        match &decision.response {
            CommandResponse::Ingest(IngestVerdict::Duplicate(_)) => {
                self.observed.push(ObservedDecision::new(decision.at, "duplicate", &[]));
            }
            CommandResponse::Ingest(IngestVerdict::Rejected(rejection)) => {
                let words = [rejection.reason.as_str(), rejection.field.as_str()];
                self.observed
                    .push(ObservedDecision::new(decision.at, "reject", &words).with("detail", &rejection.detail));
            }
            _ => {}
        }
    }

    /// Checks that the customer can be restored from their sections and rows. The scenario then continues with a
    /// restored customer, as after an eviction.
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
            (false, _) => Err("the customer differs after being restored from their rows".to_owned()),
            (true, false) => Err("the timer rows differ from the armed timers".to_owned()),
        }
    }

    /// Checks that only the sections in `changed` differ from `before`.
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
            (SectionSet::IDENTITY, before.identity == after.identity, "identity"),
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

//! Replays a customer's history: the same inputs at the same times, without sending anything.
//!
//! With the original documents, it gives the original decisions, unless the history
//! [is approximate](RecordedHistory::is_approximate). With other documents, new timers fire when they are due, new
//! messages are accepted at once, and the recorded outcomes of messages that are now withheld are ignored.

mod enrolment_data;
mod lineage;
mod old_messages;
mod permit;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use baton_governance::{AttemptOutcome, OutboxChange, ProviderReply};
use baton_journey::definitions::Definitions;
use baton_journey::library::DefinitionsLibrary;
use baton_model::decision::DecisionRecord;
use baton_model::event::Event;
use baton_model::format::DataFormat;
use baton_model::history::{InputNumber, StoredEvent};
use baton_model::identity::{MergeMode, MergeSettings};
use baton_model::ids::{ClusterId, DefinitionsVersion, Epoch, SendId};
use baton_model::send::MessageStatus;
use baton_model::text_id::CustomerId;
use baton_model::tracking::{StoredChoice, split_machine_mark};
use baton_model::value::Fields;
use jiff::{SignedDuration, Timestamp};

use crate::commands::ingest::{self, EventTiming};
use crate::merge::claim;
use crate::{
    CommandResponse, Customer, CustomerCommand, DecisionEnvironment, DecisionSettings, EventArrival, HistoryInput,
    HistoryRow, MergeCause, MergeHandover, MergeStep, PermitResponse, TimerKey,
};

pub use enrolment_data::recover_enrolment_data;
pub use permit::{ReplayedPermit, replay_permit};

/// The most decisions in one replay, which is a few seconds of work.
const DECISIONS_MAX: usize = 100_000;

/// The history is too long to replay.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error(
    "the replay needs more than {DECISIONS_MAX} decisions, or one decision takes too long: use an earlier `until`, or \
     fewer events"
)]
pub struct ReplayLimitError;

/// The history to replay.
#[derive(Debug, Clone)]
pub struct RecordedHistory {
    /// The customer's id.
    pub customer: CustomerId,
    /// The inputs, in order, from the first one on.
    pub inputs: Vec<HistoryRow>,
}

impl RecordedHistory {
    /// Builds a history in which each event arrives at its timestamp.
    pub fn from_events(customer: CustomerId, mut events: Vec<Event>) -> Self {
        events.sort_by_key(|event| event.timestamp);
        let inputs = (1..).map(InputNumber).zip(events).map(|(number, mut event)| {
            let at = baton_model::time::to_millis(event.timestamp.unwrap_or(Timestamp::MIN));
            let traits = std::mem::take(&mut event.traits);
            let timing = EventTiming { occurred_at: at, arrival: EventArrival::Normal, historical: event.historical };
            let event = Arc::new(ingest::to_stored_event(event, timing, number, at));
            let input = HistoryInput::Event { event, traits, arrival: EventArrival::Normal };
            HistoryRow { number, at, version: DefinitionsVersion(0), format: None, input }
        });
        Self { customer, inputs: inputs.collect() }
    }

    /// Whether a replay with the original documents may differ from what happened. Inputs that name no data format
    /// were decided below format 10, by rules that Baton no longer has.
    pub fn is_approximate(&self) -> bool {
        self.inputs.iter().any(|row| row.format.is_none())
    }
}

/// The documents that a replay uses.
#[derive(Debug, Clone)]
pub enum ReplayDocuments {
    /// Each input uses its original version, from this library.
    Original(Arc<DefinitionsLibrary>),
    /// All inputs use these documents.
    Replacement(Arc<Definitions>),
}

/// Replays the history up to `until`, and returns the decision records. They include the entry refusals that are
/// normally not stored.
pub fn replay(
    recorded: RecordedHistory,
    documents: ReplayDocuments,
    cluster: ClusterId,
    settings: &DecisionSettings,
    until: Timestamp,
) -> Result<Vec<DecisionRecord>, ReplayLimitError> {
    let RecordedHistory { customer, mut inputs } = recorded;
    inputs.retain(|input| input.at <= until);
    let original = OriginalRun::from_inputs(&inputs);
    let mut replay = HistoryReplayer::new(Customer::new(customer), original, documents, cluster, settings);
    for input in inputs {
        replay.fire_new_timers(input.at)?;
        replay.replay_input(input)?;
    }
    replay.fire_new_timers(until)?;
    Ok(replay.records)
}

/// An index of the timers, delivery attempts and merges in the recorded history.
#[derive(Default)]
struct OriginalRun {
    /// The timers that fired.
    fired: BTreeSet<(TimerKey, Timestamp)>,
    /// When a sender last worked on each message.
    attempted: BTreeMap<SendId, Timestamp>,
    /// The time and epoch of each permit request. The epoch changes whenever a leader starts to serve the shard.
    epochs: Vec<(Timestamp, Epoch)>,
    /// The merges that events began, by their time and visitor.
    claims: BTreeSet<(Timestamp, CustomerId)>,
}

impl OriginalRun {
    fn from_inputs(inputs: &[HistoryRow]) -> Self {
        let mut original = Self::default();
        for HistoryRow { at, input, .. } in inputs {
            match input {
                HistoryInput::Timer { timer, due } => drop(original.fired.insert((*timer, *due))),
                HistoryInput::Permit { send, epoch } => {
                    original.attempted.insert(*send, *at);
                    original.epochs.push((*at, *epoch));
                }
                HistoryInput::Outcome { send, .. }
                | HistoryInput::OutcomeNoted { send, .. }
                | HistoryInput::Attempted { send, .. } => {
                    original.attempted.insert(*send, *at);
                }
                HistoryInput::Merge(step) => {
                    if let MergeStep::Claim { secondary, cause: MergeCause::Event { .. } } = &**step {
                        original.claims.insert((*at, secondary.clone()));
                    }
                }
                _ => {}
            }
        }
        original
    }

    /// Returns the epoch of the first permit request at or after `at`, or else of the last one.
    fn epoch(&self, at: Timestamp) -> Option<Epoch> {
        self.epochs.iter().find(|(seen, _)| *seen >= at).or(self.epochs.last()).map(|(_, epoch)| *epoch)
    }
}

/// A replay in progress. `original_versions` is `None` if it uses replacement documents.
struct HistoryReplayer {
    customer: Customer,
    library: DefinitionsLibrary,
    original_versions: Option<Arc<DefinitionsLibrary>>,
    cluster: ClusterId,
    epoch: Epoch,
    settings: DecisionSettings,
    at: Timestamp,
    original: OriginalRun,
    /// The simulated outbox, used only with replacement documents.
    released: BTreeSet<SendId>,
    /// The sends whose recorded request for a permit was granted in this replay.
    permitted: BTreeSet<SendId>,
    /// The events for the next batch of a merge.
    absorbed: Vec<(Arc<StoredEvent>, Fields)>,
    records: Vec<DecisionRecord>,
    decisions_left: usize,
}

impl HistoryReplayer {
    fn new(
        customer: Customer,
        original: OriginalRun,
        documents: ReplayDocuments,
        cluster: ClusterId,
        settings: &DecisionSettings,
    ) -> Self {
        let mut library = DefinitionsLibrary::new();
        let versions = match documents {
            ReplayDocuments::Original(versions) => Some(versions),
            ReplayDocuments::Replacement(definitions) => {
                library.insert(definitions);
                None
            }
        };
        Self {
            customer,
            library,
            original_versions: versions,
            cluster,
            epoch: Epoch(0),
            // The recorded inputs determine which merges happen.
            settings: DecisionSettings { merge: MergeSettings::default(), ..settings.clone() },
            absorbed: Vec::new(),
            at: Timestamp::MIN,
            original,
            released: BTreeSet::new(),
            permitted: BTreeSet::new(),
            records: Vec::new(),
            decisions_left: DECISIONS_MAX,
        }
    }

    /// Replays one input, and returns its response.
    fn replay_input(&mut self, row: HistoryRow) -> Result<CommandResponse, ReplayLimitError> {
        let HistoryRow { at, version, format, input, .. } = row;
        self.at = at;
        if self.original_versions.is_some() {
            self.settings.format = format.unwrap_or(DataFormat::OLDEST);
        }
        if let Some(known) = self.original_versions.as_ref().and_then(|versions| versions.version(version)) {
            self.library.insert(Arc::clone(known));
        }
        // With the original documents a report was accepted, whatever the send's state. With others, the message may
        // never have been sent.
        let attempted = self.original_versions.is_some();
        let report = |send, status, at, detail, spares_profile, by_machine| CustomerCommand::Report {
            send,
            status,
            at,
            detail,
            attempted,
            provider: String::new(),
            spares_profile,
            by_machine,
        };
        let command = match input {
            HistoryInput::Event { event, traits, arrival } => self.ingest(to_incoming_event(&event, traits), arrival),
            HistoryInput::Timer { .. } => CustomerCommand::Wake,
            HistoryInput::Permit { send, epoch } => {
                self.epoch = epoch;
                CustomerCommand::Permit { send, epoch }
            }
            HistoryInput::Outcome { send, outcome } => {
                self.outcome_command(send, outcome, ProviderReply::default(), false)
            }
            HistoryInput::OutcomeNoted { send, outcome } => {
                self.outcome_command(send, outcome, ProviderReply::default(), true)
            }
            HistoryInput::Attempted { send, outcome, provider_reply, only_noted } => {
                self.outcome_command(send, outcome, provider_reply, only_noted)
            }
            HistoryInput::Report { send, status, reported_at, detail } if format < Some(DataFormat::ORIGINS) => {
                let spares_profile = status == MessageStatus::Unsubscribed
                    && StoredChoice::before_format_11(&detail) == Some(StoredChoice::Channel);
                let (detail, by_machine) = split_machine_mark(&detail);
                report(send, status, reported_at, detail.to_owned(), spares_profile, by_machine)
            }
            HistoryInput::Report { send, status, reported_at, detail } => {
                report(send, status, reported_at, detail, false, None)
            }
            HistoryInput::MachineReport { send, status, caused, reported_at, detail } => {
                report(send, status, reported_at, detail, false, Some(caused))
            }
            HistoryInput::ChannelLeft { send, reported_at, detail } => {
                report(send, MessageStatus::Unsubscribed, reported_at, detail, true, None)
            }
            HistoryInput::SuspectedBounce { send, reported_at, detail } => {
                report(send, MessageStatus::Bounced, reported_at, detail, true, None)
            }
            HistoryInput::Resent { send, new_send, enrolment_data, by, reason } => {
                CustomerCommand::Resend { send, new_send, enrolment_data: Some(enrolment_data), by, reason }
            }
            HistoryInput::JourneyEnded { journey, key, by, reason } => {
                CustomerCommand::EndJourney { journey, key, by, reason }
            }
            HistoryInput::Redelivered { send, retry, by } => CustomerCommand::Redeliver { send, retry, by },
            HistoryInput::Approved { enrolment, approved, by, reason, choice } => {
                CustomerCommand::Approve { enrolment, approved, by, reason, choice }
            }
            HistoryInput::Paused(pause) => CustomerCommand::Pause(pause),
            HistoryInput::Resumed { by, reason } => CustomerCommand::Resume { by, reason },
            HistoryInput::Unheld => CustomerCommand::Unhold,
            // Under other documents the message was sent when it was released.
            HistoryInput::Overdue { .. } if self.original_versions.is_none() => return Ok(CommandResponse::Done),
            HistoryInput::Overdue { send, drop } => CustomerCommand::Overdue { send, drop },
            HistoryInput::Returned(retained) => {
                self.customer.prepare_return(retained);
                return Ok(CommandResponse::Done);
            }
            HistoryInput::Absorbed { event, traits } => {
                self.absorbed.push((event, traits));
                return Ok(CommandResponse::Done);
            }
            HistoryInput::Merge(step) => self.merge(MergeStep::clone(&step)),
            HistoryInput::Adopted(_) => CustomerCommand::Adopt,
            // With other documents the decision might not fail.
            HistoryInput::SetAside { event, dead_letter } if self.original_versions.is_some() => {
                let failed =
                    event.map(|event| CustomerCommand::Ingest(Box::new(to_incoming_event(&event, Fields::new()))));
                CustomerCommand::SetAside { failed: Box::new(failed.unwrap_or(CustomerCommand::Wake)), dead_letter }
            }
            // The preceding input emits its events again.
            HistoryInput::Emitted { .. } | HistoryInput::SetAside { .. } => return Ok(CommandResponse::Done),
        };
        let response = match command {
            CustomerCommand::Settle { send, .. } if self.is_withheld(send) => CommandResponse::Done,
            CustomerCommand::Permit { send, .. } => {
                let response = self.decide(command)?;
                if matches!(response, CommandResponse::Permit(PermitResponse::Given(_))) {
                    self.permitted.insert(send);
                }
                response
            }
            _ => self.decide(command)?,
        };
        self.deliver_new_sends()?;
        Ok(response)
    }

    /// Returns the command for an event, and enables merging only if the event originally began a merge. Replaying the
    /// recorded claim afterwards would be too late, because the event's own messages must wait for the merge.
    fn ingest(&mut self, mut event: Event, arrival: EventArrival) -> CustomerCommand {
        // The setting may have changed since, so the recorded input determines whether the event is late.
        let is_late = arrival == EventArrival::Late;
        event.historical &= !is_late;
        self.settings.trigger_max_age = if is_late { SignedDuration::ZERO } else { SignedDuration::MAX };
        let has_claimed =
            claim::visitor_in(&event).is_some_and(|visitor| self.original.claims.contains(&(self.at, visitor)));
        self.settings.merge.mode = if has_claimed { MergeMode::On } else { MergeMode::Paused };
        CustomerCommand::Ingest(Box::new(event))
    }

    /// Rebuilds the command for a merge step. With other documents, the merged customer brings only their events,
    /// profile and aliases.
    fn merge(&mut self, mut step: MergeStep) -> CustomerCommand {
        if let MergeStep::Absorb(batch) = &mut step {
            batch.events = std::mem::take(&mut self.absorbed);
            if let Some(state) = batch.state.as_mut().filter(|_| self.original_versions.is_none()) {
                let profile = state.profile.clone();
                let aliases = state.aliases.clone();
                *state = Arc::new(MergeHandover { profile, aliases, ..MergeHandover::default() });
            }
        }
        CustomerCommand::Merge(Box::new(step))
    }

    /// Whether replacement documents have prevented the attempt that was originally made.
    fn is_withheld(&self, send: SendId) -> bool {
        self.original_versions.is_none() && !self.released.contains(&send) && !self.permitted.contains(&send)
    }

    /// Returns the command for a recorded outcome. One that was `only_noted`, because its decision failed, gets a full
    /// decision with other documents.
    fn outcome_command(
        &self,
        send: SendId,
        outcome: AttemptOutcome,
        provider_reply: ProviderReply,
        only_noted: bool,
    ) -> CustomerCommand {
        if only_noted && self.original_versions.is_some() {
            CustomerCommand::NoteOutcome { send, attempt: None, outcome, provider_reply }
        } else {
            CustomerCommand::Settle { send, attempt: None, outcome, provider_reply }
        }
    }

    /// Fires the timers up to `until` that did not fire originally. With the original documents there are none.
    fn fire_new_timers(&mut self, until: Timestamp) -> Result<(), ReplayLimitError> {
        while self.original_versions.is_none() {
            let armed = self.customer.sections().timers.armed.iter();
            let new = armed.filter(|(timer, due)| **due <= until && !self.original.fired.contains(&(**timer, **due)));
            let Some(due) = new.map(|(_, due)| *due).min() else { break };
            self.at = self.at.max(due);
            self.decide(CustomerCommand::Wake)?;
            self.deliver_new_sends()?;
        }
        Ok(())
    }

    /// Simulates a successful delivery of each released send that has no recorded attempt still to come.
    fn deliver_new_sends(&mut self) -> Result<(), ReplayLimitError> {
        loop {
            let at = self.at;
            let attempted = &self.original.attempted;
            let is_unattempted = |send: &&SendId| attempted.get(*send).is_none_or(|last| *last < at);
            let Some(send) = self.released.iter().find(is_unattempted).copied() else { return Ok(()) };
            self.released.remove(&send);
            let response = self.decide(CustomerCommand::Permit { send, epoch: self.epoch })?;
            if matches!(response, CommandResponse::Permit(PermitResponse::Given(_))) {
                let outcome = AttemptOutcome::Accepted;
                let provider_reply = ProviderReply::default();
                self.decide(CustomerCommand::Settle { send, attempt: None, outcome, provider_reply })?;
            }
        }
    }

    fn decide(&mut self, command: CustomerCommand) -> Result<CommandResponse, ReplayLimitError> {
        self.decisions_left = self.decisions_left.checked_sub(1).ok_or(ReplayLimitError)?;
        self.epoch = self.original.epoch(self.at).unwrap_or(self.epoch);
        let environment = DecisionEnvironment {
            library: &self.library,
            cluster: self.cluster,
            epoch: self.epoch,
            settings: &self.settings,
            at: self.at,
        };
        let decision = self.customer.apply(command, &environment);
        if self.original_versions.is_none() {
            for change in decision.outbox {
                match change {
                    OutboxChange::Release(send) => self.released.insert(send),
                    OutboxChange::Withdraw(send) => self.released.remove(&send),
                };
            }
        }
        let first = self.records.len();
        self.records.extend(decision.records);
        for row in &decision.history {
            self.records.extend(self.customer.explain_ignored(row, None, &environment));
        }
        self.records[first..].sort_by_key(|record| record.input);
        Ok(decision.response)
    }
}

/// Rebuilds an incoming event that is stored as `event` when it is ingested.
fn to_incoming_event(event: &StoredEvent, traits: Fields) -> Event {
    Event {
        message_id: event.message_id.clone(),
        former_message_id: None,
        origin: event.origin,
        kind: event.kind,
        name: event.name.clone(),
        client_timestamp: event.client_timestamp.clone(),
        timestamp: Some(event.occurred_at),
        sent_at: None,
        historical: event.historical,
        properties: event.properties.clone(),
        context: event.context.clone(),
        traits,
    }
}

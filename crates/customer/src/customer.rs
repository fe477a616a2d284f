//! A customer in memory, and the entry point that turns commands into decisions.
//!
//! A decision works on a `Turn`, a copy-on-write draft of the state, which is then committed or discarded. The state is
//! divided into *sections*, whose changes are tracked separately. An *input* is a numbered row of the customer's
//! history.

pub(crate) mod empty_sections;
pub(crate) mod erasure;
mod explain;
pub(crate) mod facts;
pub(crate) mod feed;
pub(crate) mod forecast;
mod interactions;
pub(crate) mod prediction;
pub(crate) mod sample;
pub(crate) mod segment_query;
mod signals;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::Range;
use std::sync::Arc;

use baton_governance::Provenance;
use baton_model::decision::DecisionCause;
use baton_model::history::{EventHistory, HistorySource as _};
use baton_model::ids::DefinitionsVersion;
use baton_model::reason::ReasonCode;
use baton_model::text_id::CustomerId;
use baton_rules::{RuleState, StoredRuleState};
use jiff::Timestamp;

use self::erasure::ErasureState;
use crate::FullQueuePolicy;
use crate::event_log::EventLog;
use crate::phases::finish::{FinishOutput, finish};
use crate::phases::pass::changed_facts::ChangedFacts;
use crate::phases::{retention, wake_sources};
use crate::state::CustomerState;
use crate::step_messages::StepMessages;
use crate::turn::{AbortReason, Turn, TurnOutput};
use crate::{
    AddressChange, CommandResponse, CustomerCommand, CustomerSections, Decision, DecisionEnvironment, DecisionSettings,
    DedupEntry, EventEntry, HistoryInput, IngestVerdict, MergeHandover, MissingEventError, ParkedState, SectionSet,
    SetChange, StateRows, StoredCustomer, WakeViolation, catch_up, commands, merge,
};

/// The memory of a nearly empty customer and their actor. `cargo bench -p benches --bench memory` measures this and the
/// next two constants.
const EMPTY_BYTES: usize = 3_800;

/// The memory of a live enrolment with its timers.
const ENROLMENT_BYTES: usize = 2_200;

/// The memory of a pending send.
const SEND_BYTES: usize = 300;

/// One customer's state and events.
#[derive(Debug, Clone)]
pub struct Customer {
    id: CustomerId,
    state: CustomerState,
    log: EventLog,
    /// Set from an erasure until the customer returns. The state is empty in that time.
    erasure_state: Option<Box<ErasureState>>,
    /// The stored encoding of the state, against which storage computes the next delta.
    pub state_rows: StateRows,
}

impl Customer {
    /// Creates a customer without state or history.
    pub fn new(id: CustomerId) -> Self {
        Self {
            id,
            state: CustomerState::default(),
            log: EventLog::default(),
            erasure_state: None,
            state_rows: StateRows::None,
        }
    }

    /// Rebuilds a customer from their stored rows.
    pub fn restore(id: CustomerId, stored: StoredCustomer) -> Self {
        let rules = RuleState::restore(stored.rules, stored.sections.head.first_input);
        let log = EventLog::from_rows(stored.on_disk, stored.events, stored.dedup_entries, rules);
        Self {
            id,
            log,
            state: CustomerState::from_sections(stored.sections),
            erasure_state: None,
            state_rows: StateRows::None,
        }
    }

    /// Returns the customer's id.
    pub fn id(&self) -> &CustomerId {
        &self.id
    }

    /// Returns the retained events, or an empty history while some are only on disk.
    pub fn history(&self) -> &EventHistory {
        self.log.events()
    }

    /// Returns the metadata of the events among `inputs`. That is all that [`Customer::restore`] needs until a decision
    /// reads an event.
    pub fn event_entries(&self, inputs: Range<u64>) -> impl Iterator<Item = EventEntry> {
        self.log.entries(inputs)
    }

    /// Returns the message ids of removed events that are kept for deduplication.
    pub fn dedup_entries(&self) -> impl Iterator<Item = &DedupEntry> {
        self.log.dedup_index.iter()
    }

    /// Returns the range of input numbers that covers the events which are only on disk, as far as the last decision
    /// has needed them. It is empty if there are none.
    pub fn events_on_disk(&self) -> Range<u64> {
        self.log.on_disk()
    }

    /// Loads the events of [`Customer::events_on_disk`] into memory. Each entry must have its row.
    ///
    /// # Errors
    ///
    /// If an event is missing. The customer is then unchanged.
    pub fn load_events(&mut self, events: Vec<EventEntry>) -> Result<(), MissingEventError> {
        self.log.load_rows(events)
    }

    /// Evicts older events from memory, unless a decision has needed them. Call this only when all decisions are on
    /// disk.
    pub fn evict_older_events(&mut self) {
        self.log.evict_older();
    }

    /// The incremental state of rules, for encoding.
    pub fn rule_state(&self) -> StoredRuleState {
        self.log.rules.stored()
    }

    /// The state, by section, for encoding and for reading.
    pub fn sections(&self) -> CustomerSections<'_> {
        self.state.sections()
    }

    /// Returns the details if failed decisions under `version` have parked (suspended) the customer. Commands that need
    /// a decision, except [`CustomerCommand::Resume`], then get [`CommandResponse::Parked`].
    pub fn parked(&self, version: DefinitionsVersion) -> Option<&ParkedState> {
        self.state.failures.parked_under(version)
    }

    /// Whether the customer was merged into another. Scans of all customers skip aliases.
    pub fn is_alias(&self) -> bool {
        self.state.identity.seal.is_some()
    }

    /// Whether an enrolment or a resent message holds a sensitive value.
    pub fn has_sensitive_values(&self) -> bool {
        let resent =
            self.state.ledger.detached().values().filter_map(|resend| Some(&resend.enrolment_data.as_ref()?.event));
        let mut events = self.state.enrolments.live.values().map(|enrolment| &enrolment.event).chain(resent);
        events.any(|event| !Provenance::from_event(event).sensitive.0.is_empty())
    }

    /// Returns the state that this customer would hand over if they were merged into another at `at`.
    pub fn handover(&self, at: Timestamp) -> MergeHandover {
        merge::seal::handover(&self.state, at)
    }

    /// Returns why `secondary` cannot be merged into this customer, or `None` if it can.
    pub fn merge_refusal(
        &self,
        secondary: &CustomerId,
        state: &MergeHandover,
        settings: &DecisionSettings,
    ) -> Option<ReasonCode> {
        merge::claim::refusal(&self.id, &self.state.identity, secondary, &state.aliases, settings)
    }

    /// Returns the approximate memory use in bytes.
    pub fn memory(&self) -> usize {
        let sends = self.state.ledger.sends();
        let enrolments = self.state.enrolments.live.len();
        let sends = sends.pending().len() * SEND_BYTES + sends.ended().heap_bytes();
        EMPTY_BYTES + self.log.memory() + self.state_rows.memory() + enrolments * ENROLMENT_BYTES + sends
    }

    /// Returns the live enrolments that nothing would ever wake, which indicates a bug. Each decision checks this too;
    /// this method is for scans of all customers.
    pub fn wake_violations(&mut self, environment: &DecisionEnvironment<'_>) -> Vec<WakeViolation> {
        wake_sources::violations(&self.begin_turn(environment))
    }

    /// Whether a shortened retention needs a [`CustomerCommand::Wake`] to apply to this customer in time.
    pub fn needs_early_sweep(&mut self, environment: &DecisionEnvironment<'_>) -> bool {
        retention::is_sweep_too_late(&self.begin_turn(environment))
    }

    /// Decides one command, atomically. It cannot fail: a refusal is part of the decision. A decision that changes no
    /// section has changed nothing.
    pub fn apply(&mut self, command: CustomerCommand, environment: &DecisionEnvironment<'_>) -> Decision {
        self.decide(command, environment, false, FullQueuePolicy::Keep)
    }

    /// Like [`Customer::apply`], but limits the work per call, and may therefore return
    /// [`CommandResponse::Unfinished`].
    pub fn apply_in_slices(
        &mut self,
        command: CustomerCommand,
        environment: &DecisionEnvironment<'_>,
        when_full: FullQueuePolicy,
    ) -> Decision {
        self.decide(command, environment, true, when_full)
    }

    fn decide(
        &mut self,
        command: CustomerCommand,
        environment: &DecisionEnvironment<'_>,
        is_sliced: bool,
        when_full: FullQueuePolicy,
    ) -> Decision {
        if matches!(command, CustomerCommand::Load) {
            return empty_decision(environment.at, CommandResponse::Done, 0);
        }
        if let Some(decision) = self.decide_erasure(&command, environment) {
            return decision;
        }
        let retained = self.erasure_state.as_deref().map(|erasure_state| erasure_state.retained().clone());
        let is_catch_up = matches!(command, CustomerCommand::CatchUp { .. });
        let (command, at) = catch_up::resolve(self, command, environment);
        let is_last_step = matches!(command, CustomerCommand::CatchUp { .. });
        let past_settings =
            is_catch_up.then(|| catch_up::settings_at(environment.settings, at.max(self.state.head.at)));
        let environment = &DecisionEnvironment {
            at,
            settings: past_settings.as_ref().unwrap_or(environment.settings),
            ..*environment
        };
        let first_new = self.state.head.next_input;
        let mut turn = self.begin_turn(environment);
        turn.is_catch_up = is_catch_up;
        if is_sliced {
            turn.log.rules.limit_to_slice();
        }
        let decided = commands::run(&mut turn, command, retained).and_then(|response| {
            if when_full == FullQueuePolicy::Refuse && turn.output.has_overfilled_queue {
                return Err(AbortReason::Respond(CommandResponse::Later));
            }
            Ok((response, finish(&mut turn)?))
        });
        let decided = if turn.log.rules.is_unfinished() { Err(AbortReason::Unfinished) } else { decided };
        let decided = if turn.log.take_missed() { Err(AbortReason::EventsNeeded) } else { decided };
        match decided {
            Ok((response, finished)) => {
                let link = merge::subscribers::request(&turn);
                let Turn { state, output, budget, at, .. } = turn;
                let work = budget.spent();
                // A catch-up repeats its step until the customer has the version.
                if !is_catch_up && self.is_no_op_adoption(&state, &output, &finished) {
                    // The state of new rules is still saved, so that the next decision need not rebuild it from the
                    // history.
                    let sections = self.log.save_rules(&self.state.head, &self.state.head, false);
                    return Decision { sections, ..empty_decision(at, response, work) };
                }
                let mut decision = self.commit(state, output, DecisionParts { response, finished, at, work });
                decision.requests.extend(link);
                decision
            }
            Err(abort) => {
                let at = turn.at;
                let work = turn.budget.spent();
                self.log.roll_back(first_new);
                // `Unknown` tells the caller that the catch-up after a restore is complete, even if its last step
                // changes nothing.
                let abort =
                    if is_last_step && matches!(abort, AbortReason::NoChange) { AbortReason::Unknown } else { abort };
                empty_decision(at, abort_response(abort), work)
            }
        }
    }

    fn begin_turn<'a>(&'a mut self, environment: &'a DecisionEnvironment<'a>) -> Turn<'a> {
        let at = baton_model::time::to_millis(environment.at).max(self.state.head.at);
        let current = Arc::clone(environment.library.current());
        let state = self.state_at(at);
        let pinned = state.enrolments.live.values();
        let pinned = pinned.filter_map(|it| Some((&*environment.library.version(it.version)?.selectors, &it.journey)));
        let is_short = self.log.is_short();
        self.log.expired_matches = Arc::clone(&state.enrolments.expired_matches);
        self.log.rules.begin(&environment.library.timetable().selectors, pinned, is_short);
        Turn {
            id: &self.id,
            environment,
            at,
            due: if self.state.head.at == Timestamp::MIN { at } else { self.state.head.at },
            messages: StepMessages(environment.library),
            cause: DecisionCause::Publish(current.version),
            current,
            input: state.head.next_input,
            state,
            log: &mut self.log,
            budget: baton_rules::DecisionBudget::default(),
            adopted: false,
            renamed_since: None,
            starts_merge: false,
            is_catch_up: false,
            new_segments: BTreeSet::new(),
            changed_facts: ChangedFacts::new(
                self.state.enrolments.has_stale_rules,
                environment.settings.evaluates_all_rules,
            ),
            internal_inputs: VecDeque::new(),
            provenances: Vec::new(),
            steps_taken: BTreeMap::new(),
            intents: Vec::new(),
            no_send_reasons: BTreeMap::new(),
            output: TurnOutput::default(),
        }
    }

    /// Returns the state in which a decision begins.
    ///
    /// Traits that were stored without a time are dated to the customer's previous decision.
    fn state_at(&self, at: Timestamp) -> CustomerState {
        let mut state = self.state.clone();
        if state.profile.lacks_trait_times() {
            Arc::make_mut(&mut state.profile).backfill_trait_times(state.head.at);
        }
        state.head.at = at;
        state
    }

    /// Whether the decision only adopted new documents that do not affect the customer. That is not stored, and the
    /// next decision adopts them again.
    fn is_no_op_adoption(&self, state: &CustomerState, output: &TurnOutput, finished: &FinishOutput) -> bool {
        let is_adoption = matches!(output.rows.as_slice(), [row] if matches!(row.input, HistoryInput::Adopted(_)));
        // Without a decision record, only the times of traits can have changed in the profile.
        let ignored = SectionSet::HEAD.with(SectionSet::MARKS).with(SectionSet::PROFILE);
        is_adoption
            && output.records.is_empty()
            && output.outbox.is_empty()
            && finished.timers.is_empty()
            && state.changed_since(&self.state).without(ignored).is_empty()
    }

    /// Replaces the customer's state with the turn's, and builds the decision.
    fn commit(&mut self, mut state: CustomerState, output: TurnOutput, parts: DecisionParts) -> Decision {
        let DecisionParts { response, finished, at, work } = parts;
        let is_silent = !output.rows.iter().any(|row| row.input.is_activity());
        let last_active =
            Some(self.state.head.last_active()).filter(|active_at| Timestamp::MIN < *active_at && *active_at < at);
        state.head.silent_since = last_active.filter(|_| is_silent);
        let FinishOutput { removed, timers, wake_violations, too_expensive } = finished;
        if !removed.history.is_empty() {
            self.log.rules.remove_before(state.head.first_input);
            self.log.remove_before(state.head.first_input);
        }
        let rules = self.log.save_rules(&self.state.head, &state.head, removed.affects_rules);
        let sections = state.changed_since(&self.state).with(rules);
        let approvals = state.enrolments.approvals_since(&self.state.enrolments);
        let queue = state.enrolments.queue_change_since(&self.state.enrolments);
        let (addresses, sets) = if sections.contains(SectionSet::PROFILE) {
            (
                AddressChange::between(&self.state.profile, &state.profile),
                SetChange::between(&self.state.profile, &state.profile),
            )
        } else {
            Default::default()
        };
        let requests = merge::claim::requests(&self.id, &self.state.identity, &state.identity);
        self.state = state;
        self.erasure_state = None;
        self.log.dedup_index.remove_oldest(removed.dedup_entries.len());
        for entry in &removed.new_dedup_entries {
            self.log.dedup_index.insert(entry.clone());
        }
        Decision {
            at,
            response,
            sections,
            history: output.rows,
            history_removed: removed.history,
            dedup_entries: removed.new_dedup_entries,
            dedup_entries_removed: removed.dedup_entries,
            records: output.records,
            records_removed: removed.records,
            sends_expired: removed.sends,
            memberships: output.memberships,
            approvals,
            queue,
            addresses,
            sets,
            timers,
            outbox: output.outbox,
            with_attachments: output.with_attachments,
            suppressed: output.suppressed,
            requests,
            counted: output.counted,
            wake_violations,
            too_expensive,
            work,
        }
    }
}

/// The parts of a decision other than the new state and its rows.
struct DecisionParts {
    response: CommandResponse,
    finished: FinishOutput,
    at: Timestamp,
    work: u64,
}

/// A decision that changes nothing.
fn empty_decision(at: Timestamp, response: CommandResponse, work: u64) -> Decision {
    Decision {
        at,
        response,
        sections: SectionSet::default(),
        history: Vec::new(),
        history_removed: 0..0,
        dedup_entries: Vec::new(),
        dedup_entries_removed: Vec::new(),
        records: Vec::new(),
        records_removed: 0..0,
        sends_expired: Vec::new(),
        memberships: Vec::new(),
        approvals: Vec::new(),
        queue: None,
        addresses: Vec::new(),
        sets: Vec::new(),
        timers: Vec::new(),
        outbox: Vec::new(),
        with_attachments: Vec::new(),
        suppressed: Vec::new(),
        requests: Vec::new(),
        counted: Vec::new(),
        wake_violations: Vec::new(),
        too_expensive: Vec::new(),
        work,
    }
}

fn abort_response(abort: AbortReason) -> CommandResponse {
    match abort {
        AbortReason::Rejected(rejection) => CommandResponse::Ingest(IngestVerdict::Rejected(rejection)),
        AbortReason::Duplicate(warning) => CommandResponse::Ingest(IngestVerdict::Duplicate(warning)),
        AbortReason::Refused(why) => CommandResponse::Refused(why),
        AbortReason::Unknown => CommandResponse::Unknown,
        AbortReason::NoChange => CommandResponse::Done,
        AbortReason::Unfinished => CommandResponse::Unfinished,
        AbortReason::Parked => CommandResponse::Parked,
        AbortReason::EventsNeeded => CommandResponse::EventsNeeded,
        AbortReason::Respond(response) => response,
    }
}

#[cfg(test)]
mod tests;

//! A customer in memory.

pub(crate) mod empty_sections;
pub(crate) mod erasure;
mod explain;
pub(crate) mod facts;
pub(crate) mod feed;
pub(crate) mod forecast;
mod interactions;
pub(crate) mod prospect;
pub(crate) mod sample;
pub(crate) mod segment_query;
mod signals;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::Range;
use std::sync::Arc;

use baton_governance::Provenance;
use baton_model::decision::DecisionCause;
use baton_model::format::DataFormat;
use baton_model::history::{EventHistory, HistorySource as _};
use baton_model::ids::DefinitionsVersion;
use baton_model::reason::ReasonCode;
use baton_model::text_id::CustomerId;
use baton_rules::{RuleState, StoredRules};
use jiff::Timestamp;

use self::erasure::Absence;
use crate::event_log::EventLog;
use crate::phases::finish::{Finished, finish};
use crate::phases::pass::touched::Touched;
use crate::phases::wake_sources;
use crate::state::State;
use crate::step_messages::StepMessages;
use crate::turn::{GivenUp, Output, Turn};
use crate::{
    AddressChange, Answer, Command, Decision, Environment, EventAtRest, Handover, IngestAnswer, Input, MissingEvent,
    Parked, SectionSet, Sections, Seen, Settings, StateRows, Stored, WakeViolation, catch_up, commands, merge,
};

/// A customer of whom hardly anything is known, with its actor. `cargo bench -p benches --bench memory` measures this and what
/// follows.
const EMPTY_BYTES: usize = 3_800;

/// A live enrolment with its timers.
const ENROLMENT_BYTES: usize = 2_200;

/// A send that is not over.
const SEND_BYTES: usize = 300;

/// One customer.
#[derive(Debug, Clone)]
pub struct Customer {
    id: CustomerId,
    state: State,
    log: EventLog,
    /// Set from an erasure until the customer returns. The state is empty in that time.
    absence: Option<Box<Absence>>,
    /// What storage has written of the state.
    pub state_rows: StateRows,
}

impl Customer {
    /// A customer nothing is known of.
    pub fn new(id: CustomerId) -> Self {
        Self { id, state: State::default(), log: EventLog::default(), absence: None, state_rows: StateRows::None }
    }

    /// A customer as stored.
    pub fn restore(id: CustomerId, stored: Stored) -> Self {
        let rules = RuleState::restore(stored.rules, stored.sections.head.first_input);
        let log = EventLog::of_rows(stored.on_disk, stored.events, stored.seen, rules);
        Self { id, log, state: State::of_sections(stored.sections), absence: None, state_rows: StateRows::None }
    }

    /// Who it is.
    pub fn id(&self) -> &CustomerId {
        &self.id
    }

    /// The events that are kept; none, while some of them are only on disk.
    pub fn history(&self) -> &EventHistory {
        self.log.events()
    }

    /// The events among the inputs of those numbers, without their rows: what [`Customer::restore`] needs of each as long as no
    /// decision looks at it.
    pub fn events_at_rest(&self, inputs: Range<u64>) -> impl Iterator<Item = EventAtRest> {
        self.log.at_rest(inputs)
    }

    /// The message ids that are kept of events that were removed.
    pub fn seen(&self) -> impl Iterator<Item = &Seen> {
        self.log.seen.iter()
    }

    /// The numbers of the inputs among which all events are that are only on disk; empty if there are none.
    pub fn events_on_disk(&self) -> Range<u64> {
        self.log.on_disk()
    }

    /// Takes the events that are only on disk into memory: those of [`Customer::events_on_disk`], each with its row.
    ///
    /// # Errors
    ///
    /// If one of them is missing. Then the customer can decide no more than before.
    pub fn take_events(&mut self, events: Vec<EventAtRest>) -> Result<(), MissingEvent> {
        self.log.take_rows(events)
    }

    /// Evicts older events from memory as long as no decision looks back. Only for when all that was decided is on disk.
    pub fn evict_older_events(&mut self) {
        self.log.evict_older();
    }

    /// The incremental state of rules, for encoding.
    pub fn rule_state(&self) -> StoredRules {
        self.log.rules.stored()
    }

    /// The state, by section, for encoding and for reading.
    pub fn sections(&self) -> Sections<'_> {
        self.state.sections()
    }

    /// Whether failed decisions have parked the customer while documents of that version are the current ones: then every
    /// command but [`Command::Resume`] is answered [`Answer::Parked`].
    pub fn parked(&self, version: DefinitionsVersion) -> Option<&Parked> {
        self.state.failures.parked_under(version)
    }

    /// Whether the customer was merged into another. Scans of all customers skip aliases.
    pub fn is_alias(&self) -> bool {
        self.state.identity.seal.is_some()
    }

    /// Whether an enrolment or a resent message holds a sensitive value.
    pub fn has_sensitive_values(&self) -> bool {
        let resent = self.state.ledger.resends().values().filter_map(|resend| Some(&resend.carried.as_ref()?.event));
        let mut events = self.state.enrolments.live.values().map(|enrolment| &enrolment.event).chain(resent);
        events.any(|event| !Provenance::of(event).sensitive.0.is_empty())
    }

    /// What a primary would get if this customer were sealed at that instant.
    pub fn handover(&self, at: Timestamp) -> Handover {
        merge::seal::handover(&self.state, at)
    }

    /// Why this customer cannot absorb a secondary with that state.
    pub fn merge_refusal(&self, secondary: &CustomerId, state: &Handover, settings: &Settings) -> Option<ReasonCode> {
        merge::claim::refusal(&self.id, &self.state.identity, secondary, &state.aliases, settings)
    }

    /// What the customer takes in memory, roughly, in bytes.
    pub fn memory(&self) -> usize {
        let sends = self.state.ledger.sends();
        let enrolments = self.state.enrolments.live.len();
        let sends = sends.pending().len() * SEND_BYTES + sends.ended().heap_bytes();
        EMPTY_BYTES + self.log.memory() + self.state_rows.memory() + enrolments * ENROLMENT_BYTES + sends
    }

    /// The live enrolments that nothing would ever wake; none, unless there is a fault in Baton. Each decision looks by
    /// itself; this is for whoever walks over all customers.
    pub fn wake_violations(&mut self, environment: &Environment<'_>) -> Vec<WakeViolation> {
        wake_sources::violations(&self.turn(environment))
    }

    /// Decides about one command. Total: a refusal is part of the decision. All or nothing: a decision that changes no section
    /// has changed nothing.
    pub fn apply(&mut self, command: Command, environment: &Environment<'_>) -> Decision {
        self.decide(command, environment, false)
    }

    /// The same for a caller that must not block for long: it may answer [`Answer::Unfinished`].
    pub fn apply_in_slices(&mut self, command: Command, environment: &Environment<'_>) -> Decision {
        self.decide(command, environment, true)
    }

    fn decide(&mut self, command: Command, environment: &Environment<'_>, is_sliced: bool) -> Decision {
        if matches!(command, Command::Load) {
            return nothing(environment.at, Answer::Done, 0);
        }
        if let Some(decision) = self.decide_erasure(&command, environment) {
            return decision;
        }
        let kept = self.absence.as_deref().map(|absence| absence.kept().clone());
        let is_catch_up = matches!(command, Command::CatchUp { .. });
        let (command, at) = catch_up::resolve(self, command, environment);
        let is_last_step = matches!(command, Command::CatchUp { .. });
        let then = is_catch_up.then(|| catch_up::settings_at(environment.settings, at.max(self.state.head.at)));
        let environment = &Environment { at, settings: then.as_ref().unwrap_or(environment.settings), ..*environment };
        let first_new = self.state.head.next_input;
        let mut turn = self.turn(environment);
        turn.is_catch_up = is_catch_up;
        if is_sliced {
            turn.log.rules.slice();
        }
        let decided = commands::run(&mut turn, command, kept).and_then(|answer| Ok((answer, finish(&mut turn)?)));
        let decided = if turn.log.rules.is_unfinished() { Err(GivenUp::Unfinished) } else { decided };
        let decided = if turn.log.take_missed() { Err(GivenUp::EventsNeeded) } else { decided };
        match decided {
            Ok((answer, finished)) => {
                let Turn { state, output, budget, at, .. } = turn;
                let work = budget.spent();
                let format = environment.settings.format;
                if self.only_looked(&state, &output, &finished) {
                    // The next decision should not have to read the history again.
                    let sections = self.log.save_rules((&self.state.head, &self.state.head), false, format);
                    return Decision { sections, ..nothing(at, answer, work) };
                }
                self.take(state, output, Written { answer, finished, at, work, format })
            }
            Err(given_up) => {
                let at = turn.at;
                let work = turn.budget.spent();
                self.log.take_back(first_new);
                // A catch-up ends even if its last step changes nothing.
                let given_up =
                    if is_last_step && matches!(given_up, GivenUp::Nothing) { GivenUp::Unknown } else { given_up };
                nothing(at, answer(given_up), work)
            }
        }
    }

    fn turn<'a>(&'a mut self, environment: &'a Environment<'a>) -> Turn<'a> {
        let at = baton_model::time::to_millis(environment.at).max(self.state.head.at);
        let current = Arc::clone(environment.library.current());
        let state = self.state_at(at, environment.settings.format);
        let pinned = state.enrolments.live.values();
        let pinned = pinned.filter_map(|it| Some((&*environment.library.version(it.version)?.selectors, &it.journey)));
        let is_short = self.log.is_short();
        self.log.rules.begin(&current.selectors, pinned, is_short);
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
            is_claiming: false,
            is_catch_up: false,
            new_segments: BTreeSet::new(),
            touched: Touched::at_first(self.state.enrolments.is_behind, environment.settings.asks_everybody),
            inner: VecDeque::new(),
            provenances: Vec::new(),
            steps_taken: BTreeMap::new(),
            intents: Vec::new(),
            no_send: BTreeMap::new(),
            output: Output::default(),
        }
    }

    /// The state in which a decision begins.
    ///
    /// Traits that were stored without a time count as stated at the customer's newest decision before the first one that stores it.
    fn state_at(&mut self, at: Timestamp, format: DataFormat) -> State {
        let mut state = self.state.clone();
        if state.profile.lacks_trait_times() {
            Arc::make_mut(&mut state.profile).backfill_trait_times(state.head.at);
            if format < DataFormat::STATED_TIMES {
                // Its row has no place for that, so there is nothing to write.
                self.state.profile = Arc::clone(&state.profile);
            }
        }
        state.head.at = at;
        state
    }

    /// Whether new documents were looked at, and are nothing to this customer. The next decision looks at them again, and keeps them.
    fn only_looked(&self, state: &State, output: &Output, finished: &Finished) -> bool {
        let looked = matches!(output.rows.as_slice(), [row] if matches!(row.input, Input::Adopted(_)));
        // Without a record nothing in the profile has changed but that it says when.
        let kept = SectionSet::HEAD.with(SectionSet::MARKS).with(SectionSet::PROFILE);
        looked
            && output.records.is_empty()
            && output.outbox.is_empty()
            && finished.timers.is_empty()
            && state.changed_since(&self.state).without(kept).is_empty()
    }

    /// Takes on the new state.
    fn take(&mut self, mut state: State, output: Output, written: Written) -> Decision {
        let Written { answer, finished, at, work, format } = written;
        let is_silent = format >= DataFormat::ERASURES && !output.rows.iter().any(|row| row.input.is_activity());
        let last_active = Some(self.state.head.last_active()).filter(|then| Timestamp::MIN < *then && *then < at);
        state.head.silent_since = last_active.filter(|_| is_silent);
        let Finished { removed, timers, wake_violations, too_expensive } = finished;
        if !removed.history.is_empty() {
            self.log.rules.remove_before(state.head.first_input);
            self.log.remove_before(state.head.first_input);
        }
        let rules = self.log.save_rules((&self.state.head, &state.head), removed.forgets, format);
        let sections = state.changed_since(&self.state).with(rules);
        let approvals = state.enrolments.approvals_since(&self.state.enrolments);
        let queue = state.enrolments.queue_change_since(&self.state.enrolments);
        let addresses = if sections.contains(SectionSet::PROFILE) {
            AddressChange::between(&self.state.profile, &state.profile)
        } else {
            Vec::new()
        };
        let requests = merge::claim::requests(&self.id, &self.state.identity, &state.identity);
        self.state = state;
        self.absence = None;
        self.log.seen.forget(removed.seen.len());
        for seen in &removed.outliving {
            self.log.seen.insert(seen.clone());
        }
        Decision {
            at,
            answer,
            sections,
            history: output.rows,
            history_removed: removed.history,
            seen: removed.outliving,
            seen_removed: removed.seen,
            records: output.records,
            records_removed: removed.records,
            sends_expired: removed.sends,
            memberships: output.memberships,
            approvals,
            queue,
            addresses,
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

/// What belongs to a decision beside the state and its rows.
struct Written {
    answer: Answer,
    finished: Finished,
    at: Timestamp,
    work: u64,
    format: DataFormat,
}

/// A decision that changes nothing.
fn nothing(at: Timestamp, answer: Answer, work: u64) -> Decision {
    Decision {
        at,
        answer,
        sections: SectionSet::default(),
        history: Vec::new(),
        history_removed: 0..0,
        seen: Vec::new(),
        seen_removed: Vec::new(),
        records: Vec::new(),
        records_removed: 0..0,
        sends_expired: Vec::new(),
        memberships: Vec::new(),
        approvals: Vec::new(),
        queue: None,
        addresses: Vec::new(),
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

fn answer(given_up: GivenUp) -> Answer {
    match given_up {
        GivenUp::Rejected(rejection) => Answer::Ingest(IngestAnswer::Rejected(rejection)),
        GivenUp::Repeat => Answer::Ingest(IngestAnswer::Duplicate),
        GivenUp::Refused(why) => Answer::Refused(why),
        GivenUp::Unknown => Answer::Unknown,
        GivenUp::Nothing => Answer::Done,
        GivenUp::Unfinished => Answer::Unfinished,
        GivenUp::Parked => Answer::Parked,
        GivenUp::EventsNeeded => Answer::EventsNeeded,
        GivenUp::Answered(answer) => answer,
    }
}

#[cfg(test)]
mod tests;

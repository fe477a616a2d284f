//! A recorded life, lived again: the same inputs at the same instants, with nobody to send anything.
//!
//! Under the documents of then, the decisions are those of then. Under others, timers that did not fire then fire when they are
//! due, a message that was not sent then is taken by its provider at once, and no provider answers about one that is kept back now.

mod carried;
mod lineage;
mod permit;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use baton_governance::{Asked, AttemptOutcome, OutboxChange};
use baton_journey::definitions::Definitions;
use baton_journey::library::Library;
use baton_model::decision::DecisionRecord;
use baton_model::event::Event;
use baton_model::history::{InputNumber, StoredEvent};
use baton_model::identity::{MergeMode, MergeSettings};
use baton_model::ids::{ClusterId, DefinitionsVersion, Epoch, SendId};
use baton_model::text_id::CustomerId;
use baton_model::value::Fields;
use jiff::Timestamp;

use crate::commands::ingest::{self, Placed};
use crate::merge::claim;
use crate::{
    Answer, Command, Customer, Environment, Handover, HistoryRow, Input, MergeCause, MergeStep, PermitAnswer, Settings,
    TimerKey,
};

pub use carried::carried;
pub use permit::{PermitThen, permit_then};

/// The most decisions of one life: some seconds of work.
const DECISIONS_MAX: usize = 100_000;

/// A life in which more happens than can be gone through again.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error(
    "the replay needs more than {DECISIONS_MAX} decisions, or one decision takes too long: use an earlier `until`, or \
     fewer events"
)]
pub struct TooMuch;

/// What happened to a customer.
#[derive(Debug, Clone)]
pub struct Recorded {
    /// Whom.
    pub customer: CustomerId,
    /// The inputs, in order, from the first one on.
    pub inputs: Vec<HistoryRow>,
}

impl Recorded {
    /// A life in which those events happen, each at its timestamp.
    pub fn of_events(customer: CustomerId, mut events: Vec<Event>) -> Self {
        events.sort_by_key(|event| event.timestamp);
        let inputs = (1..).map(InputNumber).zip(events).map(|(number, mut event)| {
            let at = baton_model::time::to_millis(event.timestamp.unwrap_or(Timestamp::MIN));
            let traits = std::mem::take(&mut event.traits);
            let placed = Placed { occurred_at: at, from_the_future: false, historical: event.historical };
            let event = Arc::new(ingest::stored(event, placed, number, at));
            let input = Input::Event { event, traits, from_the_future: false };
            HistoryRow { number, at, version: DefinitionsVersion(0), input }
        });
        Self { customer, inputs: inputs.collect() }
    }
}

/// Under which documents to decide.
#[derive(Debug, Clone)]
pub enum Documents {
    /// Under those of then, which are in here.
    OfThen(Arc<Library>),
    /// Under these, from the beginning.
    Instead(Arc<Definitions>),
}

/// What is decided when all of that happens again, in order, until `until`. It includes the refusals that are not stored.
pub fn replay(
    recorded: Recorded,
    documents: Documents,
    cluster: ClusterId,
    settings: &Settings,
    until: Timestamp,
) -> Result<Vec<DecisionRecord>, TooMuch> {
    let Recorded { customer, mut inputs } = recorded;
    inputs.retain(|input| input.at <= until);
    let then = Then::of(&inputs);
    let mut replay = Replay::begin(Customer::new(customer), then, documents, cluster, settings);
    for input in inputs {
        replay.let_pass(input.at)?;
        replay.happen(input)?;
    }
    replay.let_pass(until)?;
    Ok(replay.records)
}

/// What others than the customer did then.
#[derive(Default)]
struct Then {
    /// The timers that fired.
    fired: BTreeSet<(TimerKey, Timestamp)>,
    /// When a sender last worked on each message.
    attempted: BTreeMap<SendId, Timestamp>,
    /// The activations of the shard, by when they were first seen.
    epochs: Vec<(Timestamp, Epoch)>,
    /// The merges that events began, by their time and visitor.
    claims: BTreeSet<(Timestamp, CustomerId)>,
}

impl Then {
    fn of(inputs: &[HistoryRow]) -> Self {
        let mut then = Self::default();
        for HistoryRow { at, input, .. } in inputs {
            match input {
                Input::Timer { timer, due } => drop(then.fired.insert((*timer, *due))),
                Input::Permit { send, epoch } => {
                    then.attempted.insert(*send, *at);
                    then.epochs.push((*at, *epoch));
                }
                Input::Outcome { send, .. } | Input::OutcomeNoted { send, .. } | Input::Attempted { send, .. } => {
                    then.attempted.insert(*send, *at);
                }
                Input::Merge(step) => {
                    if let MergeStep::Claim { secondary, cause: MergeCause::Event { .. } } = &**step {
                        then.claims.insert((*at, secondary.clone()));
                    }
                }
                _ => {}
            }
        }
        then
    }

    /// The activation at that instant: as seen by the next sender.
    fn epoch(&self, at: Timestamp) -> Option<Epoch> {
        self.epochs.iter().find(|(seen, _)| *seen >= at).or(self.epochs.last()).map(|(_, epoch)| *epoch)
    }
}

struct Replay {
    customer: Customer,
    library: Library,
    versions: Option<Arc<Library>>,
    cluster: ClusterId,
    epoch: Epoch,
    settings: Settings,
    at: Timestamp,
    then: Then,
    /// Messages that wait for a sender who did not work on them then.
    released: BTreeSet<SendId>,
    /// Messages that a sender was allowed to attempt in this life.
    permitted: BTreeSet<SendId>,
    /// The events of the piece that is absorbed next.
    absorbed: Vec<(Arc<StoredEvent>, Fields)>,
    records: Vec<DecisionRecord>,
    /// How many decisions may still be made.
    left: usize,
}

impl Replay {
    /// Before the first input.
    fn begin(customer: Customer, then: Then, documents: Documents, cluster: ClusterId, settings: &Settings) -> Self {
        let mut library = Library::new();
        let versions = match documents {
            Documents::OfThen(versions) => Some(versions),
            Documents::Instead(definitions) => {
                library.insert(definitions);
                None
            }
        };
        Self {
            customer,
            library,
            versions,
            cluster,
            epoch: Epoch(0),
            // The inputs say which merges there were.
            settings: Settings { merge: MergeSettings::default(), ..settings.clone() },
            absorbed: Vec::new(),
            at: Timestamp::MIN,
            then,
            released: BTreeSet::new(),
            permitted: BTreeSet::new(),
            records: Vec::new(),
            left: DECISIONS_MAX,
        }
    }

    /// Lets one input happen again, and gives its answer.
    fn happen(&mut self, row: HistoryRow) -> Result<Answer, TooMuch> {
        let HistoryRow { at, version, input, .. } = row;
        self.at = at;
        if let Some(known) = self.versions.as_ref().and_then(|versions| versions.version(version)) {
            self.library.insert(Arc::clone(known));
        }
        let command = match input {
            Input::Event { event, traits, .. } => self.ingest(event_of(&event, traits)),
            Input::Timer { .. } => Command::Wake,
            Input::Permit { send, epoch } => {
                self.epoch = epoch;
                Command::Permit { send, epoch }
            }
            Input::Outcome { send, outcome } => self.ended(send, outcome, Asked::default(), false),
            Input::OutcomeNoted { send, outcome } => self.ended(send, outcome, Asked::default(), true),
            Input::Attempted { send, outcome, asked, only_noted } => self.ended(send, outcome, asked, only_noted),
            Input::Report { send, status, reported_at, detail } => {
                // Under the documents of then it was taken, whatever the message was. Under others it may never have been sent.
                Command::Report { send, status, at: reported_at, detail, attempted: self.versions.is_some() }
            }
            Input::Resent { send, again, carried, by, reason } => {
                Command::Resend { send, again, carried: Some(carried), by, reason }
            }
            Input::JourneyEnded { journey, key, by, reason } => Command::EndJourney { journey, key, by, reason },
            Input::Redelivered { send, retry, by } => Command::Redeliver { send, retry, by },
            Input::Approved { enrolment, approved, by, reason, choice } => {
                Command::Approve { enrolment, approved, by, reason, choice }
            }
            Input::Paused(pause) => Command::Pause(pause),
            Input::Resumed { by, reason } => Command::Resume { by, reason },
            Input::Unheld => Command::Unhold,
            // Under other documents the message was sent when it was released.
            Input::Overdue { .. } if self.versions.is_none() => return Ok(Answer::Done),
            Input::Overdue { send, drop } => Command::Overdue { send, drop },
            Input::Returned(kept) => {
                self.customer.allow_with(kept);
                return Ok(Answer::Done);
            }
            Input::Absorbed { event, traits } => {
                self.absorbed.push((event, traits));
                return Ok(Answer::Done);
            }
            Input::Merge(step) => self.merge(MergeStep::clone(&step)),
            Input::Adopted(_) => Command::Adopt,
            // Under other documents it need not fail.
            Input::SetAside { event, dead_letter } if self.versions.is_some() => {
                let failed = event.map(|event| Command::Ingest(Box::new(event_of(&event, Fields::new()))));
                Command::SetAside { failed: Box::new(failed.unwrap_or(Command::Wake)), dead_letter }
            }
            // It follows from the input before it.
            Input::Emitted { .. } | Input::SetAside { .. } => return Ok(Answer::Done),
        };
        let answer = match command {
            Command::Settle { send, .. } if self.is_kept_back(send) => Answer::Done,
            Command::Permit { send, .. } => {
                let answer = self.decide(command)?;
                if matches!(answer, Answer::Permit(PermitAnswer::Given(_))) {
                    self.permitted.insert(send);
                }
                answer
            }
            _ => self.decide(command)?,
        };
        self.send()?;
        Ok(answer)
    }

    /// An event begins a merge only if it did so originally. It must begin it itself, because its messages wait for that merge.
    fn ingest(&mut self, event: Event) -> Command {
        let has_claimed = claim::named_by(&event).is_some_and(|visitor| self.then.claims.contains(&(self.at, visitor)));
        self.settings.merge.mode = if has_claimed { MergeMode::On } else { MergeMode::Off };
        Command::Ingest(Box::new(event))
    }

    /// A step of a merge happens again. Under other documents, the journeys of the secondary do not exist.
    fn merge(&mut self, mut step: MergeStep) -> Command {
        if let MergeStep::Absorb(piece) = &mut step {
            piece.events = std::mem::take(&mut self.absorbed);
            if let Some(state) = piece.state.as_mut().filter(|_| self.versions.is_none()) {
                let profile = state.profile.clone();
                let aliases = state.aliases.clone();
                *state = Arc::new(Handover { profile, aliases, ..Handover::default() });
            }
        }
        Command::Merge(Box::new(step))
    }

    /// Whether other documents have kept the message from the sender who had it then.
    fn is_kept_back(&self, send: SendId) -> bool {
        self.versions.is_none() && !self.released.contains(&send) && !self.permitted.contains(&send)
    }

    /// An attempt ends again. Where then nobody could decide about it, somebody may under other documents.
    fn ended(&self, send: SendId, outcome: AttemptOutcome, asked: Asked, only_noted: bool) -> Command {
        if only_noted && self.versions.is_some() {
            Command::NoteOutcome { send, attempt: None, outcome, asked }
        } else {
            Command::Settle { send, attempt: None, outcome, asked }
        }
    }

    /// Lets what did not happen then happen on the way to `until`. Under the documents of then, that is nothing.
    fn let_pass(&mut self, until: Timestamp) -> Result<(), TooMuch> {
        while self.versions.is_none() {
            let armed = self.customer.sections().timers.armed.iter();
            let new = armed.filter(|(timer, due)| **due <= until && !self.then.fired.contains(&(**timer, **due)));
            let Some(due) = new.map(|(_, due)| *due).min() else { break };
            self.at = self.at.max(due);
            self.decide(Command::Wake)?;
            self.send()?;
        }
        Ok(())
    }

    /// Sends what nobody sent then.
    fn send(&mut self) -> Result<(), TooMuch> {
        loop {
            let at = self.at;
            let attempted = &self.then.attempted;
            let alone = |send: &&SendId| attempted.get(*send).is_none_or(|last| *last < at);
            let Some(send) = self.released.iter().find(alone).copied() else { return Ok(()) };
            self.released.remove(&send);
            let answer = self.decide(Command::Permit { send, epoch: self.epoch })?;
            if matches!(answer, Answer::Permit(PermitAnswer::Given(_))) {
                let outcome = AttemptOutcome::Accepted;
                let asked = Asked::default();
                self.decide(Command::Settle { send, attempt: None, outcome, asked })?;
            }
        }
    }

    fn decide(&mut self, command: Command) -> Result<Answer, TooMuch> {
        self.left = self.left.checked_sub(1).ok_or(TooMuch)?;
        self.epoch = self.then.epoch(self.at).unwrap_or(self.epoch);
        let environment = Environment {
            library: &self.library,
            cluster: self.cluster,
            epoch: self.epoch,
            settings: &self.settings,
            at: self.at,
        };
        let decision = self.customer.apply(command, &environment);
        if self.versions.is_none() {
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
        Ok(decision.answer)
    }
}

/// The event as it would have to come to be taken as it was.
fn event_of(event: &StoredEvent, traits: Fields) -> Event {
    Event {
        message_id: event.message_id.clone(),
        former_message_id: None,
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

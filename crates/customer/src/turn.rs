//! A *turn* is a decision in progress: a draft of the customer's next state, and the rows to write. An aborted turn is
//! dropped, and leaves the state unchanged.
//!
//! One turn can handle several *inputs*, such as due timers and then an event. Each becomes a row of the history. The
//! *documents* are the published journeys, segments and policies, which are compiled into `Definitions`.

pub(crate) mod evaluate;
pub(crate) mod governance;
pub(crate) mod record;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use baton_governance::{OutboxChange, Provenance, SendIntent};
use baton_journey::definitions::Definitions;
use baton_journey::journey::{EventPattern, Journey, OnDuplicateKey};
use baton_model::decision::DecisionCause;
use baton_model::event::EventWarning;
use baton_model::format::DataFormat;
use baton_model::history::{InputNumber, StoredEvent};
use baton_model::ids::{EnrolmentId, SendId};
use baton_model::reason::Reason;
use baton_model::text_id::{CustomerId, EventName, SegmentId};
use baton_rules::DecisionBudget;
use jiff::Timestamp;

use crate::event_log::EventLog;
use crate::failures::DecisionFailures;
use crate::phases::pass::InternalInput;
use crate::phases::pass::changed_facts::ChangedFacts;
use crate::state::CustomerState;
use crate::step_messages::StepMessages;
use crate::{
    DecisionEnvironment, DeliveryPermit, Enrolment, EventRejection, HistoryInput, HistoryRow, SegmentMemberChange,
};

/// A decision in progress.
pub(crate) struct Turn<'a> {
    /// The customer's id.
    pub id: &'a CustomerId,
    /// The documents and settings.
    pub environment: &'a DecisionEnvironment<'a>,
    /// The time of the decision, used for records and for decisions about messages.
    pub at: Timestamp,
    /// The time that waits and timers see. It starts at the previous decision, advances to each due timer, and ends at
    /// `at`. Late timers therefore take effect in the order in which they were due.
    pub due: Timestamp,
    /// The message steps of all versions.
    pub messages: StepMessages<'a>,
    /// The newest documents.
    pub current: Arc<Definitions>,
    /// The customer's next state.
    pub state: CustomerState,
    /// The events. Those added in this turn are removed again if it is aborted.
    pub log: &'a mut EventLog,
    /// Limits the work of rules, and tracks those that were too expensive to evaluate.
    pub budget: DecisionBudget,
    /// The current input.
    pub input: InputNumber,
    /// The current input, as decision records describe it.
    pub cause: DecisionCause,
    /// Whether this turn has moved the customer to new documents.
    pub adopted: bool,
    /// While past events are applied again after a new alias: the documents under which they were first applied.
    pub renamed_since: Option<Arc<Definitions>>,
    /// The segments that those documents add or change. They are evaluated as of `at`, not `due`.
    pub new_segments: BTreeSet<SegmentId>,
    /// The current event begins a merge.
    pub starts_merge: bool,
    /// This is a step of a catch-up after a restore.
    pub is_catch_up: bool,
    /// The facts that have changed since rules were last evaluated.
    pub changed_facts: ChangedFacts,
    /// Segment changes and emitted events, queued behind the current input.
    pub internal_inputs: VecDeque<InternalInput>,
    /// The addresses and trust of this decision's events, where they differ from the default.
    pub provenances: Vec<(InputNumber, Provenance)>,
    /// Steps that each enrolment took in this decision.
    pub steps_taken: BTreeMap<EnrolmentId, u32>,
    /// The messages that steps have requested, and that are not yet decided.
    pub intents: Vec<SendIntent>,
    /// Why message steps in this decision created no send.
    pub no_send_reasons: BTreeMap<EnrolmentId, Reason>,
    /// The rows to write.
    pub output: TurnOutput,
}

/// The rows and statistics that a turn produces, besides the new state.
#[derive(Debug, Default)]
pub(crate) struct TurnOutput {
    /// Whether provisional customers with the same address must learn of this decision.
    pub links_subscribers: bool,
    /// Whether an entry has found the queue of enrolments full.
    pub has_overfilled_queue: bool,
    pub rows: Vec<HistoryRow>,
    pub records: Vec<baton_model::decision::DecisionRecord>,
    pub memberships: Vec<SegmentMemberChange>,
    pub outbox: Vec<OutboxChange>,
    pub with_attachments: Vec<SendId>,
    pub suppressed: Vec<DeliveryPermit>,
    pub counted: Vec<baton_stats::CounterDelta>,
}

/// Why a turn is aborted, leaving the customer unchanged.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum AbortReason {
    /// The event is rejected.
    Rejected(EventRejection),
    /// The event was accepted earlier. It has a warning if it differs from the original.
    Duplicate(Option<EventWarning>),
    /// The command is invalid in the current state, for this reason.
    Refused(String),
    /// The command refers to something that the customer does not have.
    Unknown,
    /// There is nothing to do.
    NoChange,
    /// Building the state of new rules needs another slice of work.
    Unfinished,
    /// Repeated failures have suspended the customer's decisions.
    Parked,
    /// The decision needs events that are only on disk.
    EventsNeeded,
    /// The command needs only this response.
    Respond(crate::CommandResponse),
}

impl Turn<'_> {
    /// Adds the next input to the history. Later decision records refer to it, until another input is opened.
    pub fn open_input(&mut self, cause: DecisionCause, input: HistoryInput) {
        let number = self.state.head.next_input;
        self.state.head.next_input = InputNumber(number.0 + 1);
        self.input = number;
        self.cause = cause;
        let format = Some(self.environment.settings.format);
        let row = HistoryRow { number, at: self.at, version: self.current.version, format, input };
        DecisionFailures::observe_input(&mut self.state.failures, &row);
        self.output.rows.push(row);
    }

    /// Whether the decision follows the rules that came with a data format.
    pub fn supports(&self, feature: DataFormat) -> bool {
        self.environment.settings.format >= feature
    }

    /// Returns [`Journey::on_duplicate_key`] in the cluster's data format.
    pub fn on_duplicate_key(&self, journey: &Journey) -> OnDuplicateKey {
        journey.on_duplicate_key(self.environment.settings.format)
    }

    /// Returns [`Journey::runs_for_each_event`] in the cluster's data format.
    pub fn runs_for_each_event(&self, journey: &Journey) -> bool {
        journey.runs_for_each_event(self.environment.settings.format)
    }

    /// Whether an event has the name that a pattern looks for, or an alias of it.
    #[inline]
    pub fn is_named_by(&self, event: &StoredEvent, pattern: &EventPattern) -> bool {
        self.has_name(event, &pattern.event)
    }

    /// Whether an event has this name or an alias of it. An event that is applied again has only its new names.
    #[inline]
    pub fn has_name(&self, event: &StoredEvent, name: &EventName) -> bool {
        let is_same = |set: &Arc<Definitions>| set.taxonomy.aliases.are_same(name, &event.name);
        is_same(&self.current) && !self.renamed_since.as_ref().is_some_and(is_same)
    }

    /// Returns the journey in the enrolment's version, or `None` if that is no longer available.
    pub fn journey_of(&self, enrolment: &Enrolment) -> Option<Arc<Journey>> {
        let version = self.environment.library.version(enrolment.version)?;
        version.journeys.get(&enrolment.journey).cloned()
    }

    /// A live enrolment.
    pub fn enrolment(&self, id: EnrolmentId) -> Option<&Enrolment> {
        self.state.enrolments.live.get(&id)
    }

    /// A live enrolment, to be changed.
    pub fn enrolment_mut(&mut self, id: EnrolmentId) -> Option<&mut Enrolment> {
        Arc::make_mut(&mut self.state.enrolments).live.get_mut(&id)
    }

    /// Whether failed decisions have parked the customer, which suspends their decisions.
    pub fn is_parked(&self) -> bool {
        self.state.failures.parked_under(self.current.version).is_some()
    }

    /// Whether the customer's pause or the journey's kill switch stops the enrolment from changing steps. The cluster's
    /// kill switch pauses only sends.
    pub fn is_paused(&self, enrolment: &Enrolment) -> bool {
        let settings = self.environment.settings;
        let journey = settings.journey_pauses.get(&enrolment.journey);
        let pauses = [self.state.profile.pause.as_ref(), journey];
        pauses.into_iter().flatten().any(|pause| pause.until.is_none_or(|until| self.due < until))
    }
}

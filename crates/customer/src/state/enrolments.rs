//! The runs of a customer through journeys: the live ones, and how many there were.

use std::collections::BTreeMap;

use baton_model::conversation::Conversation;
use baton_model::ids::{DefinitionsVersion, EnrolmentId, Run};
use baton_model::small_map::SmallMap;
use baton_model::text_id::{CorrelationKey, JourneyId};
use baton_model::value::EncodedFields;
use jiff::Timestamp;
use jiff::civil::DateTime;

use crate::{Analytics, ApprovalChange, Enrolment, Experiments, QueueChange, RunCounts, Waiting};

/// The enrolments section of a customer.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Enrolments {
    /// Live enrolments.
    pub live: SmallMap<EnrolmentId, Enrolment>,
    /// Entries so far; they outlive the exit.
    pub runs: RunCounts,
    /// The highest count of a pair that was forgotten; new pairs count from above it, so that no enrolment id comes twice.
    pub runs_floor: Run,
    /// The variants that were given on first exposure, kept from then on.
    pub exposures: BTreeMap<Exposure, String>,
    /// Ended enrolments whose goal can still be reached.
    pub open_goals: Vec<OpenGoal>,
    /// Who passed `throttle` steps: by what is counted together, when each place becomes free again.
    pub throttles: BTreeMap<String, Vec<Timestamp>>,
    /// When journeys let the customer in by themselves.
    pub invitations: BTreeMap<JourneyId, Timestamp>,
    /// Up to which date and time on the customer's clock each schedule has let them in. In another zone it goes on from there.
    pub served: BTreeMap<JourneyId, DateTime>,
    /// Facts have changed since rules were last looked at, because a bound was reached: all of them are with the next input.
    pub is_behind: bool,
    /// Where the customer is in experiments.
    pub experiments: Experiments,
    /// What statistics remember.
    pub analytics: Analytics,
    /// The conversation with support, which `escalate` steps open and wait for.
    pub conversation: Option<Box<Conversation>>,
}

/// What at most one live enrolment is allowed for.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct RunKey {
    /// The journey.
    pub journey: JourneyId,
    /// The correlation key; `None` where the journey has none.
    pub key: Option<CorrelationKey>,
}

/// The entries of one (journey, key).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Runs {
    /// The number of the last run.
    pub last: Run,
    /// When it began.
    pub last_entry: Timestamp,
}

/// What a variant was given to.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Exposure {
    /// The experiment.
    pub experiment: String,
    /// The unit, as text.
    pub unit: String,
}

/// A goal that an ended enrolment can still reach.
#[derive(Debug, Clone, PartialEq)]
pub struct OpenGoal {
    /// The enrolment.
    pub enrolment: EnrolmentId,
    /// Its journey.
    pub journey: JourneyId,
    /// Its version.
    pub version: DefinitionsVersion,
    /// Its key.
    pub key: Option<CorrelationKey>,
    /// The last instant that counts.
    pub until: Timestamp,
    /// Its last context, if the goal reads it.
    pub context: Option<EncodedFields>,
    /// When its entry event occurred, if that was before the window began.
    pub since: Option<Timestamp>,
    /// It stays open only for further orders and refunds.
    pub is_reached: bool,
}

impl Enrolments {
    /// The most live enrolments of a customer; a further entry is refused: `live_enrolments`.
    pub const LIVE_MAX: usize = 100;
    /// The most (journey, key) pairs whose runs are counted. Above it the pair with the oldest entry that has no live
    /// enrolment is forgotten: `reentry` no longer knows of it.
    pub const RUNS_MAX: usize = 2_000;
    /// The most exposures that are kept; further ones are computed each time, which gives the same variant for as long as the
    /// experiment's shares do not change.
    pub const EXPOSURES_MAX: usize = 1_000;
    /// The most goals of ended enrolments that are watched; the one that ends soonest leaves first.
    pub const OPEN_GOALS_MAX: usize = 100;
    /// The most keys of `throttle` steps that are counted; above it the one whose places are all free soonest is forgotten.
    pub const THROTTLES_MAX: usize = 500;

    /// The highest run number that any enrolment has had.
    pub(crate) fn highest_run(&self) -> Run {
        self.runs.iter().map(|(.., runs)| runs.last).fold(self.runs_floor, Ord::max)
    }

    /// How the conversation's row in the queue has changed since it was `before`.
    pub(crate) fn queue_change_since(&self, before: &Self) -> Option<Box<QueueChange>> {
        let [before, after] = [before, self].map(|state| state.conversation.as_deref().map(Conversation::queue_entry));
        (before != after).then(|| Box::new(QueueChange { before, after }))
    }

    /// Who began and who ceased to wait for a person since it was `before`.
    pub(crate) fn approvals_since(&self, before: &Self) -> Vec<ApprovalChange> {
        if std::ptr::eq(self, before) {
            return Vec::new();
        }
        let asks = |state: &Self, id| {
            let enrolment: Option<&Enrolment> = state.live.get(id);
            enrolment.is_some_and(|enrolment| matches!(enrolment.position.waiting, Waiting::Approval { .. }))
        };
        let ended = before.live.keys().filter(|id| asks(before, id) && !asks(self, id));
        let begun = self.live.keys().filter(|id| asks(self, id) && !asks(before, id));
        let change = |waits| move |id: &EnrolmentId| ApprovalChange { enrolment: *id, waits };
        ended.map(change(false)).chain(begun.map(change(true))).collect()
    }
}

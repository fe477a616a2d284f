//! A customer's state in journeys: live enrolments, counts of past entries (*runs*), schedules and experiments.

use std::collections::BTreeMap;
use std::sync::Arc;

use baton_model::conversation::Conversation;
use baton_model::ids::{DefinitionsVersion, EnrolmentId, Run};
use baton_model::small_map::SmallMap;
use baton_model::text_id::{CorrelationKey, JourneyId};
use baton_model::value::EncodedFields;
use baton_rules::ExpiredMatches;
use jiff::Timestamp;
use jiff::civil::DateTime;

use crate::{AnalyticsState, ApprovalChange, ConversationRowChange, Enrolment, ExperimentState, RunCounts, WaitState};

/// The enrolments section of a customer.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Enrolments {
    /// Live enrolments.
    pub live: SmallMap<EnrolmentId, Enrolment>,
    /// Entries so far; they outlive the exit.
    pub runs: RunCounts,
    /// The highest run number of any removed count. New counts start above it, so that no enrolment id is used twice.
    pub runs_floor: Run,
    /// The variants that were given on first exposure, kept from then on.
    pub exposures: BTreeMap<ExposureKey, String>,
    /// Ended enrolments whose goal can still be reached.
    pub open_goals: Vec<OpenGoal>,
    /// For each key of a `throttle` step, the times at which its recent passes stop counting.
    pub throttles: BTreeMap<String, Vec<Timestamp>>,
    /// The next entry into each journey that a timer triggers.
    pub scheduled_entries: BTreeMap<JourneyId, Timestamp>,
    /// The local time up to which each schedule has been handled. After a change of time zone, the schedule continues
    /// from there.
    pub served: BTreeMap<JourneyId, DateTime>,
    /// Whether the last decision left changed facts unhandled, for example at a limit. The next input then evaluates
    /// all rules.
    pub has_stale_rules: bool,
    /// The customer's arms in experiments.
    pub experiments: ExperimentState,
    /// State that only statistics read.
    pub analytics: AnalyticsState,
    /// The conversation with support, which `escalate` steps open and wait for.
    pub conversation: Option<Box<Conversation>>,
    /// What rules without a moving window still know about the events that the history has lost.
    pub expired_matches: Arc<ExpiredMatches>,
}

/// The key under which entries are counted. It normally has at most one live enrolment.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct RunKey {
    /// The journey.
    pub journey: JourneyId,
    /// The correlation key; `None` where the journey has none.
    pub key: Option<CorrelationKey>,
}

/// The latest entry for one journey and correlation key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LastRun {
    /// The number of the last run.
    pub last: Run,
    /// When it began.
    pub last_entry: Timestamp,
}

/// Identifies one unit in one A/B test.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct ExposureKey {
    /// The experiment.
    pub experiment: String,
    /// The value that the split hashes, such as the customer's id.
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
    /// The first instant that counts. Without it, the window has the length of the goal's `within`.
    pub since: Option<Timestamp>,
    /// Whether the goal was reached, and stays open only for further orders and earlier conversions.
    pub is_reached: bool,
}

impl Enrolments {
    /// The most (journey, key) pairs whose runs are counted. Above it the pair with the oldest entry that has no live
    /// enrolment is forgotten: `reentry` no longer knows of it.
    pub const RUNS_MAX: usize = 2_000;
    /// The most exposures that are kept; further ones are computed each time, which gives the same variant for as long
    /// as the experiment's shares do not change.
    pub const EXPOSURES_MAX: usize = 1_000;
    /// The most goals of ended enrolments that are watched. The one that ends soonest is evicted first.
    pub const OPEN_GOALS_MAX: usize = 1_000;
    /// The most keys of `throttle` steps. The key whose passes all expire soonest is evicted first.
    pub const THROTTLES_MAX: usize = 500;

    /// The highest run number that any enrolment has had.
    pub(crate) fn highest_run(&self) -> Run {
        self.runs.iter().map(|(.., runs)| runs.last).fold(self.runs_floor, Ord::max)
    }

    /// How the conversation's row in the queue has changed since it was `before`.
    pub(crate) fn queue_change_since(&self, before: &Self) -> Option<Box<ConversationRowChange>> {
        let [before, after] = [before, self].map(|state| state.conversation.as_deref().map(Conversation::queue_entry));
        (before != after).then(|| Box::new(ConversationRowChange { before, after }))
    }

    /// Returns the enrolments that have started or stopped waiting for an approval since `before`.
    pub(crate) fn approvals_since(&self, before: &Self) -> Vec<ApprovalChange> {
        if std::ptr::eq(self, before) {
            return Vec::new();
        }
        let awaits_approval = |state: &Self, id| {
            let enrolment: Option<&Enrolment> = state.live.get(id);
            enrolment.is_some_and(|enrolment| matches!(enrolment.position.waiting, WaitState::Approval { .. }))
        };
        let ended = before.live.keys().filter(|id| awaits_approval(before, id) && !awaits_approval(self, id));
        let begun = self.live.keys().filter(|id| awaits_approval(self, id) && !awaits_approval(before, id));
        let change = |waits| move |id: &EnrolmentId| ApprovalChange { enrolment: *id, is_waiting: waits };
        ended.map(change(false)).chain(begun.map(change(true))).collect()
    }
}

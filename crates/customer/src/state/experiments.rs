//! Where a customer is in experiments: on which side of a hold-out, and in which variants.

use std::collections::BTreeMap;

use baton_model::ids::{DefinitionsVersion, EnrolmentId};
use baton_model::text_id::{CorrelationKey, JourneyId};
use baton_model::value::Packed;
use baton_stats::Variant;
use jiff::Timestamp;

/// Nothing that is decided depends on this.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Experiments {
    /// Of journeys with a hold-out and a goal.
    pub trials: BTreeMap<JourneyId, Trial>,
    /// In the order in which they were given.
    pub assignments: Vec<Assignment>,
}

impl Experiments {
    /// The most assignments; those of the oldest enrolments that have ended leave first.
    pub const ASSIGNMENTS_MAX: usize = 200;

    /// The most bytes of the contexts of all trials. A further trial watches its goal without one.
    const CONTEXTS_WEIGHT_MAX: usize = 64 * 1024;

    pub(crate) fn has_room_for(&self, context: &Packed) -> bool {
        let weight = |trial: &Trial| {
            if let TrialGoal::Watched { context: Some(context), .. } = &trial.goal { context.weight() } else { 0 }
        };
        self.trials.values().map(weight).sum::<usize>() + context.weight() <= Self::CONTEXTS_WEIGHT_MAX
    }
}

/// The first time that nothing but the hold-out could keep a customer out of a journey. Up to then both sides were treated alike, which
/// does not hold for later entries.
#[derive(Debug, Clone, PartialEq)]
pub struct Trial {
    /// The documents of then.
    pub version: DefinitionsVersion,
    /// The customer was kept out.
    pub held_out: bool,
    /// What has become of the goal.
    pub goal: TrialGoal,
}

/// The goal of a trial.
#[derive(Debug, Clone, PartialEq)]
pub enum TrialGoal {
    /// It can be reached.
    Watched {
        /// The last instant that counts, if there is one.
        until: Option<Timestamp>,
        /// The key of the entry.
        key: Option<CorrelationKey>,
        /// The properties of its event, if the goal asks for them.
        context: Option<Packed>,
    },
    /// It was reached.
    Reached,
    /// Its time is over.
    Missed,
}

/// An enrolment was given a variant.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Assignment {
    /// Which.
    pub enrolment: EnrolmentId,
    /// Its journey.
    pub journey: JourneyId,
    /// The documents that it followed.
    pub version: DefinitionsVersion,
    /// What it was given.
    pub variant: Variant,
    /// When.
    pub at: Timestamp,
    /// It is the first exposure of its unit: only that counts in the experiment.
    pub is_first: bool,
    /// The enrolment has reached its goal since.
    pub reached: bool,
}

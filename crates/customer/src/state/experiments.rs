//! A customer's arms in experiments: hold-outs, trials of policies, and A/B tests. A *unit* is the customer or
//! enrolment that gets an arm.
//!
//! An *arm* is one of the treatments that are compared. A *hold-out* keeps a share of customers out of a journey, and
//! its two arms are called *sides*.

use std::collections::BTreeMap;
use std::sync::Arc;

use baton_model::ids::{DefinitionsVersion, EnrolmentId};
use baton_model::text_id::{CorrelationKey, JourneyId, PolicyId, SegmentId};
use baton_model::value::EncodedFields;
use baton_stats::{AssignmentWeighting, StatsScope, VariantRef};
use jiff::Timestamp;

use super::participant::Participant;
use crate::{Observation, Standing};

/// The most bytes of the contexts that are stored for goals. It applies once to all trials, and separately to all ended
/// enrolments.
pub(crate) const CONTEXTS_WEIGHT_MAX: usize = 128 * 1024;

/// The customer's arms. They serve statistics, and affect decisions only by fixing a merged customer's side of a
/// hold-out.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct ExperimentState {
    /// The sides of journeys' hold-outs, by journey and seed.
    pub holdouts: BTreeMap<(JourneyId, String), HoldoutSide>,
    /// The A/B variants, oldest first.
    pub assignments: Vec<EnrolmentVariant>,
    /// The sides of policy trials, by policy and seed. A customer for whom the policy is waived is held out.
    pub policies: BTreeMap<(PolicyId, String), HoldoutSide>,
    /// The sides that merged ids had, for as long as they are observed.
    pub absorbed: Vec<(StatsScope, HoldoutSide)>,
    /// What the customer earns and costs in each arm.
    pub participants: Vec<Participant>,
}

impl ExperimentState {
    /// The most hold-outs, and the most trials of policies. A further one does not count the customer.
    pub const HOLDOUTS_MAX: usize = 2_000;

    /// The most assignments. The oldest that have ended and are no longer observed are evicted first.
    pub const ASSIGNMENTS_MAX: usize = 200;

    /// The most participants. A further experiment does not count the customer, whichever arm they get.
    pub const PARTICIPANTS_MAX: usize = 200;

    /// Every trial, with the arm that it is counted in.
    pub fn trials(&self) -> impl Iterator<Item = (TrialArm<'_>, &UnitTrial)> {
        let sides = self
            .holdouts
            .iter()
            .map(|((journey, _), side)| (TrialArm::for_holdout(journey, side.held_out), &side.trial));
        let policies =
            self.policies.iter().map(|((policy, _), side)| (TrialArm::for_policy(policy, side.held_out), &side.trial));
        let absorbed = self.absorbed.iter().filter_map(|(scope, side)| match scope {
            StatsScope::Policy(policy) => Some((TrialArm::for_policy(policy, side.held_out), &side.trial)),
            other => Some((TrialArm::for_holdout(other.journey()?, side.held_out), &side.trial)),
        });
        sides.chain(policies).chain(absorbed).chain(
            self.assignments.iter().filter_map(|assignment| Some((assignment.arm(), assignment.trial.as_ref()?))),
        )
    }

    /// Returns the trials mutably, in the same order as `trials`.
    pub fn trials_mut(&mut self) -> impl Iterator<Item = &mut UnitTrial> {
        let absorbed = self.absorbed.iter_mut().map(|(_, side)| side);
        let sides =
            self.holdouts.values_mut().chain(self.policies.values_mut()).chain(absorbed).map(|side| &mut side.trial);
        sides.chain(self.assignments.iter_mut().filter_map(|assignment| assignment.trial.as_mut()))
    }

    /// Passes each series of observations to `update`, with the standing before it, and stores the one that it returns.
    pub(crate) fn update_series(&mut self, mut update: impl FnMut(Standing, &mut Vec<Observation>) -> Standing) {
        for trial in self.trials_mut() {
            Standing { converted: trial.converted, total: trial.value } =
                update(trial.start(), &mut trial.observations);
        }
        for Participant { converted, value, total, first_window, continuous, .. } in &mut self.participants {
            let start = Standing { converted: *converted, total: *value };
            Standing { converted: *converted, total: *value } = update(start, first_window);
            *total = total.map(|total| update(Standing { converted: true, total }, continuous).total);
        }
    }

    /// Whether a further experiment might exceed a limit.
    pub(crate) fn is_crowded(&self) -> bool {
        self.participants.len() >= Self::PARTICIPANTS_MAX || self.contexts_weight() > CONTEXTS_WEIGHT_MAX / 2
    }

    pub(crate) fn has_room_for(&self, context: &EncodedFields) -> bool {
        self.contexts_weight() + context.weight() <= CONTEXTS_WEIGHT_MAX
    }

    fn contexts_weight(&self) -> usize {
        let weight = |(_, trial): (_, &UnitTrial)| match &trial.watch {
            ConversionWatch::Goal { context: Some(context), .. } => context.weight(),
            _ => 0,
        };
        let entries = self.participants.iter().flat_map(|participant| &participant.entries);
        let of_entries: usize = entries.flat_map(|(_, context)| context).map(EncodedFields::weight).sum();
        self.trials().map(weight).sum::<usize>() + of_entries
    }
}

/// The customer's side of a hold-out, recorded when they first qualify for the journey. Both sides were treated equally
/// until then, which is not true of later entries.
#[derive(Debug, Clone, PartialEq)]
pub struct HoldoutSide {
    /// Whether the customer was held out.
    pub held_out: bool,
    /// The conversions observed since.
    pub trial: UnitTrial,
}

/// The A/B variant that an enrolment was assigned.
#[derive(Debug, Clone, PartialEq)]
pub struct EnrolmentVariant {
    /// The enrolment.
    pub enrolment: EnrolmentId,
    /// Its journey.
    pub journey: JourneyId,
    /// The split and the variant.
    pub variant: VariantRef,
    /// When it was assigned.
    pub at: Timestamp,
    /// The conversions observed since. Only a unit's first exposure counts in the experiment, so later ones have
    /// `None`.
    pub trial: Option<UnitTrial>,
}

impl EnrolmentVariant {
    pub(crate) fn arm(&self) -> TrialArm<'_> {
        TrialArm {
            variant: Some(&self.variant),
            enrolment: Some(self.enrolment),
            ..TrialArm::for_holdout(&self.journey, false)
        }
    }
}

/// The group of an experiment that a trial belongs to.
#[derive(Debug, Clone, Copy)]
pub struct TrialArm<'a> {
    pub(crate) owner: ExperimentOwner<'a>,
    pub(crate) variant: Option<&'a VariantRef>,
    pub(crate) enrolment: Option<EnrolmentId>,
    pub(crate) held_out: bool,
}

/// The document that has an experiment.
#[derive(Debug, Clone, Copy)]
pub(crate) enum ExperimentOwner<'a> {
    Journey(&'a JourneyId),
    Policy(&'a PolicyId),
}

impl<'a> TrialArm<'a> {
    pub(crate) fn for_policy(policy: &'a PolicyId, held_out: bool) -> Self {
        Self { owner: ExperimentOwner::Policy(policy), variant: None, enrolment: None, held_out }
    }

    pub(crate) fn scope(self) -> StatsScope {
        match self.owner {
            ExperimentOwner::Journey(journey) => StatsScope::Journey(journey.clone()),
            ExperimentOwner::Policy(policy) => StatsScope::Policy(policy.clone()),
        }
    }

    pub(crate) fn for_holdout(journey: &'a JourneyId, held_out: bool) -> Self {
        Self { owner: ExperimentOwner::Journey(journey), variant: None, enrolment: None, held_out }
    }
}

/// The observation of one unit of an experiment. Its goal and window are fixed when the unit gets its arm, so the
/// treatment cannot change what is measured.
#[derive(Debug, Clone, PartialEq)]
pub struct UnitTrial {
    /// The documents whose goal and weights apply.
    pub version: DefinitionsVersion,
    /// The journey's `compare` segments that the customer was in at entry.
    pub segments: Vec<SegmentId>,
    /// The unit had reached the goal before the `observations`.
    pub converted: bool,
    /// Its value before them.
    pub value: f64,
    /// Its conversions that can still change, oldest first.
    pub observations: Vec<Observation>,
    /// What can still convert it.
    pub watch: ConversionWatch,
    /// Where it is counted, if the version of its journey does not determine its weights.
    pub stratum: Option<TrialStratum>,
}

impl UnitTrial {
    /// A trial that has just begun.
    pub fn new(version: DefinitionsVersion, watch: ConversionWatch) -> Self {
        Self {
            version,
            segments: Vec::new(),
            converted: false,
            value: 0.0,
            observations: Vec::new(),
            watch,
            stratum: None,
        }
    }

    /// Returns the standing before the observations.
    pub(crate) fn start(&self) -> Standing {
        Standing { converted: self.converted, total: self.value }
    }
}

/// The units that got their arms under the same weights.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TrialStratum {
    /// The version under which they are counted.
    pub version: DefinitionsVersion,
    /// What else the weights depended on.
    pub weighting: Arc<AssignmentWeighting>,
    /// The end of this unit's window. Its costs count for that day, even after it has converted.
    pub until: Option<Timestamp>,
}

/// What can convert the unit of a trial.
#[derive(Debug, Clone, PartialEq)]
pub enum ConversionWatch {
    /// The journey's goal, whatever becomes of the enrolment.
    Goal {
        /// The last instant that counts, if there is one.
        until: Option<Timestamp>,
        /// The key of the entry.
        key: Option<CorrelationKey>,
        /// The context when the trial began, if the goal reads it.
        context: Option<EncodedFields>,
    },
    /// Its enrolment reaching a goal. This is for journeys whose only goals are exits, and for A/B tests before
    /// format 8.
    Enrolment,
    /// The observation has ended.
    Closed,
}

impl ConversionWatch {
    /// The end of its window, if it has one.
    pub fn until(&self) -> Option<Timestamp> {
        if let Self::Goal { until, .. } = self { *until } else { None }
    }
}

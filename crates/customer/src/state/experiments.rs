//! Where a customer is in experiments: on which side of a hold-out or of the trial of a policy, and in which variants.

use std::collections::BTreeMap;
use std::sync::Arc;

use baton_model::ids::{DefinitionsVersion, EnrolmentId};
use baton_model::text_id::{CorrelationKey, JourneyId, PolicyId, SegmentId};
use baton_model::value::EncodedFields;
use baton_stats::{Scope, Variant, Weighting};
use jiff::Timestamp;

use super::participant::Participant;

/// The most bytes of the contexts that goals read: of all trials, and again of all ended enrolments.
pub(crate) const CONTEXTS_WEIGHT_MAX: usize = 128 * 1024;

/// The customer's arms. Only a merged customer's side of a hold-out is decided by this.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Experiments {
    /// By journey and seed.
    pub holdouts: BTreeMap<(JourneyId, String), Side>,
    /// In the order in which they were given.
    pub assignments: Vec<Assignment>,
    /// By policy and seed. A customer for whom the policy is waived is held out.
    pub policies: BTreeMap<(PolicyId, String), Side>,
    /// The sides that merged ids had, for as long as they are observed.
    pub absorbed: Vec<(Scope, Side)>,
    /// What the customer earns and costs in each arm.
    pub participants: Vec<Participant>,
}

impl Experiments {
    /// The most hold-outs, and the most trials of policies. A further one does not count the customer.
    pub const HOLDOUTS_MAX: usize = 2_000;

    /// The most assignments; those of the oldest enrolments that have ended and are no longer observed leave first.
    pub const ASSIGNMENTS_MAX: usize = 200;

    /// The most participants. A further experiment does not count the customer, whichever arm they get.
    pub const PARTICIPANTS_MAX: usize = 200;

    /// Every trial, with the arm that it is counted in.
    pub fn trials(&self) -> impl Iterator<Item = (Arm<'_>, &Trial)> {
        let sides =
            self.holdouts.iter().map(|((journey, _), side)| (Arm::of_side(journey, side.held_out), &side.trial));
        let policies =
            self.policies.iter().map(|((policy, _), side)| (Arm::of_policy(policy, side.held_out), &side.trial));
        let absorbed = self.absorbed.iter().filter_map(|(scope, side)| match scope {
            Scope::Policy(policy) => Some((Arm::of_policy(policy, side.held_out), &side.trial)),
            other => Some((Arm::of_side(other.journey()?, side.held_out), &side.trial)),
        });
        sides
            .chain(policies)
            .chain(absorbed)
            .chain(self.assignments.iter().filter_map(|one| Some((one.arm(), one.trial.as_ref()?))))
    }

    /// The same trials in the same order.
    pub(crate) fn trials_mut(&mut self) -> impl Iterator<Item = &mut Trial> {
        let absorbed = self.absorbed.iter_mut().map(|(_, side)| side);
        let sides =
            self.holdouts.values_mut().chain(self.policies.values_mut()).chain(absorbed).map(|side| &mut side.trial);
        sides.chain(self.assignments.iter_mut().filter_map(|one| one.trial.as_mut()))
    }

    pub(crate) fn has_room_for(&self, context: &EncodedFields) -> bool {
        let weight = |(_, trial): (_, &Trial)| match &trial.watch {
            Watch::Goal { context: Some(context), .. } => context.weight(),
            _ => 0,
        };
        let entries = self.participants.iter().flat_map(|participant| &participant.entries);
        let of_entries: usize = entries.flat_map(|(_, context)| context).map(EncodedFields::weight).sum();
        self.trials().map(weight).sum::<usize>() + of_entries + context.weight() <= CONTEXTS_WEIGHT_MAX
    }
}

/// The first time that nothing but the hold-out could keep a customer out of a journey. Up to then both sides were treated alike, which
/// does not hold for later entries.
#[derive(Debug, Clone, PartialEq)]
pub struct Side {
    /// The customer was kept out.
    pub held_out: bool,
    /// What has followed.
    pub trial: Trial,
}

/// An enrolment was given a variant.
#[derive(Debug, Clone, PartialEq)]
pub struct Assignment {
    /// Which.
    pub enrolment: EnrolmentId,
    /// Its journey.
    pub journey: JourneyId,
    /// What it was given.
    pub variant: Variant,
    /// When.
    pub at: Timestamp,
    /// What has followed, if this was the first exposure of its unit: only that counts in the experiment.
    pub trial: Option<Trial>,
}

impl Assignment {
    pub(crate) fn arm(&self) -> Arm<'_> {
        Arm { variant: Some(&self.variant), enrolment: Some(self.enrolment), ..Arm::of_side(&self.journey, false) }
    }
}

/// The group of an experiment that a trial belongs to.
#[derive(Debug, Clone, Copy)]
pub struct Arm<'a> {
    pub(crate) owner: Owner<'a>,
    pub(crate) variant: Option<&'a Variant>,
    pub(crate) enrolment: Option<EnrolmentId>,
    pub(crate) held_out: bool,
}

/// The document that has an experiment.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Owner<'a> {
    Journey(&'a JourneyId),
    Policy(&'a PolicyId),
}

impl<'a> Arm<'a> {
    pub(crate) fn of_policy(policy: &'a PolicyId, held_out: bool) -> Self {
        Self { owner: Owner::Policy(policy), variant: None, enrolment: None, held_out }
    }

    pub(crate) fn scope(self) -> Scope {
        match self.owner {
            Owner::Journey(journey) => Scope::Journey(journey.clone()),
            Owner::Policy(policy) => Scope::Policy(policy.clone()),
        }
    }

    pub(crate) fn of_side(journey: &'a JourneyId, held_out: bool) -> Self {
        Self { owner: Owner::Journey(journey), variant: None, enrolment: None, held_out }
    }
}

/// The observation of one unit of an experiment. It is fixed when the unit gets its arm, so nothing that the arm does can change it.
#[derive(Debug, Clone, PartialEq)]
pub struct Trial {
    /// The documents whose goal and weights apply.
    pub version: DefinitionsVersion,
    /// The compared segments that the customer was in at entry.
    pub segments: Vec<SegmentId>,
    /// The unit has reached the goal.
    pub converted: bool,
    /// The total value of its conversions.
    pub value: f64,
    /// What can still convert it.
    pub watch: Watch,
    /// Where it is counted, if the version of its journey does not determine its weights.
    pub stratum: Option<Stratum>,
}

impl Trial {
    /// A trial that has just begun.
    pub fn new(version: DefinitionsVersion, watch: Watch) -> Self {
        Self { version, segments: Vec::new(), converted: false, value: 0.0, watch, stratum: None }
    }
}

/// The units that got their arms under the same weights.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Stratum {
    /// The version under which they are counted.
    pub version: DefinitionsVersion,
    /// What else the weights depended on.
    pub weighting: Arc<Weighting>,
    /// The end of this unit's window. Its costs count for that day, even after it has converted.
    pub until: Option<Timestamp>,
}

/// What can convert the unit of a trial.
#[derive(Debug, Clone, PartialEq)]
pub enum Watch {
    /// The journey's goal, whatever becomes of the enrolment.
    Goal {
        /// The last instant that counts, if there is one.
        until: Option<Timestamp>,
        /// The key of the entry.
        key: Option<CorrelationKey>,
        /// The context when the trial began, if the goal reads it.
        context: Option<EncodedFields>,
    },
    /// Its enrolment reaching a goal. This is for journeys whose only goals are exits, and for A/B tests before format 8.
    Enrolment,
    /// Nothing.
    Closed,
}

impl Watch {
    /// The end of its window, if it has one.
    pub fn until(&self) -> Option<Timestamp> {
        if let Self::Goal { until, .. } = self { *until } else { None }
    }
}

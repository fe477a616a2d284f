//! A customer in one arm of an experiment, with the value by which arms are compared.
//!
//! A *design* is one configuration of the experiment. The *first window* is the goal's time limit, counted from when
//! the customer joins.

use std::sync::Arc;

use baton_journey::definitions::Definitions;
use baton_journey::journey::Journey;
use baton_model::ids::{DefinitionsVersion, EnrolmentId};
use baton_model::text_id::{CorrelationKey, JourneyId, PolicyId, SegmentId};
use baton_model::value::EncodedFields;
use baton_stats::{
    AssignmentWeighting, CounterDelta, CounterKey, CounterKind, CounterValue, ExperimentCohort, ObservationHorizon,
    ParticipantStat, StatsScope, StatsSubject,
};
use jiff::Timestamp;
use jiff::tz::TimeZone;

use crate::{Observation, Standing};

/// A customer in one design. A [`UnitTrial`](crate::UnitTrial) counts a customer once per experiment. This counts them
/// again after each change of design, and follows them through further entries.
#[derive(Debug, Clone, PartialEq)]
pub struct Participant {
    /// The journey or policy that has the experiment.
    pub owner: ParticipantOwner,
    /// The documents under which they joined.
    pub version: DefinitionsVersion,
    /// The group that got its arms under the same design and weights.
    pub cohort: ExperimentCohort,
    /// The id of the variant, or the side of the hold-out or trial.
    pub arm: String,
    /// What was given the arm.
    pub kind: ParticipantKind,
    /// The journey's `compare` segments that they were in when they joined.
    pub segments: Vec<SegmentId>,
    /// The start of the first window.
    pub since: Timestamp,
    /// The last instant of the first window.
    pub until: Timestamp,
    /// The enrolment with which they joined.
    pub enrolment: Option<EnrolmentId>,
    /// The keys and contexts of their latest entries, as far as the goal reads them.
    pub entries: Vec<(Option<CorrelationKey>, Option<EncodedFields>)>,
    /// They had converted before the observations of `first_window`.
    pub converted: bool,
    /// Their value before those observations.
    pub value: f64,
    /// Their value before the observations of `continuous`, if they are observed continuously.
    pub total: Option<f64>,
    /// Their conversions in the first window that can still change, oldest first.
    pub first_window: Vec<Observation>,
    /// The same for the continuous observation.
    pub continuous: Vec<Observation>,
}

/// The document that has a participant's experiment.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ParticipantOwner {
    /// A journey with a hold-out or an A/B test.
    Journey(JourneyId),
    /// A policy with a trial.
    Policy(PolicyId),
}

impl ParticipantOwner {
    pub(crate) fn journey(&self) -> Option<&JourneyId> {
        if let Self::Journey(journey) = self { Some(journey) } else { None }
    }

    fn scope(&self) -> StatsScope {
        match self {
            Self::Journey(journey) => StatsScope::Journey(journey.clone()),
            Self::Policy(policy) => StatsScope::Policy(policy.clone()),
        }
    }
}

/// What was given an arm, which decides whether further entries keep it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ParticipantKind {
    /// The customer, by a hold-out or the trial of a policy.
    Side,
    /// The customer, by a split.
    Customer,
    /// One enrolment, or an id that was merged into a customer who has an arm of their own.
    Enrolment,
}

impl Participant {
    /// The most entries that are remembered. The oldest is evicted first.
    pub(crate) const ENTRIES_MAX: usize = 8;

    /// Returns what they have reached in the first window.
    pub fn standing(&self) -> Standing {
        Standing { converted: self.converted, total: self.value }.after(&self.first_window)
    }

    /// Returns their value since they joined, if they are observed continuously.
    pub fn continuous_total(&self) -> Option<f64> {
        Some(Standing { converted: true, total: self.total? }.after(&self.continuous).total)
    }

    /// Returns each horizon under which they are observed, with the standing before its observations.
    pub(crate) fn series_mut(&mut self) -> impl Iterator<Item = (ObservationHorizon, Standing, &mut Vec<Observation>)> {
        let first = Standing { converted: self.converted, total: self.value };
        let continuous = self.total.map(|total| Standing { converted: true, total });
        let continuous = continuous.map(|start| (ObservationHorizon::Continuous, start, &mut self.continuous));
        [(ObservationHorizon::FirstWindow, first, &mut self.first_window)].into_iter().chain(continuous)
    }

    /// The journey in `definitions`, if it tests this design, and could be entered less than a window before `at`.
    pub(crate) fn running_journey<'d>(&self, definitions: &'d Definitions, at: Timestamp) -> Option<&'d Arc<Journey>> {
        self.open_journey(definitions, at).filter(|journey| journey.is_testing(self.cohort.design))
    }

    /// The journey in `definitions`, if this is a side of its hold-out, which the customer can join again under any
    /// design.
    pub(crate) fn recurring_holdout<'d>(
        &self,
        definitions: &'d Definitions,
        at: Timestamp,
    ) -> Option<&'d Arc<Journey>> {
        let journey = self.open_journey(definitions, at).filter(|_| self.is_continuous_side())?;
        (journey.holdout.share > 0.0 && journey.has_event_goal() && journey.allows_reentry()).then_some(journey)
    }

    /// Whether what happens at `at` belongs to the continuous observation, under these `definitions`. `others` are the
    /// customer's participants who had joined by then.
    ///
    /// Insights add up the designs of a hold-out, so each order and cost must belong to exactly one of them: the
    /// present design if the customer has joined it, and otherwise the one that they joined last.
    pub(crate) fn continues<'p>(
        &self,
        definitions: &Definitions,
        at: Timestamp,
        mut others: impl Iterator<Item = &'p Self>,
    ) -> bool {
        let is_running = |participant: &Self| participant.running_journey(definitions, at).is_some();
        let precedence = |participant: &Self| (is_running(participant), participant.since, participant.version);
        let replaces = |other: &Self| {
            other.owner == self.owner && other.is_continuous_side() && precedence(other) > precedence(self)
        };
        let is_observed = at <= self.until
            || (self.kind != ParticipantKind::Enrolment && is_running(self))
            || self.recurring_holdout(definitions, at).is_some();
        self.total.is_some() && is_observed && !(self.is_continuous_side() && others.any(replaces))
    }

    fn is_continuous_side(&self) -> bool {
        self.kind == ParticipantKind::Side && self.total.is_some()
    }

    fn open_journey<'d>(&self, definitions: &'d Definitions, at: Timestamp) -> Option<&'d Arc<Journey>> {
        let journey = definitions.journeys.get(self.owner.journey()?)?;
        let entered = at.checked_sub(self.until.duration_since(self.since)).ok()?;
        (!journey.valid.has_ended(entered, &TimeZone::UTC)).then_some(journey)
    }

    /// Returns the increments to statistics for something that happened at `at`: one for the arm, and one for each
    /// segment.
    pub(crate) fn facts(
        &self,
        horizon: ObservationHorizon,
        at: Timestamp,
        statistic: ParticipantStat,
        amount: CounterValue,
    ) -> impl Iterator<Item = CounterDelta> {
        let weighting = Arc::new(AssignmentWeighting::Arm { cohort: self.cohort.clone(), name: self.arm.clone() });
        [None].into_iter().chain(self.segments.iter().cloned().map(Some)).map(move |segment| CounterDelta {
            subject: StatsSubject { scope: self.owner.scope(), version: self.cohort.version },
            at: Some(if horizon == ObservationHorizon::Continuous { at } else { self.until }),
            key: CounterKey {
                segment,
                weighting: Some(Arc::clone(&weighting)),
                ..CounterKey::new(CounterKind::Participants(horizon, statistic))
            },
            amount: amount.clone(),
        })
    }
}

//! The experiments of a journey. Its hold-out and its A/B tests are described, observed and analysed in the same way.
//!
//! An experiment is identified by its name and seed. It continues through new versions of the journey for as long as
//! they have it with the same goal and window.

use std::collections::BTreeSet;

use baton_model::bucket::HashVersion;
use baton_model::ids::DefinitionsVersion;
use baton_model::span::CalendarSpan;
use baton_model::text_id::{CustomerId, StepId};
use baton_rules::Expression;

use crate::goal::{Goal, GoalTrigger};
use crate::journey::Journey;
use crate::journey::ReentryPolicy;
use crate::library::DefinitionsLibrary;
use crate::publish::graph::successors;
use crate::revenue::Revenue;
use crate::step::delay::DelayDeadline;
use crate::step::split::{SplitStep, SplitUnit};
use crate::step::{StepKind, StepTarget};

/// The control arm of a hold-out.
pub const HELD_OUT: &str = "held_out";

/// The treatment arm of a hold-out.
pub const ENTERED: &str = "entered";

/// The control arm of the trial of a policy.
pub const WAIVED: &str = "waived";

/// The treatment arm of the trial of a policy.
pub const ENFORCED: &str = "enforced";

/// The customers who are kept out of a journey.
#[derive(Debug, Clone, PartialEq)]
pub struct Holdout {
    /// Their share, from 0 to 1.
    pub share: f64,
    /// The name of the experiment.
    pub experiment: String,
    /// The seed of the hash that assigns customers.
    pub seed: String,
}

impl Holdout {
    /// Whether a customer is kept out. These are always the same ones, as long as the share does not shrink.
    pub fn contains(&self, customer: &CustomerId) -> bool {
        self.share > 0.0 && HashVersion::V2.bucket(&self.seed, customer.as_str()) < self.share
    }
}

/// One experiment, as one version of a journey has it.
#[derive(Debug, Clone)]
pub struct JourneyExperiment<'j> {
    /// Its name.
    pub name: &'j str,
    /// Its seed.
    pub seed: &'j str,
    /// The steps that assign its variants. A hold-out has none.
    pub splits: Vec<(&'j StepId, &'j SplitStep)>,
    /// Why the experiment cannot reach a verdict, or `None` if it can.
    pub obstacle: Option<VerdictObstacle>,
}

/// Why the arms of an experiment cannot be compared.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum VerdictObstacle {
    /// The journey has no goal with a time limit.
    NoWindow,
    /// Several customers may share a unit, and they do not behave independently.
    SharedUnits,
    /// An arm gets all its messages after the window has ended.
    LateMessages,
}

/// The names of arms, each with its share.
pub type ArmWeights = Vec<(String, f64)>;

/// The versions of a journey in which an experiment had the same weights.
#[derive(Debug, Clone, PartialEq)]
pub struct ExperimentStratum {
    /// The names and shares of the arms: those of the newest version with the control first, and then any others.
    pub arms: ArmWeights,
    /// Whether the value of the goal was computed as it is in the newest version.
    pub has_value: bool,
    /// The versions, newest first, each with the step that counted the units; `None` for a hold-out.
    pub versions: Vec<(DefinitionsVersion, Option<StepId>)>,
}

impl Journey {
    /// For how long its experiments observe each participant.
    pub fn window(&self) -> Option<CalendarSpan> {
        self.goal.as_ref()?.within.or(self.limits.max_age)
    }

    /// Whether customers who are held out can reach the goal. They have no messages that could reach a status.
    pub fn has_event_goal(&self) -> bool {
        self.goal.as_ref().is_some_and(|goal| matches!(goal.trigger, GoalTrigger::Event(_)))
    }

    /// The definition of revenue, if its goal refers to it.
    pub fn revenue(&self) -> Option<&Revenue> {
        self.goal.as_ref()?.revenue.as_deref()
    }

    /// Whether a customer can enter it more than once.
    pub fn allows_reentry(&self) -> bool {
        self.reentry.policy != ReentryPolicy::Never || self.entry.key.is_some()
    }

    /// Whether both keep out the same customers, so that only their joint effect can be measured.
    pub fn shares_holdout_with(&self, other: &Self) -> bool {
        self.id != other.id
            && self.holdout.share.min(other.holdout.share) > 0.0
            && self.holdout.seed == other.holdout.seed
    }

    /// Its `split` steps.
    pub fn splits(&self) -> impl Iterator<Item = (&StepId, &SplitStep)> {
        self.steps
            .iter()
            .filter_map(|step| if let StepKind::Split(split) = &step.kind { Some((&step.id, split)) } else { None })
    }

    /// The experiments that have a goal: the hold-out first, and then the A/B tests.
    pub fn experiments(&self) -> Vec<JourneyExperiment<'_>> {
        let obstacle = self.window().is_none().then_some(VerdictObstacle::NoWindow);
        let experiment = |name, seed| JourneyExperiment { name, seed, splits: Vec::new(), obstacle };
        let mut all = Vec::new();
        if self.holdout.share > 0.0 && self.has_event_goal() {
            let obstacle = obstacle.or(self.sends_too_late(0).then_some(VerdictObstacle::LateMessages));
            all.push(JourneyExperiment { obstacle, ..experiment(&self.holdout.experiment, &self.holdout.seed) });
        }
        let ends_in_goal = self.steps.iter().any(|step| matches!(&step.kind, StepKind::Exit(exit) if exit.goal));
        if self.goal.is_none() && !ends_in_goal && !self.exits.iter().any(|exit| exit.goal) {
            return all;
        }
        for (step, split) in self.splits() {
            let known = all
                .iter()
                .position(|known| known.splits.first().is_some_and(|(_, first)| first.is_same_experiment(split)));
            let position = known.unwrap_or_else(|| {
                all.push(experiment(&split.experiment, &split.seed));
                all.len() - 1
            });
            let found = &mut all[position];
            found.splits.push((step, split));
            let is_late = split
                .variants
                .iter()
                .any(|it| matches!(it.then, StepTarget::Step(start) if self.sends_too_late(start.0.into())));
            found.obstacle = found.obstacle.or(is_late.then_some(VerdictObstacle::LateMessages));
            found.obstacle = found.obstacle.or(split.has_shared_units().then_some(VerdictObstacle::SharedUnits));
        }
        all
    }

    /// Whether messages follow a step, but fixed delays put all of them after a window that begins there.
    fn sends_too_late(&self, start: usize) -> bool {
        let Some(window) = self.window() else { return false };
        let mut visited = BTreeSet::new();
        let mut open = vec![(start, 0.0)];
        while let Some((index, seconds)) = open.pop() {
            if !visited.insert(index) {
                continue;
            }
            let step = &self.steps[index];
            let leaves = match &step.kind {
                StepKind::Message(_) => return seconds >= window.nominal_seconds(),
                StepKind::Delay(delay) => match &delay.deadline {
                    DelayDeadline::For(span) | DelayDeadline::Random { min: span, .. } => {
                        seconds + span.nominal_seconds()
                    }
                    DelayDeadline::SinceEntry(span) if start == 0 => span.nominal_seconds().max(seconds),
                    _ => seconds,
                },
                _ => seconds,
            };
            open.extend(successors(step).into_iter().map(|next| (next, leaves)));
            open.sort_by(|(_, one), (_, other)| other.total_cmp(one));
        }
        false
    }
}

impl SplitStep {
    /// Whether both belong to the same experiment.
    pub fn is_same_experiment(&self, other: &Self) -> bool {
        (&self.experiment, &self.seed) == (&other.experiment, &other.seed)
    }

    /// Whether several customers can have the same unit.
    pub fn has_shared_units(&self) -> bool {
        matches!(&self.unit, SplitUnit::Expression(unit) if unit.source().trim() != "customer.id")
    }
}

impl JourneyExperiment<'_> {
    /// Its strata from its start up to `version`, at which it is part of `journey`. The newest is first. May load old
    /// versions.
    pub fn strata(
        &self,
        library: &DefinitionsLibrary,
        journey: &Journey,
        version: DefinitionsVersion,
    ) -> Vec<ExperimentStratum> {
        let newest = self.weights(journey).swap_remove(0).1;
        let mut strata: Vec<ExperimentStratum> = Vec::new();
        for (since, form) in library.revisions(&journey.id, DefinitionsVersion(0), version) {
            let has_goal = (form.window(), goal_name(form)) == (journey.window(), goal_name(journey));
            let mut experiments = form.experiments().into_iter();
            let Some(earlier) = experiments.find(|earlier| has_goal && self.continues(earlier)) else { break };
            let has_value = value_source(journey).is_some()
                && value_source(form) == value_source(journey)
                && form.revenue().map(|it| it.digest) == journey.revenue().map(|it| it.digest);
            for (step, weights) in earlier.weights(form) {
                let arms = aligned(&newest, weights);
                match strata.iter_mut().find(|known| known.arms == arms && known.has_value == has_value) {
                    Some(known) => known.versions.push((since, step)),
                    None => strata.push(ExperimentStratum { arms, has_value, versions: vec![(since, step)] }),
                }
            }
        }
        strata
    }

    fn continues(&self, earlier: &JourneyExperiment<'_>) -> bool {
        let identity =
            |it: &JourneyExperiment<'_>| (it.splits.is_empty(), it.splits.iter().any(|(_, it)| it.has_shared_units()));
        (self.name, self.seed, identity(self)) == (earlier.name, earlier.seed, identity(earlier))
    }

    /// Returns the names and shares of the arms, control first, for each step that assigns them. The step is `None` for
    /// a hold-out.
    fn weights(&self, journey: &Journey) -> Vec<(Option<StepId>, ArmWeights)> {
        if self.splits.is_empty() {
            let share = journey.holdout.share;
            return vec![(None, vec![(HELD_OUT.to_owned(), share), (ENTERED.to_owned(), 1.0 - share)])];
        }
        let of_step = |&(step, split): &(&StepId, &SplitStep)| {
            let mut arms: Vec<_> = split.variants.iter().map(|variant| (variant.id.clone(), variant.weight)).collect();
            arms[..=split.control].rotate_right(1);
            (Some(step.clone()), arms)
        };
        self.splits.iter().map(of_step).collect()
    }
}

fn goal_name(journey: &Journey) -> Option<String> {
    journey.goal.as_ref().map(Goal::name)
}

fn value_source(journey: &Journey) -> Option<&str> {
    journey.goal.as_ref()?.value.as_ref().map(Expression::source)
}

/// The `weights` in the order of the `newest` arms. An arm that did not exist has no share.
fn aligned(newest: &[(String, f64)], mut weights: ArmWeights) -> ArmWeights {
    let take = |(name, _): &(String, f64)| {
        let position = weights.iter().position(|(known, _)| known == name);
        position.map_or_else(|| (name.clone(), 0.0), |position| weights.remove(position))
    };
    let mut arms: Vec<_> = newest.iter().map(take).collect();
    arms.append(&mut weights);
    arms
}

//! What a customer's conversions contribute to goals, revenue, attribution and experiments.
//!
//! These functions read only the [log](ConversionLog), in the order in which its events occurred. Their results
//! therefore do not depend on the order of arrival, or on when two customers were merged. A decision counts only the
//! difference from the stored results.
//!
//! A *touch* is a message that was sent before a conversion, in an enrolment whose goal that conversion reaches.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::sync::Arc;

use baton_model::decision::EnrolmentRef;
use baton_model::ids::SendId;
use baton_stats::{AttributionModel, UnvaluedReason};
use jiff::Timestamp;

use crate::{Conversion, ConversionLog, ConversionValue, GoalRole, Observation, ReachedGoal, Refund, Refunded};

/// One part of what a conversion contributes to the statistics of journeys.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum ConversionShare<'c> {
    /// What it adds to the goal of an enrolment.
    Goal {
        /// The enrolment.
        enrolled: &'c EnrolmentRef,
        /// Whether the enrolment reaches its goal with it.
        is_first: bool,
        /// The value after refunds. It is zero if another enrolment of the journey has the value.
        value: f64,
    },
    /// The conversion, or so many of its refunds, should have had a value.
    Unvalued(&'c EnrolmentRef, UnvaluedReason, i64),
    /// What a message is credited with.
    Credit {
        /// The message.
        send: SendId,
        /// How the conversion is divided among its touches.
        model: AttributionModel,
        /// The part of the conversion, of which [`AttributionModel::WHOLE`] make one.
        count: i64,
        /// The part of the value.
        value: f64,
    },
}

/// What a unit or participant of an experiment has reached so far.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Standing {
    /// Whether they have converted.
    pub converted: bool,
    /// The total value of their conversions.
    pub total: f64,
}

/// The effect of one observation on a standing.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) struct StandingChange {
    pub at: Timestamp,
    pub value: ConversionValue,
    pub before: Standing,
    pub after: Standing,
}

impl ConversionLog {
    /// Returns the conversions whose stored results are outdated, by position and with their new results.
    pub(crate) fn outdated(&self) -> Vec<(usize, Conversion)> {
        // Enrolments mostly convert in the order of their ids, which a sorted list handles faster than a tree.
        let mut converted = Vec::with_capacity(self.conversions.len());
        let mut is_first = |id| {
            let is_last = converted.last().is_none_or(|last| *last < id);
            let position = if is_last { Some(converted.len()) } else { converted.binary_search(&id).err() };
            position.map(|position| converted.insert(position, id)).is_some()
        };
        let mut roles = Vec::new();
        let mut outdated = Vec::new();
        for ((position, stored), refunded) in self.conversions.iter().enumerate().zip(self.refunded()) {
            roles.clear();
            roles.extend(stored.goals.iter().map(|goal| match goal {
                _ if stored.is_repeated => GoalRole::Uncounted,
                ReachedGoal { may_be_first: true, enrolled, .. } if is_first(enrolled.enrolment) => GoalRole::First,
                ReachedGoal { is_revenue: true, .. } => GoalRole::Further,
                _ => GoalRole::Uncounted,
            }));
            if refunded != stored.refunded || !stored.goals.iter().map(|goal| &goal.role).eq(&roles) {
                let mut next = Conversion { refunded, ..Conversion::clone(stored) };
                next.goals.iter_mut().zip(&roles).for_each(|(goal, role)| goal.role = *role);
                outdated.push((position, next));
            }
        }
        outdated
    }

    /// Removes what occurred before `cutoff`, without changing the results of the rest.
    pub(crate) fn remove_before(&mut self, cutoff: Timestamp) {
        let count = self.conversions.partition_point(|known| known.event.at < cutoff);
        let is_kept = |refund: &Refund| self.order_of(refund).map_or(cutoff <= refund.event.at, |order| count <= order);
        self.refunds = self.refunds.iter().copied().filter(is_kept).collect();
        self.make_final_before(cutoff);
        self.conversions.drain(..count);
    }

    /// Removes the goals of the conversions before `cutoff`, without changing the results of the rest.
    pub(crate) fn make_final_before(&mut self, cutoff: Timestamp) {
        self.final_before = self.final_before.max(Some(cutoff));
        let mut converted = BTreeSet::new();
        let earlier = self.conversions.iter_mut().take_while(|known| known.event.at < cutoff);
        for conversion in earlier.filter(|known| !known.goals.is_empty()) {
            let goals = std::mem::take(&mut Arc::make_mut(conversion).goals);
            converted.extend(goals.iter().filter(|goal| goal.role == GoalRole::First).map(|it| it.enrolled.enrolment));
        }
        let is_affected = |goal: &ReachedGoal| converted.contains(&goal.enrolled.enrolment);
        for conversion in self.conversions.iter_mut().filter(|known| known.goals.iter().any(is_affected)) {
            for goal in &mut Arc::make_mut(conversion).goals {
                goal.may_be_first &= !is_affected(goal);
            }
        }
    }

    /// Returns what the refunds take back from each conversion.
    fn refunded(&self) -> Vec<Refunded> {
        let mut all = vec![Refunded::default(); self.conversions.len()];
        for refund in &self.refunds {
            let Some(position) = self.order_of(refund) else { continue };
            let amount = self.conversions[position].order.and_then(|order| order.amount);
            let Some(amount) = amount.filter(|amount| *amount > 0.0) else { continue };
            let refunded = &mut all[position];
            refunded.share = (refunded.share + refund.amount.known().map_or(1.0, |part| part / amount)).min(1.0);
            refunded.unvalued += u32::from(matches!(refund.amount, ConversionValue::Unknown(_)));
            crate::invariants::refunds_fit_order(refunded.share);
        }
        all
    }

    /// Returns the position of the last order before a refund that has its key, or else of the first one after it. A
    /// refund without a key belongs to the last order before it.
    fn order_of(&self, refund: &Refund) -> Option<usize> {
        let is_its_order = |position: &usize| {
            let Conversion { order, is_repeated, .. } = &*self.conversions[*position];
            !is_repeated && order.is_some_and(|order| refund.key.is_none() || order.refund_key == refund.key)
        };
        let later = self.conversions.partition_point(|known| known.event.at <= refund.event.at);
        let end = if refund.key.is_some() { self.conversions.len() } else { later };
        (0..later).rev().chain(later..end).find(is_its_order)
    }
}

impl Conversion {
    /// Adds goals, each with whether this is the earliest conversion of its enrolment. It leaves out those for which it
    /// can count as nothing: they have an earlier conversion and no touch, and a later enrolment has the value.
    pub(crate) fn add_goals(&mut self, goals: Vec<(ReachedGoal, bool)>) {
        let mut all: Vec<_> = self.goals.drain(..).map(|goal| (goal, true)).chain(goals).collect();
        all.sort_by_key(|(goal, _)| (Reverse(goal.since), goal.enrolled.enrolment));
        let mut valued = BTreeSet::new();
        all.retain(|(goal, is_earliest)| {
            valued.insert((goal.enrolled.journey.clone(), goal.key.clone())) || *is_earliest || !goal.touches.is_empty()
        });
        self.goals = all.into_iter().map(|(goal, _)| goal).collect();
    }

    /// Returns what it contributes to the statistics of journeys. Its value counts once for each journey, and it is
    /// credited once, however many enrolments it converts.
    pub fn shares(&self) -> Vec<ConversionShare<'_>> {
        let counted = || self.goals.iter().filter(|goal| goal.role != GoalRole::Uncounted);
        let net = |goal: &ReachedGoal| Some(net_value(goal.value.known()?, goal.is_revenue, self.refunded.share));
        let mut shares = Vec::new();
        let mut valued = BTreeSet::new();
        for goal in counted() {
            let enrolled = &goal.enrolled;
            let has_value = valued.insert((&enrolled.journey, &goal.key));
            let value = net(goal).filter(|_| has_value).unwrap_or_default();
            shares.push(ConversionShare::Goal { enrolled, is_first: goal.role == GoalRole::First, value });
            if !has_value {
                continue;
            }
            if let ConversionValue::Unknown(reason) = goal.value {
                shares.push(ConversionShare::Unvalued(enrolled, reason, 1));
            } else if goal.is_revenue && self.refunded.unvalued > 0 {
                let count = self.refunded.unvalued.into();
                shares.push(ConversionShare::Unvalued(enrolled, UnvaluedReason::MissingValue, count));
            }
        }
        // An order is worth something even if the goal of the message's journey has no value.
        let of_order = self.order.and_then(|order| Some(net_value(order.value?, true, self.refunded.share)));
        let fallback = of_order.or_else(|| counted().find_map(net)).unwrap_or_default();
        let mut touches = Vec::new();
        for goal in counted() {
            touches.extend(goal.touches.iter().map(|&(at, send)| (at, send, net(goal).unwrap_or(fallback))));
        }
        touches.sort_by_key(|&(at, send, _)| (at, send));
        shares.extend(credits(&touches));
        shares
    }
}

/// Divides a conversion among its touches, which are in the order of time, under each model.
fn credits<'c>(touches: &[(Timestamp, SendId, f64)]) -> impl Iterator<Item = ConversionShare<'c>> {
    let ends = [(AttributionModel::FirstTouch, touches.first()), (AttributionModel::LastTouch, touches.last())];
    let whole = ends.into_iter().filter_map(|(model, touch)| {
        touch.map(|&(_, send, value)| ConversionShare::Credit { send, model, count: AttributionModel::WHOLE, value })
    });
    let parts = u32::try_from(touches.len()).unwrap_or(u32::MAX);
    whole.chain(touches.iter().zip(0..).map(move |(&(_, send, value), index)| ConversionShare::Credit {
        send,
        model: AttributionModel::EqualShares,
        // Adding the index distributes the remainder, so that the shares add up to exactly one conversion.
        count: (AttributionModel::WHOLE + index) / i64::from(parts),
        value: value / f64::from(parts),
    }))
}

fn net_value(value: f64, is_revenue: bool, refunded: f64) -> f64 {
    if is_revenue { value - value * refunded } else { value }
}

impl Standing {
    /// Returns the standing after these observations.
    #[must_use]
    pub fn after(self, observations: &[Observation]) -> Self {
        self.changes(observations).last().map_or(self, |change| change.after)
    }

    /// Returns the effect of each observation as it was last counted.
    fn changes(self, observations: &[Observation]) -> impl Iterator<Item = StandingChange> {
        let counted = observations.iter().filter_map(|observation| Some((observation, observation.counted?)));
        counted.scan(self, |standing, (&Observation { event, value, is_revenue, .. }, refunded)| {
            let added = net_value(value.known().unwrap_or_default(), is_revenue, refunded);
            let before = std::mem::replace(standing, Self { converted: true, total: standing.total + added });
            Some(StandingChange { at: event.at, value, before, after: *standing })
        })
    }

    /// Brings the observations that follow this standing up to date with the log. Returns the changes to take back,
    /// with the sign -1, and those to count instead, with the sign 1.
    pub(crate) fn update(self, observations: &mut Vec<Observation>, log: &ConversionLog) -> Vec<(i8, StandingChange)> {
        let result = |observation: &Observation| match log.get(observation.event) {
            Some(conversion) => (!conversion.is_repeated).then_some(conversion.refunded.share),
            None => observation.counted,
        };
        let Some(first) = observations.iter().position(|known| result(known) != known.counted) else {
            return Vec::new();
        };
        let start = self.after(&observations[..first]);
        let mut changes: Vec<_> = start.changes(&observations[first..]).map(|change| (-1, change)).collect();
        for observation in &mut observations[first..] {
            observation.counted = result(observation);
        }
        changes.extend(start.changes(&observations[first..]).map(|change| (1, change)));
        observations.retain(|known| known.counted.is_some());
        changes
    }

    /// Removes the observations after `until`, and returns the changes to take back.
    pub(crate) fn end_at(self, observations: &mut Vec<Observation>, until: Timestamp) -> Vec<(i8, StandingChange)> {
        let later = observations.split_off(observations.partition_point(|known| known.event.at <= until));
        self.after(observations).changes(&later).map(|change| (-1, change)).collect()
    }

    /// Adds an observation in the order of time. Returns `false` if it is known already, or can have no effect.
    pub(crate) fn observe(self, observations: &mut Vec<Observation>, new: Observation, log: &ConversionLog) -> bool {
        let position = observations.partition_point(|known| known.event.place() <= new.event.place());
        let is_repeated = |known: &Observation| log.get(known.event).is_some_and(|it| it.is_repeated);
        let is_first = !self.converted && observations[..position].iter().all(is_repeated);
        let is_needed = is_first || new.value != ConversionValue::Undefined;
        let is_added = is_needed && observations.iter().all(|known| known.event != new.event);
        if is_added {
            observations.insert(position, new);
        }
        is_added
    }

    /// Removes the observations before `cutoff`, and returns the standing that includes them.
    pub(crate) fn absorb_before(self, observations: &mut Vec<Observation>, cutoff: Timestamp) -> Self {
        let count = observations.partition_point(|known| known.event.at < cutoff);
        let after = self.after(&observations[..count]);
        observations.drain(..count);
        after
    }
}

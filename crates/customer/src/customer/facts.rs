//! What a decision adds to the figures of journeys. Most of it is read off the decision's records, and off the customer before and after
//! it. Phases count the rest themselves, in [`Decision::counted`].
//!
//! Gauges are a function of a customer's state: a decision takes away what the state before gave, and adds what the new one gives. So
//! their sums are what [`Customer::gauges`] gives for all customers.

mod enrolments;
mod messages;

use std::sync::Arc;

use baton_governance::Ledger;
use baton_journey::library::Library;
use baton_model::decision::EnrolmentRef;
use baton_model::ids::{DefinitionsVersion, SendId};
use baton_model::send::SendState;
use baton_model::text_id::{ChannelId, CustomerId, JourneyId, SegmentId, StepId};
use baton_stats::{Amount, Fact, Figure, Measure, Scope, Subject};
use jiff::Timestamp;

use super::Customer;
use crate::turn::Turn;
use crate::{Answer, Assignment, Decision, Enrolments, Failures, Head, Input, Membership, SectionSet};

/// A customer before a decision, as far as figures go.
#[derive(Debug, Clone, Default)]
pub struct Before {
    is_known: bool,
    enrolments: Arc<Enrolments>,
    ledger: Arc<Ledger>,
    failures: Arc<Failures>,
}

impl Before {
    /// The same with the state that the decision absorbs, if any. What happened to that was counted under the other id.
    fn with_absorbed(&self, decision: &Decision) -> Option<Self> {
        let theirs = decision.history.iter().find_map(|row| match &row.input {
            Input::Merge(step) => step.absorbed_state(),
            _ => None,
        })?;
        let mut both = self.clone();
        Arc::make_mut(&mut both.ledger).absorb(&theirs.ledger);
        let Enrolments { live, experiments, analytics, .. } = Arc::make_mut(&mut both.enrolments);
        live.extend(theirs.enrolments.live.clone());
        experiments.assignments.extend(theirs.enrolments.experiments.assignments.iter().cloned());
        analytics.absorb(&theirs.enrolments.analytics);
        Some(both)
    }

    /// Whether the customer had a dead letter, or was parked under whichever documents.
    pub fn needed_attention(&self) -> bool {
        needs_attention(&self.ledger, &self.failures)
    }
}

impl Customer {
    /// To be kept for [`Customer::facts`].
    pub fn before(&self) -> Before {
        let state = &self.state;
        Before {
            is_known: state.head.at != Head::default().at && !self.is_alias(),
            enrolments: Arc::clone(&state.enrolments),
            ledger: Arc::clone(&state.ledger),
            failures: Arc::clone(&state.failures),
        }
    }

    /// What the last decision adds.
    pub fn facts(&self, before: &Before, decision: &Decision, library: &Library) -> Vec<Fact> {
        let mut facts = Facts { customer: &self.id, library, all: decision.counted.clone() };
        for Membership { segment, entered } in &decision.memberships {
            let subject = Subject::unversioned(Scope::Segment(segment.clone()));
            let figure = Figure::of(if *entered { Measure::Joined } else { Measure::Departed });
            facts.all.push(Fact { subject, at: Some(decision.at), figure, amount: Amount::of(1) });
        }
        if matches!(decision.answer, Answer::Erased(_)) {
            enrolments::recorded(&mut facts, &decision.records, &before.enrolments, &before.enrolments);
            messages::erased(&mut facts, decision.at, &before.ledger, &before.enrolments);
            self.change_gauges(&mut facts, before, SectionSet::ALL);
        } else if !decision.sections.is_empty() {
            let has_merged = decision.sections.contains(SectionSet::IDENTITY);
            let with_absorbed = if has_merged { before.with_absorbed(decision) } else { None };
            let counted = with_absorbed.as_ref().unwrap_or(before);
            enrolments::recorded(&mut facts, &decision.records, &counted.enrolments, &self.state.enrolments);
            messages::decided(&mut facts, decision, &counted.ledger, &self.state);
            self.change_gauges(&mut facts, before, decision.sections);
        }
        facts.all
    }

    /// What the customer adds to the figures of what holds at the moment.
    pub fn gauges(&self, library: &Library) -> Vec<Fact> {
        let mut facts = Facts { customer: &self.id, library, all: Vec::new() };
        self.change_gauges(&mut facts, &Before::default(), SectionSet::ALL);
        facts.all
    }

    /// Whether the customer has a dead letter, or is parked under whichever documents.
    pub fn needs_attention(&self) -> bool {
        needs_attention(&self.state.ledger, &self.state.failures)
    }

    fn change_gauges(&self, facts: &mut Facts<'_>, before: &Before, changed: SectionSet) {
        let state = &self.state;
        let assignments = &self.state.enrolments.experiments.assignments;
        let assigned_alike =
            !changed.contains(SectionSet::ENROLMENTS) || before.enrolments.experiments.assignments == *assignments;
        if changed.contains(SectionSet::ENROLMENTS) {
            enrolments::standing(facts, &before.enrolments, assigned_alike.then_some(&state.enrolments), -1);
            enrolments::standing(facts, &state.enrolments, assigned_alike.then_some(&before.enrolments), 1);
        }
        if changed.contains(SectionSet::LEDGER) || !assigned_alike {
            messages::standing(
                facts,
                (&before.ledger, &before.enrolments),
                assigned_alike.then_some(&state.ledger),
                -1,
            );
            messages::standing(facts, (&state.ledger, &state.enrolments), assigned_alike.then_some(&before.ledger), 1);
        }
        if changed.contains(SectionSet::FAILURES) {
            for (failures, count) in [(&before.failures, -1), (&state.failures, 1)] {
                if let Some(parked) = &failures.parked {
                    facts.of_customers(parked.version, Measure::Parked, count);
                }
            }
        }
        if before.is_known == (self.is_erased() || self.is_alias()) {
            facts.of_customers(DefinitionsVersion(0), Measure::Customers, if before.is_known { -1 } else { 1 });
        }
    }
}

fn needs_attention(ledger: &Ledger, failures: &Failures) -> bool {
    failures.parked.is_some() || ledger.pending().any(|send| matches!(send.state, SendState::Dead { .. }))
}

/// The facts of one customer, as they are found.
struct Facts<'f> {
    customer: &'f CustomerId,
    library: &'f Library,
    all: Vec<Fact>,
}

/// Where something is counted.
#[derive(Clone, Copy)]
struct Place<'p> {
    journey: &'p JourneyId,
    version: DefinitionsVersion,
    step: Option<&'p StepId>,
    /// The variants under which it is counted once more.
    variants: &'p [&'p Assignment],
    /// The segments under which it is counted once more, unless it is a gauge.
    segments: &'p [SegmentId],
    /// The channel of its message, unless it is a gauge.
    channel: Option<&'p ChannelId>,
}

impl<'p> Place<'p> {
    fn of(journey: &'p JourneyId, version: DefinitionsVersion) -> Self {
        Self { journey, version, step: None, variants: &[], segments: &[], channel: None }
    }
}

impl Turn<'_> {
    /// Adds to a statistic of an enrolment's journey, variants and segments.
    pub(crate) fn count_enrolment(&mut self, enrolled: &EnrolmentRef, at: Timestamp, measure: Measure, amount: Amount) {
        let variants: Vec<_> = enrolments::assignments(&self.state.enrolments, enrolled.enrolment).collect();
        let segments = self.state.enrolments.analytics.segments_of(enrolled.enrolment);
        let place = Place { variants: &variants, segments, ..Place::of(&enrolled.journey, enrolled.version) };
        let mut facts = Facts {
            customer: self.id,
            library: self.environment.library,
            all: std::mem::take(&mut self.output.counted),
        };
        facts.add(place, Some(at), measure, amount);
        self.output.counted = facts.all;
    }

    /// Adds to a statistic of a message's step and channel.
    pub(crate) fn count_message(&mut self, send: SendId, at: Timestamp, measure: Measure, amount: Amount) {
        let Some(send) = self.state.ledger.get(send) else { return };
        let library = self.environment.library;
        let enrolments = &self.state.enrolments;
        let mut facts = Facts { customer: self.id, library, all: std::mem::take(&mut self.output.counted) };
        facts.add(
            messages::place(&send, &messages::variants(&send, enrolments), enrolments),
            Some(at),
            measure,
            amount,
        );
        self.output.counted = facts.all;
    }
}

impl Facts<'_> {
    /// Something has happened, and counts for that instant.
    fn happened(&mut self, place: Place<'_>, at: Timestamp, measure: Measure, value: f64) {
        self.add(place, Some(at), measure, Amount { count: 1, value, last: Some(self.customer.clone()) });
    }

    fn add(&mut self, place: Place<'_>, at: Option<Timestamp>, measure: Measure, amount: Amount) {
        let subject = self.subject(place.journey, place.version);
        let (segments, channel) = if measure.is_gauge() { (&[][..], None) } else { (place.segments, place.channel) };
        let figure = Figure { step: place.step.cloned(), channel: channel.cloned(), ..Figure::of(measure) };
        let fact = Fact { subject, at, figure, amount };
        for segment in segments {
            let mut again = fact.clone();
            again.figure.segment = Some(segment.clone());
            self.all.push(again);
        }
        for assignment in place.variants {
            let mut again = fact.clone();
            again.figure.variant = Some(assignment.variant.clone());
            self.all.push(again);
        }
        self.all.push(fact);
    }

    fn subject(&self, journey: &JourneyId, version: DefinitionsVersion) -> Subject {
        Subject { scope: Scope::Journey(journey.clone()), version: self.library.since(journey, version) }
    }

    fn of_customers(&mut self, version: DefinitionsVersion, measure: Measure, count: i64) {
        let subject = Subject { scope: Scope::Customers, version };
        let figure = Figure::of(measure);
        self.all.push(Fact { subject, at: None, figure, amount: Amount::of(count) });
    }
}

//! Derives *facts*, the increments that a decision adds to statistics. Most follow from the decision's records, and
//! from the state before and after it. The rest are counted during the decision, in [`Decision::counted`].
//!
//! Gauges are a function of a customer's state: a decision subtracts the old state's contribution, and adds the new
//! one's. Their totals therefore equal the sum of [`Customer::gauges`] over all customers.

mod deliveries;
mod enrolments;
mod messages;

use std::sync::Arc;

use baton_governance::SendLedger;
use baton_journey::library::DefinitionsLibrary;
use baton_model::decision::EnrolmentRef;
use baton_model::ids::{DefinitionsVersion, SendId};
use baton_model::send::SendState;
use baton_model::text_id::{ChannelId, CustomerId, JourneyId, SegmentId, StepId};
use baton_stats::{CounterDelta, CounterKey, CounterKind, CounterValue, MailboxProvider, StatsScope, StatsSubject};
use jiff::Timestamp;

use super::Customer;
use crate::turn::Turn;
use crate::{
    CommandResponse, CustomerHead, Decision, DecisionFailures, EnrolmentVariant, Enrolments, HistoryInput, SectionSet,
    SegmentMemberChange,
};

/// The parts of a customer's state before a decision that statistics compare.
#[derive(Debug, Clone, Default)]
pub struct StatsBaseline {
    existed: bool,
    enrolments: Arc<Enrolments>,
    ledger: Arc<SendLedger>,
    failures: Arc<DecisionFailures>,
}

impl StatsBaseline {
    /// Returns this baseline plus the state that the decision merges in, if any. That state was already counted under
    /// the other id.
    fn with_absorbed(&self, decision: &Decision) -> Option<Self> {
        let theirs = decision.history.iter().find_map(|row| match &row.input {
            HistoryInput::Merge(step) => step.absorbed_state(),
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

    /// Whether the customer had a dead letter, or was parked (suspended after failed decisions) under any version.
    pub fn needed_attention(&self) -> bool {
        needs_attention(&self.ledger, &self.failures)
    }
}

impl Customer {
    /// Captures the baseline for [`Customer::facts`]. Call it before the decision.
    pub fn stats_baseline(&self) -> StatsBaseline {
        let state = &self.state;
        StatsBaseline {
            existed: state.head.at != CustomerHead::default().at && !self.is_alias(),
            enrolments: Arc::clone(&state.enrolments),
            ledger: Arc::clone(&state.ledger),
            failures: Arc::clone(&state.failures),
        }
    }

    /// Returns the facts of the decision that was just applied.
    pub fn facts(
        &self,
        before: &StatsBaseline,
        decision: &Decision,
        library: &DefinitionsLibrary,
    ) -> Vec<CounterDelta> {
        let mut facts = FactCollector { customer: &self.id, library, all: decision.counted.clone() };
        facts.all.extend(decision.memberships.iter().map(|change| change.counted(decision.at, 1)));
        if matches!(decision.response, CommandResponse::Erased(_)) {
            enrolments::count_records(&mut facts, &decision.records, &before.enrolments, &before.enrolments);
            messages::count_erased(&mut facts, decision.at, &before.ledger, &before.enrolments);
            self.change_gauges(&mut facts, before, SectionSet::ALL);
        } else if !decision.sections.is_empty() {
            let has_merged = decision.sections.contains(SectionSet::IDENTITY);
            let with_absorbed = if has_merged { before.with_absorbed(decision) } else { None };
            let counted = with_absorbed.as_ref().unwrap_or(before);
            enrolments::count_records(&mut facts, &decision.records, &counted.enrolments, &self.state.enrolments);
            messages::count_changes(&mut facts, decision, &counted.ledger, &self.state);
            self.change_gauges(&mut facts, before, decision.sections);
        }
        facts.all
    }

    /// Returns the customer's contribution to gauges, such as the number of waiting enrolments.
    pub fn gauges(&self, library: &DefinitionsLibrary) -> Vec<CounterDelta> {
        let mut facts = FactCollector { customer: &self.id, library, all: Vec::new() };
        self.change_gauges(&mut facts, &StatsBaseline::default(), SectionSet::ALL);
        facts.all
    }

    /// Whether the customer has a dead letter, or is parked under any version.
    pub fn needs_attention(&self) -> bool {
        needs_attention(&self.state.ledger, &self.state.failures)
    }

    fn change_gauges(&self, facts: &mut FactCollector<'_>, before: &StatsBaseline, changed: SectionSet) {
        let state = &self.state;
        let assignments = &self.state.enrolments.experiments.assignments;
        let has_same_assignments =
            !changed.contains(SectionSet::ENROLMENTS) || before.enrolments.experiments.assignments == *assignments;
        if changed.contains(SectionSet::ENROLMENTS) {
            enrolments::count_gauges(facts, &before.enrolments, has_same_assignments.then_some(&state.enrolments), -1);
            enrolments::count_gauges(facts, &state.enrolments, has_same_assignments.then_some(&before.enrolments), 1);
        }
        if changed.contains(SectionSet::LEDGER) || !has_same_assignments {
            messages::count_gauges(
                facts,
                &before.ledger,
                &before.enrolments,
                has_same_assignments.then_some(&state.ledger),
                -1,
            );
            messages::count_gauges(
                facts,
                &state.ledger,
                &state.enrolments,
                has_same_assignments.then_some(&before.ledger),
                1,
            );
        }
        if changed.contains(SectionSet::FAILURES) {
            for (failures, count) in [(&before.failures, -1), (&state.failures, 1)] {
                if let Some(parked) = &failures.parked {
                    facts.count_customers(parked.version, CounterKind::Parked, count);
                }
            }
        }
        // The customer has just been created, or has just been erased or merged into another.
        if before.existed == (self.is_erased() || self.is_alias()) {
            facts.count_customers(DefinitionsVersion(0), CounterKind::Customers, if before.existed { -1 } else { 1 });
        }
    }
}

fn needs_attention(ledger: &SendLedger, failures: &DecisionFailures) -> bool {
    failures.parked.is_some() || ledger.pending().any(|send| matches!(send.state, SendState::Dead { .. }))
}

impl SegmentMemberChange {
    /// Adds `count` to those who have joined or left the segment.
    pub(crate) fn counted(&self, at: Timestamp, count: i64) -> CounterDelta {
        CounterDelta {
            subject: StatsSubject::unversioned(StatsScope::Segment(self.segment.clone())),
            at: Some(at),
            key: CounterKey::new(if self.entered { CounterKind::Joined } else { CounterKind::Departed }),
            amount: CounterValue::from_count(count),
        }
    }
}

/// Collects the facts of one customer.
struct FactCollector<'f> {
    customer: &'f CustomerId,
    library: &'f DefinitionsLibrary,
    all: Vec<CounterDelta>,
}

/// The dimensions under which a fact is counted.
#[derive(Clone, Copy)]
struct FactDimensions<'p> {
    journey: &'p JourneyId,
    version: DefinitionsVersion,
    step: Option<&'p StepId>,
    /// The A/B variants that each get a copy of the fact.
    variants: &'p [&'p EnrolmentVariant],
    /// The segments that each get a copy of the fact, unless it is a gauge.
    segments: &'p [SegmentId],
    /// The message's channel. Gauges ignore it.
    channel: Option<&'p ChannelId>,
    /// The mailbox provider, for the outcome of an email.
    mailbox: Option<MailboxProvider>,
}

impl<'p> FactDimensions<'p> {
    fn for_journey(journey: &'p JourneyId, version: DefinitionsVersion) -> Self {
        Self { journey, version, step: None, variants: &[], segments: &[], channel: None, mailbox: None }
    }
}

impl Turn<'_> {
    /// Adds to a statistic of an enrolment's journey, variants and segments.
    pub(crate) fn count_enrolment(
        &mut self,
        enrolled: &EnrolmentRef,
        at: Timestamp,
        measure: CounterKind,
        amount: CounterValue,
    ) {
        let variants: Vec<_> = enrolments::assignments(&self.state.enrolments, enrolled.enrolment).collect();
        let segments = self.state.enrolments.analytics.segments_of(enrolled.enrolment);
        let dimensions = FactDimensions {
            variants: &variants,
            segments,
            ..FactDimensions::for_journey(&enrolled.journey, enrolled.version)
        };
        let mut facts = FactCollector {
            customer: self.id,
            library: self.environment.library,
            all: std::mem::take(&mut self.output.counted),
        };
        facts.add(dimensions, Some(at), measure, amount);
        self.output.counted = facts.all;
    }

    /// Adds to a statistic of a message's step and channel.
    pub(crate) fn count_message(&mut self, send: SendId, at: Timestamp, measure: CounterKind, amount: CounterValue) {
        let Some(send) = self.state.ledger.get(send) else { return };
        let library = self.environment.library;
        let enrolments = &self.state.enrolments;
        let mut facts = FactCollector { customer: self.id, library, all: std::mem::take(&mut self.output.counted) };
        facts.add(
            messages::send_dimensions(&send, &messages::variants(&send, enrolments), enrolments),
            Some(at),
            measure,
            amount,
        );
        self.output.counted = facts.all;
    }
}

impl FactCollector<'_> {
    /// Counts one occurrence at `at`, and offers this customer as an example that operators can look up.
    fn count_occurrence(&mut self, dimensions: FactDimensions<'_>, at: Timestamp, measure: CounterKind, value: f64) {
        self.add(
            dimensions,
            Some(at),
            measure,
            CounterValue { count: 1, value, last_customer: Some(self.customer.clone()) },
        );
    }

    fn add(
        &mut self,
        dimensions: FactDimensions<'_>,
        at: Option<Timestamp>,
        measure: CounterKind,
        amount: CounterValue,
    ) {
        let subject = self.subject(dimensions.journey, dimensions.version);
        let (segments, channel) =
            if measure.is_gauge() { (&[][..], None) } else { (dimensions.segments, dimensions.channel) };
        let counter_key = CounterKey {
            step: dimensions.step.cloned(),
            channel: channel.cloned(),
            mailbox: dimensions.mailbox,
            ..CounterKey::new(measure)
        };
        let fact = CounterDelta { subject, at, key: counter_key, amount };
        for segment in segments {
            let mut copy = fact.clone();
            copy.key.segment = Some(segment.clone());
            self.all.push(copy);
        }
        for assignment in dimensions.variants {
            let mut copy = fact.clone();
            copy.key.variant = Some(assignment.variant.clone());
            self.all.push(copy);
        }
        self.all.push(fact);
    }

    fn subject(&self, journey: &JourneyId, version: DefinitionsVersion) -> StatsSubject {
        StatsSubject {
            scope: StatsScope::Journey(journey.clone()),
            version: self.library.last_changed(journey, version),
        }
    }

    fn count_customers(&mut self, version: DefinitionsVersion, measure: CounterKind, count: i64) {
        let subject = StatsSubject { scope: StatsScope::Customers, version };
        let counter_key = CounterKey::new(measure);
        self.all.push(CounterDelta { subject, at: None, key: counter_key, amount: CounterValue::from_count(count) });
    }
}

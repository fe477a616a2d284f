//! Evaluates rules and expressions during a decision.
//!
//! A *guest* is another person in a browser that was merged into the customer. Their enrolments must not see the
//! customer's profile.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use baton_governance::{EventTrust, Provenance};
use baton_journey::binding::ValueBinding;
use baton_journey::due_date::DueDate;
use baton_journey::journey::Journey;
use baton_model::decision::CheckRecord;
use baton_model::explain::RuleExplanation;
use baton_model::format::DataFormat;
use baton_model::history::{EventHistory, HistorySource as _, InputNumber, StoredEvent};
use baton_model::ids::EnrolmentId;
use baton_model::profile::Profile;
use baton_model::text_id::{CustomerId, JourneyId, MeasureId, PolicyId, SegmentId};
use baton_model::value::{EncodedFields, Value};
use baton_rules::{CustomerFacts, EvaluationBudget, Expression, Rule, RuleOutcome, RuleOwner, RuleScope, ScoreModel};
use jiff::Timestamp;
use jiff::tz::TimeZone;

use super::Turn;
use crate::Enrolment;
use crate::state::CustomerState;

/// The document that a rule or expression belongs to, and the event and context that it sees.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct EvaluationView<'v> {
    /// The journey, for its fallback zone.
    pub journey: Option<&'v Journey>,
    /// The segment whose rule it is.
    pub segment: Option<&'v SegmentId>,
    /// The measure whose rule or expression it is.
    pub measure: Option<&'v MeasureId>,
    /// The policy whose trial it belongs to.
    pub policy: Option<&'v PolicyId>,
    /// Whether the rule belongs to the `Revenue` document.
    pub is_revenue: bool,
    /// The enrolment, for its context.
    pub enrolment: Option<EnrolmentId>,
    /// The current event.
    pub event: Option<&'v StoredEvent>,
    /// The context where there is no enrolment yet.
    pub context: Option<&'v EncodedFields>,
    /// The profile that expressions read in place of the customer's.
    pub profile: Option<&'v Profile>,
    /// The addresses and trust to use where there is no enrolment.
    pub provenance: Option<&'v Provenance>,
}

impl<'v> EvaluationView<'v> {
    /// Creates the view of a live enrolment.
    pub fn for_enrolment(journey: &'v Journey, enrolment: EnrolmentId) -> Self {
        Self { journey: Some(journey), enrolment: Some(enrolment), ..Self::default() }
    }

    /// Creates the view of a segment's rule.
    pub fn for_segment(segment: &'v SegmentId) -> Self {
        Self { segment: Some(segment), ..Self::default() }
    }

    /// Sets the current event.
    pub fn with_event(self, event: &'v StoredEvent) -> Self {
        Self { event: Some(event), ..self }
    }

    fn document(self) -> RuleOwner<'v> {
        match (self.journey, self.measure, self.policy) {
            (Some(journey), ..) => RuleOwner::journey(journey.id.as_str(), journey.category),
            (_, Some(measure), _) => RuleOwner::new("measure", measure.as_str()),
            (.., Some(policy)) => RuleOwner::new("policy", policy.as_str()),
            _ if self.is_revenue => RuleOwner::new("revenue", "default"),
            _ => RuleOwner::new("segment", self.segment.map_or("", SegmentId::as_str)),
        }
    }
}

impl Turn<'_> {
    /// Evaluates a rule. One that is too expensive is false, and [`Turn::budget`] counts a failure.
    pub fn evaluate(&mut self, rule: &Rule, view: EvaluationView<'_>) -> RuleOutcome {
        let mut budget = std::mem::take(&mut self.budget);
        let zone = zone(&self.state, view.journey, &self.environment.settings.fallback_zone);
        let guest = self.guest(view);
        let facts = hide_customer(self.facts(zone), guest.as_deref());
        let scope = self.scope(view, self.evaluation_time(rule));
        let outcome = budget.evaluate(view.document(), rule, &facts, &scope);
        self.budget = budget;
        outcome
    }

    /// Evaluates a rule as a named check with an explanation, for a decision record.
    pub fn check_rule(&mut self, name: &str, rule: &Rule, view: EvaluationView<'_>) -> CheckRecord {
        let explain = self.explain(rule, view);
        CheckRecord { name: name.to_owned(), passed: explain.value, detail: String::new(), explain: Some(explain) }
    }

    /// Evaluates a rule, and explains the result.
    pub fn explain(&mut self, rule: &Rule, view: EvaluationView<'_>) -> RuleExplanation {
        let mut budget = std::mem::take(&mut self.budget);
        let zone = zone(&self.state, view.journey, &self.environment.settings.fallback_zone);
        let guest = self.guest(view);
        let facts = hide_customer(self.facts(zone), guest.as_deref());
        let scope = self.scope(view, self.evaluation_time(rule));
        let explain = budget.explain(view.document(), rule, &facts, &scope);
        self.budget = budget;
        explain
    }

    /// The value of an expression.
    pub fn value(&mut self, expression: &Expression, view: EvaluationView<'_>) -> Option<Value> {
        let mut budget = std::mem::take(&mut self.budget);
        let zone = zone(&self.state, view.journey, &self.environment.settings.fallback_zone);
        let facts = CustomerFacts { profile: view.profile.unwrap_or(&self.state.profile), ..self.facts(zone) };
        let scope = self.scope(view, self.at);
        let guest = self.guest(view);
        let no_history = EventHistory::default();
        // A value can end up in a message, so it must not come from the customer's events either.
        let history = if guest.is_some() { &no_history } else { facts.history };
        let value = budget.value(
            view.document(),
            expression,
            &hide_customer(CustomerFacts { history, ..facts }, guest.as_deref()),
            &scope,
        );
        self.budget = budget;
        value
    }

    /// Whether a condition is true for an event of the history. It is false once `budget` is exhausted.
    pub fn matches(&self, condition: &Expression, event: &StoredEvent, budget: &mut EvaluationBudget) -> bool {
        let facts = self.facts(zone(&self.state, None, &self.environment.settings.fallback_zone));
        let scope = self.scope(EvaluationView::default().with_event(event), self.at);
        condition.evaluate(&facts, &scope, budget) == Some(Value::Bool(true))
    }

    /// Evaluates a literal or an expression. A result that is nested too deeply gives `None`, because repeated nesting
    /// would make it undecodable.
    pub fn binding_value(&mut self, binding: &ValueBinding, view: EvaluationView<'_>) -> Option<Value> {
        match binding {
            ValueBinding::Literal(value) => Some(value.clone()),
            ValueBinding::Expression(expression) => {
                self.value(expression, view).filter(|value| !value.is_deeper_than(Value::NESTING_MAX))
            }
        }
    }

    /// Returns the value of the date that a schedule or a delay waits for. With `local_time`, only its day counts, and
    /// that is the day that JavaScript wrote, as in an email.
    pub fn date_value(&mut self, date: &DueDate, view: EvaluationView<'_>) -> Option<Value> {
        let value = self.binding_value(&date.date, view)?;
        let is_day = date.time.is_some() && self.supports(DataFormat::MIDNIGHT_DAYS);
        let day = value.as_str().filter(|_| is_day).and_then(baton_model::time::javascript_day).map(Value::from);
        Some(day.unwrap_or(value))
    }

    /// Returns the bit set of a score's signals that were true at an earlier instant. It reads the events, because the
    /// incremental state of rules does not reach back that far.
    pub fn score_signals(&self, score: &ScoreModel, at: Timestamp) -> Option<u64> {
        let zone = zone(&self.state, None, &self.environment.settings.fallback_zone);
        score.pattern(&CustomerFacts { history: self.log.events(), ..self.facts(zone) }, at)
    }

    /// Adds the events of this decision to the state of rules.
    pub fn update_rule_state(&self) {
        self.log.rules.finish(&self.facts(&self.environment.settings.fallback_zone), &*self.log);
    }

    /// Keeps what rules without a moving window need of the events below `end`, which the history is about to lose.
    pub fn keep_expiring_matches(&mut self, end: InputNumber) {
        // A decision that only records a failure must not run the event filters of the newest rules.
        let has_failed = self.state.head.version != self.current.version;
        // The primary of an alias has the same events.
        if !self.supports(DataFormat::LASTING_RULES) || has_failed || self.state.identity.seal.is_some() {
            return;
        }
        let facts = self.facts(&self.environment.settings.fallback_zone);
        let end = Some(end).filter(|end| self.log.has_before(*end));
        let known = &self.state.enrolments.expired_matches;
        if let Some(kept) = self.log.rules.with_expiring(known, end, self.at, &facts, &*self.log) {
            Arc::make_mut(&mut self.state.enrolments).expired_matches = Arc::new(kept);
        }
    }

    /// The zone whose clock an enrolment of `journey` follows.
    pub fn zone_for(&self, journey: &Journey) -> TimeZone {
        zone(&self.state, Some(journey), &self.environment.settings.fallback_zone).clone()
    }

    /// The id and the profile of the guest for whom something is evaluated, if it is for one.
    fn guest(&self, view: EvaluationView<'_>) -> Option<Box<(CustomerId, Profile)>> {
        if self.state.identity.aliases.is_empty() {
            return None;
        }
        let Provenance { trust, traits, .. } =
            view.provenance.cloned().or_else(|| Some(self.provenance(view.enrolment?)))?;
        let EventTrust::Guest(id) = trust else { return None };
        Some(Box::new((id, Profile { traits, ..Profile::default() })))
    }

    fn facts<'f>(&'f self, zone: &'f TimeZone) -> CustomerFacts<'f> {
        CustomerFacts {
            customer: self.id,
            profile: &self.state.profile,
            history: &*self.log,
            sends: self.state.ledger.sends(),
            segments: &self.state.segments.members,
            undecided: &self.state.segments.undecided,
            live_journeys: &self.state.live_journeys,
            taxonomy: &self.current.taxonomy,
            zone,
        }
    }

    /// Returns the time as of which a rule is evaluated. A rule that is watched for changes uses the due time, so that
    /// a late timer gives the same result.
    fn evaluation_time(&self, rule: &Rule) -> Timestamp {
        if rule.is_awaited() { self.due } else { self.at }
    }

    fn scope<'f>(&'f self, view: EvaluationView<'f>, at: Timestamp) -> RuleScope<'f> {
        let enrolment = view.enrolment.and_then(|id| self.state.enrolments.live.get(&id));
        RuleScope { event: view.event, context: enrolment.map(Enrolment::context).or(view.context), vars: None, at }
    }
}

/// The customer's zone, else the journey's fallback, else the cluster's.
fn zone<'z>(state: &'z CustomerState, journey: Option<&'z Journey>, cluster: &'z TimeZone) -> &'z TimeZone {
    let journey_zone = journey.and_then(|journey| journey.timezone.as_ref());
    state.zone.get().or(journey_zone).unwrap_or(cluster)
}

/// The facts as a guest's enrolment sees them.
fn hide_customer<'f>(facts: CustomerFacts<'f>, guest: Option<&'f (CustomerId, Profile)>) -> CustomerFacts<'f> {
    static NO_SEGMENTS: BTreeMap<SegmentId, Timestamp> = BTreeMap::new();
    static NO_JOURNEYS: BTreeSet<JourneyId> = BTreeSet::new();
    guest.map_or(facts, |(customer, profile)| CustomerFacts {
        customer,
        profile,
        segments: &NO_SEGMENTS,
        live_journeys: &NO_JOURNEYS,
        ..facts
    })
}

//! The nodes of a compiled rule, and their evaluation. A node's *flip* is the earliest time at which its value can
//! change without new input.
//!
//! `all` stops at the first false part, and `any` at the first true one. The result cannot change before that part
//! does, so that part's flip is the flip of the whole.

use std::fmt;

use baton_model::bucket::HashVersion;
use baton_model::taxonomy::Channel;
use baton_model::text_id::{JourneyId, PurposeId, SegmentId, TopicId};

use super::aggregate::AggregateCondition;
use super::did::DidCondition;
use super::message::MessageCondition;
use super::score::ScoreCondition;
use super::sequence::SequenceCondition;
use super::ticket::TicketCondition;
use crate::budget::EvaluationBudget;
use crate::expression::Expression;
use crate::facts::{CustomerFacts, RuleScope};
use crate::outcome::{RuleOutcome, earlier};
use crate::trace::EvaluationTrace;

/// One node.
#[derive(Debug, Clone, PartialEq)]
pub(super) enum RuleCondition {
    All(Vec<RuleCondition>),
    Any(Vec<RuleCondition>),
    Not(Box<RuleCondition>),
    Expr(Expression),
    Did(DidCondition),
    Aggregate(AggregateCondition),
    Segment(SegmentId),
    Subscribed(TopicId),
    Consent(PurposeId),
    Reachable(Box<Channel>),
    Ticket(TicketCondition),
    Message(MessageCondition),
    InJourney(JourneyId),
    Sequence(SequenceCondition),
    Random(RandomSample),
    Score(ScoreCondition),
}

/// A stable random sample of all customers.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct RandomSample {
    pub(super) seed: String,
    pub(super) below: f64,
}

/// One evaluation of one rule.
pub(super) struct RuleEvaluator<'e, 'f> {
    pub(super) facts: &'e CustomerFacts<'f>,
    pub(super) scope: &'e RuleScope<'f>,
    pub(super) budget: &'e mut EvaluationBudget,
    /// Whether Baton waits for the rule to change. If not, no flip is computed.
    pub(super) awaited: bool,
}

impl RuleEvaluator<'_, '_> {
    /// The value of a node and when it can change.
    pub(super) fn condition<T: EvaluationTrace>(&mut self, condition: &RuleCondition, trace: &mut T) -> RuleOutcome {
        if !self.budget.charge(1) {
            return RuleOutcome::steady(false);
        }
        let outcome = match condition {
            RuleCondition::All(parts) => self.parts(parts, false, trace),
            RuleCondition::Any(parts) => self.parts(parts, true, trace),
            RuleCondition::Not(part) => {
                let outcome = trace.part(|| part.to_string(), |trace| self.condition(part, trace));
                RuleOutcome { value: !outcome.value, next_flip: outcome.next_flip }
            }
            RuleCondition::Expr(expression) => {
                expression.evaluate_condition(self.facts, self.scope, self.budget, trace)
            }
            RuleCondition::Did(did) => self.did(did, trace),
            RuleCondition::Aggregate(aggregate) => self.aggregate(aggregate, trace),
            RuleCondition::Segment(segment) => self.segment(segment, trace),
            RuleCondition::InJourney(journey) => self.in_journey(journey),
            RuleCondition::Subscribed(topic) => self.subscribed(topic, trace),
            RuleCondition::Consent(purpose) => self.consent(purpose, trace),
            RuleCondition::Reachable(channel) => self.reachable(channel, trace),
            RuleCondition::Ticket(ticket) => self.ticket(ticket, trace),
            RuleCondition::Message(message) => self.message(message, trace),
            RuleCondition::Sequence(sequence) => self.sequence(sequence, trace),
            RuleCondition::Score(scored) => self.score(scored, trace),
            RuleCondition::Random(RandomSample { seed, below }) => {
                let bucket = HashVersion::V2.bucket(seed, self.facts.customer.as_str());
                trace.operand("place", || bucket.into());
                RuleOutcome::steady(bucket < *below)
            }
        };
        if self.budget.is_exhausted() { RuleOutcome::steady(false) } else { outcome }
    }

    /// Evaluates `all` (`decisive` is false) or `any` (`decisive` is true). The flip is that of the first decisive
    /// part, or else the earliest of all parts.
    fn parts<T: EvaluationTrace>(&mut self, parts: &[RuleCondition], decisive: bool, trace: &mut T) -> RuleOutcome {
        let mut next_flip = None;
        for part in parts {
            let outcome = trace.part(|| part.to_string(), |trace| self.condition(part, trace));
            if outcome.value == decisive {
                return outcome;
            }
            next_flip = earlier(next_flip, outcome.next_flip);
        }
        RuleOutcome { value: !decisive, next_flip }
    }
}

impl fmt::Display for RuleCondition {
    /// Prints the node as its author would recognise it, without its children.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::All(parts) => write!(f, "all of {}", parts.len()),
            Self::Any(parts) => write!(f, "any of {}", parts.len()),
            Self::Not(_) => f.write_str("not"),
            Self::Expr(expression) => write!(f, "expr: {}", expression.source()),
            Self::Did(did) => write!(f, "did: {did}"),
            Self::Aggregate(aggregate) => write!(f, "aggregate: {aggregate}"),
            Self::Segment(segment) => write!(f, "segment: {segment}"),
            Self::Subscribed(topic) => write!(f, "subscribed: {topic}"),
            Self::Consent(purpose) => write!(f, "consent: {purpose}"),
            Self::Reachable(channel) => write!(f, "reachable: {}", channel.id),
            Self::Ticket(ticket) => write!(f, "ticket: {ticket}"),
            Self::Message(message) => write!(f, "message: {message}"),
            Self::InJourney(journey) => write!(f, "in_journey: {journey}"),
            Self::Sequence(sequence) => write!(f, "sequence: {sequence}"),
            Self::Score(scored) => write!(f, "score: {scored}"),
            Self::Random(RandomSample { seed, below }) => write!(f, "random: {seed} below {below}"),
        }
    }
}

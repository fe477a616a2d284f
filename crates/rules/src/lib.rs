//! Rules: conditions on a customer, and the time at which their result can next change.
//!
//! A rule is written as a tree ([`RuleDocument`]), validated and compiled once when it is published
//! ([`Rule::compile`]), and evaluated against one customer's data ([`CustomerFacts`]) and the current input
//! ([`RuleScope`]):
//!
//! ```text
//! RuleDocument ──compile──▶ Rule ──evaluate──▶ RuleOutcome { value, next_flip }
//!                                └──explain───▶ RuleExplanation: the same value, with every operand that was read
//! ```
//!
//! Evaluation is:
//!
//! * Total. A missing field or a type mismatch makes an `expr` false. Evaluation never fails or panics.
//! * Exact about time. `next_flip` is never later than the first instant at which the result can change without new
//!   input.
//! * Bounded. Every step is charged to a [`EvaluationBudget`] before it runs.
//! * Incremental. With a [`RuleState`], each filter is evaluated once per event, and rules do not read the history.
//! * Deterministic. It uses no clock, no randomness and none of the host's time zone files.
//!
//! The crate performs no I/O. Of Baton's crates, it may depend only on `baton-model`.

mod budget;
mod decision_budget;
mod document;
mod error;
mod expression;
mod facts;
mod moment;
mod names;
mod number;
mod outcome;
mod reads;
mod reference;
mod rule;
mod site;
#[cfg(test)]
mod testing;
mod trace;
mod window;

pub use budget::EvaluationBudget;
pub use decision_budget::{DecisionBudget, RuleOwner};
pub use document::{
    AggregateBounds, AggregateDocument, AggregateFunction, CountBounds, DidDocument, MessageRuleDocument, OneOrMany,
    RandomRuleDocument, RuleDocument, ScoreRuleDocument, SequenceDocument, SequenceStepDocument, TicketDocument,
};
pub use error::RuleError;
pub use expression::{Expression, Formula, FormulaError};
pub use facts::{CustomerFacts, RuleScope};
pub use moment::DateOrInstant;
pub use names::RuleNames;
pub use number::RuleNumber;
pub use outcome::RuleOutcome;
pub use reads::RuleReads;
pub use reference::{HasReferences, ReferenceTarget, RuleReference};
pub use rule::Rule;
pub use rule::expired::ExpiredMatches;
pub use rule::named_number::{CAUSE_PROPERTY, NamedNumber, SEGMENT_PROPERTY};
pub use rule::score::{ScoreModel, ScoreScale, ScoreSignal};
pub use rule::selector::EventSelectors;
pub use rule::state::{RuleHistory, RuleState, RuleStateWrite, StoredRuleState, TrackedHistory};
pub use rule::track::{EventFields, EventOrderKey, EventTrack, TrackedEvent};
pub use site::{NowUse, RuleSite};

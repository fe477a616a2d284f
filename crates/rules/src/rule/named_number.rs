//! The counts and aggregates that a segment's rule names with `as`. They become properties of the event with which the
//! segment starts a journey.

use baton_model::explain::RuleExplanation;
use baton_model::value::Value;

use super::Rule;
use super::condition::RuleCondition;
use super::did::TIMES_OPERAND;

/// The property of that event which has the segment's id.
pub const SEGMENT_PROPERTY: &str = "segment";

/// The property of that event which has the event that changed the membership.
pub const CAUSE_PROPERTY: &str = "cause";

/// The longest name, because each entry stores it.
pub(super) const NAME_BYTES_MAX: usize = 64;

/// One named number of a rule.
#[derive(Debug, Clone)]
pub struct NamedNumber {
    /// Its name.
    pub name: String,
    /// The part of the rule that computes it.
    pub part: Rule,
    operand: &'static str,
}

impl NamedNumber {
    /// Reads the number from an explanation of [`Self::part`]. It is `None` for the mean or the extremes of no events.
    pub fn value(&self, explanation: RuleExplanation) -> Option<Value> {
        let operand = explanation.operands.into_iter().find(|operand| operand.name == self.operand)?;
        Some(operand.value).filter(|value| value.as_number().is_some())
    }
}

impl Rule {
    /// Returns the numbers that the rule names, in the order in which it has them.
    pub fn named_numbers(&self) -> Vec<NamedNumber> {
        let mut numbers = Vec::new();
        self.condition.walk(&mut |condition| {
            let (name, operand) = match condition {
                RuleCondition::Did(did) => (&did.name, TIMES_OPERAND),
                RuleCondition::Aggregate(aggregate) => (&aggregate.name, aggregate.function.name()),
                _ => return,
            };
            if let Some(name) = name.as_deref().map(str::to_owned) {
                let part = Self {
                    condition: condition.clone(),
                    reads: self.reads.clone(),
                    references: self.references.clone(),
                    awaited: self.awaited,
                };
                numbers.push(NamedNumber { name, part, operand });
            }
        });
        numbers
    }

    /// Returns a name that several numbers have.
    pub(super) fn repeated_name(&self) -> Option<String> {
        let mut names: Vec<_> = self.named_numbers().into_iter().map(|number| number.name).collect();
        names.sort();
        names.windows(2).find(|pair| pair[0] == pair[1]).map(|pair| pair[0].clone())
    }
}

//! Extracts the part of a rule that can reject an event without reading any customer data.

use super::Rule;
use super::condition::RuleCondition;

impl Rule {
    /// The conjuncts that read nothing but the event; `None` if there are none. If they are false, so is the rule.
    pub fn event_part(&self) -> Option<Self> {
        let mut part = self.clone();
        part.condition = self.condition.event_part()?;
        Some(part)
    }

    /// The path of an event property and a string that it must equal for the rule to be true.
    pub fn required_property(&self) -> Option<(&[String], &str)> {
        self.condition.required_property()
    }
}

impl RuleCondition {
    fn event_part(&self) -> Option<Self> {
        match self {
            Self::All(parts) => {
                let parts: Vec<_> = parts.iter().filter_map(Self::event_part).collect();
                (!parts.is_empty()).then_some(Self::All(parts))
            }
            Self::Expr(expression) => expression.event_part().map(Self::Expr),
            _ => self.reads_only_event().then(|| self.clone()),
        }
    }

    fn reads_only_event(&self) -> bool {
        match self {
            Self::All(parts) | Self::Any(parts) => parts.iter().all(Self::reads_only_event),
            Self::Not(part) => part.reads_only_event(),
            Self::Expr(expression) => expression.reads_only_event(),
            _ => false,
        }
    }

    fn required_property(&self) -> Option<(&[String], &str)> {
        match self {
            Self::All(parts) => parts.iter().find_map(Self::required_property),
            Self::Expr(expression) => expression.required_property(),
            _ => None,
        }
    }
}

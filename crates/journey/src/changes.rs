//! Automatic edits of a journey's source text, such as rolling out the winner of an A/B test.

use baton_model::money::Money;
use jiff::civil::Date;
use serde_json::{Value, json};

use crate::journey::Journey;
use crate::step::StepKind;
use crate::suggestions::one_of;
use crate::text::edit::{self, NotEditableError};
use crate::text::path::DocumentPath;

/// Why a winner cannot be rolled out.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum RollOutError {
    /// The journey has no such experiment. The message lists its experiments.
    #[error("{0}")]
    UnknownExperiment(String),
    /// The document cannot be changed.
    #[error(transparent)]
    NotEditable(#[from] NotEditableError),
}

/// The `text` of a journey with `variant` as the winner of an experiment, which is named by its name or by one of its
/// steps.
pub fn roll_out(
    text: &str,
    journey: &Journey,
    experiment: &str,
    variant: &str,
    keep_control: f64,
) -> Result<String, RollOutError> {
    let named = journey.splits().find(|(step, split)| split.experiment == experiment || step.as_str() == experiment);
    let Some((_, named)) = named else {
        let known: Vec<_> = journey.splits().map(|(_, split)| split.experiment.as_str()).collect();
        let advice =
            if known.is_empty() { "it has no `split` step".to_owned() } else { format!("expected {}", one_of(&known)) };
        return Err(RollOutError::UnknownExperiment(format!(
            "journey `{}` has no experiment `{experiment}`: {advice}",
            journey.id
        )));
    };
    let mut text = text.to_owned();
    for (index, step) in journey.steps.iter().enumerate() {
        if matches!(&step.kind, StepKind::Split(split) if split.is_same_experiment(named)) {
            let split = DocumentPath::root().field("steps").item(index).field("split");
            text = edit::set(&text, &split.field("winner"), &variant.into())?;
            let kept = split.field("keep_control");
            if keep_control != 0.0 || edit::get(&text, &kept).is_some_and(|known| known.as_f64() != Some(0.0)) {
                text = edit::set(&text, &kept, &Value::from(keep_control))?;
            }
        }
    }
    Ok(text)
}

/// Whether the `audience` in the `text` of a journey has the rule that [`exclude`] adds.
pub fn excludes(text: &str, segment: &str) -> bool {
    let rule = json!({"not": {"segment": segment}}).to_string();
    edit::get(text, &DocumentPath::root().field("audience"))
        .is_some_and(|audience| audience.to_string().contains(&rule))
}

/// The `text` of a journey that no longer admits the members of a segment.
pub fn exclude(text: &str, segment: &str) -> Result<String, NotEditableError> {
    let path = DocumentPath::root().field("audience");
    let excluded = json!({"not": {"segment": segment}});
    match edit::get(text, &path) {
        None => edit::set(text, &path, &excluded),
        Some(audience) => edit::set(text, &path, &json!({"all": [audience, excluded]})),
    }
}

/// Edits the `text` of a journey so that no customer can enter from `day` on.
pub fn end(text: &str, day: Date) -> Result<String, NotEditableError> {
    edit::set(text, &DocumentPath::root().field("valid").field("until"), &day.to_string().into())
}

/// The `text` of a journey with that share held out.
pub fn hold_out(text: &str, share: f64) -> Result<String, NotEditableError> {
    edit::set(text, &DocumentPath::root().field("holdout").field("share"), &share.into())
}

/// The `text` of a journey with another amount in its budget.
pub fn set_budget(text: &str, amount: Money) -> Result<String, NotEditableError> {
    let amount = amount.to_string().parse().map_or(Value::Null, Value::Number);
    edit::set(text, &DocumentPath::root().field("budget").field("amount"), &amount)
}

//! Evaluates the `traits`, `properties` and `context` of an event mapping, which are objects with computed fields.

use std::borrow::Cow;

use baton_model::event::Event;
use baton_model::number::is_in_exact_range;
use baton_model::value::{Fields, Value};
use baton_rules::{Formula, FormulaError};

use crate::event_mapping::{DraftEvaluator, InvalidField, OmittedField};

/// Describes how a field's value is computed.
#[derive(Debug, Clone)]
pub(crate) enum FieldTemplate {
    Literal(Value),
    /// An expression. The field is omitted if it is null or has no value, so data that a sender lacks never removes a
    /// trait.
    Computed(Formula),
    /// Nested fields, sorted by name.
    Object(Vec<(String, FieldTemplate)>),
    /// The `data` of a `CloudEvent`, wrapped in an object unless it is one.
    CloudData,
}

impl FieldTemplate {
    /// Evaluates the template to the fields of an event.
    pub(crate) fn object<'a>(
        &'a self,
        field: &str,
        evaluator: &mut DraftEvaluator<'a>,
    ) -> Result<Fields, InvalidField> {
        let value = match self {
            // Only an object is copied.
            Self::Computed(formula) => match evaluator.value(field, formula) {
                Some(value) if matches!(*value, Value::Map(_)) => evaluator.copy(value).map(Cow::Owned),
                other => other,
            },
            _ => self.value(field, evaluator).map(Cow::Owned),
        };
        match value {
            Some(Cow::Owned(Value::Map(mut fields))) => {
                for (name, value) in fields.iter_mut() {
                    normalise(value, Event::NESTING_MAX).map_err(|reason| (format!("{field}.{name}"), reason))?;
                }
                Ok(fields)
            }
            Some(other) => {
                let unfit = FormulaError::InvalidOperand(format!("expected an object, found {}", other.kind()));
                evaluator.omitted_fields.push(OmittedField::new(field, &unfit));
                Ok(Fields::new())
            }
            None => Ok(Fields::new()),
        }
    }

    fn value<'a>(&'a self, field: &str, evaluator: &mut DraftEvaluator<'a>) -> Option<Value> {
        match self {
            Self::Literal(value) => Some(value.clone()),
            Self::Computed(formula) => {
                let value = evaluator.value(field, formula)?;
                evaluator.copy(value)
            }
            Self::Object(shapes) => {
                let mut value = |(name, shape): &'a (String, Self)| {
                    let value = shape.value(&format!("{field}.{name}"), evaluator)?;
                    Some((name.clone(), value))
                };
                let fields: Fields = shapes.iter().filter_map(&mut value).collect();
                (!fields.is_empty() || shapes.is_empty()).then_some(Value::Map(fields))
            }
            Self::CloudData => {
                let (name, data) = ["data", "data_base64"]
                    .into_iter()
                    .find_map(|name| Some((name, evaluator.values.first()?.at([name])?)))?;
                let data = evaluator.charge(data.weight()).then(|| evaluator.copy(Cow::Borrowed(data)))??;
                Some(if matches!(data, Value::Map(_)) {
                    data
                } else {
                    Value::Map(Fields::from_iter([(name.to_owned(), data)]))
                })
            }
        }
    }
}

/// Normalises a value as if it had come over the API, so that it is the same whether or not the event is forwarded to
/// another node.
fn normalise(value: &mut Value, depth_left: usize) -> Result<(), String> {
    let too_deep = || format!("the value is nested more than {} levels deep", Event::NESTING_MAX);
    let deeper = || depth_left.checked_sub(1).ok_or_else(too_deep);
    match value {
        Value::Double(number) if !is_in_exact_range(*number) => {
            return Err("the value contains a number that cannot be represented exactly: omit this field".to_owned());
        }
        #[expect(clippy::cast_possible_truncation, reason = "it is whole and below 2^53")]
        Value::Double(number) if number.fract() == 0.0 => *value = Value::Int(*number as i64),
        Value::List(items) => {
            let depth_left = deeper()?;
            items.iter_mut().try_for_each(|item| normalise(item, depth_left))?;
        }
        Value::Map(fields) => {
            let depth_left = deeper()?;
            fields.iter_mut().try_for_each(|(_, field)| normalise(field, depth_left))?;
        }
        _ => {}
    }
    Ok(())
}

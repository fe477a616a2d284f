//! The traits, properties and context of a line: objects whose fields are computed.

use std::borrow::Cow;

use baton_model::event::Event;
use baton_model::value::{Fields, Value};
use baton_rules::{Formula, FormulaError};

use crate::line::{Drafting, Fault, Gap};

/// 2⁵³: from there on a double may stand for several whole numbers.
const EXACT_END: f64 = 9_007_199_254_740_992.0;

/// How a value is made.
#[derive(Debug, Clone)]
pub(crate) enum Shape {
    Literal(Value),
    /// Left out where it has no value, or null: a field that a sender does not know removes no trait.
    Computed(Formula),
    /// In the order of the names.
    Object(Vec<(String, Shape)>),
    /// The `data` of a `CloudEvent` if that is an object, and else an object with it.
    CloudData,
}

impl Shape {
    /// The fields, as an event has them.
    pub(crate) fn object<'a>(&'a self, field: &str, drafting: &mut Drafting<'a>) -> Result<Fields, Fault> {
        let value = match self {
            // Only an object is copied.
            Self::Computed(formula) => match drafting.value(field, formula) {
                Some(value) if matches!(*value, Value::Map(_)) => drafting.copy(value).map(Cow::Owned),
                other => other,
            },
            _ => self.value(field, drafting).map(Cow::Owned),
        };
        match value {
            Some(Cow::Owned(Value::Map(mut fields))) => {
                for (name, value) in fields.iter_mut() {
                    settle(value, Event::NESTING_MAX).map_err(|reason| (format!("{field}.{name}"), reason))?;
                }
                Ok(fields)
            }
            Some(other) => {
                let unfit = FormulaError::InvalidOperand(format!("expected an object, found {}", other.kind()));
                drafting.gaps.push(Gap::of(field, &unfit));
                Ok(Fields::new())
            }
            None => Ok(Fields::new()),
        }
    }

    fn value<'a>(&'a self, field: &str, drafting: &mut Drafting<'a>) -> Option<Value> {
        match self {
            Self::Literal(value) => Some(value.clone()),
            Self::Computed(formula) => {
                let value = drafting.value(field, formula)?;
                drafting.copy(value)
            }
            Self::Object(shapes) => {
                let mut value = |(name, shape): &'a (String, Self)| {
                    let value = shape.value(&format!("{field}.{name}"), drafting)?;
                    Some((name.clone(), value))
                };
                let fields: Fields = shapes.iter().filter_map(&mut value).collect();
                (!fields.is_empty() || shapes.is_empty()).then_some(Value::Map(fields))
            }
            Self::CloudData => {
                let (name, data) = ["data", "data_base64"]
                    .into_iter()
                    .find_map(|name| Some((name, drafting.values.first()?.at([name])?)))?;
                let data = drafting.charge(data.weight()).then(|| drafting.copy(Cow::Borrowed(data)))??;
                Some(if matches!(data, Value::Map(_)) {
                    data
                } else {
                    Value::Map(Fields::from_iter([(name.to_owned(), data)]))
                })
            }
        }
    }
}

/// Makes a value what it would be if it had come over the API, so that it is the same on whichever node its shard is.
fn settle(value: &mut Value, depth_left: usize) -> Result<(), String> {
    let too_deep = || format!("the value is nested more than {} levels deep", Event::NESTING_MAX);
    let deeper = || depth_left.checked_sub(1).ok_or_else(too_deep);
    match value {
        Value::Double(number) if number.is_nan() || number.abs() >= EXACT_END => {
            return Err("the value contains a number that cannot be represented exactly: omit this field".to_owned());
        }
        #[expect(clippy::cast_possible_truncation, reason = "it is whole and below 2^53")]
        Value::Double(number) if number.fract() == 0.0 => *value = Value::Int(*number as i64),
        Value::List(items) => {
            let depth_left = deeper()?;
            items.iter_mut().try_for_each(|item| settle(item, depth_left))?;
        }
        Value::Map(fields) => {
            let depth_left = deeper()?;
            fields.iter_mut().try_for_each(|(_, field)| settle(field, depth_left))?;
        }
        _ => {}
    }
    Ok(())
}

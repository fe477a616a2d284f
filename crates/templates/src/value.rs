//! The runtime values of templates. Clones share their data, and fields are ordered by name.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::Arc;

use baton_model::value::{Fields, Value};

use crate::html;
use crate::loop_iteration::LoopIteration;
use crate::number::LiquidNumber;

#[derive(Debug, Clone, Default)]
pub(crate) enum LiquidValue {
    #[default]
    Nil,
    /// The variable with this name has no value. Conditions and `default` treat it as nil, while printing it fails with
    /// the name.
    Missing(Arc<str>),
    Bool(bool),
    Number(LiquidNumber),
    Text(Arc<str>),
    List(Arc<Vec<LiquidValue>>),
    Map(Arc<LiquidMap>),
    /// An inclusive range of integers.
    Range(i64, i64),
    /// The value of `forloop` or `tablerowloop`.
    Iteration(Arc<LoopIteration>),
    Empty,
    Blank,
}

pub(crate) type LiquidMap = BTreeMap<Arc<str>, LiquidValue>;

impl LiquidValue {
    /// Converts a model value, and applies `text` to each of its strings.
    pub(crate) fn new(value: &Value, text: &dyn Fn(&str) -> String) -> Self {
        match value {
            Value::Null => Self::Nil,
            Value::Bool(value) => Self::Bool(*value),
            Value::Int(number) => Self::Number(LiquidNumber::Integer(*number)),
            Value::Double(number) => Self::Number(LiquidNumber::float(*number)),
            Value::String(value) => Self::text(text(value)),
            Value::List(items) => Self::list(items.iter().map(|item| Self::new(item, text)).collect()),
            Value::Map(fields) => Self::map(fields, text),
        }
    }

    pub(crate) fn map(fields: &Fields, text: &dyn Fn(&str) -> String) -> Self {
        let fields = fields.iter().map(|(name, value)| (html::strip_marks(name).into(), Self::new(value, text)));
        Self::Map(Arc::new(fields.collect()))
    }

    pub(crate) fn text(text: impl Into<Arc<str>>) -> Self {
        Self::Text(text.into())
    }

    pub(crate) fn list(mut items: Vec<Self>) -> Self {
        // A filter that keeps few of many items must not keep the memory of all.
        items.shrink_to_fit();
        Self::List(Arc::new(items))
    }

    pub(crate) fn count(count: usize) -> Self {
        Self::Number(LiquidNumber::Integer(i64::try_from(count).unwrap_or(i64::MAX)))
    }

    /// Returns the printed form. A list's items are concatenated, and an object becomes JSON.
    pub(crate) fn to_text(&self) -> Cow<'_, str> {
        match self {
            Self::Nil | Self::Missing(_) | Self::Iteration(_) | Self::Empty | Self::Blank => Cow::Borrowed(""),
            Self::Bool(value) => Cow::Borrowed(if *value { "true" } else { "false" }),
            Self::Number(number) => number.to_string().into(),
            Self::Text(text) => Cow::Borrowed(text),
            Self::List(items) => items.iter().map(Self::to_text).collect::<String>().into(),
            Self::Map(_) => self.to_json().into(),
            Self::Range(first, last) => format!("{first}..{last}").into(),
        }
    }

    /// As JSON, on one line.
    pub(crate) fn to_json(&self) -> String {
        match self {
            Self::List(items) => format!("[{}]", items.iter().map(Self::to_json).collect::<Vec<_>>().join(",")),
            Self::Map(fields) => {
                let field = |(name, value): (&Arc<str>, &Self)| format!("{}:{}", Value::from(&**name), value.to_json());
                format!("{{{}}}", fields.iter().map(field).collect::<Vec<_>>().join(","))
            }
            Self::Nil | Self::Missing(_) | Self::Iteration(_) | Self::Empty | Self::Blank => "null".to_owned(),
            Self::Bool(_) => self.to_text().into_owned(),
            Self::Number(number) => number.to_model_value().to_string(),
            Self::Text(_) | Self::Range(..) => Value::from(&*html::plain(&self.to_text())).to_string(),
        }
    }

    /// Returns a named field, or one of Liquid's built-in fields such as `size`.
    pub(crate) fn field(&self, name: &str) -> Option<Self> {
        match (self, name) {
            (Self::Iteration(turn), _) => turn.field(name),
            (Self::Map(fields), _) if fields.contains_key(name) => fields.get(name).cloned(),
            (Self::Map(fields), "size") => Some(Self::count(fields.len())),
            (Self::List(items), "size") => Some(Self::count(items.len())),
            (Self::List(items), "first") => items.first().cloned(),
            (Self::List(items), "last") => items.last().cloned(),
            (Self::Text(text), "size") => Some(Self::count(text.chars().count())),
            (Self::Range(first, last), "size") => Some(Self::count(range_length(*first, *last))),
            (Self::Range(first, _), "first") => Some(Self::Number(LiquidNumber::Integer(*first))),
            (Self::Range(_, last), "last") => Some(Self::Number(LiquidNumber::Integer(*last))),
            _ => None,
        }
    }

    /// Looks up a key in brackets. A negative list index counts from the end.
    pub(crate) fn at(&self, key: &Self) -> Option<Self> {
        match (self, key) {
            (Self::List(items), Self::Number(number)) => {
                let index = number.truncate();
                let from_end = || items.len().checked_sub(usize::try_from(index.unsigned_abs()).ok()?);
                let index = if index < 0 { from_end() } else { usize::try_from(index).ok() };
                index.and_then(|index| items.get(index)).cloned()
            }
            (_, Self::Text(_) | Self::Number(_)) => self.field(&html::plain(&key.to_text())),
            _ => None,
        }
    }

    pub(crate) fn is_truthy(&self) -> bool {
        !matches!(self, Self::Nil | Self::Missing(_) | Self::Bool(false))
    }

    pub(crate) fn is_nil(&self) -> bool {
        matches!(self, Self::Nil | Self::Missing(_))
    }

    /// Whether it equals `empty`.
    pub(crate) fn is_empty(&self) -> bool {
        match self {
            Self::Text(text) => text.is_empty(),
            Self::List(items) => items.is_empty(),
            Self::Map(fields) => fields.is_empty(),
            Self::Empty => true,
            _ => false,
        }
    }

    /// Whether it equals `blank`.
    pub(crate) fn is_blank(&self) -> bool {
        match self {
            Self::Text(text) => text.trim().is_empty(),
            Self::Empty => false,
            Self::Blank => true,
            _ => !self.is_truthy() || self.is_empty(),
        }
    }

    /// Returns the size in bytes, counting each item as at least one. The numbers of a range are charged where they are
    /// generated.
    pub(crate) fn weight(&self) -> usize {
        match self {
            Self::Text(text) | Self::Missing(text) => text.len(),
            Self::Number(number) => number.weight(),
            Self::List(items) => items.iter().map(|item| 1 + item.weight()).sum(),
            Self::Map(fields) => fields.iter().map(|(name, item)| 1 + name.len() + item.weight()).sum(),
            _ => 1,
        }
    }
}

/// How many numbers a range has.
pub(crate) fn range_length(first: i64, last: i64) -> usize {
    usize::try_from(last.saturating_sub(first).saturating_add(1).max(0)).unwrap_or(usize::MAX)
}

/// A field as a loop over an object sees it: its name, then its value.
pub(crate) fn pair(name: &Arc<str>, value: &LiquidValue) -> LiquidValue {
    LiquidValue::list(vec![LiquidValue::Text(name.clone()), value.clone()])
}

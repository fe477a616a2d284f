//! Numbers on one line, as CEL has them: a whole number is exact to 64 bits, also beside one with a fraction.

use std::cmp::Ordering;
use std::fmt;

use baton_model::value::Value;
use serde::de::{self, Deserialize, Deserializer, Visitor};

/// A number in an event or a document.
#[derive(Debug, Clone, Copy, schemars::JsonSchema)]
#[schemars(inline, with = "f64")]
pub enum Number {
    /// A whole one.
    Whole(i64),
    /// One with a fraction, or beyond 64 bits.
    Fraction(f64),
}

impl Number {
    /// The number that a value is.
    pub fn of(value: &Value) -> Option<Self> {
        match value {
            Value::Int(number) => Some(Self::Whole(*number)),
            Value::Double(number) => Some(Self::Fraction(*number)),
            _ => None,
        }
    }

    /// Whether it is neither infinite nor no number at all.
    pub(crate) fn is_finite(self) -> bool {
        match self {
            Self::Whole(_) => true,
            Self::Fraction(number) => number.is_finite(),
        }
    }
}

impl PartialOrd for Number {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        match (*self, *other) {
            (Self::Whole(one), Self::Whole(other)) => Some(one.cmp(&other)),
            (Self::Whole(one), Self::Fraction(other)) => order_mixed(one, other),
            (Self::Fraction(one), Self::Whole(other)) => order_mixed(other, one).map(Ordering::reverse),
            (Self::Fraction(one), Self::Fraction(other)) => one.partial_cmp(&other),
        }
    }
}

impl PartialEq for Number {
    fn eq(&self, other: &Self) -> bool {
        self.partial_cmp(other) == Some(Ordering::Equal)
    }
}

/// The order of a whole number and one with a fraction.
#[expect(clippy::cast_possible_truncation, reason = "within the range of i64 the cast only cuts the fraction")]
fn order_mixed(whole: i64, fraction: f64) -> Option<Ordering> {
    /// 2⁶³, the first number above every `i64`.
    const ABOVE: f64 = 9_223_372_036_854_775_808.0;
    if fraction.is_nan() {
        return None;
    }
    if fraction >= ABOVE {
        return Some(Ordering::Less);
    }
    if fraction < -ABOVE {
        return Some(Ordering::Greater);
    }
    let rest = 0.0_f64.partial_cmp(&fraction.fract())?;
    Some(whole.cmp(&(fraction as i64)).then(rest))
}

impl From<Number> for Value {
    fn from(number: Number) -> Self {
        match number {
            Number::Whole(number) => Self::Int(number),
            Number::Fraction(number) => Self::Double(number),
        }
    }
}

impl fmt::Display for Number {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Whole(number) => number.fmt(f),
            Self::Fraction(number) => number.fmt(f),
        }
    }
}

impl<'de> Deserialize<'de> for Number {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_f64(NumberVisitor)
    }
}

struct NumberVisitor;

impl Visitor<'_> for NumberVisitor {
    type Value = Number;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a number")
    }

    fn visit_i64<E: de::Error>(self, number: i64) -> Result<Number, E> {
        Ok(Number::Whole(number))
    }

    #[expect(clippy::cast_precision_loss, reason = "a number beyond 64 bits is only kept roughly")]
    fn visit_u64<E: de::Error>(self, number: u64) -> Result<Number, E> {
        Ok(i64::try_from(number).map_or(Number::Fraction(number as f64), Number::Whole))
    }

    fn visit_f64<E: de::Error>(self, number: f64) -> Result<Number, E> {
        Ok(Number::Fraction(number))
    }
}

//! Integers and floats in one ordering, as in CEL. A 64-bit integer compares exactly, even with a float.

use std::cmp::Ordering;
use std::fmt;

use baton_model::value::Value;
use serde::de::{self, Deserialize, Deserializer, Visitor};

/// A number in an event or a document.
#[derive(Debug, Clone, Copy, schemars::JsonSchema)]
#[schemars(inline, with = "f64")]
pub enum RuleNumber {
    /// A whole one.
    Whole(i64),
    /// One with a fraction, or beyond 64 bits.
    Fraction(f64),
}

impl RuleNumber {
    /// Returns the number in `value`, if it is one.
    pub fn from_value(value: &Value) -> Option<Self> {
        match value {
            Value::Int(number) => Some(Self::Whole(*number)),
            Value::Double(number) => Some(Self::Fraction(*number)),
            _ => None,
        }
    }

    /// Whether the number is neither infinite nor NaN.
    pub(crate) fn is_finite(self) -> bool {
        match self {
            Self::Whole(_) => true,
            Self::Fraction(number) => number.is_finite(),
        }
    }
}

impl PartialOrd for RuleNumber {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        match (*self, *other) {
            (Self::Whole(one), Self::Whole(other)) => Some(one.cmp(&other)),
            (Self::Whole(one), Self::Fraction(other)) => order_mixed(one, other),
            (Self::Fraction(one), Self::Whole(other)) => order_mixed(other, one).map(Ordering::reverse),
            (Self::Fraction(one), Self::Fraction(other)) => one.partial_cmp(&other),
        }
    }
}

impl PartialEq for RuleNumber {
    fn eq(&self, other: &Self) -> bool {
        self.partial_cmp(other) == Some(Ordering::Equal)
    }
}

/// Compares an integer with a float, without losing precision.
#[expect(clippy::cast_possible_truncation, reason = "within the range of i64 the cast only cuts the fraction")]
fn order_mixed(integer: i64, float: f64) -> Option<Ordering> {
    /// 2⁶³, the first number above every `i64`.
    const ABOVE: f64 = 9_223_372_036_854_775_808.0;
    if float.is_nan() {
        return None;
    }
    if float >= ABOVE {
        return Some(Ordering::Less);
    }
    if float < -ABOVE {
        return Some(Ordering::Greater);
    }
    let rest = 0.0_f64.partial_cmp(&float.fract())?;
    Some(integer.cmp(&(float as i64)).then(rest))
}

impl From<RuleNumber> for Value {
    fn from(number: RuleNumber) -> Self {
        match number {
            RuleNumber::Whole(number) => Self::Int(number),
            RuleNumber::Fraction(number) => Self::Double(number),
        }
    }
}

impl fmt::Display for RuleNumber {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Whole(number) => number.fmt(f),
            Self::Fraction(number) => number.fmt(f),
        }
    }
}

impl<'de> Deserialize<'de> for RuleNumber {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_f64(NumberVisitor)
    }
}

struct NumberVisitor;

impl Visitor<'_> for NumberVisitor {
    type Value = RuleNumber;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a number")
    }

    fn visit_i64<E: de::Error>(self, number: i64) -> Result<RuleNumber, E> {
        Ok(RuleNumber::Whole(number))
    }

    #[expect(clippy::cast_precision_loss, reason = "a number beyond 64 bits is approximated by a float")]
    fn visit_u64<E: de::Error>(self, number: u64) -> Result<RuleNumber, E> {
        Ok(i64::try_from(number).map_or(RuleNumber::Fraction(number as f64), RuleNumber::Whole))
    }

    fn visit_f64<E: de::Error>(self, number: f64) -> Result<RuleNumber, E> {
        Ok(RuleNumber::Fraction(number))
    }
}

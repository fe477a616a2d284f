//! Amounts of money. A cluster has one currency, which only its `Revenue` document names.

use std::fmt;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Deserializer};

/// An amount in millionths of the currency's unit, so that sums of small prices are exact.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub struct Money(pub u64);

const MILLIONTHS: f64 = 1e6;

/// The largest amount in a document. Its millionths are still exact as a floating-point number.
const AMOUNT_MAX: f64 = 1e9;

impl Money {
    /// An amount of zero.
    pub const ZERO: Self = Self(0);

    /// Converts an amount in the currency's unit, rounding to millionths. Returns `None` if it is negative or too
    /// large.
    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "the range is checked")]
    pub fn from_amount(amount: f64) -> Option<Self> {
        (0.0..=AMOUNT_MAX).contains(&amount).then(|| Self((amount * MILLIONTHS).round() as u64))
    }

    /// Returns the amount in the currency's unit.
    #[expect(clippy::cast_precision_loss, reason = "amounts are far below 2^53 millionths")]
    pub fn amount(self) -> f64 {
        self.0 as f64 / MILLIONTHS
    }

    /// Adds `other`, saturating on overflow.
    #[must_use]
    pub fn plus(self, other: Self) -> Self {
        Self(self.0.saturating_add(other.0))
    }

    /// Multiplies by `count`, saturating on overflow.
    #[must_use]
    pub fn times(self, count: u32) -> Self {
        Self(self.0.saturating_mul(count.into()))
    }

    /// Subtracts `other`, saturating at zero.
    #[must_use]
    pub fn minus(self, other: Self) -> Self {
        Self(self.0.saturating_sub(other.0))
    }
}

impl fmt::Display for Money {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.amount())
    }
}

impl<'de> Deserialize<'de> for Money {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let amount = f64::deserialize(deserializer)?;
        let invalid = || format!("invalid amount `{amount}`: expected a number from 0 to {AMOUNT_MAX}, such as 0.07");
        Self::from_amount(amount).ok_or_else(|| serde::de::Error::custom(invalid()))
    }
}

impl JsonSchema for Money {
    fn schema_name() -> std::borrow::Cow<'static, str> {
        "Money".into()
    }

    fn inline_schema() -> bool {
        true
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({"type": "number", "minimum": 0})
    }
}

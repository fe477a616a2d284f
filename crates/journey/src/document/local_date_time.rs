//! A date and time without a time zone.

use jiff::civil::DateTime;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer};

/// A date and time without a UTC offset, such as `2026-01-31T09:00`, in the customer's time zone.
#[derive(Debug, Clone, Copy, PartialEq, Eq, schemars::JsonSchema)]
#[schemars(with = "String")]
pub struct LocalDateTime(pub DateTime);

impl<'de> Deserialize<'de> for LocalDateTime {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = std::borrow::Cow::<'de, str>::deserialize(deserializer)?;
        let local = text.parse().map_err(|_| {
            D::Error::custom(format!(
                "invalid date and time `{text}`: expected a local time without a UTC offset, such as `2026-01-31T09:00`"
            ))
        })?;
        Ok(Self(local))
    }
}

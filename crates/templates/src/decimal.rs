//! Decimal arithmetic, in which `0.1 + 0.2` is `0.3`.
//!
//! A price arrives as the nearest float, and its shortest decimal form is the intended value. Arithmetic on those
//! digits is exact, and only the result is converted back to a float.

use crate::number::ArithmeticOperation;

/// The maximum number of decimal places. A number with more, such as `1e-40`, is computed in floating point.
const PLACES_MAX: u32 = 30;

/// `digits × 10^-places`.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) struct Decimal {
    digits: i128,
    places: u32,
}

impl Decimal {
    /// The shortest decimal that reads as this number, unless it is very large or small.
    pub(crate) fn new(value: f64) -> Option<Self> {
        let text = format!("{value:e}");
        let (digits, exponent) = text.split_once('e')?;
        let places = digits.split_once('.').map_or(0, |(_, fraction)| fraction.len());
        let places = i32::try_from(places).ok()? - exponent.parse::<i32>().ok()?;
        let whole = Self { digits: digits.replace('.', "").parse().ok()?, places: 0 };
        match u32::try_from(places) {
            Ok(places) => (places <= PLACES_MAX).then_some(Self { places, ..whole }),
            Err(_) => whole.widened(places.unsigned_abs()),
        }
    }

    pub(crate) fn from_integer(whole: i64) -> Self {
        Self { digits: i128::from(whole), places: 0 }
    }

    /// Returns the nearest float.
    pub(crate) fn to_f64(self) -> f64 {
        format!("{}e-{}", self.digits, self.places).parse().unwrap_or(f64::NAN)
    }

    /// Applies an operation. Returns `None` if the digits do not fit.
    pub(crate) fn compute(self, operation: ArithmeticOperation, other: Self) -> Option<f64> {
        if operation == ArithmeticOperation::Times {
            let digits = self.digits.checked_mul(other.digits)?;
            return Some(Self { digits, places: self.places + other.places }.to_f64());
        }
        let places = self.places.max(other.places);
        let left = self.widened(places - self.places)?.digits;
        let right = other.widened(places - other.places)?.digits;
        let digits = match operation {
            ArithmeticOperation::Plus => left.checked_add(right)?,
            ArithmeticOperation::Minus => left.checked_sub(right)?,
            ArithmeticOperation::Modulo => {
                let rest = left.checked_rem(right)?;
                if rest != 0 && (rest < 0) != (right < 0) { rest + right } else { rest }
            }
            ArithmeticOperation::Times | ArithmeticOperation::DividedBy => return Some(quotient(left, right)),
        };
        Some(Self { digits, places }.to_f64())
    }

    /// Rounds to `places` decimal places, half away from zero.
    pub(crate) fn rounded(self, places: u32) -> Self {
        let Some(unit) = self.places.checked_sub(places).and_then(|cut| 10_i128.checked_pow(cut)) else { return self };
        let half = if self.digits < 0 { -(unit / 2) } else { unit / 2 };
        Self { digits: (self.digits + half) / unit, places }
    }

    /// Returns whether the number is negative, and its digits before and after the point.
    pub(crate) fn to_parts(self, places: u32) -> Option<(bool, String, String)> {
        let rounded = self.rounded(places);
        let digits = rounded.widened(places - rounded.places.min(places))?.digits;
        let width = places as usize + 1;
        let mut whole = format!("{:0width$}", digits.unsigned_abs());
        let fraction = whole.split_off(whole.len() - places as usize);
        Some((digits < 0, whole, fraction))
    }

    fn widened(self, by: u32) -> Option<Self> {
        let digits = self.digits.checked_mul(10_i128.checked_pow(by)?)?;
        Some(Self { digits, places: self.places + by })
    }
}

#[expect(clippy::cast_precision_loss, reason = "a quotient is a float, as in Liquid")]
fn quotient(left: i128, right: i128) -> f64 {
    left as f64 / right as f64
}

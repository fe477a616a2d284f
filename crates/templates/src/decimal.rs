//! Decimal arithmetic, in which `0.1 + 0.2` is `0.3`.
//!
//! A price arrives as the nearest float, and its shortest decimal form is the intended value. Arithmetic on those
//! digits is exact up to 28 digits, and only the result is converted back to a float. The conversions go through text,
//! because those of `rust_decimal` can change the last digit.

use rust_decimal::{Decimal, RoundingStrategy};

use crate::number::{ArithmeticOperation, LiquidNumber};

/// Applies an operation. Returns `None` if an operand or the result does not fit 28 digits or decimal places.
pub(crate) fn compute(left: LiquidNumber, operation: ArithmeticOperation, right: LiquidNumber) -> Option<f64> {
    let left = Decimal::from_str_exact(&digits(left)).ok()?;
    let right = Decimal::from_str_exact(&digits(right)).ok()?;
    let result = match operation {
        ArithmeticOperation::Plus => left.checked_add(right)?,
        ArithmeticOperation::Minus => left.checked_sub(right)?,
        ArithmeticOperation::Times if left.scale() + right.scale() > Decimal::MAX_SCALE => return None,
        ArithmeticOperation::Times => left.checked_mul(right)?,
        ArithmeticOperation::DividedBy => return quotient(left, right),
        ArithmeticOperation::Modulo => {
            let rest = left.checked_rem(right)?;
            let has_other_sign = !rest.is_zero() && rest.is_sign_negative() != right.is_sign_negative();
            if has_other_sign { rest.checked_add(right)? } else { rest }
        }
    };
    result.to_string().parse().ok()
}

/// Rounds to `places` decimal places, half away from zero. Returns `None` if the whole part has too many digits.
pub(crate) fn round(number: LiquidNumber, places: u32) -> Option<String> {
    let decimal: Decimal = digits(number).parse().ok()?;
    Some(decimal.round_dp_with_strategy(places, RoundingStrategy::MidpointAwayFromZero).normalize().to_string())
}

/// Rounds like [`round`]. Returns whether the result is negative, its digits before the point, and `places` digits
/// after it.
pub(crate) fn to_parts(number: LiquidNumber, places: u32) -> Option<(bool, String, String)> {
    let rounded = round(number, places)?;
    let unsigned = rounded.trim_start_matches('-');
    let (whole, fraction) = unsigned.split_once('.').unwrap_or((unsigned, ""));
    Some((rounded.starts_with('-'), whole.to_owned(), format!("{fraction:0<0$}", places as usize)))
}

/// The shortest decimal form of a number. Its own `Display` can show all the digits of a large float.
fn digits(number: LiquidNumber) -> String {
    match number {
        LiquidNumber::Integer(whole) => whole.to_string(),
        LiquidNumber::Float { to_f64: value, .. } => value.to_string(),
    }
}

/// Divides the digits as floats, because a decimal quotient has only 28 places, and a small one would lose digits.
#[expect(clippy::cast_precision_loss, reason = "a quotient is a float, as in Liquid")]
fn quotient(mut left: Decimal, mut right: Decimal) -> Option<f64> {
    let scale = left.scale().max(right.scale());
    left.rescale(scale);
    right.rescale(scale);
    (left.scale() == right.scale()).then(|| left.mantissa() as f64 / right.mantissa() as f64)
}

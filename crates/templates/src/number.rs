//! Numbers in templates: exact 64-bit integers, and floats with decimal arithmetic.

use std::cmp::Ordering;
use std::fmt;

use baton_model::number::is_in_exact_range;
use baton_model::value::Value;

use crate::decimal;
use crate::value::LiquidValue;

/// One number.
#[derive(Debug, Clone, Copy)]
pub(crate) enum LiquidNumber {
    Integer(i64),
    /// A number with a fraction, or beyond 64 bits. `has_decimal_point` preserves the `.0` that an author wrote:
    /// `5.0 | plus: 1` is `6.0`.
    Float {
        to_f64: f64,
        has_decimal_point: bool,
    },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ArithmeticOperation {
    Plus,
    Minus,
    Times,
    DividedBy,
    Modulo,
}

const TOO_LARGE: &str = "a number is too large for this calculation";

impl LiquidNumber {
    /// Wraps a float from external data, which prints without a trailing `.0`.
    pub(crate) fn float(value: f64) -> Self {
        Self::Float { to_f64: value, has_decimal_point: false }
    }

    /// Parses a string that contains only a number.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let digits = text.trim().trim_start_matches(['-', '+', '.']);
        if !digits.starts_with(|first: char| first.is_ascii_digit()) {
            return None;
        }
        if let Ok(whole) = text.trim().parse() {
            return Some(Self::Integer(whole));
        }
        let value: f64 = text.trim().parse().ok()?;
        value
            .is_finite()
            .then_some(Self::Float { to_f64: value, has_decimal_point: value.fract() == 0.0 && text.contains('.') })
    }

    /// Coerces a value to a number. As in Liquid, a value without digits is 0. A string such as `12,50` is an error,
    /// because a wrong price is worse than an unsent message.
    pub(crate) fn from_value(value: &LiquidValue) -> Result<Self, String> {
        match value {
            LiquidValue::Number(number) => Ok(*number),
            LiquidValue::Text(text) => match Self::parse(text) {
                Some(number) => Ok(number),
                None if text.contains(|char: char| char.is_ascii_digit()) => Err(format!("`{text}` is not a number")),
                None => Ok(Self::Integer(0)),
            },
            _ => Ok(Self::Integer(0)),
        }
    }

    /// Coerces a value to an integer, such as a length. A fraction is truncated.
    pub(crate) fn integer_from_value(value: &LiquidValue) -> Result<i64, String> {
        let number = match value {
            LiquidValue::Number(number) => Some(*number),
            LiquidValue::Text(text) => Self::parse(text),
            _ => None,
        };
        number.map(Self::truncate).ok_or_else(|| format!("`{}` is not an integer", value.to_text()))
    }

    pub(crate) fn compute(self, operation: ArithmeticOperation, other: Self) -> Result<Self, String> {
        let divides = matches!(operation, ArithmeticOperation::DividedBy | ArithmeticOperation::Modulo);
        if divides && other.to_f64() == 0.0 {
            return Err("division by zero".to_owned());
        }
        if let (Self::Integer(left), Self::Integer(right)) = (self, other) {
            return compute_integers(operation, left, right).map(Self::Integer).ok_or_else(|| TOO_LARGE.to_owned());
        }
        let exact = decimal::compute(self, operation, other);
        let value = exact.unwrap_or_else(|| compute_floats(operation, self.to_f64(), other.to_f64()));
        let has_decimal_point = self.has_decimal_point() || other.has_decimal_point();
        if value.is_finite() { Ok(Self::Float { to_f64: value, has_decimal_point }) } else { Err(TOO_LARGE.to_owned()) }
    }

    /// Rounds half away from zero, as is usual for prices.
    pub(crate) fn rounded(self, places: u32) -> Self {
        let Self::Float { to_f64: value, has_decimal_point } = self else { return self };
        // A number that is too large for a decimal has no fraction.
        let value = decimal::round(self, places).and_then(|digits| digits.parse().ok()).unwrap_or(value);
        if places > 0 { Self::Float { to_f64: value, has_decimal_point } } else { Self::from_integral_float(value) }
    }

    pub(crate) fn floor(self) -> Self {
        if let Self::Float { to_f64: value, .. } = self { Self::from_integral_float(value.floor()) } else { self }
    }

    pub(crate) fn ceil(self) -> Self {
        if let Self::Float { to_f64: value, .. } = self { Self::from_integral_float(value.ceil()) } else { self }
    }

    pub(crate) fn abs(self) -> Result<Self, String> {
        match self {
            Self::Integer(whole) => whole.checked_abs().map(Self::Integer).ok_or_else(|| TOO_LARGE.to_owned()),
            Self::Float { to_f64: value, has_decimal_point } => {
                Ok(Self::Float { to_f64: value.abs(), has_decimal_point })
            }
        }
    }

    /// Truncates towards zero.
    #[expect(clippy::cast_possible_truncation, reason = "values beyond 64 bits saturate")]
    pub(crate) fn truncate(self) -> i64 {
        match self {
            Self::Integer(whole) => whole,
            Self::Float { to_f64: value, .. } => value as i64,
        }
    }

    /// Compares exactly, even if an integer has more digits than a float can represent.
    pub(crate) fn order(self, other: Self) -> Option<Ordering> {
        match (self, other) {
            (Self::Integer(left), Self::Integer(right)) => Some(left.cmp(&right)),
            (Self::Integer(left), Self::Float { to_f64: value, .. }) => compare_integer_with_float(left, value),
            (Self::Float { to_f64: value, .. }, Self::Integer(right)) => {
                compare_integer_with_float(right, value).map(Ordering::reverse)
            }
            (Self::Float { to_f64: left, .. }, Self::Float { to_f64: right, .. }) => left.partial_cmp(&right),
        }
    }

    /// Converts to the JSON-like value type of `baton-model`.
    pub(crate) fn to_model_value(self) -> Value {
        match self {
            Self::Integer(whole) => Value::Int(whole),
            Self::Float { to_f64: value, .. } => Value::Double(value),
        }
    }

    #[expect(clippy::cast_precision_loss, reason = "only for computing with numbers that have a fraction")]
    pub(crate) fn to_f64(self) -> f64 {
        match self {
            Self::Integer(whole) => whole as f64,
            Self::Float { to_f64: value, .. } => value,
        }
    }

    /// Its share of [`LiquidValue::weight`]. Numbers print without an exponent, so `1e308` has 309 digits.
    pub(crate) fn weight(self) -> usize {
        match self {
            Self::Float { to_f64: value, .. } if value != 0.0 => {
                let binary_exponent = (value.abs().to_bits() >> 52).abs_diff(1023);
                8 + usize::try_from(binary_exponent / 3).unwrap_or(0)
            }
            _ => 1,
        }
    }

    fn has_decimal_point(self) -> bool {
        matches!(self, Self::Float { has_decimal_point: true, .. })
    }

    /// Converts a float without a fraction to an integer, if that is exact.
    #[expect(clippy::cast_possible_truncation, reason = "below 2⁵³ every whole number is exact as a float")]
    fn from_integral_float(value: f64) -> Self {
        if is_in_exact_range(value) { Self::Integer(value as i64) } else { Self::float(value) }
    }
}

impl fmt::Display for LiquidNumber {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Integer(whole) => whole.fmt(f),
            // Adding zero turns -0 into 0.
            Self::Float { to_f64: value, has_decimal_point: true } if value.fract() == 0.0 => {
                write!(f, "{:.1}", value + 0.0)
            }
            Self::Float { to_f64: value, .. } => write!(f, "{}", value + 0.0),
        }
    }
}

/// Performs integer arithmetic. Division and modulo round towards negative infinity, as in Liquid.
fn compute_integers(operation: ArithmeticOperation, left: i64, right: i64) -> Option<i64> {
    let differ = (left < 0) != (right < 0);
    match operation {
        ArithmeticOperation::Plus => left.checked_add(right),
        ArithmeticOperation::Minus => left.checked_sub(right),
        ArithmeticOperation::Times => left.checked_mul(right),
        ArithmeticOperation::DividedBy => {
            let rest = left.checked_rem(right)?;
            Some(left.checked_div(right)? - i64::from(rest != 0 && differ))
        }
        ArithmeticOperation::Modulo => {
            let rest = left.wrapping_rem(right);
            Some(if rest != 0 && differ { rest + right } else { rest })
        }
    }
}

fn compute_floats(operation: ArithmeticOperation, left: f64, right: f64) -> f64 {
    match operation {
        ArithmeticOperation::Plus => left + right,
        ArithmeticOperation::Minus => left - right,
        ArithmeticOperation::Times => left * right,
        ArithmeticOperation::DividedBy => left / right,
        ArithmeticOperation::Modulo => left - right * (left / right).floor(),
    }
}

#[expect(clippy::cast_precision_loss, reason = "values that round to equal are compared again as integers")]
#[expect(clippy::cast_possible_truncation, reason = "the float is close to an i64, so it fits an i128")]
fn compare_integer_with_float(whole: i64, real: f64) -> Option<Ordering> {
    match (whole as f64).partial_cmp(&real)? {
        Ordering::Equal => Some(i128::from(whole).cmp(&(real as i128))),
        rough => Some(rough),
    }
}

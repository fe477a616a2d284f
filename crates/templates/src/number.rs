//! Numbers of templates: whole ones exact to 64 bits, others with the digits that people see.

use std::cmp::Ordering;
use std::fmt;

use baton_model::value::Value as Plain;

use crate::decimal::Decimal;
use crate::value::Value;

/// One number.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Number {
    Whole(i64),
    /// One with a fraction, or beyond 64 bits. `is_pointed` keeps the `.0` that an author wrote: `5.0 | plus: 1` is `6.0`.
    Real {
        value: f64,
        is_pointed: bool,
    },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Operation {
    Plus,
    Minus,
    Times,
    DividedBy,
    Modulo,
}

const TOO_LARGE: &str = "a number is too large for this calculation";

impl Number {
    /// A number from a customer or a service.
    pub(crate) fn real(value: f64) -> Self {
        Self::Real { value, is_pointed: false }
    }

    /// What a text says, if it is a number and nothing else.
    pub(crate) fn read(text: &str) -> Option<Self> {
        let digits = text.trim().trim_start_matches(['-', '+', '.']);
        if !digits.starts_with(|first: char| first.is_ascii_digit()) {
            return None;
        }
        if let Ok(whole) = text.trim().parse() {
            return Some(Self::Whole(whole));
        }
        let value: f64 = text.trim().parse().ok()?;
        value.is_finite().then_some(Self::Real { value, is_pointed: value.fract() == 0.0 && text.contains('.') })
    }

    /// What a value counts as. As in Liquid, what has no digits is 0; but a text such as `12,50` is no number, and a price that is wrong is
    /// worse than a message that is not sent.
    pub(crate) fn of(value: &Value) -> Result<Self, String> {
        match value {
            Value::Number(number) => Ok(*number),
            Value::Text(text) => match Self::read(text) {
                Some(number) => Ok(number),
                None if text.contains(|char: char| char.is_ascii_digit()) => Err(format!("`{text}` is not a number")),
                None => Ok(Self::Whole(0)),
            },
            _ => Ok(Self::Whole(0)),
        }
    }

    /// What has to be a whole number, such as a length. A fraction is cut off.
    pub(crate) fn whole(value: &Value) -> Result<i64, String> {
        let number = match value {
            Value::Number(number) => Some(*number),
            Value::Text(text) => Self::read(text),
            _ => None,
        };
        number.map(Self::cut).ok_or_else(|| format!("`{}` is not an integer", value.to_text()))
    }

    pub(crate) fn compute(self, operation: Operation, other: Self) -> Result<Self, String> {
        let divides = matches!(operation, Operation::DividedBy | Operation::Modulo);
        if divides && other.value() == 0.0 {
            return Err("division by zero".to_owned());
        }
        if let (Self::Whole(left), Self::Whole(right)) = (self, other) {
            return exact(operation, left, right).map(Self::Whole).ok_or_else(|| TOO_LARGE.to_owned());
        }
        let decimals = self.decimal().zip(other.decimal());
        let exact = decimals.and_then(|(left, right)| left.compute(operation, right));
        let value = exact.unwrap_or_else(|| rough(operation, self.value(), other.value()));
        let is_pointed = self.is_pointed() || other.is_pointed();
        if value.is_finite() { Ok(Self::Real { value, is_pointed }) } else { Err(TOO_LARGE.to_owned()) }
    }

    /// Half away from zero, as people round prices.
    pub(crate) fn rounded(self, places: u32) -> Self {
        match self {
            Self::Real { value, is_pointed } if places > 0 => {
                let value = Decimal::new(value).map_or(value, |decimal| decimal.rounded(places).value());
                Self::Real { value, is_pointed }
            }
            Self::Real { value, .. } => {
                let value = Decimal::new(value).map_or_else(|| value.round(), |decimal| decimal.rounded(0).value());
                Self::settled(value)
            }
            Self::Whole(_) => self,
        }
    }

    pub(crate) fn floor(self) -> Self {
        if let Self::Real { value, .. } = self { Self::settled(value.floor()) } else { self }
    }

    pub(crate) fn ceil(self) -> Self {
        if let Self::Real { value, .. } = self { Self::settled(value.ceil()) } else { self }
    }

    pub(crate) fn abs(self) -> Result<Self, String> {
        match self {
            Self::Whole(whole) => whole.checked_abs().map(Self::Whole).ok_or_else(|| TOO_LARGE.to_owned()),
            Self::Real { value, is_pointed } => Ok(Self::Real { value: value.abs(), is_pointed }),
        }
    }

    /// The whole number, cut towards zero.
    #[expect(clippy::cast_possible_truncation, reason = "what is beyond 64 bits becomes the last number there is")]
    pub(crate) fn cut(self) -> i64 {
        match self {
            Self::Whole(whole) => whole,
            Self::Real { value, .. } => value as i64,
        }
    }

    /// Exact also where a whole number has more digits than a binary fraction.
    pub(crate) fn order(self, other: Self) -> Option<Ordering> {
        match (self, other) {
            (Self::Whole(left), Self::Whole(right)) => Some(left.cmp(&right)),
            (Self::Whole(left), Self::Real { value, .. }) => whole_and_real(left, value),
            (Self::Real { value, .. }, Self::Whole(right)) => whole_and_real(right, value).map(Ordering::reverse),
            (Self::Real { value: left, .. }, Self::Real { value: right, .. }) => left.partial_cmp(&right),
        }
    }

    /// Its digits, unless it is very large or small.
    pub(crate) fn decimal(self) -> Option<Decimal> {
        match self {
            Self::Whole(whole) => Some(Decimal::whole(whole)),
            Self::Real { value, .. } => Decimal::new(value),
        }
    }

    /// As other programs take it.
    pub(crate) fn plain(self) -> Plain {
        match self {
            Self::Whole(whole) => Plain::Int(whole),
            Self::Real { value, .. } => Plain::Double(value),
        }
    }

    #[expect(clippy::cast_precision_loss, reason = "only for computing with numbers that have a fraction")]
    pub(crate) fn value(self) -> f64 {
        match self {
            Self::Whole(whole) => whole as f64,
            Self::Real { value, .. } => value,
        }
    }

    /// Its share of [`Value::weight`]. Numbers print without an exponent, so `1e308` has 309 digits.
    pub(crate) fn weight(self) -> usize {
        match self {
            Self::Real { value, .. } if value != 0.0 => {
                let binary_exponent = (value.abs().to_bits() >> 52).abs_diff(1023);
                8 + usize::try_from(binary_exponent / 3).unwrap_or(0)
            }
            _ => 1,
        }
    }

    fn is_pointed(self) -> bool {
        matches!(self, Self::Real { is_pointed: true, .. })
    }

    /// A number without a fraction, whole if it fits.
    #[expect(clippy::cast_possible_truncation, reason = "below 2⁵³ every whole number has an exact binary fraction")]
    fn settled(value: f64) -> Self {
        const EXACT_BELOW: f64 = 9_007_199_254_740_992.0;
        if value.abs() < EXACT_BELOW { Self::Whole(value as i64) } else { Self::real(value) }
    }
}

impl fmt::Display for Number {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Whole(whole) => whole.fmt(f),
            // Adding nothing makes 0 of -0.
            Self::Real { value, is_pointed: true } if value.fract() == 0.0 => write!(f, "{:.1}", value + 0.0),
            Self::Real { value, .. } => write!(f, "{}", value + 0.0),
        }
    }
}

/// Division and its rest go towards negative infinity, as in Liquid.
fn exact(operation: Operation, left: i64, right: i64) -> Option<i64> {
    let differ = (left < 0) != (right < 0);
    match operation {
        Operation::Plus => left.checked_add(right),
        Operation::Minus => left.checked_sub(right),
        Operation::Times => left.checked_mul(right),
        Operation::DividedBy => {
            let rest = left.checked_rem(right)?;
            Some(left.checked_div(right)? - i64::from(rest != 0 && differ))
        }
        Operation::Modulo => {
            let rest = left.wrapping_rem(right);
            Some(if rest != 0 && differ { rest + right } else { rest })
        }
    }
}

fn rough(operation: Operation, left: f64, right: f64) -> f64 {
    match operation {
        Operation::Plus => left + right,
        Operation::Minus => left - right,
        Operation::Times => left * right,
        Operation::DividedBy => left / right,
        Operation::Modulo => left - right * (left / right).floor(),
    }
}

#[expect(clippy::cast_precision_loss, reason = "what looks equal after it is compared again")]
#[expect(clippy::cast_possible_truncation, reason = "it equals a 64-bit number, roughly")]
fn whole_and_real(whole: i64, real: f64) -> Option<Ordering> {
    match (whole as f64).partial_cmp(&real)? {
        Ordering::Equal => Some(i128::from(whole).cmp(&(real as i128))),
        rough => Some(rough),
    }
}

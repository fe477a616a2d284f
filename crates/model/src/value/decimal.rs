//! Adds decimal fractions that are stored as doubles, so that 1.10 + 2.20 − 3.30 is 0.
//!
//! It does not use a decimal type, as templates do. A rule's budget counts 16 terms as one step, and converting a
//! double to a decimal costs about 60 times as much as adding it here.

/// The smallest number with 15 digits, which is as many as a double always preserves.
const FIFTEEN_DIGITS: f64 = 1e14;

/// The largest power of ten that a double represents exactly.
const SCALE_MAX: f64 = 1e22;

/// Returns the sum, rounded to 15 significant digits of the total size of its terms. What lies below that is the error
/// of their binary representation.
pub fn decimal_sum(terms: impl IntoIterator<Item = f64>) -> f64 {
    let mut sum = 0.0;
    let mut lost = 0.0;
    let mut size = 0.0;
    for term in terms {
        // Knuth's TwoSum recovers what each addition rounds away.
        let next = sum + term;
        let added = next - sum;
        lost += (sum - (next - added)) + (term - added);
        sum = next;
        size += f64::abs(term);
    }
    if size >= FIFTEEN_DIGITS || size * SCALE_MAX < FIFTEEN_DIGITS {
        return sum + 0.0;
    }
    let mut scale = 1.0;
    while size * scale < FIFTEEN_DIGITS {
        scale *= 10.0;
    }
    // Adding zero turns −0 into 0.
    ((sum + lost) * scale).round() / scale + 0.0
}

#[cfg(test)]
mod tests {
    use super::decimal_sum;

    #[test]
    fn sums_are_those_of_the_decimal_numbers() {
        let many_cents = vec![0.01; 10_000];
        for (terms, expected) in [
            (&[1.1, 2.2, -3.3][..], "0"),
            (&[0.1, 0.2], "0.3"),
            (&[999_999_999_999.99, -999_999_999_999.98], "0.01"),
            (&many_cents, "100"),
            (&[1e-30, 1e-30], &2e-30.to_string()),
            (&[f64::MAX, f64::MAX], "inf"),
            (&[], "0"),
        ] {
            assert_eq!(decimal_sum(terms.iter().copied()).to_string(), expected);
        }
    }
}

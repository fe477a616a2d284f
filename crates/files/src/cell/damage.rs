//! Detects values that a spreadsheet has destroyed. They cannot be recovered, only exported again.

/// The errors of cells, in English, German, French and Spanish.
const ERRORS: [&str; 14] = [
    "#DIV/0!",
    "#REF!",
    "#VALUE!",
    "#NAME?",
    "#NUM!",
    "#SPILL!",
    "#CALC!",
    "#BEZUG!",
    "#WERT!",
    "#ZAHL!",
    "#VALEUR!",
    "#NOM?",
    "#NOMBRE!",
    "#¿NOMBRE?",
];

/// Describes the damage, or returns `None` if the value looks intact.
pub(super) fn detect(text: &str) -> Option<&'static str> {
    if ERRORS.contains(&text) {
        return Some("is a spreadsheet error: fix it in the spreadsheet");
    }
    if text.len() >= 3 && text.bytes().all(|one| one == b'#') {
        return Some("is what a spreadsheet shows when a column is too narrow: widen the column and export again");
    }
    is_rounded(text).then_some("is a number that a spreadsheet has rounded: format the column as text and export again")
}

/// `1.23457E+11`, as spreadsheets show an id of more than eleven digits.
fn is_rounded(text: &str) -> bool {
    let Some((digits, exponent)) = text.split_once("E+") else { return false };
    let are_digits = |text: &str| text.bytes().all(|one| one.is_ascii_digit());
    let (whole, fraction) = digits.split_once(['.', ',']).unwrap_or((digits, ""));
    whole.len() == 1 && are_digits(whole) && are_digits(fraction) && exponent.len() >= 2 && are_digits(exponent)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn damage_is_distinguished_from_ordinary_text() {
        for damaged in ["1.23457E+11", "1,2E+11", "4E+15", "#DIV/0!", "#REF!", "#NAME?", "########"] {
            assert!(detect(damaged).is_some(), "{damaged}");
        }
        for sound in ["1E5", "12E+3", "E+11", "#SALE!", "C#", "##", "1.5", "SKU-1E+11x", "#"] {
            assert_eq!(detect(sound), None, "{sound}");
        }
    }
}

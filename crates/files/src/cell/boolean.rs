//! Yes and no, as forms, databases and spreadsheets in several languages write them.

const YES: [&str; 14] =
    ["true", "t", "yes", "y", "1", "on", "wahr", "ja", "vrai", "oui", "verdadero", "sí", "vero", "verdadeiro"];

const NO: [&str; 13] = ["false", "f", "no", "n", "0", "off", "falsch", "nein", "faux", "non", "falso", "onwaar", "nee"];

/// Parses yes or no in any letter case; `None` if the string is neither.
pub(crate) fn parse(text: &str) -> Option<bool> {
    let text = text.to_lowercase();
    let text = text.as_str();
    if YES.contains(&text) { Some(true) } else { NO.contains(&text).then_some(false) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn booleans_ignore_letter_case() {
        assert_eq!(["TRUE", "Yes", "t", "1", "WAHR", "Sí"].map(parse), [Some(true); 6]);
        assert_eq!(["FALSE", "No", "f", "0", "FALSCH"].map(parse), [Some(false); 5]);
        assert_eq!(["maybe", "", "2"].map(parse), [None; 3]);
    }
}

//! How the text of a search is compared.

use baton_customer::HistoryInput;
use baton_model::text_id::CustomerId;
use baton_model::value::Value;
use baton_ports::record_store::Records;
use baton_storage::records::{ReadRowError, inputs};
use unicode_normalization::UnicodeNormalization;

/// A search reads at most this many of a customer's latest inputs, so that one long history does not stall it.
const INPUTS_MAX: usize = 1_000;

/// Letters that Unicode does not decompose, as people type them.
const LETTERS: [(char, &str); 9] =
    [('ß', "ss"), ('æ', "ae"), ('œ', "oe"), ('ø', "o"), ('ł', "l"), ('đ', "d"), ('ð', "d"), ('ı', "i"), ('ς', "σ")];

/// The text in lower case and without accents.
pub(super) fn folded(text: &str) -> String {
    if text.is_ascii() {
        return text.to_ascii_lowercase();
    }
    let mut folded = String::with_capacity(text.len());
    for letter in text.nfkd().flat_map(char::to_lowercase).filter(|letter| !('\u{300}'..='\u{36f}').contains(letter)) {
        match LETTERS.iter().find(|(special, _)| *special == letter) {
            Some((_, typed)) => folded.push_str(typed),
            None => folded.push(letter),
        }
    }
    folded
}

pub(super) fn plain(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

/// The name and value of the newest event property that equals a folded text. Order numbers are written with or without
/// `#`.
pub(super) fn in_events(
    records: &dyn Records,
    customer: &CustomerId,
    text: &str,
) -> Result<Option<(String, String)>, ReadRowError> {
    Ok(inputs(records, customer, u64::MAX, INPUTS_MAX)?.into_iter().find_map(|row| {
        let HistoryInput::Event { event, .. } = row.input else { return None };
        event.properties.to_fields().iter().find_map(|(name, value)| {
            let is_equal = folded(&plain(value)).trim_start_matches('#') == text.trim_start_matches('#');
            is_equal.then(|| (format!("{} {name}", event.name), plain(value)))
        })
    }))
}

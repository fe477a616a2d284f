//! Warns about values that are readable but look damaged: characters from the wrong encoding, and ids that end in
//! zeros because a spreadsheet keeps fifteen digits.

use serde_json::Value;

use super::cell::trimmed;
use super::{ColumnMapping, ImportOptions, RawRow, RowData};

/// Fewer long ids may end in zeros by chance.
const LONG_IDS_MIN: u64 = 3;

/// The digits that spreadsheets keep.
const DIGITS_KEPT: usize = 15;

/// Collects signs of damage in each mapped column.
pub(super) struct DataWarnings {
    columns: Vec<ColumnSymptoms>,
}

#[derive(Default)]
struct ColumnSymptoms {
    name: String,
    /// The first value that seems to have been decoded with the wrong encoding.
    garbled: Option<String>,
    long_ids: u64,
    /// Long ids that have only zeros after the digits that spreadsheets keep.
    rounded_ids: u64,
}

impl DataWarnings {
    pub(super) fn new(options: &ImportOptions) -> Self {
        let column =
            |mapping: &ColumnMapping| ColumnSymptoms { name: mapping.source.clone(), ..ColumnSymptoms::default() };
        Self { columns: options.columns.iter().map(column).collect() }
    }

    /// Inspects a row of a table.
    pub(super) fn add(&mut self, row: &RawRow) {
        let RowData::Cells(cells) = &row.data else { return };
        for (column, cell) in self.columns.iter_mut().zip(cells) {
            let Value::String(text) = cell else { continue };
            if column.garbled.is_none() && is_garbled(text) {
                column.garbled = Some(format!("line {}: `{}`", row.line, trimmed(text)));
            }
            let text = trimmed(text);
            if text.len() > DIGITS_KEPT && text.bytes().all(|one| one.is_ascii_digit()) {
                column.long_ids += 1;
                column.rounded_ids += u64::from(text[DIGITS_KEPT..].bytes().all(|one| one == b'0'));
            }
        }
    }

    /// Returns one sentence for each warning.
    pub(super) fn into_messages(self) -> impl Iterator<Item = String> {
        self.columns.into_iter().flat_map(|ColumnSymptoms { name, garbled, long_ids, rounded_ids }| {
            let garbled = garbled.map(|text| {
                format!("column `{name}` has wrongly encoded characters ({text}): export the file as UTF-8")
            });
            let is_rounded = long_ids >= LONG_IDS_MIN && long_ids == rounded_ids;
            let rounded = is_rounded.then(|| {
                format!(
                    "all long numbers in column `{name}` end in zeros, so a spreadsheet has probably rounded them: \
                     format the column as text and export again"
                )
            });
            garbled.into_iter().chain(rounded)
        })
    }
}

/// `KÃ¶ln` and `itâ€™s` are UTF-8 that was read as something else, and a replacement character is a letter that is
/// lost.
fn is_garbled(text: &str) -> bool {
    let pairs = text.chars().zip(text.chars().skip(1));
    text.contains(['\u{fffd}'])
        || text.contains("â€")
        || pairs.into_iter().any(|(one, next)| "ÃÂ".contains(one) && ('\u{80}'..='\u{bf}').contains(&next))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn readable_but_damaged_values_cause_warnings() {
        let rows = [("KÃ¶ln", "1234567890123450000"), ("Köln", "1234567890123460000"), ("ÃO", "1234567890123470000")];
        let columns = ["traits.city=city", "message_id=order"].map(|text| text.parse().unwrap()).to_vec();
        let mut doubts = DataWarnings::new(&ImportOptions { columns, ..ImportOptions::default() });
        for (line, (city, order)) in (2..).zip(rows) {
            let data = RowData::Cells(vec![city.into(), order.into()]);
            doubts.add(&RawRow { line, bytes: 0, data, content_hash: 0 });
        }
        let messages: Vec<String> = doubts.into_messages().collect();
        assert_eq!(messages.len(), 2);
        assert!(
            messages[0].starts_with("column `city` has wrongly encoded characters (line 2: `KÃ¶ln`"),
            "{messages:?}"
        );
        assert!(messages[1].starts_with("all long numbers in column `order` end in zeros"), "{messages:?}");
    }
}

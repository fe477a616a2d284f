//! What can be read and looks damaged all the same: letters of another encoding, ids that end in zeros because a spreadsheet keeps
//! fifteen digits, and ids that were written as floats.

use serde_json::Value;

use super::reading::trimmed;
use super::{Mapping, Options, Row, Said, ids};

/// Fewer long ids may end in zeros by chance.
const LONG_IDS_MIN: u64 = 3;

/// The digits that spreadsheets keep.
const DIGITS_KEPT: usize = 15;

/// What is doubtful about each mapped column.
pub(super) struct Doubts {
    columns: Vec<Column>,
}

#[derive(Default)]
struct Column {
    name: String,
    /// The first text with letters that belong to another encoding.
    garbled: Option<String>,
    /// It holds ids that are taken as they are written.
    is_of_ids: bool,
    /// The first id such as `7001.0`.
    float: Option<String>,
    long_ids: u64,
    /// Long ids without a digit that would be lost.
    rounded_ids: u64,
}

impl Doubts {
    /// Before the first row.
    pub(super) fn new(options: &Options) -> Self {
        let column = |mapping: &Mapping| Column {
            name: mapping.source.clone(),
            is_of_ids: mapping.holds_ids() && !options.file.integer_ids,
            ..Column::default()
        };
        Self { columns: options.columns.iter().map(column).collect() }
    }

    /// Looks at a row of a table.
    pub(super) fn add(&mut self, row: &Row) {
        let Said::Cells(cells) = &row.said else { return };
        for (column, cell) in self.columns.iter_mut().zip(cells) {
            let Value::String(text) = cell else { continue };
            if column.garbled.is_none() && is_garbled(text) {
                column.garbled = Some(format!("line {}: `{}`", row.line, trimmed(text)));
            }
            if column.is_of_ids && column.float.is_none() && ids::integer(cell).is_some() {
                column.float = Some(format!("line {}: `{}`", row.line, trimmed(text)));
            }
            let text = trimmed(text);
            if text.len() > DIGITS_KEPT && text.bytes().all(|one| one.is_ascii_digit()) {
                column.long_ids += 1;
                column.rounded_ids += u64::from(text[DIGITS_KEPT..].bytes().all(|one| one == b'0'));
            }
        }
    }

    /// One sentence for each doubt.
    pub(super) fn told(self) -> impl Iterator<Item = String> {
        self.columns.into_iter().flat_map(|column| {
            let Column { name, garbled, float, long_ids, rounded_ids, .. } = column;
            let float = float.map(|id| {
                format!("column `{name}` has ids that are written as floats, {id}: add --integer-ids to read them without the fraction")
            });
            let garbled = garbled.map(|text| format!("column `{name}` has letters of another encoding, {text}: export it as UTF-8"));
            let is_rounded = long_ids >= LONG_IDS_MIN && long_ids == rounded_ids;
            let rounded = is_rounded.then(|| {
                format!("all long numbers in column `{name}` end in zeros: a spreadsheet has rounded them; format it as text and export again")
            });
            garbled.into_iter().chain(rounded).chain(float)
        })
    }
}

/// `KÃ¶ln` and `itâ€™s` are UTF-8 that was read as something else, and a replacement character is a letter that is lost.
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
    fn damage_that_can_be_read_is_told() {
        let rows = [("KÃ¶ln", "1234567890123450000"), ("Köln", "1234567890123460000"), ("ÃO", "1234567890123470000")];
        let columns = ["traits.city=city", "message_id=order"].map(|text| text.parse().unwrap()).to_vec();
        let mut doubts = Doubts::new(&Options { columns, ..Options::default() });
        for (line, (city, order)) in (2..).zip(rows) {
            let said = Said::Cells(vec![city.into(), order.into()]);
            doubts.add(&Row { line, bytes: 0, said, content: 0, earlier: None });
        }
        let told: Vec<String> = doubts.told().collect();
        assert_eq!(told.len(), 2);
        assert!(told[0].starts_with("column `city` has letters of another encoding, line 2: `KÃ¶ln`"), "{told:?}");
        assert!(told[1].starts_with("all long numbers in column `order` end in zeros"), "{told:?}");
    }
}

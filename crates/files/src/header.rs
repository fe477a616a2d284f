//! Finds the header row of a table. It is not always the first row, because exports put titles above it.

use baton_model::plural::counted;

use super::cell::trimmed;
use super::row::ImportRowError;

/// How many rows are searched for the header.
pub(super) const ROWS_MAX: usize = 30;

/// The names of a table's columns, and which of them were requested.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct TableHeader {
    /// The header's index among the non-empty rows.
    pub(super) row: usize,
    /// Its line, from 1. It is 0 if the table has no header row.
    pub(super) line: u64,
    /// The columns up to the last that has a name.
    pub(super) names: Vec<String>,
    /// The index of each requested column.
    pub(super) column_indexes: Vec<usize>,
}

/// A row that may be the header.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct HeaderCandidate {
    row: usize,
    pub(super) line: u64,
    names: Vec<String>,
    /// How many of the requested columns it has.
    known: usize,
}

/// Returns the first row with all requested columns, or else the best-scoring row. `None` if there are no rows.
pub(super) fn find(rows: impl Iterator<Item = (u64, Vec<String>)>, sources: &[&str]) -> Option<HeaderCandidate> {
    let mut best: Option<HeaderCandidate> = None;
    for (row, (line, mut names)) in rows.take(ROWS_MAX).enumerate() {
        let named = names.iter().rposition(|name| !name.is_empty()).map_or(0, |last| last + 1);
        names.truncate(named);
        let known = sources.iter().filter(|source| !find_columns(&names, source).is_empty()).count();
        let candidate = HeaderCandidate { row, line, names, known };
        if best.as_ref().is_none_or(|best| candidate.score() > best.score()) {
            best = Some(candidate);
        }
        if known == sources.len() && known > 0 {
            break;
        }
    }
    best
}

impl HeaderCandidate {
    /// Scores the row as a header: its number of requested columns, and then of non-empty cells.
    pub(super) fn score(&self) -> (usize, usize) {
        (self.known, self.names.iter().filter(|name| !name.is_empty()).count())
    }

    /// Converts the row to a header, if it has each requested column exactly once.
    pub(super) fn into_header(self, sources: &[&str]) -> Result<TableHeader, ImportRowError> {
        let Self { row, line, names, .. } = self;
        let index = |source: &&str| match find_columns(&names, source)[..] {
            [index] => Ok(index),
            [] => {
                let known: Vec<&str> = names.iter().map(String::as_str).filter(|name| !name.is_empty()).collect();
                Err(ImportRowError::new(
                    line,
                    format!("column `{source}` not found; the header has {}", known.join(", ")),
                ))
            }
            _ => Err(ImportRowError::new(line, format!("two columns are named `{source}`: rename one of them"))),
        };
        let indexes = sources.iter().map(index).collect::<Result<_, _>>()?;
        Ok(TableHeader { row, line, names, column_indexes: indexes })
    }
}

impl TableHeader {
    /// How many rows come before the first row of data.
    pub(super) fn rows_above_data(&self) -> usize {
        if self.line == 0 { 0 } else { self.row + 1 }
    }

    /// Returns an error message if a row has too few cells, or non-empty cells beyond the header.
    pub(super) fn width_error(&self, cells: usize, is_empty: impl Fn(usize) -> bool) -> Option<String> {
        let width = self.names.len();
        let has_more = (width..cells).any(|index| !is_empty(index));
        (cells < width || has_more)
            .then(|| format!("expected {} as in the header, found {cells}", counted(width, "field")))
    }

    /// Returns the names that several columns have.
    pub(super) fn duplicate_names(&self) -> Vec<&str> {
        let names = self.names.iter().enumerate().filter(|(_, name)| !name.is_empty());
        let doubles =
            names.filter(|(index, name)| self.names[..*index].iter().filter(|other| other == name).count() == 1);
        doubles.map(|(_, name)| name.as_str()).collect()
    }
}

/// Returns the indexes of the columns named `source`. Ignores letter case if there is no exact match.
fn find_columns(names: &[String], source: &str) -> Vec<usize> {
    let source = trimmed(source);
    let all = |is_it: &dyn Fn(&str) -> bool| -> Vec<usize> {
        names.iter().enumerate().filter(|(_, name)| is_it(name)).map(|(index, _)| index).collect()
    };
    let exact = all(&|name| name == source);
    if exact.is_empty() && !source.is_empty() {
        all(&|name| name.to_lowercase() == source.to_lowercase())
    } else {
        exact
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(rows: &[&str], sources: &[&str], expected: &str) {
        let rows = rows.iter().zip(1..).map(|(row, line)| (line, row.split(',').map(str::to_owned).collect()));
        let actual = match find(rows, sources).unwrap().into_header(sources) {
            Ok(header) => format!("{}: {:?}", header.line, header.column_indexes),
            Err(error) => error.to_string(),
        };
        assert_eq!(actual, expected);
    }

    #[test]
    fn header_is_the_row_with_the_requested_columns() {
        check(&["id,total", "1,2"], &["total", "id"], "1: [1, 0]");
        check(&["Orders of March,,", ",,", "id,total,note", "1,2,3"], &["id"], "3: [0]");
        check(&["ID, Total,id"], &["id"], "1: [2]");
        check(&["ID,Total"], &["id"], "1: [0]");
        check(&["Orders", "id,total", "1,2"], &[], "2: []");
    }

    #[test]
    fn missing_and_duplicate_columns_are_named() {
        check(&["id,total,"], &["customer"], "line 1: column `customer` not found; the header has id, total");
        check(
            &["Title", "id,total"],
            &["id", "customer"],
            "line 2: column `customer` not found; the header has id, total",
        );
        check(&["id,id,total"], &["id"], "line 1: two columns are named `id`: rename one of them");
        check(&["ID,Id"], &["id"], "line 1: two columns are named `id`: rename one of them");
    }
}

//! Reads single-use codes: one on each line, or one column of a table. A list often has no header, and a header must not
//! be sent to a customer as their code.

use std::sync::Arc;

use baton_model::codes::{CODES_MAX, parse_code};

use super::input::ByteSource;
use super::{ColumnMapping, FileImport, FileOptions, ImportOpenError, ImportOptions, InputFile, RowFormat};

/// The words by which the column with the codes is recognised, the most certain first.
const TITLE_WORDS: [&str; 4] = ["code", "coupon", "voucher", "gutschein"];

/// Reads all codes, or none if any row is invalid. `column` is needed only if no header names it clearly.
pub fn read_codes(file: InputFile, column: Option<&str>, options: FileOptions) -> Result<Vec<String>, ImportOpenError> {
    let source = ByteSource::from_file(file, options.encoding)?;
    let options = ImportOptions { file: options, ..ImportOptions::default() };
    let mut import = FileImport::from_source(source, options, &[column.unwrap_or(TITLE_WORDS[0])])?;
    let header = match &mut import.table {
        RowFormat::Json => return Err(ImportOpenError::Refused("the file is JSON: expected a list or a table".into())),
        RowFormat::Csv(table) => Arc::make_mut(&mut table.header),
        RowFormat::Workbook(workbook) => Arc::make_mut(&mut workbook.header),
    };
    let index = find_column(&header.names, column)?;
    let first = header.names[index].clone();
    let may_lack_header = header.names.len() == 1 && column.is_none() && header.row == 0;
    header.column_indexes = vec![index];
    import.options.columns = vec![ColumnMapping::for_id(&first)];

    let mut codes = Vec::new();
    for item in import.items()? {
        let item = item.map_err(|error| ImportOpenError::Refused(error.to_string()))?;
        let code =
            parse_code(&item.id).map_err(|why| ImportOpenError::Refused(format!("line {}: {why}", item.line)))?;
        if codes.len() as u64 == CODES_MAX {
            return Err(ImportOpenError::Refused(format!("the file has more than {CODES_MAX} codes")));
        }
        codes.push(code.to_owned());
    }
    if may_lack_header && !is_title(&first, codes.first()) {
        codes.insert(0, first);
    }
    if codes.is_empty() {
        return Err(ImportOpenError::Refused("there are no codes: expected one on each line".to_owned()));
    }
    Ok(codes)
}

fn find_column(names: &[String], column: Option<&str>) -> Result<usize, ImportOpenError> {
    let only = |is_it: &dyn Fn(&str) -> bool| {
        let mut matching = (0..names.len()).filter(|index| is_it(&names[*index].to_lowercase()));
        matching.next().filter(|_| matching.next().is_none())
    };
    let found = match column {
        Some(column) => only(&|name| name == column.trim().to_lowercase()),
        None => only(&|_| true).or_else(|| {
            TITLE_WORDS
                .iter()
                .find_map(|word| only(&|name| name == *word).or_else(|| only(&|name| name.ends_with(word))))
        }),
    };
    let message = || format!("name the column with the codes; the first row has {}", names.join(", "));
    found.ok_or_else(|| ImportOpenError::Refused(message()))
}

/// Whether the first line of a list is a header rather than a code. `next` is the code below it.
fn is_title(first: &str, next: Option<&String>) -> bool {
    let has_digit = |text: &str| text.contains(|sign: char| sign.is_ascii_digit());
    let has_lower_case = |text: &str| text.contains(char::is_lowercase);
    let has_title_word = |text: &str| TITLE_WORDS.iter().any(|word| text.to_lowercase().contains(word));
    let differs = |next: &String| has_lower_case(first) && (!has_lower_case(next) || has_digit(next));
    let is_named = has_title_word(first) && !next.is_some_and(|next| has_title_word(next) && !has_digit(next));
    parse_code(first).is_err() || (!has_digit(first) && (is_named || next.is_some_and(differs)))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(text: &str, column: Option<&str>, expected: &str) {
        let file = InputFile::in_memory("codes.csv", text.as_bytes().to_vec().into());
        let read = read_codes(file, column, FileOptions::default());
        assert_eq!(read.map_or_else(|error| error.to_string(), |codes| codes.join(" ")), expected, "{text:?}");
    }

    #[test]
    fn a_header_is_never_a_code_and_a_first_code_is_never_a_header() {
        check("TEA-7KQ2\nTEA-9ZX4\n", None, "TEA-7KQ2 TEA-9ZX4");
        check("\u{feff}00123\r\n\r\n 00456 \r\n", None, "00123 00456");
        check("ONLYONE", None, "ONLYONE");
        check("CODE-ABCD\nCODE-EFGH\n", None, "CODE-ABCD CODE-EFGH");
        for title in ["Code", "CODES", "Discount code", "Rabattcode", "coupon_code", "Name", "Spring 2027"] {
            check(&format!("{title}\nTEA-7KQ2\n"), None, "TEA-7KQ2");
        }
    }

    #[test]
    fn the_column_of_a_table_is_found_or_asked_for() {
        check("Id;Discount code;Value\n1;A1;10\n2;B2;10\n", None, "A1 B2");
        check("Name,Value\nA1,10\n", Some("name"), "A1");
        check("Name,Value\nA1,10\n", None, "name the column with the codes; the first row has Name, Value");
        check("Code\nA1\nB 2\n", None, "line 3: expected one code, without spaces");
        check("Code\n", None, "there are no codes: expected one on each line");
    }
}

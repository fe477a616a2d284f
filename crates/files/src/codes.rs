//! Reads single-use codes: one on each line, or one column of a table. A list often has no header, and a header must
//! not be sent to a customer as their code.

use std::collections::HashSet;

use baton_model::codes::{CODES_MAX, parse_code};
use baton_model::plural::counted;
use baton_model::printable::one_line;

use super::cell::{guarded_digits, unwrap_cell};
use super::input::ByteSource;
use super::names::fold;
use super::{ColumnMapping, ColumnSummary, FileImport, FileOptions, ImportOpenError, ImportOptions, InputFile, ids};

/// The titles by which the column with the codes is recognised, in lower case and with only their letters. Each may be
/// followed by `code`, and may be a plural.
#[rustfmt::skip]
const TITLES: [&str; 12] = [
    "", "coupon", "voucher", "discount", "promo", "promotion", "giftcard", "serial", "token", "pin", "gutschein", "rabatt",
];

/// The codes of a file.
#[derive(Debug, Clone)]
pub struct CodeList {
    /// Each code once, in the file's order.
    pub codes: Vec<String>,
    /// Says how the file was read, so that the user can notice a wrong guess.
    pub description: String,
    /// The column, with the first and the last code as its examples.
    pub column: ColumnSummary,
}

/// Reads all codes, or none if any row is invalid. `column` is needed only if no header names it clearly.
pub fn read_codes(file: InputFile, column: Option<&str>, options: FileOptions) -> Result<CodeList, ImportOpenError> {
    let source = ByteSource::from_file(file, options.encoding)?;
    let options = ImportOptions { file: options, ..ImportOptions::default() };
    let mut import = FileImport::from_source(source, options, &[column.unwrap_or("code")])?;
    let refused = |message: &str| ImportOpenError::Refused(message.to_owned());
    let header = import.header_mut().ok_or_else(|| refused("the file is JSON: expected a list or a table"))?;
    let index = find_column(&header.names, column)?;
    let mut name = header.names[index].clone();
    let may_lack_header = header.names.len() == 1 && column.is_none() && header.row == 0;
    header.column_indexes = vec![index];
    import.options.columns = vec![ColumnMapping::for_id("code", &name)];

    let mut codes = all_codes(&import)?;
    let mut origin = format!("the column `{}`", one_line(&name, 60));
    if may_lack_header && !is_header(&name, &codes)? {
        import.header_mut().into_iter().for_each(|header| header.line = 0);
        "column 1".clone_into(&mut name);
        import.options.columns = vec![ColumnMapping::for_id("code", &name)];
        codes = all_codes(&import)?;
        "a list without a header".clone_into(&mut origin);
    }
    let rows = codes.len();
    let mut seen = HashSet::new();
    codes.retain(|code| seen.insert(code.to_lowercase()));
    let repeats = rows - codes.len();
    if codes.is_empty() {
        return Err(ImportOpenError::Refused("there are no codes: expected one on each line".to_owned()));
    }
    if repeats >= codes.len() {
        let message = format!("most values in {origin} repeat: expected a different code in each row");
        return Err(ImportOpenError::Refused(message));
    }
    let repeats = if repeats == 0 { String::new() } else { format!(", and {}", counted(repeats, "repetition")) };
    let examples = match &codes[..] {
        [first, _, .., last] => vec![first.clone(), "…".to_owned(), last.clone()],
        few => few.to_vec(),
    };
    let column = ColumnSummary { name, field: "code".to_owned(), inferred_type: None, examples, question: None };
    Ok(CodeList { description: format!("{} in {origin}{repeats}", counted(codes.len(), "code")), codes, column })
}

fn all_codes(import: &FileImport) -> Result<Vec<String>, ImportOpenError> {
    let mut codes = Vec::new();
    for row in import.ids()? {
        let (line, ids) = row.map_err(|error| ImportOpenError::Refused(error.to_string()))?;
        let code = parse_code(&ids[0]).map_err(|why| ImportOpenError::Refused(format!("line {line}: {why}")))?;
        if codes.len() as u64 == CODES_MAX {
            return Err(ImportOpenError::Refused(format!("the file has more than {CODES_MAX} codes")));
        }
        codes.push(code.to_owned());
    }
    Ok(codes)
}

fn find_column(names: &[String], column: Option<&str>) -> Result<usize, ImportOpenError> {
    let is_wanted = |name: &str| match column {
        Some(column) => name.to_lowercase() == column.trim().to_lowercase(),
        None => names.len() == 1 || is_title(name),
    };
    let matching: Vec<_> = (0..names.len()).filter(|index| is_wanted(&names[*index])).collect();
    let [index] = matching[..] else {
        let message = format!("name the column with the codes; the first row has {}", names.join(", "));
        return Err(ImportOpenError::Refused(message));
    };
    Ok(index)
}

fn is_title(text: &str) -> bool {
    let letters = fold(text);
    let singular = letters.strip_suffix('s').unwrap_or(&letters);
    !singular.is_empty() && TITLES.contains(&singular.strip_suffix("code").unwrap_or(singular))
}

/// Whether the first line of a list is a header rather than a code like the `others`. Fails if it may be either.
fn is_header(first: &str, others: &[String]) -> Result<bool, ImportOpenError> {
    let first = guarded_digits(first).unwrap_or_else(|| unwrap_cell(first));
    let first = ids::integer(&first.into()).and_then(|it| it.as_str().map(str::to_owned)).unwrap_or(first.to_owned());
    if parse_code(&first).is_err() || is_title(&first) {
        return Ok(true);
    }
    let has_digit = |text: &str| text.contains(|sign: char| sign.is_ascii_digit());
    let is_unlike = |other: &String| has_digit(other) && other.get(..3) != first.get(..3);
    let is_only_word = !has_digit(&first) && others.iter().all(is_unlike);
    if others.is_empty() {
        return Ok(false);
    }
    if others.iter().any(|other| resembles(&first, other)) {
        return if is_only_word { Err(unclear(&first)) } else { Ok(false) };
    }
    let letters = first.replace(|sign: char| sign.is_ascii_digit(), "");
    if letters == first {
        return Ok(true);
    }
    let starts_alike = |other: &String| !letters.is_empty() && other.starts_with(&letters);
    if others.iter().any(starts_alike) || !letters.contains(char::is_alphabetic) {
        return Ok(false);
    }
    if is_title(&letters) {
        return Ok(true);
    }
    Err(unclear(&first))
}

fn unclear(first: &str) -> ImportOpenError {
    let first = one_line(first, 60);
    ImportOpenError::Refused(format!(
        "the first line, `{first}`, does not look like the other codes: if it is a heading, name it as the column, and \
         otherwise add the heading `Code` above it"
    ))
}

/// Whether a text has the length and the separators of a code, and has small letters only if the code does.
fn resembles(text: &str, code: &str) -> bool {
    let shape = |text: &str| text.chars().map(|sign| (!sign.is_alphanumeric()).then_some(sign)).collect::<Vec<_>>();
    let has_lower_case = |text: &str| text.contains(char::is_lowercase);
    text.len() == code.len() && shape(text) == shape(code) && (has_lower_case(code) || !has_lower_case(text))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(text: &str, column: Option<&str>, expected: &str) {
        let file = InputFile::in_memory("codes.csv", text.as_bytes().to_vec().into());
        let read = read_codes(file, column, FileOptions::default());
        assert_eq!(read.map_or_else(|error| error.to_string(), |list| list.codes.join(" ")), expected, "{text:?}");
    }

    #[test]
    fn a_header_is_never_a_code_and_a_first_code_is_never_a_header() {
        check("TEA-7KQ2\nTEA-9ZX4\n", None, "TEA-7KQ2 TEA-9ZX4");
        check("\u{feff}00123\r\n\r\n 00456 \r\n", None, "00123 00456");
        check("ONLYONE", None, "ONLYONE");
        check("CODE-ABCD\nCODE-EFGH\n", None, "CODE-ABCD CODE-EFGH");
        check("CODE-XKQZ\nCODE-7HG2\n", None, "CODE-XKQZ CODE-7HG2");
        check("SAVE9\nSAVE10\nSAVE11\n", None, "SAVE9 SAVE10 SAVE11");
        check("Giftcard\nx7Kp2mQa\nb9Rt4nWz\n", None, "x7Kp2mQa b9Rt4nWz");
        check("SERIAL\n481516\n", None, "481516");
        check("'00123\n'00456\n", None, "00123 00456");
        let asked = "the first line, `Spring27`, does not look like the other codes: if it is a heading, name it as the \
                     column, and otherwise add the heading `Code` above it";
        check("Spring27\nTEA-7KQ2\n", None, asked);
        check("XKQPZM\nA7K2P9\n", None, &asked.replace("Spring27", "XKQPZM"));
        check("Spring27\nTEA-7KQ2\n", Some("Spring27"), "TEA-7KQ2");
        for title in [
            "Code",
            "CODES",
            "Codes2026",
            "CODE2026",
            "Discount code",
            "Rabattcode",
            "coupon_code",
            "Name",
            "Spring 2027",
            "PROMO",
            "SALE",
        ] {
            check(&format!("{title}\nTEA-7KQ2\n"), None, "TEA-7KQ2");
        }
    }

    #[test]
    fn the_column_of_a_table_is_found_or_asked_for() {
        check("Id;Discount code;Value\n1;A1;10\n2;B2;10\n", None, "A1 B2");
        check("Name,Value\nA1,10\n", Some("name"), "A1");
        check("Name,Value\nA1,10\n", None, "name the column with the codes; the first row has Name, Value");
        let unnamed = "name the column with the codes; the first row has Name, Usage Limit Per Code";
        check("Name,Usage Limit Per Code\nA1,1\n", None, unnamed);
        check("Voucher,Currency Code\nA1,EUR\n", None, "A1");
        let repeated = "most values in the column `Promotion Code` repeat: expected a different code in each row";
        check("Promotion Code,Number\nSPRING,A1\nSPRING,B2\n", None, repeated);
        check("Code\nA1\nB 2\n", None, "line 3: expected one code, without spaces");
        check("Code\n", None, "there are no codes: expected one on each line");
    }
}

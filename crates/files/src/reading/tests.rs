//! Cells in, values or what to write out.

use serde_json::json;

use super::*;

/// What becomes of a cell in a column `c` whose cells prove `proofs` together.
fn read(reading: Reading, cell: &Value, among: &[&str], has_plain_points: bool) -> Result<Option<Value>, String> {
    let mut proofs = Proofs::default();
    for cell in among {
        proofs.add(&json!(cell), reading);
    }
    reading.read(cell, &Column { name: "c", zone: None, has_plain_points, proofs: &|| proofs })
}

fn check(reading: Reading, cell: impl Into<Value>, expected: impl Into<Value>) {
    let cell = cell.into();
    let expected = expected.into();
    let expected = Some(expected).filter(|value| !value.is_null());
    assert_eq!(read(reading, &cell, &[], true), Ok(expected), "{cell} as {reading:?}");
}

#[test]
fn texts_lose_what_stands_around_them() {
    check(Reading::Text, json!(" a@example.com\u{a0}"), json!("a@example.com"));
    check(Reading::Text, json!("=\"0012\""), json!("0012"));
    check(Reading::Text, json!(12), json!("12"));
    check(Reading::Text, json!("NULL"), json!(null));
    check(Reading::Text, json!("Null"), json!("Null"));
    check(Reading::Verbatim, json!(" NULL "), json!(" NULL "));
    check(Reading::Verbatim, json!("1.2E+11"), json!("1.2E+11"));
    check(Reading::Id, json!(" 70001 "), json!("70001"));
    check(Reading::Id, json!("None"), json!(null));
    check(Reading::AsItIs, json!({"a": [1]}), json!({"a": [1]}));
    check(Reading::AsItIs, json!("\\N"), json!(null));
    check(Reading::AsItIs, json!(9_007_199_254_740_993_u64), json!(9_007_199_254_740_993_u64));
}

#[test]
fn typed_columns_give_typed_values() {
    check(Reading::Number(None), json!("1.234,50 €"), json!(1234.5));
    check(Reading::Number(None), json!("NaN"), json!(null));
    check(Reading::Number(None), json!(12), json!(12));
    check(Reading::Truth, json!("Yes"), json!(true));
    check(Reading::Truth, json!(false), json!(false));
    check(Reading::Moment(None), json!("2026-03-01 09:00:00 UTC"), json!("2026-03-01T09:00:00Z"));
    check(Reading::Moment(None), json!("2026-03-01T10:00:00+01:00"), json!("2026-03-01T10:00:00+01:00"));
    check(Reading::Moment(None), json!(1_772_355_600), json!("2026-03-01T09:00:00Z"));
    check(Reading::Moment(None), json!("yesterday"), json!("yesterday"));
    check(Reading::Date(None), json!("24.12.1990"), json!("1990-12-24"));
}

#[test]
fn what_cannot_be_meant_says_what_to_write() {
    let check = |reading, cell: &str, expected: &str| {
        let error = read(reading, &json!(cell), &[], true).unwrap_err();
        assert!(error.starts_with(&format!("`{cell}` in column `c` {expected}")), "{error}");
    };
    check(Reading::Number(None), "many", "is not a number");
    check(Reading::Number(None), "1,250", "has an ambiguous separator: use `c:number-comma`");
    check(Reading::Number(None), "18446744073709551616", "has too many digits to store as a number");
    check(Reading::Truth, "maybe", "is neither true nor false");
    check(Reading::Id, "1.23457E+11", "is a number that a spreadsheet has rounded: format the column as text");
    check(Reading::Id, "Total", "marks a row of totals");
    check(Reading::Id, "1.2345678901234568e+18", "is a number that a spreadsheet has rounded");
    check(Reading::Text, "#REF!", "is a spreadsheet error");
    check(Reading::Moment(None), "01/03/2026 09:00", "is an ambiguous date: use `c:time-dmy`");
    check(Reading::Date(None), "01/03/2026", "is an ambiguous date: use `c:date-dmy`");
    check(Reading::Moment(None), "2026-03-01 09:00", "has no time zone: add --timezone");
    check(Reading::Moment(None), "46082.375", "is a spreadsheet serial date");
    check(Reading::Time(None), "yesterday", "is not a recognised time");
    check(Reading::Date(None), "31/02/2026", "is a date that does not exist");
}

#[test]
fn a_column_decides_what_a_cell_leaves_open() {
    let number = |cell: &str, among: &[&str], plain: bool| {
        read(Reading::Number(None), &json!(cell), among, plain)
            .map_or("refused".to_owned(), |value| value.unwrap().to_string())
    };
    assert_eq!(number("1,250", &["12,50"], true), "1.25");
    assert_eq!(number("1,250", &["12.50"], true), "1250");
    assert_eq!(number("1,250", &["1,250", "7"], true), "refused");
    assert_eq!(number("1,250", &["12.50", "12,50"], true), "refused");
    assert_eq!(number("1.250", &["7"], true), "1.25");
    assert_eq!(number("1.250", &["12,50"], true), "1250");
    assert_eq!(number("1.250", &["7"], false), "refused", "spreadsheets write what is usual in their country");
    let date = |cell: &str, among: &[&str]| read(Reading::Date(None), &json!(cell), among, true).ok().flatten();
    assert_eq!(date("01/03/2026", &["25/03/2026"]), Some(json!("2026-03-01")));
    assert_eq!(date("01/03/2026", &["03/25/2026"]), Some(json!("2026-01-03")));
    assert_eq!(date("01/03/2026", &["03/25/2026", "25/03/2026"]), None);
}

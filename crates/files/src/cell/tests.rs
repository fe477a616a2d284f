//! Tests the values and errors that parsing a cell gives.

use serde_json::json;

use super::*;

/// Parses a cell in a column `c` whose other cells are `among`.
fn read(
    cell_type: CellType,
    cell: &Value,
    among: &[&str],
    assumes_decimal_point: bool,
) -> Result<Option<Value>, String> {
    let mut evidence = ColumnEvidence::default();
    for cell in among {
        evidence.add(&json!(cell), cell_type);
    }
    cell_type
        .read(cell, &ColumnContext { name: "c", zone: None, assumes_decimal_point, evidence: &|| evidence })
        .map_err(|error| error.to_string())
}

fn check(cell_type: CellType, cell: impl Into<Value>, expected: impl Into<Value>) {
    let cell = cell.into();
    let expected = expected.into();
    let expected = Some(expected).filter(|value| !value.is_null());
    assert_eq!(read(cell_type, &cell, &[], true), Ok(expected), "{cell} as {cell_type:?}");
}

#[test]
fn strings_are_trimmed_and_unwrapped() {
    check(CellType::Text, json!(" a@example.com\u{a0}"), json!("a@example.com"));
    check(CellType::Text, json!("=\"0012\""), json!("0012"));
    check(CellType::Text, json!(12), json!("12"));
    check(CellType::Text, json!("NULL"), json!(null));
    check(CellType::Text, json!("Null"), json!("Null"));
    check(CellType::Verbatim, json!(" NULL "), json!(" NULL "));
    check(CellType::Verbatim, json!("1.2E+11"), json!("1.2E+11"));
    check(CellType::Id, json!(" 70001 "), json!("70001"));
    check(CellType::Id, json!("None"), json!(null));
    check(CellType::Json, json!({"a": [1]}), json!({"a": [1]}));
    check(CellType::Json, json!("\\N"), json!(null));
    check(CellType::Json, json!(9_007_199_254_740_993_u64), json!(9_007_199_254_740_993_u64));
}

#[test]
fn typed_columns_give_typed_values() {
    check(CellType::Number(None), json!("1.234,50 €"), json!(1234.5));
    check(CellType::Number(None), json!("NaN"), json!(null));
    check(CellType::Number(None), json!(12), json!(12));
    check(CellType::Bool, json!("Yes"), json!(true));
    check(CellType::Bool, json!(false), json!(false));
    check(CellType::EventTime(None), json!("2026-03-01 09:00:00 UTC"), json!("2026-03-01T09:00:00Z"));
    check(CellType::EventTime(None), json!("2026-03-01T10:00:00+01:00"), json!("2026-03-01T10:00:00+01:00"));
    check(CellType::EventTime(None), json!(1_772_355_600), json!("2026-03-01T09:00:00Z"));
    check(CellType::EventTime(None), json!("yesterday"), json!("yesterday"));
    check(CellType::Date(None), json!("24.12.1990"), json!("1990-12-24"));
}

#[test]
fn invalid_cells_give_advice() {
    let check = |cell_type, cell: &str, expected: &str| {
        let error = read(cell_type, &json!(cell), &[], true).unwrap_err();
        assert!(error.starts_with(&format!("`{cell}` in column `c` {expected}")), "{error}");
    };
    check(CellType::Number(None), "many", "is not a number");
    check(CellType::Number(None), "1,250", "has an ambiguous separator: use `c:number-comma`");
    check(CellType::Number(None), "18446744073709551616", "has too many digits to store as a number");
    check(CellType::Bool, "maybe", "is neither true nor false");
    check(CellType::Id, "1.23457E+11", "is a number that a spreadsheet has rounded: format the column as text");
    check(CellType::Id, "Total", "marks a row of totals");
    check(CellType::Id, "1.2345678901234568e+18", "is a number that a spreadsheet has rounded");
    check(CellType::Text, "#REF!", "is a spreadsheet error");
    check(CellType::EventTime(None), "01/03/2026 09:00", "is an ambiguous date: use `c:time-dmy`");
    check(CellType::Date(None), "01/03/2026", "is an ambiguous date: use `c:date-dmy`");
    check(CellType::EventTime(None), "2026-03-01 09:00", "has no time zone: add --timezone");
    check(CellType::EventTime(None), "46082.375", "is a spreadsheet serial date");
    check(CellType::Time(None), "yesterday", "is not a recognised time");
    check(CellType::Date(None), "31/02/2026", "is a date that does not exist");
}

#[test]
fn column_resolves_ambiguous_cells() {
    let number = |cell: &str, among: &[&str], plain: bool| {
        read(CellType::Number(None), &json!(cell), among, plain)
            .map_or("refused".to_owned(), |value| value.unwrap().to_string())
    };
    assert_eq!(number("1,250", &["12,50"], true), "1.25");
    assert_eq!(number("1,250", &["12.50"], true), "1250");
    assert_eq!(number("1,250", &["1,250", "7"], true), "refused");
    assert_eq!(number("1,250", &["12.50", "12,50"], true), "refused");
    assert_eq!(number("1.250", &["7"], true), "1.25");
    assert_eq!(number("1.250", &["12,50"], true), "1250");
    assert_eq!(number("1.250", &["7"], false), "refused", "spreadsheets write what is usual in their country");
    let date = |cell: &str, among: &[&str]| read(CellType::Date(None), &json!(cell), among, true).ok().flatten();
    assert_eq!(date("01/03/2026", &["25/03/2026"]), Some(json!("2026-03-01")));
    assert_eq!(date("01/03/2026", &["03/25/2026"]), Some(json!("2026-01-03")));
    assert_eq!(date("01/03/2026", &["03/25/2026", "25/03/2026"]), None);
}

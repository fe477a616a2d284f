//! Tests the events and errors that importing whole files gives.

use std::collections::{BTreeMap, BTreeSet};
use std::io::Write;

use baton_wire::json;
use proptest::collection::vec;
use proptest::prelude::*;
use serde_json::json;

use super::*;

/// Imports `content` as a file called `name`, with `columns` as `--map` and `constants` as `--set`.
fn import(
    name: &str,
    content: &[u8],
    columns: &[&str],
    constants: &[&str],
) -> Result<Vec<Result<ImportedEvent, ImportRowError>>, ImportOpenError> {
    let options =
        ImportOptions { columns: mappings(columns), constants: mappings(constants), ..ImportOptions::default() };
    import_with(name, content, options)
}

fn import_with(
    name: &str,
    content: &[u8],
    options: ImportOptions,
) -> Result<Vec<Result<ImportedEvent, ImportRowError>>, ImportOpenError> {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join(name);
    std::fs::write(&path, content).unwrap();
    let import = FileImport::open(&path, options)?;
    Ok(import.events(|bytes| bytes)?.collect())
}

fn mappings(texts: &[&str]) -> Vec<ColumnMapping> {
    texts.iter().map(|text| text.parse().unwrap()).collect()
}

fn format_rows(rows: Vec<Result<ImportedEvent, ImportRowError>>) -> Vec<String> {
    let format_row = |row: Result<ImportedEvent, ImportRowError>| match row {
        Ok(ImportedEvent { line, event, .. }) => {
            let derived = event.message_id.starts_with("import-");
            let mut event = json::as_set(&event);
            if derived {
                event["message_id"] = json!("derived");
            }
            format!("{line}: {event}")
        }
        Err(error) => error.to_string(),
    };
    rows.into_iter().map(format_row).collect()
}

fn json_lines(text: &str) -> Vec<String> {
    format_rows(import("events.jsonl", text.as_bytes(), &[], &[]).unwrap())
}

const ORDER: &[&str] = &["customer_id=customer", "timestamp=when", "properties.total=total:number"];

#[test]
fn json_lines_accept_baton_and_segment_field_names() {
    let rows = json_lines(concat!(
        r#"{"customer_id":"a","message_id":"1","type":"track","name":"Order Completed","properties":{"total":2.5}}"#,
        "\n\n",
        r#"{"userId":"b","messageId":"2","type":"identify","traits":{"email":"b@example.com"},"timestamp":"2026-05-01T09:00:00Z"}"#,
        "\r\n",
        r#"{"userId":"c","event":"Product Viewed"}"#,
    ));
    assert_eq!(
        rows,
        [
            r#"1: {"customer_id":"a","message_id":"1","name":"Order Completed","properties":{"total":2.5},"type":"EVENT_TYPE_TRACK"}"#,
            r#"3: {"customer_id":"b","message_id":"2","timestamp":"2026-05-01T09:00:00Z","traits":{"email":"b@example.com"},"type":"EVENT_TYPE_IDENTIFY"}"#,
            r#"4: {"customer_id":"c","message_id":"derived","name":"Product Viewed","type":"EVENT_TYPE_TRACK"}"#,
        ]
    );
}

#[test]
fn sent_at_does_not_shift_imported_timestamps() {
    let call = r#"{"userId":"a","messageId":"1","event":"Seen","timestamp":"2025-05-01T09:00:00Z"}"#;
    let rows = json_lines(&format!(r#"{{"batch":[{call}],"sentAt":"2025-05-01T09:00:05Z"}}"#));
    let event = r#"{"customer_id":"a","message_id":"1","name":"Seen","timestamp":"2025-05-01T09:00:00Z","type":"EVENT_TYPE_TRACK"}"#;
    assert_eq!(rows, [format!("1: {event}")]);
}

#[test]
fn a_bad_line_is_named_and_the_others_are_read() {
    let rows = json_lines(
        "{\"customer_id\":\"a\",\"message_id\":\"1\"}\nnonsense\n[7]\n{\"customer_id\":\"b\",\"message_id\":\"2\"}",
    );
    assert_eq!(rows[0], r#"1: {"customer_id":"a","message_id":"1","type":"EVENT_TYPE_TRACK"}"#);
    assert!(rows[1].starts_with("line 2: expected"), "{}", rows[1]);
    assert!(rows[2].starts_with("line 3:"), "{}", rows[2]);
    assert_eq!(rows[3], r#"4: {"customer_id":"b","message_id":"2","type":"EVENT_TYPE_TRACK"}"#);
}

/// The same two orders, as programs and spreadsheets write them.
#[test]
fn every_file_format_gives_the_same_events() {
    let csv = "customer,when,total\nk1,2026-03-01T09:00:00Z,1042.5\nk2,2026-03-01T10:00:00Z,7\n";
    let expected = ids(import("a.csv", csv.as_bytes(), ORDER, &["name=Order Completed"]).unwrap());
    assert_eq!(expected.len(), 2);
    let wide: Vec<u8> = csv.replace(',', "\t").encode_utf16().flat_map(u16::to_le_bytes).collect();
    let mut packed = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    packed.write_all(csv.as_bytes()).unwrap();
    let object = |customer, hour, total: &str| {
        format!(
            "{{\"userId\":\"{customer}\",\"event\":\"Order Completed\",\"timestamp\":\"2026-03-01T{hour}:00:00Z\",\"properties\":{{\"total\":{total}}}}}"
        )
    };
    let one = object("k1", "09", "1042.5");
    let other = object("k2", "10", "7");
    let files: Vec<(&str, Vec<u8>)> = vec![
        ("a.csv", csv.replace('\n', "\r\n").into_bytes()),
        ("a.txt", csv.replace('\n', "\r").into_bytes()),
        ("a.csv", format!("\u{feff}{csv}").into_bytes()),
        ("A.CSV", csv.replace(',', ";").replace("1042.5", "1.042,50 €").into_bytes()),
        ("a.tsv", [&b"\xff\xfe"[..], &wide].concat()),
        ("a.csv.gz", packed.finish().unwrap()),
        ("a.csv", format!("sep=,\nOrders of March\n\n{csv},,\n").into_bytes()),
        ("a.csv", "total,when,customer\n7,1772359200,k2\n\"1,042.50\",2026-03-01 11:00 +0200,k1\n".into()),
        ("a.jsonl", format!("{one}\n{other}\n").into_bytes()),
        ("a.json", format!("[{one},{other}]").into_bytes()),
        ("a.json", format!("{{\"batch\": [{one}, {other}]}}").into_bytes()),
        ("a.json", format!("\u{feff}[\n{}\n]", [one, other].join(",\n").replace(',', ",\n  ")).into_bytes()),
    ];
    for (name, content) in files {
        let is_json = name.contains("json");
        let (columns, constants) = if is_json { (&[][..], &[][..]) } else { (ORDER, &["name=Order Completed"][..]) };
        let shown = String::from_utf8_lossy(&content).into_owned();
        let rows =
            import(name, &content, columns, constants).unwrap_or_else(|error| panic!("{name}: {error}: {shown}"));
        assert_eq!(ids(rows), expected, "{name}: {shown}");
    }
}

/// Returns the customer id and message id of each event. Message ids derive from the content, so equal ids mean equal
/// events.
fn ids(rows: Vec<Result<ImportedEvent, ImportRowError>>) -> BTreeSet<(String, String)> {
    rows.into_iter().map(|row| row.unwrap().event).map(|event| (event.customer_id, event.message_id)).collect()
}

/// Saved by a spreadsheet: a title, dates, an id that was rounded, a second sheet with the same columns and one
/// without.
const WORKBOOK: &[u8] = include_bytes!("../data/orders.xlsx");

#[test]
fn a_workbook_has_dates_and_sheets() {
    let columns =
        ["customer_id=customer", "timestamp=when", "properties.total=total:number", "traits.birthday=birthday:date"];
    let read = |more: &[&str], sheet: Option<&str>| {
        let columns = mappings(&[&columns, more].concat());
        let sheet = sheet.map(str::to_owned);
        let file = FileOptions { timezone: baton_model::time::zone("Europe/Berlin"), sheet, ..FileOptions::default() };
        let constants = mappings(&["name=Seen"]);
        import_with("orders.xlsx", WORKBOOK, ImportOptions { columns, constants, file })
    };
    let error = read(&[], None).err().unwrap().to_string();
    assert_eq!(error, "several sheets match: add --sheet with one of Orders, Orders Copy");
    let error = read(&[], Some("Notes")).err().unwrap().to_string();
    assert_eq!(error, "sheet `Notes`, line 1: column `customer` not found; the header has hello");

    let events = read(&[], Some("Orders")).unwrap().into_iter().map(|row| row.unwrap());
    let summaries = events.map(|ImportedEvent { line, event, .. }| {
        let data = json::as_set(&event);
        format!(
            "{line} {} {} {} {}",
            event.customer_id, event.timestamp, data["properties"]["total"], data["traits"]["birthday"]
        )
    });
    assert_eq!(
        summaries.collect::<Vec<_>>(),
        [
            "4 70001 2026-03-01T09:00:00Z 12.5 \"1990-12-24\"",
            "5 k2 2026-07-01T08:30:15Z 1042 null",
            "7 k3 2026-03-01T09:00:00Z 1250.5 \"1990-03-25\"",
        ]
    );
    let rounded = format_errors(read(&["properties.ref=ref"], Some("Orders")).unwrap());
    assert_eq!(rounded.len(), 1);
    assert!(
        rounded[0]
            .starts_with("line 5: `1.234567890123457E+17` in column `ref` is a number that a spreadsheet has rounded")
    );
}

fn format_errors(rows: Vec<Result<ImportedEvent, ImportRowError>>) -> Vec<String> {
    rows.into_iter().filter_map(Result::err).map(|error| error.to_string()).collect()
}

#[test]
fn columns_become_fields() {
    let text = "id,when,amount,gift\n7,1997-01-01T09:00:00Z,11.77,yes\n\"8\",,x,no\n9,,,maybe\n10\n11,,1,\n,,2,\n";
    let columns =
        ["customer_id=id", "timestamp=when", "properties.total=amount:number", "properties.gift.is=gift:bool"];
    assert_eq!(
        format_rows(import("a.csv", text.as_bytes(), &columns, &["name=Order Completed"]).unwrap()),
        [
            r#"2: {"customer_id":"7","message_id":"derived","name":"Order Completed","properties":{"gift":{"is":true},"total":11.77},"timestamp":"1997-01-01T09:00:00Z","type":"EVENT_TYPE_TRACK"}"#,
            "line 3: `x` in column `amount` is not a number",
            "line 4: `maybe` in column `gift` is neither true nor false",
            "line 5: expected 4 fields as in the header, found 1",
            r#"6: {"customer_id":"11","historical":true,"message_id":"derived","name":"Order Completed","properties":{"total":1},"type":"EVENT_TYPE_TRACK"}"#,
            "line 7: column `id` has no customer ID",
        ]
    );
}

#[test]
fn json_is_mapped_by_paths() {
    let text = r#"{"event":"Seen","properties":{"distinct_id":"mx1","time":1772355600}}"#;
    let columns = ["customer_id=properties.distinct_id", "timestamp=properties.time"];
    let rows = import("a.jsonl", text.as_bytes(), &columns, &["context.locale=de"]).unwrap();
    let event = &rows[0].as_ref().unwrap().event;
    assert_eq!((event.customer_id.as_str(), event.name.as_str()), ("mx1", "Seen"));
    assert_eq!(event.timestamp, "2026-03-01T09:00:00Z");
    assert_eq!(json::from_pb(event)["context"], json!({"locale": "de"}));
    let error = import("a.jsonl", text.as_bytes(), &["customer_id=id"], &[]).unwrap_err().to_string();
    assert_eq!(error, "no object has the field `id`; the first object has event, properties");
}

#[test]
fn invalid_file_is_refused_before_anything_is_sent() {
    let check = |name: &str, text: &str, columns: &[&str], expected: &str| {
        let error = import(name, text.as_bytes(), columns, &[]).err().unwrap().to_string();
        assert!(error.starts_with(expected), "{error}");
    };
    check(
        "a.csv",
        "id,total\n",
        &["customer_id=customer"],
        "line 1: column `customer` not found; the header has id, total",
    );
    check("a.csv", "id,id\n", &["customer_id=id"], "line 1: two columns are named `id`");
    check("A.CSV", "id,total\n1,2\n", &[], "no column is mapped to the customer ID");
    check("a.xlsx", "PK\x03\x04 and nothing", &["customer_id=id"], "the file is not an Excel workbook");
    check("a.xls", "<html></html>", &["customer_id=id"], "line 1: column `id` not found; the header has <html>");
    check("a.parquet", "PAR1\x15\0", &[], "the file is neither text nor an .xlsx workbook");
    check("a.csv", "", &["customer_id=id"], "line 1: the file is empty");
}

#[test]
fn text_that_is_not_unicode_is_read_if_its_encoding_is_named() {
    let text = b"id;city\n1;K\xf6ln\n";
    let columns = &["customer_id=id", "traits.city=city"];
    let constants = &["type=identify"];
    let refused = format_rows(import("a.csv", text, columns, constants).unwrap());
    assert!(refused[0].starts_with("line 2: column `city` is not UTF-8: save the file as `CSV UTF-8`"), "{refused:?}");
    let file = FileOptions { encoding: Some(encoding_rs::WINDOWS_1252), ..FileOptions::default() };
    let options = ImportOptions { columns: mappings(columns), constants: mappings(constants), file };
    assert!(format_rows(import_with("a.csv", text, options).unwrap())[0].contains("\"Köln\""));
}

#[test]
fn utf16_without_a_byte_order_mark_needs_its_encoding() {
    let wide: Vec<u8> = "id\nZoë\n".encode_utf16().flat_map(u16::to_le_bytes).collect();
    let read = |encoding| {
        let file = FileOptions { encoding, ..FileOptions::default() };
        let columns = mappings(&["customer_id=id"]);
        import_with("a.csv", &wide, ImportOptions { columns, constants: mappings(&["name=Seen"]), file })
    };
    assert!(read(None).unwrap_err().to_string().contains("`--encoding utf-16le`"));
    assert_eq!(read(Some(encoding_rs::UTF_16LE)).unwrap().remove(0).unwrap().event.customer_id, "Zoë");
}

#[test]
fn only_the_row_with_undecodable_bytes_is_refused() {
    let check = |name: &str, bytes: &[u8], columns: &[&str], expected: &str| {
        let rows = import(name, bytes, columns, &["name=Seen"]).unwrap();
        assert!(rows[0].as_ref().unwrap_err().to_string().starts_with(expected), "{rows:?}");
        assert_eq!(rows[1].as_ref().unwrap().event.customer_id, "2");
    };
    check(
        "a.csv",
        b"id,city\n1,K\xf6ln\n2,Bonn\n",
        &["customer_id=id", "properties.city=city"],
        "line 2: column `city` is not UTF-8",
    );
    check("a.jsonl", b"{\"userId\": \"Zo\xeb\"}\n{\"userId\": \"2\"}", &[], "line 1: the value is not UTF-8");
}

#[test]
fn the_first_column_can_have_any_name() {
    for name in ["ORCID", "PAR1", "BZh", "<id>"] {
        let text = format!("{name},id\nx,7\n");
        let rows = import("a.csv", text.as_bytes(), &["customer_id=id"], &["name=Seen"]).unwrap();
        assert_eq!(rows[0].as_ref().unwrap().event.customer_id, "7", "{name}");
    }
}

#[test]
fn only_ids_lose_a_fraction_of_zero_and_only_on_request() {
    let file = FileOptions { integer_ids: true, ..FileOptions::default() };
    let columns = ["customer_id=id", "properties.order_id=id", "properties.price=id", "properties.raw_id=id:text"];
    let options =
        ImportOptions { columns: mappings(&columns), constants: mappings(&["name=Seen"]), file: file.clone() };
    let rows = import_with("a.csv", b"id\n7001.0\n7.000\n1.5\nv1.0\n", options).unwrap();
    let events: Vec<_> = rows.into_iter().map(|row| json::as_set(&row.unwrap().event)).collect();
    assert_eq!(events.iter().map(|event| &event["customer_id"]).collect::<Vec<_>>(), ["7001", "7.000", "1.5", "v1.0"]);
    assert_eq!(events[0]["properties"], json!({"order_id": "7001", "price": 7001, "raw_id": "7001.0"}));
    let rows = import_with(
        "a.jsonl",
        br#"{"userId": 7001.0, "event": "Seen"}"#,
        ImportOptions { file, ..ImportOptions::default() },
    );
    assert_eq!(rows.unwrap().remove(0).unwrap().event.customer_id, "7001");
}

#[test]
fn times_without_an_offset_use_the_given_zone() {
    let text = "id,when,Created (UTC)\n1,01.03.2026 10:00,2026-03-01 09:00\n";
    let file = FileOptions { timezone: baton_model::time::zone("Europe/Berlin"), ..FileOptions::default() };
    let options =
        ImportOptions { columns: mappings(&["customer_id=id", "timestamp=when"]), file, ..ImportOptions::default() };
    let named = mappings(&["name=Seen"]);
    let rows = import_with("a.csv", text.as_bytes(), ImportOptions { constants: named, ..options }).unwrap();
    assert_eq!(rows[0].as_ref().unwrap().event.timestamp, "2026-03-01T09:00:00Z");
    let rows =
        import("a.csv", text.as_bytes(), &["customer_id=id", "timestamp=Created (UTC)"], &["name=Seen"]).unwrap();
    assert_eq!(rows[0].as_ref().unwrap().event.timestamp, "2026-03-01T09:00:00Z");
}

/// Nodes keep ids for as long as events: the same event has the same id in every release.
#[test]
fn derived_ids_are_stable() {
    let rows =
        import("a.csv", b"customer,when,total\r\nk1,2026-03-01T09:00:00Z,12.5\r\n", ORDER, &["name=Order Completed"])
            .unwrap();
    let event = &rows[0].as_ref().unwrap().event;
    assert_eq!(event.message_id, "import-58c8a7e128115291e49b76d6805758c2");

    // Release 0.4.0 derived this id from the cells as text.
    let text = "customer,when,total,gift,due,zip,note\nada,2026-03-01T10:00:00Z,12.5,true,2026-04-01,'01234,first";
    let properties = ["total", "gift", "due", "zip", "note"].map(|name| format!("properties.{name}={name}"));
    let columns: Vec<_> = ORDER[..2].iter().copied().chain(properties.iter().map(String::as_str)).collect();
    let event = import("a.csv", text.as_bytes(), &columns, &["name=Order"]).unwrap().remove(0).unwrap().event;
    assert_eq!(event.message_id, "import-fdfad1323078eff0b3234b576d70874b");
    let typed = json!({"total": 12.5, "gift": true, "due": "2026-04-01", "zip": "01234", "note": "first"});
    assert_eq!(json::as_set(&event)["properties"], typed);
}

#[test]
fn same_row_imported_as_another_event_gets_another_id() {
    let ids = |constants: &[&str]| ids(import("a.csv", b"id\n1\n", &["customer_id=id"], constants).unwrap());
    assert!(ids(&["type=identify"]).is_disjoint(&ids(&["name=Signed Up"])));
}

proptest! {
    /// Across two exports with orders added, removed and reordered, each order counts once. Equal rows within one
    /// export are separate orders.
    #[test]
    fn overlapping_exports_give_the_same_ids(
        kept in vec((0..3_u8, 0..3_u8), 0..12),
        removed in vec((0..3_u8, 0..3_u8), 0..4),
        added in vec((0..3_u8, 0..3_u8), 0..4),
        seed in any::<u64>(),
    ) {
        let export = |mut orders: Vec<(u8, u8)>, seed: u64, end: &str| {
            orders.sort_by_key(|order| xxhash_rust::xxh3::xxh3_64_with_seed(&[order.0, order.1], seed));
            let rows = orders.iter().map(|(customer, total)| format!("c{customer},2026-03-01T09:00:00Z,{total}{end}"));
            let text = format!("customer,when,total{end}{}", rows.collect::<String>());
            let rows = import("a.csv", text.as_bytes(), ORDER, &["name=Order Completed"]).unwrap();
            let ids = ids(rows);
            assert_eq!(ids.len(), orders.len(), "each row of a file is an event");
            (ids, orders)
        };
        let (first, one) = export([kept.clone(), removed].concat(), seed, "\n");
        let (second, other) = export([added, kept].concat(), !seed, "\r\n");
        let count = |orders: &[(u8, u8)]| orders.iter().fold(BTreeMap::new(), |mut counts, order| {
            *counts.entry(*order).or_insert(0_usize) += 1;
            counts
        });
        let one = count(&one);
        let other = count(&other);
        let orders: BTreeSet<_> = one.keys().chain(other.keys()).collect();
        let most = |order| one.get(order).copied().unwrap_or(0).max(other.get(order).copied().unwrap_or(0));
        prop_assert_eq!(first.union(&second).count(), orders.into_iter().map(most).sum::<usize>());
    }
}

#[test]
fn invalid_mapping_gives_advice() {
    let check = |text: &str, expected: &str| {
        let error = text.parse::<ColumnMapping>().unwrap_err().to_string();
        assert!(error.starts_with(expected), "{error}");
    };
    check("customer_id", "missing `=` in `customer_id`: expected FIELD=COLUMN");
    check("user=id", "unknown event field `user`: expected customer_id,");
    check("props.total=amount", "unknown event field `props.total`:");
    check("properties.=amount", "unknown event field `properties.`:");
    check("properties=amount", "unknown event field `properties`:");
}

#[test]
fn progress_file_restores_the_position() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("import.json");
    let mut progress = ProgressFile::open(&path, "orders.jsonl").unwrap();
    assert_eq!(progress.position(), FilePosition::default());
    let counts = ImportCounts { accepted: 497, rejected: 3, ..ImportCounts::default() };
    let position = FilePosition { line: 502, rows: 500, content_hash: 7 };
    progress.advance(position, counts).unwrap();
    let reopened = ProgressFile::open(&path, "orders.jsonl").unwrap();
    assert_eq!((reopened.position(), reopened.counts()), (position, counts));
    let other = ProgressFile::open(&path, "other.jsonl").unwrap_err().to_string();
    assert!(other.ends_with("belongs to the import of orders.jsonl: pass a different file to --resume, or delete it"));
    std::fs::write(
        &path,
        r#"{"source":"orders.jsonl","line":500,"counts":{"accepted":500,"duplicates":0,"rejected":0,"unreadable":0}}"#,
    )
    .unwrap();
    let plain = ProgressFile::open(&path, "orders.jsonl").unwrap();
    assert_eq!(
        plain.position(),
        FilePosition { line: 500, rows: 0, content_hash: 0 },
        "a note that knows only the line"
    );
    std::fs::write(&path, "nonsense").unwrap();
    assert!(matches!(ProgressFile::open(&path, "orders.jsonl"), Err(ProgressFileError::Malformed { .. })));
}

#[test]
fn file_position_depends_on_content() {
    let position = |text: &str, rows: usize| {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("a.jsonl");
        std::fs::write(&path, text).unwrap();
        let import = FileImport::open(&path, ImportOptions::default()).unwrap();
        let mut events = import.events(|bytes| bytes).unwrap();
        events.by_ref().take(rows).for_each(drop);
        events.position()
    };
    let monday = position("{\"userId\":\"a\"}\n{\"userId\":\"b\"}\n", 2);
    assert!(monday.is_after_same_rows(&position("{\"userId\":\"a\"}\r\n{\"userId\":\"b\"}\r\n{\"userId\":\"c\"}", 2)));
    assert!(!monday.is_after_same_rows(&position("{\"userId\":\"a\"}\n{\"userId\":\"c\"}\n", 2)));
    assert!(!monday.is_after_same_rows(&position("{\"userId\":\"a\"}\n", 2)));
}

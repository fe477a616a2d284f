//! Tests which contacts an import sends for a file, and which rows it skips.

use std::cell::RefCell;
use std::io::{Cursor, Write as _};

use baton_wire::pb::v1 as pb;
use futures::executor::block_on;

use super::{ContactImport, ContactSettings, ContactStatus, ImportLimits, SkippedRows};
use crate::{ColumnQuestion, ImportOpenError, InputFile};

fn open(name: &str, bytes: &[u8], status: Option<ContactStatus>) -> Result<ContactImport, ImportOpenError> {
    let file = InputFile::in_memory(name, bytes.to_vec().into());
    ContactImport::open(
        &[file],
        &ContactSettings { status, ..ContactSettings::default() },
        ImportLimits { rows: 2_000, bytes: 1 << 20 },
    )
}

/// A line for each contact that is sent, and the file of skipped rows.
fn run(import: &ContactImport) -> (Vec<String>, String) {
    let sent = RefCell::new(Vec::new());
    let mut skipped = SkippedRows::new(import, Vec::new()).unwrap();
    let send = async |request: pb::ImportContactsRequest| {
        sent.borrow_mut().extend(request.contacts.iter().map(describe));
        Ok::<_, ImportOpenError>(pb::ImportContactsResponse::default())
    };
    block_on(
        import.run(&pb::ImportContactsRequest::default(), send, |row, _, problem| skipped.write(row, problem).unwrap()),
    )
    .unwrap();
    (sent.take(), String::from_utf8(skipped.output().clone()).unwrap())
}

fn describe(contact: &pb::Contact) -> String {
    let status = if contact.subscribed { "yes".to_owned() } else { contact.opt_outs.join("+") };
    let day = contact.opt_out_time.or(contact.consent_time).map_or_default(|time| time.to_string()[..10].to_owned());
    format!("{}|{status}|{day}|{}", contact.email, contact.traits_json)
}

#[track_caller]
fn check(text: &str, expected: &[&str]) {
    assert_eq!(run(&open("list.csv", text.as_bytes(), Some(ContactStatus::Subscribed)).unwrap()).0, expected, "{text}");
}

#[test]
fn a_header_that_cannot_be_decoded_does_not_name_a_trait() {
    let error = open("list.csv", b"Email,Stra\xdfe\na@x.org,Ring 1\n", None).err().unwrap().to_string();
    assert!(error.contains("line 1: column `Stra\u{fffd}e` is not UTF-8"), "{error}");
}

#[test]
fn a_list_means_the_same_however_it_is_saved() {
    let expected = [r#"zoe@x.org|yes|2022-03-14|{"first_name":"Zoë"}"#];
    for text in [
        "Email,First Name,Status,Opt-in\nzoe@x.org,Zoë,subscribed,2022-03-14\n",
        "\u{feff}Our list\r\n\r\nE-MAIL;Vorname;STATUS;Opt-in\r\n Zoe@X.org ;Zoë;Active;14.03.2022\r\n",
        "Contact\tfirstname\tNewsletter\tSubscribed at\nmailto:zoe@x.org\tZoë\tYes\t3/14/2022 9:00 AM\n",
        r#"{"email": "Zoë <zoe@x.org>", "firstName": "Zoë", "subscribed": true, "consent_time": 1647250000}"#,
    ] {
        check(text, &expected);
        let marked = format!("\u{feff}{}", text.trim_start_matches('\u{feff}'));
        let utf16: Vec<_> = marked.encode_utf16().flat_map(u16::to_le_bytes).collect();
        assert_eq!(run(&open("list.txt", &utf16, None).unwrap()).0, expected, "{text}");
    }
    check("a@x.org\nb@x.org\n", &["a@x.org|yes||{}", "b@x.org|yes||{}"]);
}

#[test]
fn an_opt_out_wins_wherever_the_file_has_it() {
    check(
        "email,status,tags\na@x.org,unsubscribed,one\nA@x.org,active,two\n",
        &[r#"a@x.org|unsubscribe||{"tags":["one","two"]}"#],
    );
    check(
        "email,state\na@x.org,cleaned\nb@x.org,active\nc@x.org,\n",
        &["a@x.org|bounce||{}", "b@x.org|yes||{}", "c@x.org|||{}"],
    );
    check("email,opt out\na@x.org,TRUE\nb@x.org,FALSE\n", &["a@x.org|unsubscribe||{}", "b@x.org|yes||{}"]);
    check(
        "email,unsubscribed\na@x.org,2021-01-02\nb@x.org,0000-00-00\n",
        &["a@x.org|unsubscribe|2021-01-02|{}", "b@x.org|yes||{}"],
    );
    check("email,unsubscribed at,city\na@x.org,long ago,#REF!\n", &["a@x.org|unsubscribe||{}"]);
    check("email,status,has bounced\na@x.org,active,yes\n", &["a@x.org|unsubscribe||{}"]);
    check("email,status,newsletter\na@x.org,active,\n", &["a@x.org|||{}"]);
    check("name,email,status\n,a@x.org,active\nSmith, Jr,a@x.org,unsubscribed\n", &["a@x.org|unsubscribe||{}"]);
    check("user id,email,name\n1,a@x.org,Ann\n2,a@x.org,Bob\n", &[r#"a@x.org|yes||{"name":"Ann"}"#]);
    check(
        &format!("email,state\n{}a@x.org,unsubscribed", "a@x.org,active\n".repeat(1_200)),
        &["a@x.org|unsubscribe||{}"],
    );
    check("EMAIL;ADDED_TIME;_BLOCKLISTED\na@x.org;03-04-2022;['sms_marketing']\n", &["a@x.org|yes|2022-04-03|{}"]);
}

#[test]
fn an_unknown_status_is_not_guessed() {
    assert_eq!(open("a.csv", b"email,status\na@x.org,Gone\n", None).unwrap().unknown_values(), ["gone"]);
    assert!(!open("a.csv", b"EMAIL;ADDED_TIME\na@x.org;03-04-2022\n", None).unwrap().files[0].has_status());
}

#[test]
fn skipped_rows_are_inert_and_keep_the_status_of_their_file() {
    let text = b"Email Address,LAST_CHANGED,LEID,EUID\n=a(at)x.org,,1,1\n";
    let (sent, skipped) = run(&open("nonsubscribed_email_audience_export_1.csv", text, None).unwrap());
    assert!(sent.is_empty());
    let corrected = skipped.replace("'=a(at)", "a@");
    assert_eq!(run(&open("skipped.csv", corrected.as_bytes(), None).unwrap()).0, ["a@x.org|||{}"]);
}

#[test]
fn an_archive_is_read_within_its_limit() {
    let archive = |rows: &str| {
        let mut zip = zip::ZipWriter::new(Cursor::new(Vec::new()));
        for name in ["export/subscribed_members_export.csv", "__MACOSX/._a.csv", "cleaned_members_export.csv"] {
            zip.start_file(name, zip::write::SimpleFileOptions::default()).unwrap();
            write!(zip, "Email Address,LEID,EUID\n{rows}").unwrap();
        }
        open("export.zip", &zip.finish().unwrap().into_inner(), None)
    };
    assert_eq!(run(&archive("a@x.org,1,1\n").unwrap()).0, ["a@x.org|bounce||{}"]);
    assert_eq!(archive(&" ".repeat(1 << 20)).err().unwrap().to_string(), "export.zip: it expands to more than 1 MiB");
}

#[test]
fn no_export_subscribes_somebody_whom_it_marks_as_a_no() {
    let mut wrong = Vec::new();
    for export in include_str!("exports.txt").split("\n== ").skip(1) {
        let (name, text) = export.split_once('\n').unwrap();
        // This is the option that Baton advises for a file which does not say who is subscribed.
        let import = open("list.csv", text.as_bytes(), Some(ContactStatus::Subscribed)).unwrap();
        let is_refused = !import.unknown_values().is_empty() || import.undecided_column().is_some();
        let is_asked = is_refused || import.columns().iter().any(|column| column.question.is_some());
        let sent = if is_refused { Vec::new() } else { run(&import).0 };
        let subscribed = |start| sent.iter().filter(|line| line.starts_with(start) && line.contains("|yes|")).count();
        let agreed = text.split([',', ';', '\n']).filter(|cell| cell.starts_with("yes") && cell.contains('@')).count();
        if subscribed("no") > 0 || !(if name.ends_with(" asks") { is_asked } else { subscribed("yes") == agreed }) {
            wrong.push((name, sent));
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[test]
fn numbers_and_dates_get_their_types_but_codes_do_not() {
    check(
        "email;total;zip;order id;pin;born;seen\na@x.org;1.200,5;'02134;7;012;24.03.1990;2024-01-02 09:30\n",
        &[concat!(
            r#"a@x.org|yes||{"born":"1990-03-24","order_id":"7","pin":"012","seen":"2024-01-02T09:30:00Z","#,
            r#""total":1200.5,"zip":"02134"}"#
        )],
    );
    check(
        "email,Birthday,size\na@x.org,01/05,10/12\nb@x.org,02/29,12/14\n",
        &[
            r#"a@x.org|yes||{"birthday":"--01-05","size":"10/12"}"#,
            r#"b@x.org|yes||{"birthday":"--02-29","size":"12/14"}"#,
        ],
    );
    let ambiguous = open("a.csv", b"email,born\na@x.org,03/04/1990\n", None).unwrap();
    assert_eq!(ambiguous.columns()[1].question, Some(ColumnQuestion::DayOrder("date")));
    assert_eq!(run(&ambiguous).0, [r#"a@x.org|||{"born":"03/04/1990"}"#]);
}

//! Tests `baton event import` against one node. After an interruption and `--resume`, every row is stored and counted
//! once.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;
use std::path::Path;
use std::process::Output;

use baton_wire::json::from_pb;
use serde_json::Value;
use tokio::process::Command;

use crate::harness::{IngressFixture, NodeProcess, eventually, read_timeline};

/// Enough that an import can be interrupted in the middle.
const ROWS: usize = 3_000;

/// The customers of the rows.
const CUSTOMERS: usize = 6;

/// The indexes of a rejected row and an unreadable row, both before the interruption.
const REJECTED: usize = 5;
const UNREADABLE: usize = 9;

fn json_lines() -> String {
    (0..ROWS).fold(String::new(), |mut text, row| {
        let timestamp = if row == REJECTED { "yesterday" } else { "" };
        let begin = if row == UNREADABLE { "" } else { "{" };
        let customer = row % CUSTOMERS;
        writeln!(
            text,
            "{begin}\"userId\":\"customer-{customer}\",\"event\":\"Seen\",\"timestamp\":\"{timestamp}\",\
             \"properties\":{{\"row\":{row}}}}}"
        )
        .unwrap();
        text
    })
}

/// Some records take two lines.
fn csv() -> String {
    (0..ROWS).fold("customer,when,row,note\n".to_owned(), |mut text, row| {
        let timestamp = if row == REJECTED { "yesterday" } else { "" };
        let number = if row == UNREADABLE { "many".to_owned() } else { row.to_string() };
        let note = if row % 7 == 0 { "\"two\nlines\"" } else { "one line" };
        writeln!(text, "customer-{},{timestamp},{number},{note}", row % CUSTOMERS).unwrap();
        text
    })
}

#[tokio::test(flavor = "multi_thread")]
async fn killed_json_lines_import_resumes() {
    check("rows.jsonl", &json_lines(), &[], "-KILL").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn terminated_csv_import_resumes() {
    let columns = ["customer_id=customer", "timestamp=when", "properties.row=row:number", "properties.note=note"];
    let mut mapping: Vec<&str> = columns.iter().flat_map(|column| ["--map", *column]).collect();
    mapping.extend(["--set", "name=Seen"]);
    check("rows.csv", &csv(), &mapping, "-TERM").await;
}

/// Uses the payloads of Segment's specification, dated today. Those without a customer id are unreadable.
#[tokio::test(flavor = "multi_thread")]
async fn segment_spec_payloads_are_imported() {
    let payloads = include_str!("../../crates/wire/data/segment-payloads.jsonl");
    let payload = |line| {
        let mut payload = serde_json::from_str::<Value>(line).unwrap()["payload"].take();
        let fields = payload.as_object_mut().unwrap();
        // Different payloads share a message id.
        fields.retain(|name, _| {
            !["timestamp", "originalTimestamp", "receivedAt", "sentAt", "messageId"].contains(&name.as_str())
        });
        payload
    };
    let payloads: Vec<Value> = payloads.lines().map(payload).collect();

    let mut histories = BTreeMap::<String, BTreeSet<String>>::new();
    for payload in &payloads {
        let user = ["userId", "user_id"].iter().find_map(|name| payload[*name].as_str().map(str::to_owned));
        if let Some(customer) = user.or_else(|| Some(format!("anonymous:{}", payload["anonymousId"].as_str()?))) {
            histories.entry(customer).or_default().insert(payload.to_string());
        }
    }

    let node = NodeProcess::start().await;
    let directory = tempfile::tempdir().unwrap();
    // Merges would add to the timelines.
    node.command(&["cluster", "settings", "--merge", "paused"]).await;
    let file = directory.path().join("payloads.jsonl");
    std::fs::write(&file, payloads.iter().fold(String::new(), |text, payload| format!("{text}{payload}\n"))).unwrap();
    let summary = parse_report(&node.command(&["event", "import", file.to_str().unwrap()]).await, 6);
    let calls: usize = histories.values().map(BTreeSet::len).sum();
    assert_eq!(
        (&summary["accepted"], &summary["rejected"], &summary["unreadable"]),
        (&calls.into(), &0.into(), &4.into()),
        "{summary}"
    );
    for (customer, calls) in histories {
        let entries = read_timeline(node.connection(), &customer).await.entries;
        assert_eq!(entries.len(), calls.len(), "{customer}: {entries:?}");
    }
}

/// A newer file with the same name finds the progress file of the older one.
#[tokio::test(flavor = "multi_thread")]
async fn progress_file_of_other_rows_skips_nothing() {
    let node = NodeProcess::start().await;
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("orders.csv");
    let note = directory.path().join("note");
    let import = async |rows: &str| {
        std::fs::write(&file, format!("id,total\n{rows}")).unwrap();
        let mapping = ["--map", "customer_id=id", "--map", "properties.total=total:number"];
        let args = [&["event", "import", file.to_str().unwrap(), "--set", "name=Seen"][..], &mapping].concat();
        parse_report(&node.command(&[&args[..], &["--resume", note.to_str().unwrap()]].concat()).await, 0)
    };
    let taken =
        |summary: &Value| ["accepted", "duplicates", "resumed_after"].map(|name| summary[name].as_u64().unwrap());
    assert_eq!(taken(&import("a,1\na,2\n").await), [2, 0, 0]);
    assert_eq!(taken(&import("a,1\na,2\nb,1\n").await), [3, 0, 3], "it has grown");
    let anew = import("a,3\na,1\na,2\n").await;
    assert_eq!((taken(&anew), &anew["note_of_other_rows"]), ([1, 2, 0], &true.into()), "{anew}");
}

async fn check(name: &str, rows: &str, mapping: &[&str], signal: &str) {
    let node = NodeProcess::start().await;
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join(name);
    let note = directory.path().join("note");
    std::fs::write(&file, rows).unwrap();
    let import = [&["event", "import", file.to_str().unwrap()], mapping].concat();
    let resumable = [&import[..], &["--resume", note.to_str().unwrap()]].concat();

    // Row by row it takes seconds, so it is interrupted in the middle on any machine.
    interrupt(&node, &[&resumable[..], &["--batch", "1"]].concat(), &note, signal).await;
    let resumed = parse_report(&node.command(&resumable).await, 6);
    assert!(resumed["resumed_after"].as_u64().unwrap() > 0, "{resumed}");
    let good = u64::try_from(ROWS - 2).unwrap();
    let taken = |summary: &Value| (summary["accepted"].as_u64().unwrap(), summary["duplicates"].as_u64().unwrap());
    let (accepted, duplicates) = taken(&resumed);
    // A row that the killed import sent but did not record is now a duplicate.
    assert!(accepted + duplicates == good && duplicates <= 1, "{resumed}");
    assert_eq!((&resumed["rejected"], &resumed["unreadable"]), (&1.into(), &1.into()), "{resumed}");
    assert_imported_once(&node).await;

    let finished = parse_report(&node.command(&resumable).await, 6);
    assert_eq!(taken(&finished), (accepted, duplicates), "nothing is left to do, and the numbers stay");
    let rerun = parse_report(&node.command(&import).await, 6);
    assert_eq!(taken(&rerun), (0, good), "without its note everything is a repeat");
    assert_imported_once(&node).await;
}

/// Starts an import, and signals it once it has recorded some progress. The import must not have finished.
async fn interrupt(node: &NodeProcess, args: &[&str], note: &Path, signal: &str) {
    let mut import = node.spawn_command(args);
    eventually("the import notes how far it is", async || note.exists().then_some(())).await;
    let pid = import.id().unwrap().to_string();
    assert!(Command::new("sh").args(["-c", &format!("kill {signal} {pid}")]).status().await.unwrap().success());
    let status = import.wait().await.unwrap();
    assert!(status.code().is_none(), "the import had ended with {status}");
}

/// Checks the exit code of a finished import, and returns its report.
fn parse_report(output: &Output, code: i32) -> Value {
    let complaint = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(code), "{complaint}");
    serde_json::from_slice(&output.stdout).unwrap()
}

/// Asserts that every valid row is stored once.
async fn assert_imported_once(node: &NodeProcess) {
    let mut rows = BTreeSet::new();
    let mut events = 0;
    for customer in 0..CUSTOMERS {
        for entry in read_timeline(node.connection(), &format!("customer-{customer}")).await.entries {
            let event = from_pb(entry.event.as_ref().unwrap());
            rows.insert(event["properties"]["row"].as_f64().unwrap().to_string());
            events += 1;
        }
    }
    assert_eq!((rows.len(), events), (ROWS - 2, ROWS - 2));
}

#[tokio::test(flavor = "multi_thread")]
async fn ids_that_look_like_mistakes_are_refused_or_get_a_warning() {
    let shop = IngressFixture::start(1, "").await;
    let directory = tempfile::tempdir().unwrap();
    let rows = directory.path().join("rows.csv");
    let topic = directory.path().join("topic.yaml");
    std::fs::write(&rows, "id,total\n7001.0,12.0\n").unwrap();
    let import =
        format!("event import {} --map customer_id=id --map properties.total=total --set name=Seen", rows.display());
    let output = shop.operator.try_run(&import).await.unwrap_err();
    assert!(output.contains("line 2: `7001.0`") && output.contains("--integer-ids"), "{output}");
    shop.operator.run(&format!("{import} --integer-ids")).await;
    assert_eq!(shop.events("7001").await.len(), 1);
    assert!(shop.operator.try_run("customer get 7001.0").await.is_err());

    std::fs::write(&topic, "kind: Topic\nid: “offers”\ndefault: subscribed\n").unwrap();
    for verb in ["validate", "apply"] {
        let output = shop.operator.run(&format!("{verb} -f {}", topic.display())).await;
        assert!(output.contains("topic.yaml:2:5: id: the id of this Topic is `“offers”`"), "{output}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_import_that_is_repeated_with_integer_ids_doubles_and_skips_nothing() {
    let shop = IngressFixture::start(1, "").await;
    let directory = tempfile::tempdir().unwrap();
    let rows = directory.path().join("rows.csv");
    let note = directory.path().join("note");
    std::fs::write(&rows, "user,order,paid\nada,5001.0,12.00\nada,,12.00\n7004.000000,5002.0,1.00\n").unwrap();
    let import = |field: &str| {
        let columns = format!("--map customer_id=user --map {field}=order --map properties.PAID=paid");
        format!("event import {} {columns} --set name={field} --resume {}-{field}", rows.display(), note.display())
    };
    for field in ["message_id", "properties.order_id"] {
        // With `:text`, the fractions stay, as they did in release 0.4.0.
        shop.operator.run(&import(field).replace("=user", "=user:text").replace("=order", "=order:text")).await;
        let output = shop.operator.run(&format!("{} --integer-ids", import(field))).await;
        assert!(output.ends_with("1 accepted, 2 duplicates, 0 rejected, 0 unreadable, 0 unanswered"), "{output}");
    }
    assert_eq!((shop.events("ada").await.len(), shop.events("7004").await.len()), (4, 2));
    let output = shop.operator.run(&format!("{} --integer-ids --preview", import("properties.order_id"))).await;
    assert!(output.contains("5001 · 5002") && output.contains("12.00 · 12.00"), "{output}");
}

#[tokio::test(flavor = "multi_thread")]
async fn float_ids_are_found_in_nested_json_catalogs_and_suppressions() {
    let shop = IngressFixture::start(1, "").await;
    let directory = tempfile::tempdir().unwrap();
    let file = |name: &str, content: &str| {
        let path = directory.path().join(name);
        std::fs::write(&path, content).unwrap();
        path.display().to_string()
    };
    let rows =
        file("a.jsonl", r#"{"userId": "7.0", "event": "Seen", "properties": {"ticket_id": "55.0", "v": "1.0"}}"#);
    assert!(shop.operator.try_run(&format!("event import {rows}")).await.unwrap_err().contains("--integer-ids"));
    shop.operator.run(&format!("event import {rows} --integer-ids")).await;
    assert_eq!(shop.events("7").await[0]["properties"], serde_json::json!({"ticket_id": "55", "v": "1.0"}));

    shop.operator.apply("{kind: Catalog, id: products}").await;
    let upload = format!("catalog upload products {}", file("items.csv", "id,name\n7001.0,Hat\n"));
    assert!(shop.operator.try_run(&upload).await.unwrap_err().contains("line 2: `7001.0`"));
    assert!(!shop.operator.run(&format!("{upload} --integer-ids")).await.contains("warning"));

    let import = format!("suppression import {}", file("stops.csv", "phone,cause\n+4915112345670.0,stop\n"));
    assert!(shop.operator.try_run(&import).await.unwrap_err().contains("add --integer-ids"));
    shop.operator.run(&format!("{import} --integer-ids")).await;
    let listed = shop.operator.run("suppression list").await;
    assert!(listed.contains("+4915112345670 ") && !listed.contains("+49151123456700"), "{listed}");
}

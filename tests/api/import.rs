//! `baton event import --resume`: interrupted in the middle and begun again, every row is there once and counted once.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;
use std::path::Path;
use std::process::Output;

use baton_wire::json::from_pb;
use serde_json::Value;
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::process::Command;

use crate::harness::{Node, Shop, eventually, life};

/// Enough that an import can be interrupted in the middle.
const ROWS: usize = 3_000;

/// The customers of the rows.
const CUSTOMERS: usize = 6;

/// The place of a row that is rejected, and of one that cannot be read, both before the interruption.
const REJECTED: usize = 5;
const UNREADABLE: usize = 9;

fn json_lines() -> String {
    (0..ROWS).fold(String::new(), |mut text, row| {
        let timestamp = if row == REJECTED { "yesterday" } else { "" };
        let begin = if row == UNREADABLE { "" } else { "{" };
        let customer = row % CUSTOMERS;
        writeln!(
            text,
            "{begin}\"userId\":\"customer-{customer}\",\"event\":\"Seen\",\"timestamp\":\"{timestamp}\",\"properties\":{{\"row\":{row}}}}}"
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
async fn an_import_of_json_lines_that_was_killed_goes_on() {
    check("rows.jsonl", &json_lines(), &[], "-KILL").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_import_of_csv_that_was_terminated_goes_on() {
    let columns = ["customer_id=customer", "timestamp=when", "properties.row=row:number", "properties.note=note"];
    let mut mapping: Vec<&str> = columns.iter().flat_map(|column| ["--map", *column]).collect();
    mapping.extend(["--set", "name=Seen"]);
    check("rows.csv", &csv(), &mapping, "-TERM").await;
}

/// As the specification of Segment prints them, but made today; those that do not say whose they are cannot be read.
#[tokio::test(flavor = "multi_thread")]
async fn calls_as_companies_make_them_today_are_imported() {
    let payloads = include_str!("../../crates/wire/data/segment-payloads.jsonl");
    let payload = |line| {
        let mut payload = serde_json::from_str::<Value>(line).unwrap()["payload"].take();
        let fields = payload.as_object_mut().unwrap();
        fields.retain(|name, _| !["timestamp", "originalTimestamp", "receivedAt", "sentAt"].contains(&name.as_str()));
        payload
    };
    let payloads: Vec<Value> = payloads.lines().map(payload).collect();
    // Some have one message id: of a customer they are one call.
    let mut lives = BTreeMap::<&str, BTreeSet<String>>::new();
    for payload in &payloads {
        if let Some(customer) = ["userId", "user_id", "anonymousId"].iter().find_map(|name| payload[*name].as_str()) {
            let id = payload["messageId"].as_str().map_or_else(|| payload.to_string(), str::to_owned);
            lives.entry(customer).or_default().insert(id);
        }
    }

    let node = Node::start().await;
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("payloads.jsonl");
    std::fs::write(&file, payloads.iter().fold(String::new(), |text, payload| format!("{text}{payload}\n"))).unwrap();
    let told = told(&node.command(&["event", "import", file.to_str().unwrap()]).await, 6);
    let calls: usize = lives.values().map(BTreeSet::len).sum();
    assert_eq!(
        (&told["accepted"], &told["rejected"], &told["unreadable"]),
        (&calls.into(), &0.into(), &4.into()),
        "{told}"
    );
    for (customer, calls) in lives {
        let entries = life(node.connection(), customer).await.entries;
        assert_eq!(entries.len(), calls.len(), "{customer}: {entries:?}");
    }
}

/// The next export has the name of the last one, and its note.
#[tokio::test(flavor = "multi_thread")]
async fn a_note_of_other_rows_holds_nothing_back() {
    let node = Node::start().await;
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("orders.csv");
    let note = folder.path().join("note");
    let import = async |rows: &str| {
        std::fs::write(&file, format!("id,total\n{rows}")).unwrap();
        let mapping = ["--map", "customer_id=id", "--map", "properties.total=total:number"];
        let words = [&["event", "import", file.to_str().unwrap(), "--set", "name=Seen"][..], &mapping].concat();
        told(&node.command(&[&words[..], &["--resume", note.to_str().unwrap()]].concat()).await, 0)
    };
    let taken = |told: &Value| ["accepted", "duplicates", "resumed_after"].map(|name| told[name].as_u64().unwrap());
    assert_eq!(taken(&import("a,1\na,2\n").await), [2, 0, 0]);
    assert_eq!(taken(&import("a,1\na,2\nb,1\n").await), [3, 0, 3], "it has grown");
    let anew = import("a,3\na,1\na,2\n").await;
    assert_eq!((taken(&anew), &anew["note_of_other_rows"]), ([1, 2, 0], &true.into()), "{anew}");
}

async fn check(name: &str, rows: &str, mapping: &[&str], signal: &str) {
    let node = Node::start().await;
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join(name);
    let note = folder.path().join("note");
    std::fs::write(&file, rows).unwrap();
    let import = [&["event", "import", file.to_str().unwrap()], mapping].concat();
    let resumable = [&import[..], &["--resume", note.to_str().unwrap()]].concat();

    // Row by row it takes seconds, so it is interrupted in the middle on any machine.
    interrupt(&node, &[&resumable[..], &["--batch", "1"]].concat(), &note, signal).await;
    let resumed = told(&node.command(&resumable).await, 6);
    assert!(resumed["resumed_after"].as_u64().unwrap() > 0, "{resumed}");
    let good = u64::try_from(ROWS - 2).unwrap();
    let taken = |told: &Value| (told["accepted"].as_u64().unwrap(), told["duplicates"].as_u64().unwrap());
    let (accepted, duplicates) = taken(&resumed);
    // What the killed import had sent and not noted is a duplicate now.
    assert!(accepted + duplicates == good && duplicates <= 1, "{resumed}");
    assert_eq!((&resumed["rejected"], &resumed["unreadable"]), (&1.into(), &1.into()), "{resumed}");
    there_once(&node).await;

    let finished = told(&node.command(&resumable).await, 6);
    assert_eq!(taken(&finished), (accepted, duplicates), "nothing is left to do, and the numbers stay");
    let again = told(&node.command(&import).await, 6);
    assert_eq!(taken(&again), (0, good), "without its note everything is a repeat");
    there_once(&node).await;
}

/// Begins an import and sends it a signal once it has noted some rows; it must not have come to its end.
async fn interrupt(node: &Node, words: &[&str], note: &Path, signal: &str) {
    let mut import = node.begin(words);
    eventually("the import notes how far it is", async || note.exists().then_some(())).await;
    let pid = import.id().unwrap().to_string();
    assert!(Command::new("sh").args(["-c", &format!("kill {signal} {pid}")]).status().await.unwrap().success());
    let status = import.wait().await.unwrap();
    assert!(status.code().is_none(), "the import had ended with {status}");
}

/// What an import that came to its end says.
fn told(output: &Output, code: i32) -> Value {
    let complaint = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(code), "{complaint}");
    serde_json::from_slice(&output.stdout).unwrap()
}

/// Every good row is there once.
async fn there_once(node: &Node) {
    let mut rows = BTreeSet::new();
    let mut events = 0;
    for customer in 0..CUSTOMERS {
        for entry in life(node.connection(), &format!("customer-{customer}")).await.entries {
            let event = from_pb(entry.event.as_ref().unwrap());
            rows.insert(event["properties"]["row"].as_f64().unwrap().to_string());
            events += 1;
        }
    }
    assert_eq!((rows.len(), events), (ROWS - 2, ROWS - 2));
}

#[tokio::test(flavor = "multi_thread")]
async fn ids_that_look_like_mistakes_get_a_warning() {
    let shop = Shop::start(1, "").await;
    let folder = tempfile::tempdir().unwrap();
    let rows = folder.path().join("rows.csv");
    let topic = folder.path().join("topic.yaml");
    std::fs::write(&rows, "id,total\n7001.0,12.0\n").unwrap();
    let import =
        format!("event import {} --map customer_id=id --map properties.total=total --set name=Seen", rows.display());
    let said = shop.operator.does(&import).await;
    assert!(said.contains("(line 2: `7001.0`): add --integer-ids") && !said.contains("12.0"), "{said}");
    assert!(!shop.operator.does(&format!("{import} --integer-ids")).await.contains("warning"));
    assert_eq!((shop.events("7001.0").await.len(), shop.events("7001").await.len()), (1, 1));

    std::fs::write(&topic, "kind: Topic\nid: “offers”\ndefault: subscribed\n").unwrap();
    for verb in ["validate", "apply"] {
        let said = shop.operator.does(&format!("{verb} -f {}", topic.display())).await;
        assert!(said.contains("topic.yaml:2:5: id: the id of this Topic is `“offers”`"), "{said}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_import_that_is_repeated_with_integer_ids_doubles_and_skips_nothing() {
    let shop = Shop::start(1, "").await;
    let folder = tempfile::tempdir().unwrap();
    let rows = folder.path().join("rows.csv");
    let note = folder.path().join("note");
    std::fs::write(&rows, "user,order,paid\nada,5001.0,12.00\nada,,12.00\n7004.000000,5002.0,1.00\n").unwrap();
    let import = |field: &str| {
        let columns = format!("--map customer_id=user --map {field}=order --map properties.PAID=paid");
        format!("event import {} {columns} --set name={field} --resume {}-{field}", rows.display(), note.display())
    };
    for field in ["message_id", "properties.order_id"] {
        let said = shop.operator.does(&import(field)).await;
        assert!(said.contains("`5001.0`") && said.contains("`7004.000000`") && !said.contains("`paid`"), "{said}");
        let said = shop.operator.does(&format!("{} --integer-ids", import(field))).await;
        assert!(said.ends_with("1 accepted, 2 duplicates, 0 rejected, 0 unreadable, 0 unanswered"), "{said}");
    }
    assert_eq!((shop.events("ada").await.len(), shop.events("7004").await.len()), (4, 2));
    let said = shop.operator.does(&format!("{} --integer-ids --preview", import("properties.order_id"))).await;
    assert!(said.contains("5001 · 5002") && said.contains("12.00 · 12.00"), "{said}");
}

#[tokio::test(flavor = "multi_thread")]
async fn float_ids_get_a_warning_before_anything_is_sent() {
    let silent = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let folder = tempfile::tempdir().unwrap();
    let rows = folder.path().join("rows.jsonl");
    std::fs::write(&rows, r#"{"userId": "7002.0", "event": "Seen"}"#).unwrap();
    let mut command = Command::new(tests::binary::baton());
    command
        .args(["event", "import"])
        .arg(&rows)
        .env("BATON_ENDPOINT", format!("http://{}", silent.local_addr().unwrap()));
    let mut import = command.stderr(std::process::Stdio::piped()).kill_on_drop(true).spawn().unwrap();
    let first = BufReader::new(import.stderr.take().unwrap()).lines().next_line().await.unwrap().unwrap();
    assert!(first.starts_with("warning: column `userId` has IDs that are written as floats"), "{first}");
}

#[tokio::test(flavor = "multi_thread")]
async fn float_ids_are_found_in_nested_json_catalogs_and_suppressions() {
    let shop = Shop::start(1, "").await;
    let folder = tempfile::tempdir().unwrap();
    let file = |name: &str, content: &str| {
        let path = folder.path().join(name);
        std::fs::write(&path, content).unwrap();
        path.display().to_string()
    };
    let rows =
        file("a.jsonl", r#"{"userId": "7.0", "event": "Seen", "properties": {"ticket_id": "55.0", "v": "1.0"}}"#);
    shop.operator.does(&format!("event import {rows} --integer-ids")).await;
    assert_eq!(shop.events("7").await[0]["properties"], serde_json::json!({"ticket_id": "55", "v": "1.0"}));

    shop.operator.applies("{kind: Catalog, id: products}").await;
    let upload = format!("catalog upload products {}", file("items.csv", "id,name\n7001.0,Hat\n"));
    assert!(shop.operator.does(&upload).await.contains("line 2: warning: `7001.0` is written as a float"));
    assert!(!shop.operator.does(&format!("{upload} --integer-ids")).await.contains("warning"));

    let import = format!("suppression import {}", file("stops.csv", "phone,cause\n+4915112345670.0,stop\n"));
    assert!(shop.operator.tries(&import).await.unwrap_err().contains("add --integer-ids"));
    shop.operator.does(&format!("{import} --integer-ids")).await;
    let listed = shop.operator.does("suppression list").await;
    assert!(listed.contains("+4915112345670 ") && !listed.contains("+49151123456700"), "{listed}");
}

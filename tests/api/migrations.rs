//! Tests of the migrations and old readers that need particular data. `released` checks that each format opens whole.
//!
//! Baton 0.4.0 wrote both stores in `migrations/`, with `cluster.format_max` and a test clock. `format-7.tar.gz` has a
//! killed node and its backup:
//!
//! * Cleo got a bill, whose text has a trait, a captured value, a variable and a partial. The cluster was then backed
//!   up and restored, which below format 8 gave later messages ids of another lineage.
//! * The source `orders` received the items 1 and 2 for Dan.
//! * Ada unsubscribed from everything by link, and Ben complained. Both changed their addresses afterwards.
//!
//! In `format-9.tar.gz`, the customer with the address `ada@example.org` was erased.

use std::path::Path;

use serde_json::{Value, json};
use tempfile::TempDir;
use tests::caller::TestCaller;
use tests::curl::{curl, public_address};

use crate::harness::{NodeProcess, eventually};

const BILL: &str = "Cleo owes 60 of 120 to Teas";

fn unpacked(format: u32) -> TempDir {
    let archive = Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("api/migrations/format-{format}.tar.gz"));
    let directory = NodeProcess::directory();
    let status = std::process::Command::new("tar").arg("-xzf").arg(archive).current_dir(&directory).status();
    assert!(status.unwrap().success());
    directory
}

fn operator(node: &NodeProcess) -> TestCaller {
    TestCaller::new(node.endpoint().to_owned())
}

async fn json_output(node: &NodeProcess, command: &str) -> Value {
    operator(node).run(&format!("{command} -o json")).await.parse().unwrap()
}

/// Format 7 stored no inputs for rendering, so the text comes from a replay.
async fn check_bill_is_shown_and_resent(node: &NodeProcess) {
    let listed = json_output(node, "message list --customer cleo").await;
    let bill = listed["messages"][0]["id"].as_str().unwrap();
    assert_eq!(json_output(node, &format!("message show cleo {bill}")).await["text"], BILL);
    operator(node).run(&format!("message resend cleo {bill} --reason lost")).await;
    let sent = || std::fs::read_to_string(node.sink().with_file_name("messages.jsonl")).unwrap_or_default();
    eventually("the bill is sent again", async || sent().contains(BILL).then_some(())).await;
}

async fn check_former_addresses_are_listed(node: &NodeProcess) {
    let expected = [
        // A later migration lists the unsubscribe in Ada's profile for her current address.
        "ada@new.example unsubscribe topic:offers",
        "ada@old.example unsubscribe marketing",
        "ada@old.example unsubscribe topic:offers",
        "ben@old.example complaint everything",
    ];
    let listed = eventually("all opt-outs are copied", async || {
        let listed: Value = operator(node).try_run("suppression list -o json").await.ok()?.parse().unwrap();
        listed["suppressions"].as_array().filter(|entries| entries.len() >= expected.len()).cloned()
    });
    let words = |entry: &Value| ["address", "cause", "scope"].map(|field| entry[field].as_str().unwrap()).join(" ");
    let mut entries: Vec<_> = listed.await.iter().map(words).collect();
    entries.sort();
    assert_eq!(entries, expected);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_store_of_format_7_keeps_its_texts_and_the_addresses_that_opted_out() {
    let node = NodeProcess::open(unpacked(7)).await;
    check_former_addresses_are_listed(&node).await;
    check_bill_is_shown_and_resent(&node).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_of_format_7_keeps_its_texts_and_the_addresses_that_opted_out() {
    let released = unpacked(7);
    let directory = NodeProcess::directory();
    std::fs::copy(released.path().join("node.toml"), directory.path().join("node.toml")).unwrap();
    let node = NodeProcess::open(directory).await;
    operator(&node).run("cluster advance-clock 2026-03-02T16:00:00Z").await;
    operator(&node).restore(released.path().join("backup").to_str().unwrap()).await;
    check_former_addresses_are_listed(&node).await;
    check_bill_is_shown_and_resent(&node).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_item_of_a_source_counts_once_at_any_position_and_across_an_upgrade() {
    let node = NodeProcess::open(unpacked(7)).await;
    let admin = TestCaller::new(format!("unix:{}", node.sink().with_file_name("data/admin.sock").display()));
    let key = admin.run("key create orders --role ingest").await;
    let url = format!("http://{}/in/orders", public_address(&node.sink().with_file_name("node.log")));
    for ids in [&[1, 2][..], &[3, 4], &[4], &[5, 3, 5]] {
        let items: Value = ids.iter().map(|id| json!({"user": "dan", "id": id})).collect();
        let receipt = curl(&[&url, "--oauth2-bearer", &key, "--json", &items.to_string()], b"").await.json();
        assert_eq!(receipt["set_aside"], 0, "{receipt}");
    }
    let timeline = json_output(&node, "customer timeline dan").await;
    let entries = timeline["entries"].as_array().unwrap().iter().rev();
    let ids: Vec<_> = entries.filter_map(|entry| entry["event"]["message_id"].as_str()).collect();
    assert_eq!(ids, ["orders/0/0/1", "orders/0/1/2", "orders/0//3", "orders/0//4", "orders/0//5"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_import_skips_a_person_who_was_erased_in_format_9() {
    let node = NodeProcess::open(unpacked(9)).await;
    let request = r#"{"contacts": [{"email": "ada@example.org"}], "name": "list.csv", "by": "sam", "dry_run": true}"#;
    let import = async || operator(&node).post("/baton.v1.ContactService/Import", request).await.body;
    eventually("the row is skipped", async || import().await.contains("this address was erased").then_some(())).await;
}

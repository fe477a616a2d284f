//! `baton export` writes each row once, whatever happens between and during its runs, and reports what it cannot write.

use std::collections::BTreeSet;
use std::fs;
use std::io::{BufRead, BufReader};
use std::ops::Range;
use std::path::PathBuf;

use baton_client::Answer;
use baton_local_cluster::{LocalCluster, LocalClusterConfig};
use baton_wire::pb::v1 as pb;
use flate2::read::GzDecoder;
use serde_json::{Value, json};
use tempfile::TempDir;
use tests::caller::TestCaller;
use tests::console_fixture::panicking_journey;

use crate::erasure::{DOCUMENTS, did, with_default_email};
use crate::harness::{NodeProcess, ScriptedSmtpServer, accepted, apply, baton, eventually, identify, ingest, track};

const JOURNEY: &str = "{kind: Journey, id: a, category: service, reentry: {policy: after_exit}, entry: {event: Seen}, \
    steps: [{id: a, exit: a}]}";

struct Export(TempDir);

impl Export {
    fn new() -> Self {
        Self(tempfile::tempdir().unwrap())
    }

    fn arguments(&self) -> [&str; 4] {
        ["export", self.0.path().to_str().unwrap(), "--part-mib", "1"]
    }

    /// The JSON result of a run that ends with that code, or its error.
    async fn run(&self, node: &NodeProcess, code: i32) -> Value {
        let output = node.spawn_command(&self.arguments()).wait_with_output().await.unwrap();
        let error = String::from_utf8(output.stderr).unwrap();
        assert_eq!(output.status.code(), Some(code), "{error}");
        serde_json::from_slice(&output.stdout).unwrap_or(error.into())
    }

    fn files(&self, directory: &str) -> BTreeSet<PathBuf> {
        fs::read_dir(self.0.path().join(directory)).into_iter().flatten().map(|file| file.unwrap().path()).collect()
    }

    /// Those columns of each row, sorted.
    fn rows(&self, dataset: &str, columns: &str) -> Vec<String> {
        let lines = |file| BufReader::new(GzDecoder::new(fs::File::open(file).unwrap())).lines();
        let cells = |row: Value| {
            let cell = |name| row[name].as_str().map_or_else(|| row[name].to_string(), str::to_owned);
            columns.split(' ').map(cell).collect::<Vec<_>>().join(" ")
        };
        let rows = self.files(dataset).into_iter().flat_map(lines).map(|line| line.unwrap().parse().unwrap());
        let mut rows: Vec<_> = rows.map(cells).collect();
        rows.sort();
        rows
    }

    fn has_distinct(&self, dataset: &str, count: usize) {
        let rows = self.rows(dataset, "customer_id number");
        assert_eq!((rows.len(), rows.iter().collect::<BTreeSet<_>>().len()), (count, count), "{dataset}");
    }
}

async fn start(settings: &str) -> (NodeProcess, TestCaller, Export) {
    let node = NodeProcess::with_test_clock(2, "2026-01-01T09:00:00Z", settings).await;
    let caller = TestCaller::new(node.endpoint().to_owned());
    (node, caller, Export::new())
}

async fn send(node: &NodeProcess, customer: &str, id: &str) {
    accepted(node.connection(), vec![track(customer, id, "Seen", &json!({}))]).await;
}

/// Sends events with notes of that size to that many customers in turn.
async fn send_many(caller: &TestCaller, numbers: Range<usize>, customers: usize, bytes: usize) {
    let properties = json!({"note": "x".repeat(bytes)});
    let event = |number: usize| track(&format!("c{}", number % customers), &number.to_string(), "Seen", &properties);
    let answers = caller.client().ingest(numbers.map(event).collect()).await;
    assert!(answers.iter().all(|answer| matches!(answer, Answer::Accepted(_) | Answer::Duplicate)));
}

#[tokio::test(flavor = "multi_thread")]
async fn positions_carry_over_pages_parts_and_runs() {
    let (node, caller, export) = start("").await;
    send_many(&caller, 0..3_000, 3_000, 0).await;
    caller.apply(JOURNEY).await;
    // One history is longer than two parts.
    send_many(&caller, 3_000..4_000, 1, 2_000).await;
    export.run(&node, 0).await;
    assert!(export.files("events").len() > 3);
    let decisions = crate::harness::read_timeline(node.connection(), "c0").await.records().count();
    assert!(decisions >= 2_000);
    export.has_distinct("decisions", decisions);
    // New customers sort between the known ones.
    send_many(&caller, 4_000..8_000, 4_000, 0).await;
    assert_eq!(export.run(&node, 0).await["rows"]["events"], 4_000);
    let files = export.files("events");
    assert_eq!(export.run(&node, 0).await["rows"].as_object().unwrap().values().collect::<Vec<_>>(), [0; 9]);
    assert_eq!((export.files("events"), export.files("_state").len()), (files, 1));
    export.has_distinct("events", 8_000);
}

#[tokio::test(flavor = "multi_thread")]
async fn shards_that_are_read_together_keep_their_own_positions() {
    let node = NodeProcess::with_test_clock(6, "2026-01-01T09:00:00Z", "").await;
    let caller = TestCaller::new(node.endpoint().to_owned());
    let export = Export::new();
    // Each shard has more than one page, so the parts alternate between shards.
    send_many(&caller, 0..1_000, 500, 8_000).await;
    export.run(&node, 0).await;
    let first_part = fs::File::open(export.files("_state").pop_first().unwrap()).unwrap();
    let first_part: Value = serde_json::from_reader(GzDecoder::new(first_part)).unwrap();
    let shards: BTreeSet<_> = first_part["positions"].as_array().unwrap().iter().map(|it| it[0].as_u64()).collect();
    assert_eq!(shards.len(), 4);
    send_many(&caller, 1_000..1_600, 600, 0).await;
    export.run(&node, 0).await;
    export.has_distinct("events", 1_600);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_export_continues_across_splits() {
    let (node, caller, export) = start("").await;
    caller.apply("{kind: Topic, id: news, default: subscribed}").await;
    send_many(&caller, 0..3_000, 3_000, 0).await;
    export.run(&node, 0).await;
    send_many(&caller, 3_000..4_000, 1, 2_000).await;
    tokio::join!(caller.run("cluster split --to-count 5 --wait"), export.run(&node, 0));
    send_many(&caller, 4_000..8_000, 4_000, 0).await;
    send_many(&caller, 8_000..9_000, 2, 2_000).await;
    caller.run("customer erase c77 --reason asked").await;
    export.run(&node, 0).await;
    export.has_distinct("events", 8_999);
    assert_eq!(export.rows("changes", "customer_id"), ["c77"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn merges_copy_nothing_and_erasures_are_listed() {
    let (node, caller, export) = start("").await;
    for customer in ["ada", "ada2", "ben", "cleo"] {
        send(&node, customer, customer).await;
    }
    export.run(&node, 0).await;
    caller.run("cluster advance-clock 2026-01-02T09:00:00Z").await;
    send(&node, "ada2", "before").await;
    caller.run("customer merge ada2 ada --reason same").await;
    send(&node, "ada2", "after").await;
    send(&node, "ben", "never-exported").await;
    caller.run("customer erase ben --reason ticket").await;
    caller.run("customer erase cleo --reason ticket").await;
    caller.run("customer allow cleo").await;
    send(&node, "cleo", "returned").await;
    for _ in 0..2 {
        export.run(&node, 0).await;
    }
    let events = ["ada ada", "ada after", "ada2 ada2", "ada2 before", "ben ben", "cleo cleo", "cleo returned"];
    let (emitted, received): (Vec<_>, Vec<_>) =
        export.rows("events", "customer_id event_id").into_iter().partition(|row| row.starts_with("ada merge/"));
    assert_eq!((emitted.len(), received), (1, events.map(str::to_owned).into()));
    let changes = [
        "ada merged ada2 2026-01-02T09:00:00.000Z",
        "ben erased  2026-01-01T09:00:00.000Z",
        "cleo erased  2026-01-01T09:00:00.000Z",
    ];
    assert_eq!(export.rows("changes", "customer_id kind alias time"), changes);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_event_of_a_parked_customer_follows_although_it_is_older_than_the_last_run() {
    let (node, caller, export) = start("").await;
    caller.apply(&panicking_journey("Asked")).await;
    for id in ["1", "2", "3"] {
        ingest(node.connection(), vec![track("ada", id, "Asked", &json!({}))]).await.unwrap();
    }
    let events = vec![track("ada", "stored", "Seen", &json!({}))];
    let request = pb::IngestRequest { events, store_if_parked: true, ..Default::default() };
    node.connection().events().ingest(request).await.unwrap();
    caller.run("cluster advance-clock 2026-01-02T09:00:00Z").await;
    export.run(&node, 0).await;
    assert_eq!(export.rows("events", "origin"), ["set_aside"; 3]);
    caller.run("customer resume ada").await;
    eventually("it is exported", async || (export.run(&node, 0).await["rows"]["events"] == 1).then_some(())).await;
    assert_eq!(export.rows("events", "event_id time")[3], "stored 2026-01-01T09:00:00.000Z");
}

#[tokio::test(flavor = "multi_thread")]
async fn rows_lost_to_retention_are_reported_once() {
    let (node, caller, export) = start("cluster.history_days = 30\ncluster.records_days = 30").await;
    caller.apply(JOURNEY).await;
    send(&node, "ada", "exported").await;
    send(&node, "ben", "exported").await;
    let decisions = export.run(&node, 0).await["rows"]["decisions"].as_u64().unwrap() / 2;
    send(&node, "ben", "missed").await;
    caller.run("cluster advance-clock 2026-03-01T09:00:00Z").await;
    send(&node, "ada", "active-again").await;
    assert_eq!(export.run(&node, 6).await["gaps"]["missed"], 1 + decisions);
    export.run(&node, 0).await;
    let gaps = export.rows("changes", "customer_id kind missed_entries missed_decisions");
    assert_eq!(gaps, [format!("ben gap 1 {decisions}")]);
    assert_eq!(Export::new().run(&node, 0).await["gaps"]["before_first_run"], 3 * (1 + decisions));

    caller.run("cluster settings --visitor-days 10").await;
    export.run(&node, 0).await;
    caller.run("cluster advance-clock 2026-03-12T09:00:00Z").await;
    assert_eq!(export.run(&node, 6).await["gaps"]["may_lack_customers"], true);
}

#[tokio::test(flavor = "multi_thread")]
async fn events_beyond_the_limit_of_one_history_are_counted_as_a_gap() {
    let (node, caller, export) = start("").await;
    export.run(&node, 0).await;
    send_many(&caller, 0..320, 1, 30_000).await;
    let result = export.run(&node, 6).await;
    assert_eq!(result["rows"]["events"].as_u64().unwrap() + result["gaps"]["missed"].as_u64().unwrap(), 320);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_address_that_the_provider_rejects_is_a_bounce() {
    let relay = ScriptedSmtpServer::start().await;
    relay.script(["550 5.1.1 no such user"]);
    let node = NodeProcess::start_with(&relay.sections("")).await;
    let export = Export::new();
    let documents = "{kind: Channel, id: email, type: email}\n---\n\
        {kind: Template, id: hi, subject: Hi, text: Hi}\n---\n\
        {kind: Journey, id: hi, category: transactional, entry: {event: Seen}, \
        steps: [{id: hi, message: {channel: email, template: hi}}]}";
    apply(&node, documents).await;
    accepted(node.connection(), vec![identify("ada", "0", &json!({"email": "ada@example.org"}))]).await;
    send(&node, "ada", "1").await;
    eventually("it is exported", async || (export.run(&node, 0).await["rows"]["outcomes"] == 1).then_some(())).await;
    assert_eq!(export.rows("outcomes", "status"), ["bounced"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn numbers_stay_exact_and_signed_links_are_hidden() {
    let (node, _, export) = start("public.url = 'https://go.shop.example'").await;
    let properties =
        |token| json!({"id": 9_007_199_254_740_993_u64, "reply": format!("go.shop.example/unsubscribe/{token}")});
    let properties_json = properties("abc\n> defghijklmnopqrstuvwxyz").to_string();
    let event = pb::Event { properties: None, properties_json, ..track("ada", "1", "Wrote", &json!({})) };
    accepted(node.connection(), vec![event]).await;
    export.run(&node, 0).await;
    assert_eq!(export.rows("events", "properties"), [properties("hidden").to_string()]);
    assert_eq!(export.rows("events", "context traits"), ["{} {}"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_committed_part_is_published_by_the_next_run_and_other_attempts_are_deleted() {
    let (node, _, export) = start("").await;
    send(&node, "ada", "1").await;
    export.run(&node, 0).await;
    let [checkpoint, events] = ["_state", "events"].map(|directory| export.files(directory).pop_last().unwrap());
    let stored: Value = serde_json::from_reader(GzDecoder::new(fs::File::open(&checkpoint).unwrap())).unwrap();
    for leftover in ["0000000001.lost.events", "0000000002.killed.events", "0000000002.checkpoint#1"] {
        fs::copy(&events, checkpoint.with_file_name(leftover)).unwrap();
    }
    fs::rename(events, checkpoint.with_extension(format!("{}.events", stored["attempt"].as_str().unwrap()))).unwrap();
    export.run(&node, 0).await;
    export.has_distinct("events", 1);
    assert_eq!(export.files("_state").len(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restored_cluster_and_lost_progress_are_refused() {
    let node = NodeProcess::start().await;
    let restored = NodeProcess::start().await;
    let export = Export::new();
    let backup = NodeProcess::directory();
    send(&node, "ada", "1").await;
    export.run(&node, 0).await;
    // Both nodes are configured with the same `cluster.id`.
    assert!(export.run(&restored, 3).await.to_string().contains("is an export of another cluster"));
    assert!(node.command(&["backup", backup.path().to_str().unwrap()]).await.status.success());
    restored.restore(backup.path().to_str().unwrap()).await;
    assert!(export.run(&restored, 3).await.to_string().contains("is an export of another cluster"));
    let checkpoint = export.files("_state").pop_first().unwrap();
    let mut bytes = fs::read(&checkpoint).unwrap();
    let checksum = bytes.len() - 8;
    bytes[checksum] ^= 1;
    fs::write(&checkpoint, bytes).unwrap();
    assert!(export.run(&node, 3).await.to_string().contains("it is damaged"));
    fs::remove_file(checkpoint).unwrap();
    assert!(export.run(&node, 3).await.to_string().contains("but no progress in `_state`"));
    export.has_distinct("events", 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn competing_runs_write_each_event_once_while_events_arrive_and_a_leader_dies() {
    let mut cluster =
        LocalCluster::start(LocalClusterConfig { shard_count: 6, ..LocalClusterConfig::temporary(baton(), 3) })
            .await
            .unwrap();
    let caller = TestCaller::new(cluster.node(1).endpoint());
    let export = Export::new();
    send_many(&caller, 0..2_000, 200, 5_000).await;
    let words = export.arguments().join(" ");
    let faults = async {
        eventually("a part is written", async || export.files("events").into_iter().nth(1)).await;
        cluster.node_mut(3).kill().await.unwrap();
        send_many(&caller, 2_000..3_000, 300, 0).await;
    };
    let (first, second, ()) = tokio::join!(caller.try_run(&words), caller.try_run(&words), faults);
    let errors: Vec<_> = [first, second].into_iter().filter_map(Result::err).collect();
    assert!(matches!(&errors[..], [error] if error.contains("another export is writing")), "{errors:?}");
    caller.run(&words).await;
    export.has_distinct("events", 3_000);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_first_export_has_the_events_of_an_old_merge() {
    let (node, caller, export) = start("").await;
    for customer in ["ada", "ada2"] {
        send(&node, customer, customer).await;
    }
    caller.run("customer merge ada2 ada --reason same").await;
    caller.run("cluster advance-clock 2026-06-01T09:00:00Z").await;
    export.run(&node, 0).await;
    assert_eq!(export.rows("merged_events", "customer_id alias event_id"), ["ada ada2 ada2"]);
    fs::remove_dir_all(export.0.path().join("changes")).unwrap();
    export.run(&node, 0).await;
    assert_eq!(export.files("changes").len(), 1, "a view needs a file");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_erasure_is_listed_once_although_the_id_returned_and_its_history_expired() {
    let (node, caller, export) = start("cluster.history_days = 30\ncluster.records_days = 30").await;
    send(&node, "ada", "before").await;
    export.run(&node, 0).await;
    caller.run("cluster advance-clock 2026-01-02T09:00:00Z").await;
    caller.run("customer erase ada --reason ticket").await;
    caller.run("customer allow ada").await;
    send(&node, "ada", "returned").await;
    caller.run("cluster advance-clock 2026-06-01T09:00:00Z").await;
    export.run(&node, 6).await;
    // As if that run had been killed before it deleted the previous checkpoint and reported the gap.
    fs::write(export.0.path().join("_state/0000000001.checkpoint"), "").unwrap();
    export.run(&node, 6).await;
    export.run(&node, 0).await;
    assert_eq!(export.rows("changes", "kind"), ["erased", "gap"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn later_runs_add_only_the_state_that_has_changed() {
    let (node, caller, export) = start("public.url = 'https://go.shop.example'").await;
    caller.apply(DOCUMENTS).await;
    accepted(node.connection(), vec![with_default_email("ada"), with_default_email("ben"), did("ada", "Joined")]).await;
    caller.run("cluster advance-clock 2026-01-02T09:00:00Z").await;
    export.run(&node, 0).await;
    caller.run(&format!("message report ada {} opened", export.rows("messages", "message_id")[0])).await;
    caller.run("suppression add BEN@example.org").await;
    export.run(&node, 0).await;
    assert_eq!(export.rows("profiles", "traits"), [r#"{"email":"ada@example.org"}"#, r#"{"email":"ben@example.org"}"#]);
    assert_eq!(export.rows("messages", "template state opened"), ["hello accepted false", "hello accepted true"]);
    assert_eq!(export.rows("permissions", "customer_id number marketing"), ["ada 1 true", "ben 1 true", "ben 2 false"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_export_after_a_restore_lists_earlier_erasures_and_tells_two_restores_apart() {
    let (node, caller, old) = start("").await;
    caller.apply(JOURNEY).await;
    send(&node, "ada", "1").await;
    send(&node, "ben", "1").await;
    let backup = NodeProcess::directory();
    caller.run(&format!("backup {}", backup.path().display())).await;
    send(&node, "cleo", "1").await;
    old.run(&node, 0).await;
    caller.run("customer erase ben --reason asked").await;
    caller.run(&format!("backup {} --supplement", backup.path().display())).await;
    let restore = async || {
        let (node, caller, _) = start("").await;
        caller.restore(backup.path().to_str().unwrap()).await;
        (node, caller)
    };
    let (first, caller) = restore().await;
    let new = Export::new();
    caller.run(&format!("{} --previous {}", new.arguments().join(" "), old.0.path().display())).await;
    assert_eq!(new.rows("changes", "customer_id kind"), ["ben erased"]);
    assert!(new.run(&restore().await.0, 3).await.to_string().contains("from before a restore"));

    // Only the earlier location has Cleo's rows, and a run without the option remembers it.
    caller.run("customer erase cleo --reason asked").await;
    new.run(&first, 0).await;
    assert!(new.rows("changes", "customer_id kind").contains(&"cleo erased".to_owned()));
    let location = old.0.path().display().to_string();
    drop(old);
    assert!(new.run(&first, 6).await["gaps"]["unread_locations"][&location].is_string());
    caller.run(&format!("{} --forget-previous {location}", new.arguments().join(" "))).await;
    new.run(&first, 0).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_latest_contributions_of_each_customer_add_up_to_the_revenue() {
    let (node, caller, export) = start("").await;
    let documents = "{kind: Revenue, id: default, event: Bought, value: event.properties.total, currency: EUR,
        key: event.properties.order, refund: {event: Refunded, value: event.properties.total}}
---
{kind: Journey, id: a, category: service, entry: {event: Seen}, goal: {revenue: true, within: 7d},
 holdout: {share: 0.001}, steps: [{id: a, exit: a}]}";
    caller.apply(documents).await;
    let event = |id, name, total: u32| track(id, &format!("{id} {name}"), name, &json!({"order": "a", "total": total}));
    for id in ["ada", "bob"] {
        accepted(node.connection(), vec![event(id, "Seen", 0), event(id, "Bought", 100)]).await;
    }
    export.run(&node, 0).await;
    accepted(node.connection(), vec![event("ada", "Refunded", 30), event("bob", "Browsed", 0)]).await;
    export.run(&node, 0).await;
    let rows = || export.rows("contributions", "customer_id number kind conversions value");
    let mut expected = vec![
        "ada 1 first_window 1.0 100.0",
        "ada 1 goal 1.0 100.0",
        "ada 2 first_window 1.0 70.0",
        "ada 2 goal 1.0 70.0",
        "bob 1 first_window 1.0 100.0",
        "bob 1 goal 1.0 100.0",
    ];
    let without_continuous = || rows().into_iter().filter(|row| !row.contains("continuous")).collect::<Vec<_>>();
    assert_eq!(without_continuous(), expected);

    caller.run("customer merge bob ada --reason duplicate").await;
    eventually("the merge", async || {
        export.run(&node, 0).await;
        rows().iter().any(|row| row.starts_with("ada 3")).then_some(())
    })
    .await;
    expected.extend(["ada 3 first_window 1.0 70.0"; 2]);
    expected.extend(["ada 3 goal 1.0 0.0", "ada 3 goal 1.0 70.0", "bob 2 none 0.0 0.0"]);
    expected.sort_unstable();
    assert_eq!(without_continuous(), expected);
}

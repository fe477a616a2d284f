//! Tests that data is kept for the configured retention, and then removed from the disk.

use std::collections::BTreeMap;
use std::sync::Arc;

use baton_model::source::{PartitionId, SkippedItem, SkippedItemKind};
use baton_ports::record_store::{KeyRange, Keyspace, Row};
use baton_providers::file::read;
use baton_storage::engine::StorageEngine;
use baton_storage::records::{self, CustomerPart, suppression_list};
use baton_wire::json::to_struct;
use baton_wire::pb::v1 as pb;
use jiff::{SignedDuration, Timestamp};
use serde_json::{Value, json};
use tests::caller::TestCaller;

use crate::harness::{FILE_SINK, NodeProcess, accepted, apply, eventually, identify, track};

const START: &str = "2026-01-01T09:00:00Z";

/// The first bytes of keys (`storage/src/records/kinds.rs`).
const CUSTOMERS: u8 = 0x10;
const DECISIONS: u8 = 0x11;
const RENDER_INPUTS: u8 = 0x12;
const TIMERS: u8 = 0x20;
const LEFTOVERS: u8 = 0x3c;

const DOCUMENTS: &str = "
{kind: Channel, id: app, type: webhook}
---
{kind: Channel, id: bell, type: inbox}
---
{kind: Template, id: signature, text: '{{ customer.shop }}'}
---
kind: Template
id: receipt
text: \"{{ customer.name }} {{ context.order.id }} {{ context.paid }} {{ vars.total }} {% render 'signature' %}\"
vars: {total: {}}
---
kind: Journey
id: receipt
category: transactional
entry: {event: Ordered}
steps:
  - {id: wait, wait_for: {branches: [{event: Paid, capture: {paid: event.properties.how}, then: tell}], timeout: 300d}}
  - {id: tell, message: {channel: app, template: receipt, vars: {total: context.total * 2}}}
---
{kind: Template, id: note, text: Hello}
---
{kind: Journey, id: note, category: transactional, entry: {event: Note}, steps: [{id: tell, message: {channel: bell, template: note}}]}
";

async fn start(settings: &[&str]) -> NodeProcess {
    let launcher = ["env"].iter().chain(settings).map(ToString::to_string).collect();
    let node = NodeProcess::start_in(
        NodeProcess::directory(),
        launcher,
        &format!("{FILE_SINK}[clock]\ntest_start = '{START}'"),
    )
    .await;
    apply(&node, DOCUMENTS).await;
    node
}

async fn run_command(node: &NodeProcess, words: &str) -> String {
    TestCaller::new(node.endpoint().to_owned()).run(words).await
}

async fn advance_to_day(node: &NodeProcess, day: i64) {
    let instant = START.parse::<Timestamp>().unwrap() + SignedDuration::from_hours(24 * day);
    run_command(node, &format!("cluster advance-clock {instant}")).await;
}

async fn order(node: &NodeProcess) {
    let traits = json!({"name": "Ada", "shop": "Teas", "notes": "UNREAD"});
    let order = json!({"order": {"id": "o-1", "gift": "UNREAD"}, "total": 21, "coupon": "UNREAD"});
    accepted(node.connection(), vec![identify("ada", "is", &traits), track("ada", "order", "Ordered", &order)]).await;
}

/// Pays, and returns the id of the receipt once it is in that state.
async fn pay(node: &NodeProcess, state: &str) -> String {
    accepted(node.connection(), vec![track("ada", "paid", "Paid", &json!({"how": "cash"}))]).await;
    eventually(state, async || messages(node).await.into_iter().find(|it| it.state == state)).await.id
}

async fn messages(node: &NodeProcess) -> Vec<pb::Message> {
    let request = pb::ListMessagesRequest { customer_id: "ada".to_owned(), ..Default::default() };
    node.connection().messages().list(request).await.unwrap().into_inner().messages
}

async fn shown(node: &NodeProcess, message: &str) -> Value {
    let output = run_command(node, &format!("message show ada {message} -o json")).await;
    serde_json::from_str::<Value>(&output).unwrap()["text"].take()
}

/// Waits until the sink has so many messages, and checks the text of the last.
async fn is_delivered(node: &NodeProcess, count: usize, text: &str) {
    let last = async || read(&node.sink()).ok()?.attempts.get(count - 1).map(|attempt| attempt.json.to_string());
    let line = eventually("it is delivered", last).await;
    assert!(line.contains(text), "{line}");
}

/// Stops the node, looks at each of its keyspaces, and starts it again.
async fn with_disk(node: &mut NodeProcess, mut look: impl FnMut(Arc<dyn Keyspace>)) {
    node.stop().await;
    {
        let store = StorageEngine::Fjall.open(&node.sink().with_file_name("data/customers"), 8 << 20).unwrap();
        for name in store.names().unwrap() {
            look(store.open(&name).unwrap());
        }
        store.persist().unwrap();
    }
    node.start_again().await;
}

/// The rows on the disk, by kind.
async fn rows(node: &mut NodeProcess) -> impl Fn(u8) -> Vec<Row> + use<> {
    let mut all = BTreeMap::<u8, Vec<Row>>::new();
    with_disk(node, |keyspace| {
        for row in keyspace.range(KeyRange::all()).map(Result::unwrap) {
            all.entry(row.key[0]).or_default().push(row);
        }
    })
    .await;
    move |kind| all.get(&kind).cloned().unwrap_or_default()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_message_is_shown_and_sent_again_after_the_events_behind_it_have_expired() {
    let mut node = start(&["BATON__CLUSTER__HISTORY_DAYS=30"]).await;
    order(&node).await;
    advance_to_day(&node, 100).await;
    let receipt = pay(&node, "accepted").await;
    accepted(node.connection(), vec![identify("ada", "renamed", &json!({"name": "Eve"}))]).await;

    let stored = rows(&mut node).await(RENDER_INPUTS);
    assert!(matches!(&stored[..], [row] if !String::from_utf8_lossy(&row.value).contains("UNREAD")), "{stored:?}");
    assert_eq!(shown(&node, &receipt).await, "Ada o-1 cash 42 Teas");
    run_command(&node, &format!("message resend ada {receipt} --reason lost")).await;
    is_delivered(&node, 2, "Eve o-1 cash 42 Teas").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_retry_reads_fields_that_the_failed_template_did_not() {
    let node = start(&["BATON__CLUSTER__HISTORY_DAYS=30"]).await;
    let template = |text: &str| format!("{{kind: Template, id: receipt, text: '{text}', vars: {{total: {{}}}}}}");
    apply(&node, &template("{{ context.cupon }}")).await;
    accepted(node.connection(), vec![identify("ada", "first", &json!({}))]).await;
    advance_to_day(&node, 100).await;
    order(&node).await;
    let failed = pay(&node, "render_error").await;
    apply(&node, &template("{{ context.coupon }} {{ context.paid }}")).await;
    run_command(&node, &format!("message retry ada {failed}")).await;
    is_delivered(&node, 1, "UNREAD cash").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn after_its_event_has_expired_a_retry_reads_only_what_was_stored() {
    let node = start(&["BATON__CLUSTER__HISTORY_DAYS=30"]).await;
    let template = |text: &str| format!("{{kind: Template, id: receipt, text: '{text}', vars: {{total: {{}}}}}}");
    apply(&node, &template("{{ context.order.id }} {{ context.cupon }}")).await;
    order(&node).await;
    advance_to_day(&node, 100).await;
    let retry = format!("message retry ada {}", pay(&node, "render_error").await);
    apply(&node, &template("{{ context.coupon | default: 0 }}")).await;
    let refused = TestCaller::new(node.endpoint().to_owned()).try_run(&retry).await.unwrap_err();
    assert!(refused.contains("its event has expired"), "{refused}");
    apply(&node, &template("Order {{ context.order.id }}")).await;
    run_command(&node, &retry).await;
    is_delivered(&node, 1, "Order o-1").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_rows_of_an_idle_customer_expire_and_then_nothing_wakes_them() {
    let mut node = start(&["BATON__CLUSTER__HISTORY_DAYS=60", "BATON__CLUSTER__RECORDS_DAYS=10"]).await;
    accepted(node.connection(), vec![track("ada", "note", "Note", &json!({}))]).await;
    let note =
        eventually("it is filed", async || messages(&node).await.pop().filter(|it| it.state == "accepted")).await;
    let inbox = async |node: &NodeProcess| {
        let caller = TestCaller::new(node.endpoint().to_owned());
        let key = caller.post("/baton.v1.InboxService/CreateKey", r#"{"customer_id": "ada"}"#).await.json();
        let request = json!({"inbox_key": key["inbox_key"]}).to_string();
        let inbox = caller.post("/baton.v1.InboxService/List", &request).await;
        assert_eq!(inbox.status, 200, "{inbox:?}");
        inbox.json()["messages"].as_array().map_or(0, Vec::len)
    };

    advance_to_day(&node, 18).await;
    assert_eq!((inbox(&node).await, shown(&node, &note.id).await), (1, json!("Hello")));
    let kept = rows(&mut node).await;
    assert_eq!([DECISIONS, RENDER_INPUTS, TIMERS].map(|kind| kept(kind).len()), [0, 1, 1]);
    advance_to_day(&node, 61).await;
    assert_eq!(inbox(&node).await, 0);

    advance_to_day(&node, 68).await;
    let kept = rows(&mut node).await;
    assert_eq!(kept(RENDER_INPUTS), []);
    assert!(kept(CUSTOMERS).iter().all(|row| !String::from_utf8_lossy(&row.value).contains("Hello")));
    run_command(&node, &format!("message report ada {} complained", note.id)).await;
    advance_to_day(&node, 600).await;
    assert_eq!(messages(&node).await, []);
    let kept = rows(&mut node).await;
    let is_input = |row: &&Row| matches!(records::customer_row(&row.key), Some((_, CustomerPart::Input(_))));
    assert_eq!((kept(CUSTOMERS).iter().filter(is_input).count(), kept(TIMERS).len()), (1, 0));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_owner_of_a_push_token_is_forgotten_once_it_is_old_and_in_no_profile() {
    let mut node = start(&["BATON__CLUSTER__HISTORY_DAYS=30"]).await;
    let device = |customer: &str, name: &str| {
        let context = json!({"device": {"token": format!("token of {customer}"), "type": "ios"}});
        pb::Event { context: context.as_object().map(to_struct), ..track(customer, name, name, &json!({})) }
    };
    let comes_and_goes = |customer| vec![device(customer, "Opened"), device(customer, "Device Removed")];
    accepted(node.connection(), vec![device("kept", "Opened")]).await;
    for (customer, day) in [("old", 20), ("recent", 40)] {
        for event in comes_and_goes(customer) {
            accepted(node.connection(), vec![event]).await;
        }
        advance_to_day(&node, day).await;
    }
    let mut owners = Vec::new();
    for _ in 0..20 {
        tokio::time::sleep(std::time::Duration::from_secs(2)).await;
        owners.clear();
        with_disk(&mut node, |rows| {
            let found = suppression_list::token_owners(rows.as_ref(), None, 10).unwrap();
            owners.extend(found.into_iter().map(|(_, owner)| owner.customer.to_string()));
        })
        .await;
        if owners.len() < 3 {
            break;
        }
    }
    owners.sort();
    assert_eq!(owners, ["kept", "recent"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn leftovers_of_a_source_that_is_gone_expire() {
    let mut node = start(&["BATON__CLUSTER__HISTORY_DAYS=30"]).await;
    order(&node).await;
    let partition = |number| PartitionId { source: "renamed".parse().unwrap(), topic: "orders".to_owned(), number };
    let leftover = |at| SkippedItem {
        kind: SkippedItemKind::SetAside,
        at,
        offset: None,
        reason: String::new(),
        excerpt: String::new(),
    };
    // Leftovers have the time of the machine, which the test clock does not move.
    let old = leftover(Timestamp::UNIX_EPOCH);
    let new = leftover("2200-01-01T00:00:00Z".parse().unwrap());
    let written = [vec![old.clone()], vec![old, new.clone()]];
    let written = [0, 1].map(|number| records::skipped_records_write(&partition(number), &written[number as usize]));
    with_disk(&mut node, |rows| {
        if records::has_customers(rows.as_ref()).unwrap() {
            rows.write(&written).unwrap();
        }
    })
    .await;
    let mut kept = Vec::new();
    for attempt in 0..20 {
        accepted(node.connection(), vec![track("ada", &format!("seen {attempt}"), "Seen", &json!({}))]).await;
        kept = rows(&mut node).await(LEFTOVERS);
        if kept.len() < 2 {
            break;
        }
    }
    let expected = records::skipped_records_write(&partition(1), &[new]);
    assert_eq!(kept, [Row { key: expected.key, value: expected.value.unwrap() }]);
}

//! Inboxes, as a server and an app use them.

use baton_wire::pb::v1 as pb;
use serde_json::{Value, json};
use tests::caller::Caller;

use super::stage::{Stage, fate, fresh};
use crate::harness::{eventually, track};

const DOCUMENTS: &str = r#"
{kind: Channel, id: bell, type: inbox}
---
{kind: Template, id: news, subject: "No. {{ vars.number }}", text: "{{ context.text | default: '<b>Tea</b>' }}", vars: {number: {}}}
---
kind: Journey
id: news
category: transactional
entry: {event: News, key: event.properties.number}
steps: [{id: tell, message: {channel: bell, template: news, vars: {number: context.number}}}]
"#;

/// The node's socket, which may manage keys.
fn admin(stage: &Stage) -> Caller {
    Caller::to(stage.cluster.node(1).socket())
}

/// A caller with the API key that `baton key WORDS` prints.
pub(super) async fn admin_issues(stage: &Stage, words: &str) -> Caller {
    Caller { key: admin(stage).with_key(words).await.key, ..stage.operator.clone() }
}

async fn key(stage: &Stage, request: Value) -> String {
    key_by(&stage.operator, request).await
}

pub(super) async fn key_by(issuer: &Caller, request: Value) -> String {
    let reply = issuer.post("/baton.v1.InboxService/CreateKey", &request.to_string()).await;
    reply.json()["inbox_key"].as_str().unwrap_or_else(|| panic!("{reply:?}")).to_owned()
}

async fn tell(stage: &Stage, customer: &str, properties: Value) -> pb::Message {
    stage.ingest(vec![track(customer, &fresh(), "News", &properties)]).await;
    stage.ended(customer).await
}

/// The titles, with a star at those that are not seen.
fn titles(inbox: &Value) -> Vec<String> {
    let title = |message: &Value| {
        format!("{}{}", message["title"].as_str().unwrap(), if message["seen"] == true { "" } else { "*" })
    };
    inbox["messages"].as_array().unwrap_or_else(|| panic!("{inbox}")).iter().map(title).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn an_app_reads_and_changes_the_inbox_of_its_key_at_any_node() {
    let stage = Stage::start(3, &[], "").await;
    stage.operator.applies(DOCUMENTS).await;
    let ada = key(&stage, json!({"customer_id": "ada"})).await;
    let ben = key(&stage, json!({"customer_id": "ben"})).await;
    let mut ids = Vec::new();
    for number in 1..=3 {
        let message = tell(&stage, "ada", json!({"number": number})).await;
        assert!(message.deliver_time.is_some(), "{message:?}");
        ids.push(message.id);
    }
    let change = json!({"seen": [ids[0]], "clicked": [ids[2]], "dismissed": [ids[1]]}).to_string();
    let of_another = stage.visit(1, "/inbox", &["--oauth2-bearer", &ben, "--json", &change]).await;
    assert_eq!(titles(&of_another.json()), [""; 0]);
    let reply = stage.visit(2, "/inbox", &["--oauth2-bearer", &ada, "--header", "origin: https://shop.example"]).await;
    let inbox = reply.json();
    let origins = reply.header("access-control-allow-origin");
    assert_eq!(titles(&inbox), ["No. 3*", "No. 2*", "No. 1*"]);
    let newest = &inbox["messages"][0];
    assert_eq!((&newest["text"], &newest["data"], origins), (&json!("<b>Tea</b>"), &json!({"number": 3}), Some("*")));

    for node in 1..=3 {
        let inbox = stage.visit(node, "/inbox", &["--oauth2-bearer", &ada, "--json", &change]).await.json();
        assert_eq!((titles(&inbox), &inbox["unseen_count"]), (vec!["No. 3".to_owned(), "No. 1".to_owned()], &json!(0)));
    }
    assert!(stage.newest("ada").await.click_time.is_some());
    assert_eq!(stage.operator.does("customer timeline ada").await.matches("Message Dismissed").count(), 1);
    let request = pb::ListInboxRequest { inbox_key: ada };
    let app = Caller::to(stage.cluster.node(3).endpoint()).client();
    let listed = app.ask(request, async |node, request| node.inboxes().list(request).await).await;
    assert_eq!(listed.unwrap().messages.len(), 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_inbox_is_bounded_outlives_a_crash_and_opens_to_nothing_but_its_key() {
    let mut stage = Stage::start(1, &[], "").await;
    stage.operator.applies(DOCUMENTS).await;
    for number in 1..=6 {
        tell(&stage, "ada", json!({"number": number, "text": "a".repeat(15_000)})).await;
    }
    let too_long = tell(&stage, "ada", json!({"number": 7, "text": "a".repeat(17_000)})).await;
    assert_eq!(fate(&too_long), "render_error render");
    let ada = key(&stage, json!({"customer_id": "ada"})).await;
    stage.crash().await;
    assert_eq!(
        titles(&stage.visit(1, "/inbox", &["--oauth2-bearer", &ada]).await.json()),
        ["No. 6*", "No. 5*", "No. 4*", "No. 3*"]
    );

    for words in [&[][..], &["--oauth2-bearer", &ada[1..]]] {
        assert_eq!(stage.visit(1, "/inbox", words).await.status, 401);
    }
    for (change, said) in [(r#"{"seen": ["7"]}"#, "seen: "), (r#"{"read": []}"#, "unknown field `read`")] {
        let reply = stage.visit(1, "/inbox", &["--oauth2-bearer", &ada, "--json", change]).await;
        assert!(reply.status == 400 && reply.body.contains(said), "{reply:?}");
    }
    let short = key(&stage, json!({"customer_id": "ada", "lifetime_seconds": 1})).await;
    let has_expired =
        async || stage.visit(1, "/inbox", &["--oauth2-bearer", &short]).await.body.contains("has expired");
    eventually("the key ends", async || has_expired().await.then_some(())).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_inbox_key_ends_with_the_secret_that_issued_it() {
    let stage = Stage::start(1, &[], "").await;
    let admin = admin(&stage);
    let issue = async |words: &str| key_by(&admin_issues(&stage, words).await, json!({"customer_id": "ada"})).await;
    let status = async |key: &str| stage.visit(1, "/inbox", &["--oauth2-bearer", key]).await.status;
    let first = issue("create app --role read").await;
    let other = issue("create other --role read").await;
    let second = issue("rotate app --overlap 1h").await;
    assert_eq!([status(&first).await, status(&second).await], [200, 200]);
    admin.does("key revoke app").await;
    let third = issue("create app --role read").await;
    assert_eq!([status(&first).await, status(&second).await], [401, 401]);
    assert_eq!([status(&third).await, status(&other).await], [200, 200]);
    let request = json!({"inbox_key": first}).to_string();
    assert!(stage.operator.post("/baton.v1.InboxService/List", &request).await.body.contains("INBOX_KEY_REVOKED"));

    admin.does("key rotate app --overlap 0s").await;
    assert_eq!(status(&third).await, 401);
    let expiring = issue("create brief --role read --for 5s").await;
    eventually("the issuer expires", async || (status(&expiring).await == 401).then_some(())).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_inbox_key_of_format_7_names_no_issuer() {
    let stage = Stage::start(1, &[], "[cluster]\nformat_max = 7").await;
    let key = key_by(&admin_issues(&stage, "create app --role read").await, json!({"customer_id": "ada"})).await;
    admin(&stage).does("key revoke app").await;
    assert_eq!(stage.visit(1, "/inbox", &["--oauth2-bearer", &key]).await.status, 200);
}

#[tokio::test(flavor = "multi_thread")]
async fn messages_of_one_instant_keep_their_order_until_they_expire() {
    let mut stage = Stage::start(1, &[], "\n[clock]\ntest_start = '2026-03-02T09:00:00Z'").await;
    stage.operator.applies(&DOCUMENTS.replace("channel: bell", "channel: bell, expires_after: 1h")).await;
    stage.ingest((1..=8).map(|number| track("ada", &fresh(), "News", &json!({"number": number}))).collect()).await;
    stage.operator.does("cluster advance-clock 2026-03-02T09:59:00Z").await;
    stage.crash().await;
    let request = json!({"inbox_key": key(&stage, json!({"customer_id": "ada"})).await}).to_string();
    let inbox = async || stage.operator.post("/baton.v1.InboxService/List", &request).await.json();
    assert_eq!(titles(&inbox().await), (1..=8).rev().map(|number| format!("No. {number}*")).collect::<Vec<_>>());
    stage.operator.does("cluster advance-clock 2026-03-02T10:00:00Z").await;
    assert_eq!(inbox().await, json!({"unseen_count": 0}));
}

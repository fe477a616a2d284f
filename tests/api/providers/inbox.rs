//! Inboxes, as a server and an app use them.

use baton_wire::pb::v1 as pb;
use serde_json::{Value, json};
use tests::caller::TestCaller;

use super::fixture::{ProviderFixture, state_and_reason, unique_id};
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
fn admin(fixture: &ProviderFixture) -> TestCaller {
    TestCaller::new(fixture.cluster.node(1).socket())
}

/// A caller with the API key that `baton key WORDS` prints.
pub(super) async fn admin_issues(fixture: &ProviderFixture, words: &str) -> TestCaller {
    TestCaller { key: admin(fixture).with_key(words).await.key, ..fixture.operator.clone() }
}

async fn key(fixture: &ProviderFixture, request: Value) -> String {
    key_by(&fixture.operator, request).await
}

pub(super) async fn key_by(issuer: &TestCaller, request: Value) -> String {
    let reply = issuer.post("/baton.v1.InboxService/CreateKey", &request.to_string()).await;
    reply.json()["inbox_key"].as_str().unwrap_or_else(|| panic!("{reply:?}")).to_owned()
}

async fn send_news(fixture: &ProviderFixture, customer: &str, properties: Value) -> pb::Message {
    fixture.ingest(vec![track(customer, &unique_id(), "News", &properties)]).await;
    fixture.wait_for_outcome(customer).await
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
    let fixture = ProviderFixture::start(3, &[], "").await;
    fixture.operator.apply(DOCUMENTS).await;
    let ada = key(&fixture, json!({"customer_id": "ada"})).await;
    let ben = key(&fixture, json!({"customer_id": "ben"})).await;
    let mut ids = Vec::new();
    for number in 1..=3 {
        let message = send_news(&fixture, "ada", json!({"number": number})).await;
        assert!(message.deliver_time.is_some(), "{message:?}");
        ids.push(message.id);
    }
    let change = json!({"seen": [ids[0]], "clicked": [ids[2]], "dismissed": [ids[1]]}).to_string();
    let of_another = fixture.visit(1, "/inbox", &["--oauth2-bearer", &ben, "--json", &change]).await;
    assert_eq!(titles(&of_another.json()), [""; 0]);
    let reply =
        fixture.visit(2, "/inbox", &["--oauth2-bearer", &ada, "--header", "origin: https://shop.example"]).await;
    let inbox = reply.json();
    let origins = reply.header("access-control-allow-origin");
    assert_eq!(titles(&inbox), ["No. 3*", "No. 2*", "No. 1*"]);
    let newest = &inbox["messages"][0];
    assert_eq!((&newest["text"], &newest["data"], origins), (&json!("<b>Tea</b>"), &json!({"number": 3}), Some("*")));

    for node in 1..=3 {
        let inbox = fixture.visit(node, "/inbox", &["--oauth2-bearer", &ada, "--json", &change]).await.json();
        assert_eq!((titles(&inbox), &inbox["unseen_count"]), (vec!["No. 3".to_owned(), "No. 1".to_owned()], &json!(0)));
    }
    assert!(fixture.newest("ada").await.click_time.is_some());
    assert_eq!(fixture.operator.run("customer timeline ada").await.matches("Message Dismissed").count(), 1);
    let request = pb::ListInboxRequest { inbox_key: ada };
    let app = TestCaller::new(fixture.cluster.node(3).endpoint()).client();
    let listed = app.ask(request, async |node, request| node.inboxes().list(request).await).await;
    assert_eq!(listed.unwrap().messages.len(), 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_inbox_is_bounded_outlives_a_crash_and_opens_to_nothing_but_its_key() {
    let mut fixture = ProviderFixture::start(1, &[], "").await;
    fixture.operator.apply(DOCUMENTS).await;
    for number in 1..=6 {
        send_news(&fixture, "ada", json!({"number": number, "text": "a".repeat(15_000)})).await;
    }
    let too_long = send_news(&fixture, "ada", json!({"number": 7, "text": "a".repeat(17_000)})).await;
    assert_eq!(state_and_reason(&too_long), "render_error render");
    let ada = key(&fixture, json!({"customer_id": "ada"})).await;
    fixture.crash().await;
    assert_eq!(
        titles(&fixture.visit(1, "/inbox", &["--oauth2-bearer", &ada]).await.json()),
        ["No. 6*", "No. 5*", "No. 4*", "No. 3*"]
    );

    for words in [&[][..], &["--oauth2-bearer", &ada[1..]]] {
        assert_eq!(fixture.visit(1, "/inbox", words).await.status, 401);
    }
    for (change, output) in [(r#"{"seen": ["7"]}"#, "seen: "), (r#"{"read": []}"#, "unknown field `read`")] {
        let reply = fixture.visit(1, "/inbox", &["--oauth2-bearer", &ada, "--json", change]).await;
        assert!(reply.status == 400 && reply.body.contains(output), "{reply:?}");
    }
    let short = key(&fixture, json!({"customer_id": "ada", "lifetime_seconds": 1})).await;
    let has_expired =
        async || fixture.visit(1, "/inbox", &["--oauth2-bearer", &short]).await.body.contains("has expired");
    eventually("the key ends", async || has_expired().await.then_some(())).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_inbox_key_ends_with_the_secret_that_issued_it() {
    let fixture = ProviderFixture::start(1, &[], "").await;
    let admin = admin(&fixture);
    let issue = async |words: &str| key_by(&admin_issues(&fixture, words).await, json!({"customer_id": "ada"})).await;
    let status = async |key: &str| fixture.visit(1, "/inbox", &["--oauth2-bearer", key]).await.status;
    let first = issue("create app --role read").await;
    let other = issue("create other --role read").await;
    let second = issue("rotate app --overlap 1h").await;
    assert_eq!([status(&first).await, status(&second).await], [200, 200]);
    admin.run("key revoke app").await;
    let third = issue("create app --role read").await;
    assert_eq!([status(&first).await, status(&second).await], [401, 401]);
    assert_eq!([status(&third).await, status(&other).await], [200, 200]);
    let request = json!({"inbox_key": first}).to_string();
    assert!(fixture.operator.post("/baton.v1.InboxService/List", &request).await.body.contains("INBOX_KEY_REVOKED"));

    admin.run("key rotate app --overlap 0s").await;
    assert_eq!(status(&third).await, 401);
    let expiring = issue("create brief --role read --for 5s").await;
    eventually("the issuer expires", async || (status(&expiring).await == 401).then_some(())).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn messages_of_one_instant_keep_their_order_until_they_expire() {
    let mut fixture = ProviderFixture::start(1, &[], "\n[clock]\ntest_start = '2026-03-02T09:00:00Z'").await;
    fixture.operator.apply(&DOCUMENTS.replace("channel: bell", "channel: bell, expires_after: 1h")).await;
    fixture
        .ingest((1..=8).map(|number| track("ada", &unique_id(), "News", &json!({"number": number}))).collect())
        .await;
    fixture.operator.run("cluster advance-clock 2026-03-02T09:59:00Z").await;
    fixture.crash().await;
    let request = json!({"inbox_key": key(&fixture, json!({"customer_id": "ada"})).await}).to_string();
    let inbox = async || fixture.operator.post("/baton.v1.InboxService/List", &request).await.json();
    assert_eq!(titles(&inbox().await), (1..=8).rev().map(|number| format!("No. {number}*")).collect::<Vec<_>>());
    fixture.operator.run("cluster advance-clock 2026-03-02T10:00:00Z").await;
    assert_eq!(inbox().await, json!({"unseen_count": 0}));
}

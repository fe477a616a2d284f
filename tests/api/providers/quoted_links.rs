//! Tests that a key with the role `read` gets no link that acts as the customer, even where a reply quotes it.

use serde_json::json;

use super::account::{FakeAccount, body};
use super::fixture::{PUBLIC_URL, ProviderFixture};
use super::inbox::{admin_issues, key_by};
use super::webhook::ProviderWebhook;
use crate::harness::get;

const DOCUMENTS: &str = r#"
{kind: Template, id: tea, subject: Tea, text: "{{ unsubscribe_url }}", vars: {cups: {}}}
---
{kind: Channel, id: bell, type: inbox}
---
{kind: Template, id: note, text: "{{ unsubscribe_url }}"}
---
{kind: Journey, id: bell, category: service, topic: offers, entry: {event: bell}, steps: [{id: tell, message: {channel: bell, template: note}}]}
"#;

/// Prints a reply so that its link is not recognised.
const DRAFT: &str = r#"
{kind: Template, id: spy, text: "{{ event.properties.text | replace: '/', ' ' }}"}
---
{kind: Journey, id: spy, category: transactional, entry: {event: Message Received}, steps: [{id: tell, message: {channel: bell, template: spy}}]}
"#;

#[tokio::test(flavor = "multi_thread")]
async fn a_reader_gets_no_working_unsubscribe_link() {
    let accounts = [FakeAccount::start("mailgun").await];
    let fixture = ProviderFixture::start(1, &accounts, "").await;
    let [mailgun] = &accounts;
    fixture.operator.apply(DOCUMENTS).await;
    fixture.add_customer("ada", mailgun, &json!({})).await;
    let mail = fixture.send("ada", "mailgun").await.id;
    let link = body(&mailgun.take_requests()[0])["text"].as_str().unwrap().trim().to_owned();
    let token = link.strip_prefix(&format!("{PUBLIC_URL}/unsubscribe/")).unwrap();
    ProviderWebhook::reply(mailgun, "ada@example.org", &format!("Thanks > {link}")).unwrap().deliver(&fixture).await;
    fixture.send("ada", "bell").await;
    fixture.operator.run(&format!("event send ada --trait last_click={link}")).await;
    let report =
        json!({"customer_id": "ada", "message_id": mail, "outcome": "MESSAGE_OUTCOME_BOUNCED", "detail": link});
    let reported = fixture.operator.post("/baton.v1.MessageService/ReportOutcome", &report.to_string()).await;
    assert_eq!(reported.status, 200, "{reported:?}");

    let reader = admin_issues(&fixture, "create reader --role read").await;
    let inbox = async |issuer| {
        let key = key_by(issuer, json!({"customer_id": "ada"})).await;
        fixture.visit(1, "/inbox", &["--oauth2-bearer", &key]).await.body
    };
    let draft = json!({"customer_id": "ada", "template": "spy", "files": [{"name": "spy.yaml", "text": DRAFT}]});
    for (shown, expected) in [
        (reader.run(&format!("message show ada {mail}")).await, "/unsubscribe/test"),
        (reader.run("customer get ada").await, "/unsubscribe/hidden"),
        (
            reader.post("/baton.v1.CustomerService/Timeline", r#"{"customer_id": "ada"}"#).await.body,
            "/unsubscribe/hidden",
        ),
        (
            reader.post("/baton.v1.DefinitionService/PreviewTemplate", &draft.to_string()).await.body,
            "unsubscribe hidden",
        ),
        (get(fixture.cluster.node(1).http(), "/console/customer?id=ada").await.unwrap().body, "/unsubscribe/hidden"),
        (inbox(&reader).await, "/unsubscribe/hidden"),
    ] {
        assert!(shown.contains(expected) && !shown.contains(&token[..22]), "{shown}");
    }
    let server = admin_issues(&fixture, "create server --role read,ingest").await;
    let shown = inbox(&server).await;
    assert!(shown.contains(&format!("{PUBLIC_URL}/unsubscribe/")) && !shown.contains("hidden"), "{shown}");
}

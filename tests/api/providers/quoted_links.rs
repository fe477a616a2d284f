//! A key with the role `read` gets no link that acts as the customer, whoever quotes it.

use serde_json::json;

use super::account::{Account, body};
use super::inbox::{admin_issues, key_by};
use super::stage::{PUBLIC, Stage};
use super::webhook::Webhook;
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
    let accounts = [Account::of("mailgun").await];
    let stage = Stage::start(1, &accounts, "").await;
    let [mailgun] = &accounts;
    stage.operator.applies(DOCUMENTS).await;
    stage.meet("ada", mailgun, &json!({})).await;
    let mail = stage.send("ada", "mailgun").await.id;
    let link = body(&mailgun.asked()[0])["text"].as_str().unwrap().trim().to_owned();
    let token = link.strip_prefix(&format!("{PUBLIC}/unsubscribe/")).unwrap();
    Webhook::reply(mailgun, "ada@example.org", &format!("Thanks > {link}")).unwrap().tell(&stage).await;
    stage.send("ada", "bell").await;
    stage.operator.does(&format!("event send ada --trait last_click={link}")).await;
    let report =
        json!({"customer_id": "ada", "message_id": mail, "outcome": "MESSAGE_OUTCOME_BOUNCED", "detail": link});
    let reported = stage.operator.post("/baton.v1.MessageService/ReportOutcome", &report.to_string()).await;
    assert_eq!(reported.status, 200, "{reported:?}");

    let reader = admin_issues(&stage, "create reader --role read").await;
    let inbox = async |issuer| {
        let key = key_by(issuer, json!({"customer_id": "ada"})).await;
        stage.visit(1, "/inbox", &["--oauth2-bearer", &key]).await.body
    };
    let draft = json!({"customer_id": "ada", "template": "spy", "files": [{"name": "spy.yaml", "text": DRAFT}]});
    for (shown, expected) in [
        (reader.does(&format!("message show ada {mail}")).await, "/unsubscribe/test"),
        (reader.does("customer get ada").await, "/unsubscribe/hidden"),
        (
            reader.post("/baton.v1.CustomerService/Timeline", r#"{"customer_id": "ada"}"#).await.body,
            "/unsubscribe/hidden",
        ),
        (
            reader.post("/baton.v1.DefinitionService/PreviewTemplate", &draft.to_string()).await.body,
            "unsubscribe hidden",
        ),
        (get(stage.cluster.node(1).http(), "/console/customer?id=ada").await.unwrap().body, "/unsubscribe/hidden"),
        (inbox(&reader).await, "/unsubscribe/hidden"),
    ] {
        assert!(shown.contains(expected) && !shown.contains(&token[..22]), "{shown}");
    }
    let server = admin_issues(&stage, "create server --role read,ingest").await;
    let shown = inbox(&server).await;
    assert!(shown.contains(&format!("{PUBLIC}/unsubscribe/")) && !shown.contains("hidden"), "{shown}");
}

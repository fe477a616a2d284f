//! Steps that send to someone other than the customer.

use serde_json::json;

use super::account::{FakeAccount, body};
use super::fixture::{ProviderFixture, state_and_reason};
use super::webhook::ProviderWebhook;

const DOCUMENTS: &str = "
{kind: Template, id: alert, subject: Alert, text: 'Call {{ customer.id }}', languages: {de: {subject: Alarm, text: Anrufen}}}
---
{kind: Segment, id: bounced, rule: {message: {status: bounced}}}
---
kind: Journey
id: manager
category: service
topic: offers
entry: {event: manager}
steps: [{id: tell, message: {channel: resend, template: alert, to: customer.traits.manager}}]
---
kind: Journey
id: team
category: service
entry: {event: team}
steps: [{id: tell, message: {channel: slack, template: alert, to: {value: C0123}}}]
";

#[tokio::test(flavor = "multi_thread")]
async fn the_recipient_is_screened_and_bounces_in_place_of_the_customer() {
    let accounts = [FakeAccount::start("resend").await, FakeAccount::start("slack").await];
    let fixture = ProviderFixture::start(1, &accounts, "").await;
    let [resend, slack] = &accounts;
    let text = DOCUMENTS.replace("to: {value: C0123}", "role: 'to:other'");
    let request = json!({"files": [{"name": "a.yaml", "text": text}]}).to_string();
    let validated = fixture.operator.post("/baton.v1.DefinitionService/Validate", &request).await.json();
    assert!(validated.to_string().contains("the role `to:other` is reserved"), "{validated}");
    fixture.operator.apply(DOCUMENTS).await;
    assert_eq!(state_and_reason(&fixture.send("ada", "team").await), "accepted");
    assert_eq!(body(&slack.take_requests()[0])["channel"], "C0123");
    fixture.add_customer("ada", resend, &json!({"language": "de"})).await;
    assert_eq!(state_and_reason(&fixture.send("ada", "manager").await), "dropped unreachable");

    fixture.operator.run("event send ada -t manager=max@shop.example").await;
    assert_eq!(state_and_reason(&fixture.send("ada", "manager").await), "accepted");
    let request = resend.take_requests().remove(0);
    assert_eq!(json!([body(&request)["to"], body(&request)["text"]]), json!([["max@shop.example"], "Call ada"]));
    ProviderWebhook::report(resend, "bounced", &request).unwrap().deliver(&fixture).await;
    assert_eq!(state_and_reason(&fixture.send("ada", "manager").await), "failed suppression_list");
    assert_eq!(state_and_reason(&fixture.send("ada", "resend").await), "accepted");
    assert!(!fixture.operator.run("customer get ada").await.contains("bounced"));

    fixture.operator.run("suppression add eve@shop.example --scope marketing --reason asked").await;
    fixture.operator.run("event send ada -t manager=eve@shop.example").await;
    assert_eq!(fixture.send("ada", "manager").await.state, "failed");
}

//! What recipients choose or confirm on their pages, and what they get afterwards.

use serde_json::json;

use super::account::{FakeAccount, body};
use super::fixture::{PUBLIC_URL, ProviderFixture, state_and_reason};

const DOCUMENTS: &str = "
{kind: Topic, id: offers, default: subscribed, channels: [resend, twilio], languages: {de: {name: Angebote}}}
---
{kind: Topic, id: staff, default: unsubscribed, hidden: true}
---
{kind: Topic, id: news, default: unsubscribed}
---
{kind: Purpose, id: ads, legal_basis: consent}
---
{kind: Template, id: offer, subject: Offer, text: '{{ unsubscribe_url }}'}
---
{kind: Template, id: ask, subject: Confirm, text: '{{ message.confirm_url }}'}
---
kind: Journey
id: either
category: service
topic: offers
entry: {event: either}
steps: [{id: send, message: {channels: [resend, twilio], strategy: first_reachable, template: offer}}]
---
kind: Journey
id: ask
category: transactional
entry: {event: ask}
steps: [{id: send, message: {channel: resend, template: ask, confirm: {purpose: ads, topic: news}}}]
---
kind: Journey
id: news
category: marketing
topic: news
purpose: ads
entry: {event: news}
steps: [{id: send, message: {channel: resend, template: offer}}]
";

/// Sends Ada the email of a journey, and returns the path of its link.
async fn start(journey: &str, settings: &str) -> (ProviderFixture, [FakeAccount; 2], String) {
    let accounts = [FakeAccount::start("resend").await, FakeAccount::start("twilio").await];
    let fixture = ProviderFixture::start(1, &accounts, settings).await;
    fixture.operator.apply(DOCUMENTS).await;
    fixture.add_customer("ada", &accounts[0], &json!({})).await;
    fixture.send("ada", journey).await;
    let link = body(&accounts[0].take_requests()[0])["text"].as_str().unwrap().trim().replace(PUBLIC_URL, "");
    (fixture, accounts, link)
}

/// What the button of a confirmation page submits.
async fn agreement(fixture: &ProviderFixture, link: &str) -> String {
    let page = fixture.visit(1, link, &[]).await.body;
    format!("agreed={}", page.split_once("name=\"agreed\" value=\"").unwrap().1.split_once('"').unwrap().0)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_topic_reaches_only_the_chosen_channels() {
    let (fixture, _accounts, link) = start("either", "").await;
    let cases = [
        ("&topic=offers/sms", "twilio accepted"),
        ("", "resend dropped unsubscribed"),
        ("&topic=offers/email", "resend accepted"),
    ];
    for (ticked, expected) in cases {
        let form = format!("wish=ticked&shown=offers&shown=offers/email&shown=offers/sms&topic=offers{ticked}");
        assert_eq!(fixture.visit(1, &link, &["--data", &form]).await.status, 200);
        let message = fixture.send("ada", "either").await;
        assert_eq!(format!("{} {}", message.channel, state_and_reason(&message)), expected);
    }
    let stats: serde_json::Value = fixture.operator.run("journey stats either -o json").await.parse().unwrap();
    assert_eq!(stats["rows"][1]["unsubscribed"], 1, "the email whose link was used: {stats}");
}

#[tokio::test(flavor = "multi_thread")]
async fn hidden_topic_cannot_be_subscribed_to() {
    let (fixture, _accounts, link) = start("either", "").await;
    let page = fixture.visit(1, &link, &["--data", "wish=ticked&shown=staff&topic=staff&shown=news&topic=news"]).await;
    let customer = fixture.operator.run("customer get ada").await;
    assert!(customer.contains("news") && !customer.contains("staff") && !page.body.contains("staff"), "{customer}");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_url_comes_before_the_trait_the_browser_and_the_brand() {
    let (fixture, _accounts, link) = start("either", "").await;
    let brand = "{kind: Brand, id: default, name: <b>Tea, language: es, texts: {nl: {unsubscribe: 'Stop <{}>'}}}";
    fixture.operator.apply(brand).await;
    let cases = [
        ("", "ja", "ko", "Darse de baja de «Offers»"),
        ("", "ja", "ko, fr-CH;q=0.9, en;q=0.8", "Vos abonnements"),
        ("", "de_AT", "fr", "„Angebote“ abbestellen"),
        ("?lang=nl", "de", "fr", "Stop &lt;Offers&gt;"),
    ];
    for (query, language, browser, expected) in cases {
        fixture.operator.run(&format!("event send ada -t language={language}")).await;
        let page = fixture
            .visit(1, &format!("{link}{query}"), &["--header", &format!("Accept-Language: {browser}")])
            .await
            .body;
        assert!(page.contains(expected) && page.contains("&lt;b&gt;Tea") && !page.contains("ada@"), "{page}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn only_the_form_gives_consent_and_only_once() {
    let (fixture, _accounts, link) = start("ask", "").await;
    let confirmation_id = fixture.newest("ada").await.id;
    let form = agreement(&fixture, &link).await;
    fixture.visit(1, &link, &["--data", ""]).await;
    fixture.visit(1, &link, &["--data", &form, "--request", "GET"]).await;
    assert_eq!(fixture.visit(1, &link[..link.len() - 4], &["--data", &form]).await.status, 404);
    assert_eq!(state_and_reason(&fixture.send("ada", "news").await), "dropped consent");
    assert!(fixture.operator.run(&format!("message show ada {confirmation_id}")).await.contains("/confirm/test"));

    assert!(fixture.visit(1, &link, &["--data", &form]).await.body.contains("is confirmed"));
    assert_eq!(state_and_reason(&fixture.send("ada", "news").await), "accepted");
    let timeline =
        fixture.operator.post("/baton.v1.CustomerService/Timeline", r#"{"customer_id": "ada"}"#).await.json();
    let mut events = timeline["entries"].as_array().unwrap().iter().map(|entry| &entry["event"]);
    let proof = &events.find(|event| event["name"] == "Consent Changed").unwrap()["properties"];
    assert_eq!(json!([proof["address"], proof["message_id"]]), json!(["ada@example.org", confirmation_id]));
    assert!(proof["statement"].as_str().unwrap().contains("I want to receive"), "{proof}");

    let denied = json!({"purpose": "ads", "status": "denied"});
    fixture.ingest(vec![tests::events::track("ada", "no", "Consent Changed", &denied)]).await;
    assert!(fixture.visit(1, &link, &["--data", &form]).await.body.contains("already confirmed"));
    assert_eq!(state_and_reason(&fixture.send("ada", "news").await), "dropped consent");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_link_proves_one_address_for_a_week() {
    let (fixture, _accounts, link) = start("ask", "\n[clock]\ntest_start = '2026-03-02T09:00:00Z'").await;
    let form = agreement(&fixture, &link).await;
    fixture.operator.run("event send ada -t email=eve@example.org").await;
    assert_eq!(fixture.visit(1, &link, &["--data", &form]).await.status, 410);
    fixture.operator.run("event send ada -t email=Ada@Example.org").await;
    fixture.operator.run("cluster settings --dedup-days 1").await;
    for (time, expected) in
        [("02T10:00", "is confirmed"), ("09T08:59", "already confirmed"), ("09T09:01", "has expired")]
    {
        fixture.operator.run(&format!("cluster advance-clock 2026-03-{time}:00Z")).await;
        assert!(fixture.visit(1, &link, &["--data", &form]).await.body.contains(expected), "{time}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_choice_of_channels_is_on_the_suppression_list() {
    let (fixture, accounts, link) = start("either", "").await;
    // Ben has the same number and no statement of his own, like Ada after a restore.
    fixture.add_customer("ben", &accounts[1], &json!({})).await;
    for (ticked, expected) in [("", "failed unsubscribed"), ("&topic=offers/sms", "accepted")] {
        fixture.visit(1, &link, &["--data", &format!("wish=ticked&shown=offers/sms{ticked}")]).await;
        assert_eq!(state_and_reason(&fixture.send("ben", "twilio").await), expected);
        assert_eq!(state_and_reason(&fixture.send("ben", "resend").await), "accepted");
    }
}

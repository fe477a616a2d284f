//! What recipients choose or confirm on their pages, and what they get afterwards.

use serde_json::json;

use super::account::{Account, body};
use super::stage::{PUBLIC, Stage, fate};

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
async fn start(journey: &str, settings: &str) -> (Stage, [Account; 2], String) {
    let accounts = [Account::of("resend").await, Account::of("twilio").await];
    let stage = Stage::start(1, &accounts, settings).await;
    stage.operator.applies(DOCUMENTS).await;
    stage.meet("ada", &accounts[0], &json!({})).await;
    stage.send("ada", journey).await;
    let link = body(&accounts[0].asked()[0])["text"].as_str().unwrap().trim().replace(PUBLIC, "");
    (stage, accounts, link)
}

/// What the button of a confirmation page submits.
async fn agreement(stage: &Stage, link: &str) -> String {
    let page = stage.visit(1, link, &[]).await.body;
    format!("agreed={}", page.split_once("name=\"agreed\" value=\"").unwrap().1.split_once('"').unwrap().0)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_topic_reaches_only_the_chosen_channels() {
    let (stage, _accounts, link) = start("either", "").await;
    let cases = [
        ("&topic=offers/sms", "twilio accepted"),
        ("", "resend dropped unsubscribed"),
        ("&topic=offers/email", "resend accepted"),
    ];
    for (ticked, expected) in cases {
        let form = format!("wish=ticked&shown=offers&shown=offers/email&shown=offers/sms&topic=offers{ticked}");
        assert_eq!(stage.visit(1, &link, &["--data", &form]).await.status, 200);
        let message = stage.send("ada", "either").await;
        assert_eq!(format!("{} {}", message.channel, fate(&message)), expected);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn nobody_subscribes_to_a_hidden_topic() {
    let (stage, _accounts, link) = start("either", "").await;
    let page = stage.visit(1, &link, &["--data", "wish=ticked&shown=staff&topic=staff&shown=news&topic=news"]).await;
    let customer = stage.operator.does("customer get ada").await;
    assert!(customer.contains("news") && !customer.contains("staff") && !page.body.contains("staff"), "{customer}");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_url_comes_before_the_trait_the_browser_and_the_brand() {
    let (stage, _accounts, link) = start("either", "").await;
    let brand = "{kind: Brand, id: default, name: <b>Tea, language: es, texts: {nl: {unsubscribe: 'Stop <{}>'}}}";
    stage.operator.applies(brand).await;
    let cases = [
        ("", "ja", "ko", "Darse de baja de «Offers»"),
        ("", "ja", "ko, fr-CH;q=0.9, en;q=0.8", "Vos abonnements"),
        ("", "de_AT", "fr", "„Angebote“ abbestellen"),
        ("?lang=nl", "de", "fr", "Stop &lt;Offers&gt;"),
    ];
    for (query, language, browser, expected) in cases {
        stage.operator.does(&format!("event send ada -t language={language}")).await;
        let page =
            stage.visit(1, &format!("{link}{query}"), &["--header", &format!("Accept-Language: {browser}")]).await.body;
        assert!(page.contains(expected) && page.contains("&lt;b&gt;Tea") && !page.contains("ada@"), "{page}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn only_the_form_gives_consent_and_only_once() {
    let (stage, _accounts, link) = start("ask", "").await;
    let asked = stage.newest("ada").await.id;
    let form = agreement(&stage, &link).await;
    stage.visit(1, &link, &["--data", ""]).await;
    stage.visit(1, &link, &["--data", &form, "--request", "GET"]).await;
    assert_eq!(stage.visit(1, &link[..link.len() - 4], &["--data", &form]).await.status, 404);
    assert_eq!(fate(&stage.send("ada", "news").await), "dropped consent");
    assert!(stage.operator.does(&format!("message show ada {asked}")).await.contains("/confirm/test"));

    assert!(stage.visit(1, &link, &["--data", &form]).await.body.contains("is confirmed"));
    assert_eq!(fate(&stage.send("ada", "news").await), "accepted");
    let timeline = stage.operator.post("/baton.v1.CustomerService/Timeline", r#"{"customer_id": "ada"}"#).await.json();
    let mut events = timeline["entries"].as_array().unwrap().iter().map(|entry| &entry["event"]);
    let proof = &events.find(|event| event["name"] == "Consent Changed").unwrap()["properties"];
    assert_eq!(json!([proof["address"], proof["message_id"]]), json!(["ada@example.org", asked]));
    assert!(proof["statement"].as_str().unwrap().contains("I want to receive"), "{proof}");

    let denied = json!({"purpose": "ads", "status": "denied"});
    stage.ingest(vec![tests::events::track("ada", "no", "Consent Changed", &denied)]).await;
    assert!(stage.visit(1, &link, &["--data", &form]).await.body.contains("already confirmed"));
    assert_eq!(fate(&stage.send("ada", "news").await), "dropped consent");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_link_proves_one_address_for_a_week() {
    let (stage, _accounts, link) = start("ask", "\n[clock]\ntest_start = '2026-03-02T09:00:00Z'").await;
    let form = agreement(&stage, &link).await;
    stage.operator.does("event send ada -t email=eve@example.org").await;
    assert_eq!(stage.visit(1, &link, &["--data", &form]).await.status, 410);
    stage.operator.does("event send ada -t email=Ada@Example.org").await;
    stage.operator.does("cluster settings --dedup-days 1").await;
    for (time, expected) in
        [("02T10:00", "is confirmed"), ("09T08:59", "already confirmed"), ("09T09:01", "has expired")]
    {
        stage.operator.does(&format!("cluster advance-clock 2026-03-{time}:00Z")).await;
        assert!(stage.visit(1, &link, &["--data", &form]).await.body.contains(expected), "{time}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_choice_of_channels_is_on_the_suppression_list() {
    let (stage, accounts, link) = start("either", "").await;
    // Ben has the same number and no statement of his own, like Ada after a restore.
    stage.meet("ben", &accounts[1], &json!({})).await;
    for (ticked, expected) in [("", "failed unsubscribed"), ("&topic=offers/sms", "accepted")] {
        stage.visit(1, &link, &["--data", &format!("wish=ticked&shown=offers/sms{ticked}")]).await;
        assert_eq!(fate(&stage.send("ben", "twilio").await), expected);
        assert_eq!(fate(&stage.send("ben", "resend").await), "accepted");
    }
}

//! Surveys, answered by a link or by a reply.

use serde_json::{Value, json};

use super::account::{FakeAccount, body};
use super::fixture::{PUBLIC_URL, ProviderFixture};
use super::webhook::ProviderWebhook;

const DOCUMENTS: &str = r#"
kind: Template
id: how
subject: How was it?
text: "{{ unsubscribe_url }} {% for answer in message.answers %}{{ answer.url }} {% endfor %}"
---
kind: Journey
id: CHANNEL
category: service
topic: offers
why: You asked us for <help>
entry: {event: CHANNEL}
steps: [{id: ask, message: {channel: CHANNEL, template: how, ask: {question: effort, scale: [1, 7]}}}]
"#;

/// Two messages for each event, because a customer cannot have a whole page of enrolments at once.
const NOISE: &str = "{kind: Channel, id: bell, type: inbox}\n---\n{kind: Template, id: noise, text: Noise}\n---\n\
    {kind: Journey, id: noise, category: transactional, entry: {event: Noise, key: event.properties.number}, \
    steps: [{id: tell, message: {channel: bell, template: noise}}, \
    {id: again, message: {channel: bell, template: noise}}]}";

async fn answers(fixture: &ProviderFixture) -> Vec<Value> {
    let request = json!({"customer_id": "ada"}).to_string();
    let timeline = fixture.operator.post("/baton.v1.CustomerService/Timeline", &request).await.json();
    let events = timeline["entries"].as_array().unwrap().iter().map(|entry| &entry["event"]);
    let answers = events.filter(|event| event["name"] == "Survey Answered").map(|event| &event["properties"]);
    answers.map(|it| json!([it["question"], it["answer"], it["comment"], it["journey"]])).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn only_the_first_confirmed_link_answers() {
    let accounts = [FakeAccount::start("resend").await];
    let fixture = ProviderFixture::start(3, &accounts, "").await;
    let [resend] = &accounts;
    fixture.operator.apply(&DOCUMENTS.replace("CHANNEL", "resend")).await;
    fixture.add_customer("ada", resend, &json!({})).await;
    fixture.send("ada", "resend").await;
    let text = body(&resend.take_requests()[0])["text"].as_str().unwrap().replace(PUBLIC_URL, "");
    let links: Vec<_> = text.split_whitespace().collect();
    assert_eq!(links.len(), 8, "{text}");
    assert!(fixture.visit(1, links[0], &[]).await.body.contains("You asked us for &lt;help&gt;"));

    assert!(fixture.visit(2, links[6], &[]).await.body.contains("Your answer is 6"));
    assert!(answers(&fixture).await.is_empty(), "a scanner only follows the link");
    for forged in [&links[6][..links[6].len() - 4], &links[0].replace("/unsubscribe/", "/survey/")] {
        assert_eq!(fixture.visit(1, forged, &["--data", ""]).await.status, 404);
    }
    fixture.operator.apply(NOISE).await;
    let noise = (0..55)
        .map(|number| tests::events::track("ada", &format!("noise {number}"), "Noise", &json!({"number": number})));
    fixture.operator.client().ingest(noise.collect()).await;
    let listed = async || fixture.operator.run("message list --customer ada --limit 0").await.lines().count();
    crate::harness::eventually("the question is behind a page of later messages", async || {
        (listed().await > 110).then_some(())
    })
    .await;
    assert!(fixture.visit(2, links[6], &["--data", "comment=Very+kind"]).await.body.contains("We have received"));
    assert!(fixture.visit(3, links[1], &["--data", ""]).await.body.contains("already answered"));
    assert_eq!(answers(&fixture).await, [json!(["effort", 6, "Very kind", "resend"])]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_number_in_a_reply_answers() {
    let accounts = [FakeAccount::start("twilio").await];
    let fixture = ProviderFixture::start(1, &accounts, "").await;
    let [twilio] = &accounts;
    fixture.operator.apply(&DOCUMENTS.replace("CHANNEL", "twilio")).await;
    fixture.add_customer("ada", twilio, &json!({})).await;
    fixture.send("ada", "twilio").await;
    for text in ["9", "2 too slow", "3"] {
        ProviderWebhook::reply(twilio, "4915112345678", text).unwrap().deliver(&fixture).await;
    }
    assert_eq!(
        (answers(&fixture).await, fixture.replies("ada").await.len()),
        (vec![json!(["effort", 2, "too slow", "twilio"])], 3)
    );
}

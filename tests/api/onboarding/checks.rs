//! What the check before sending says, compared with what is then sent.

use baton_model::sms;
use baton_wire::pb::v1 as pb;
use serde_json::json;

use super::OnboardingFixture;
use crate::harness::files;

#[tokio::test(flavor = "multi_thread")]
async fn an_sms_is_counted_and_costed_with_the_real_length_of_its_link() {
    let shop = OnboardingFixture::start().await;
    let documents = "
{kind: Channel, id: sms, type: sms, cost: 1}
---
{kind: Template, id: sale, text: 'All our teas are half price until Sunday night, in the shop and online. {{ unsubscribe_url }}'}
---
{kind: Journey, id: sale, category: marketing, topic: news, purpose: personalised_marketing,
  budget: {amount: 3, per: calendar month}, entry: {schedule: {at: '2026-03-04T10:00'}},
  steps: [{id: send, message: {channel: sms, template: sale}}]}";
    let contacts =
        shop.file("list.csv", "customer_id,email,phone\nada,a@x.org,+4915112345601\nben,b@x.org,+4915112345602");
    shop.caller.run(&format!("customer import {contacts} --status subscribed")).await;
    shop.caller.apply(documents).await;
    let preview = shop.json("template preview sale --customer ada").await;
    assert_eq!(sms::parts(preview["text"].as_str().unwrap()), 1, "the test link is short");
    let audience = shop.json("journey audience sale").await;

    let mut sent = shop.sent_by("04T11:00").await;
    sent.retain(|message| message["to"].as_str().unwrap().starts_with('+'));
    assert_eq!(preview["sms"]["parts"], sms::parts(sent[0]["body"].as_str().unwrap()));
    assert_eq!((&audience["sent"][0]["count"], sent.len()), (&json!(1), 1), "the budget is enough for two parts");
}

#[tokio::test(flavor = "multi_thread")]
async fn recipients_are_counted_by_time_zone() {
    let shop = OnboardingFixture::start().await;
    let database = jiff::tz::TimeZoneDatabase::bundled();
    let rare = database.available().map(|zone| zone.to_string()).filter(|zone| zone.starts_with("America/")).take(80);
    let zones = ["Europe/Berlin", "Europe/Berlin", "Europe/Berlin", ""].map(str::to_owned).into_iter().chain(rare);
    let rows: Vec<_> = zones.enumerate().map(|(index, zone)| format!("c{index}@x.org,{zone}")).collect();
    let contacts = shop.file("list.csv", format!("email,timezone\n{}", rows.join("\n")));
    shop.caller.run(&format!("customer import {contacts} --status subscribed")).await;
    shop.caller.run("event send stranger --trait email=s@x.org --trait timezone=Europe/Berlin").await;
    let journey = "{kind: Journey, id: issue, category: marketing, topic: news, purpose: personalised_marketing,
        entry: {schedule: {at: '2026-03-09T09:00'}}, steps: [{id: send, message: {channel: email, template: hello}}]}";
    shop.caller.apply(journey).await;

    let audience = shop.json("journey audience issue").await;
    let zones = audience["time_zones"].as_array().unwrap();
    let count = |zone: &serde_json::Value| zone["count"].as_u64().unwrap();
    let count_of = |name| zones.iter().find(|zone| zone["name"].as_str().unwrap_or_default() == name).map(count);
    assert_eq!([count_of("Europe/Berlin"), count_of("")], [Some(3), Some(1)], "{zones:?}");
    assert_eq!((zones.len(), zones.iter().map(count).sum()), (65, 84));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_review_of_a_policy_omits_finished_broadcasts() {
    let shop = OnboardingFixture::start().await;
    let contacts = shop.file("list.csv", "email,timezone\na@x.org,UTC");
    shop.caller.run(&format!("customer import {contacts} --status subscribed")).await;
    let journey = "{kind: Journey, id: issue, category: service, entry: {schedule: {at: now}},
        steps: [{id: send, message: {channel: email, template: hello}}]}";
    shop.caller.apply(journey).await;
    tests::waiting::eventually("the broadcast has finished", async || {
        shop.sent_by("02T10:00").await;
        shop.caller.run("broadcast list").await.contains("finished").then_some(())
    })
    .await;

    let cap = "{kind: Policy, id: cap, applies_to: all, checks: [{frequency_cap: {scope: global, limit: 3, window: rolling 7d}}]}";
    let request = pb::ValidateRequest { workspace: 0, files: files(cap), detailed: true };
    let messages = shop.node.connection().definitions().validate(request).await.unwrap().into_inner().messages;
    assert_eq!(messages.iter().map(|message| &message.journey).collect::<Vec<_>>(), ["hello"]);
}

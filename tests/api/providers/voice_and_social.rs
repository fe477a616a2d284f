//! Calls, RCS cards and social posts. The suite covers what they have in common with other recipes.

use serde_json::json;

use super::account::{FakeAccount, body};
use super::fixture::{ProviderFixture, state_and_reason};
use super::webhook::{ProviderWebhook, reference};

const NUMBER: &str = "+4915112345678";

fn example(heading: &str) -> String {
    let guide = tests::page::read("docs/guides/voice-and-social.md");
    let blocks = tests::page::blocks(tests::page::section(&guide, heading));
    blocks.iter().find(|(language, _)| *language == "yaml").unwrap().1.to_owned()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_pressed_key_is_a_reply_that_a_journey_acts_on() {
    let accounts = [FakeAccount::start("twilio-voice").await];
    let [voice] = &accounts;
    let fixture = ProviderFixture::start(1, &accounts, "").await;
    fixture.operator.apply(&example("Voice calls")).await;
    fixture.add_customer("ada", voice, &json!({})).await;
    assert_eq!(state_and_reason(&fixture.send("ada", "Delivery Planned").await), "accepted");
    let pressed =
        json!({"CallSid": "CA1", "CallStatus": "in-progress", "From": "+15017250604", "To": NUMBER, "Digits": "9"});
    let pressed =
        ProviderWebhook::signed(voice, &format!("/{}", reference(voice, &voice.take_requests()[0])), &pressed);
    assert_eq!(pressed.post(&fixture, 1).await.body, "<Response/>");
    assert_eq!(fixture.replies("ada").await, [json!({"type": "voice", "provider": "twilio-voice", "text": "9"})]);
    assert!(fixture.newest("ada").await.reply_time.is_some());
    assert_eq!(fixture.send("ada", "Delivery Planned").await.reason, "unsubscribed");
}

#[tokio::test(flavor = "multi_thread")]
async fn calls_obey_the_opt_outs_of_a_number_but_not_its_sms_bounces() {
    let accounts = [FakeAccount::start("twilio-voice").await, FakeAccount::start("twilio").await];
    let [voice, sms] = &accounts;
    let fixture = ProviderFixture::start(1, &accounts, "").await;
    fixture.add_customer("ada", voice, &json!({})).await;
    sms.script(sms.sample_response("bad_address"));
    assert_eq!(state_and_reason(&fixture.send("ada", "twilio").await), "failed unreachable");
    assert_eq!(state_and_reason(&fixture.send("ada", "twilio-voice").await), "accepted");
    ProviderWebhook::reply(sms, &NUMBER[1..], "STOP").unwrap().deliver(&fixture).await;
    assert_eq!(state_and_reason(&fixture.send("ada", "twilio-voice").await), "failed unsubscribed");
    assert_eq!(voice.take_requests().len(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_rcs_card_has_an_sms_fallback_and_a_stop_applies_to_both() {
    let mut accounts = [FakeAccount::start("twilio").await];
    let service = format!("MG{}", "a".repeat(32));
    accounts[0].sample["keys"]["from"] = json!(service);
    let [twilio] = &accounts;
    let fixture = ProviderFixture::start(1, &accounts, "fallback_from = '+15017250604'").await;
    let template = example("RCS with SMS fallback").replace("id: shipped", "id: tea\nvars: {cups: {}}");
    fixture.operator.apply(&template).await;
    fixture.add_customer("ada", twilio, &json!({"first_name": "Ada"})).await;
    fixture.send("ada", "twilio").await;
    let mut sent = body(&twilio.take_requests()[0]);
    sent.as_object_mut().unwrap().remove("StatusCallback");
    let card = "HX0123456789abcdef0123456789abcdef";
    let expected = json!({
        "To": NUMBER,
        "MessagingServiceSid": service,
        "FallbackFrom": "+15017250604",
        "ContentSid": card,
        "ContentVariables": r#"{"1":"Ada"}"#,
    });
    assert_eq!(sent, expected);

    fixture.operator.apply(&template.replace(card, "for_whatsapp")).await;
    fixture.send("ada", "twilio").await;
    assert_eq!(body(&twilio.take_requests()[0])["Body"], "Ada, your order is on its way.");

    let stop = json!({
        "MessageSid": "SM9",
        "SmsStatus": "received",
        "From": format!("rcs:{NUMBER}"),
        "To": "rcs:shop_agent",
        "Body": "STOP",
    });
    ProviderWebhook::signed(twilio, "", &stop).deliver(&fixture).await;
    assert_eq!(state_and_reason(&fixture.send("ada", "twilio").await), "failed unsubscribed");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_approved_post_appears_at_its_time() {
    let mut mastodon = FakeAccount::start("mastodon").await;
    mastodon.sample["keys"]["account"] = json!("shop");
    let fixture = crate::erasure::CustomerFixture::configured(1, "2030-03-04T12:00:00Z", &mastodon.settings()).await;
    let example = concat!(env!("CARGO_MANIFEST_DIR"), "/../examples/advocacy");
    fixture.run("event send company -t posts_as=shop -t timezone=Europe/Berlin").await;
    fixture.run(&format!("apply -f {example}/shared.yaml")).await;
    fixture.run(&format!("proposal create {example}/launch.yaml --title Launch --reason spring --by mara")).await;
    fixture.run("proposal approve 1 --by jonas").await;
    fixture.advance("2030-03-05T07:59:00Z").await;
    assert!(mastodon.take_requests().is_empty());
    fixture.advance("2030-03-05T08:01:00Z").await;
    let [post] = &mastodon.wait_for_requests().await[..] else { panic!("expected one post") };
    assert!(body(post)["status"].as_str().unwrap().starts_with("Our spring records"));
    assert_eq!(body(post)["visibility"], "public");

    fixture.run("template send-test launch-post --channel mastodon --customer company --to shop").await;
    assert_eq!(body(mastodon.wait_for_requests().await.last().unwrap())["visibility"], "direct");
}

#[tokio::test(flavor = "multi_thread")]
async fn only_the_profile_of_the_account_can_post() {
    let accounts = [FakeAccount::start("mastodon").await];
    let [mastodon] = &accounts;
    let fixture = ProviderFixture::start(1, &accounts, "").await;
    fixture.add_customer("ada", mastodon, &json!({"chat_id": "ada@social.example"})).await;
    assert_eq!(
        (state_and_reason(&fixture.send("ada", "mastodon").await).as_str(), mastodon.take_requests().len()),
        ("failed provider", 0)
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_call_has_valid_xml_and_waits_for_a_free_line() {
    let accounts = [FakeAccount::start("twilio-voice").await];
    let fixture = ProviderFixture::start(1, &accounts, "").await;
    fixture.operator.apply("{kind: Template, id: tea, text: '{{ customer.traits.name }}', vars: {cups: {}}}").await;
    fixture.add_customer("ada", &accounts[0], &json!({"name": "Ada\u{b}King"})).await;
    accounts[0]
        .script([super::account::parse_response(&json!({"status": 400, "body": {"code": 10004, "message": "busy"}}))]);
    assert_eq!(state_and_reason(&fixture.send("ada", "twilio-voice").await), "accepted");
    assert!(body(&accounts[0].take_requests()[1]).to_string().contains("Ada King"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_pressed_button_is_a_reply_with_its_payload() {
    let accounts = [FakeAccount::start("twilio").await];
    let fixture = ProviderFixture::start(1, &accounts, "").await;
    fixture.add_customer("ada", &accounts[0], &json!({})).await;
    let pressed =
        json!({"MessageSid": "SM9", "SmsStatus": "received", "From": NUMBER, "Body": "Yes", "ButtonPayload": "slot-3"});
    ProviderWebhook::signed(&accounts[0], "", &pressed).deliver(&fixture).await;
    assert_eq!(fixture.replies("ada").await[0]["payload"], "slot-3");
}

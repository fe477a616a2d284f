//! Conversations through providers: email threads, shared addresses, `WhatsApp`'s window, and replies that cannot
//! arrive.

use serde_json::json;

use super::account::{FakeAccount, body};
use super::fixture::{ProviderFixture, state_and_reason};
use super::webhook::ProviderWebhook;
use crate::conversations::{command, thread};

const NUMBER: &str = "4915112345678";

#[tokio::test(flavor = "multi_thread")]
async fn inbound_email_goes_to_the_last_messaged_customer_and_replies_keep_the_thread() {
    let accounts = [FakeAccount::start("sendgrid").await];
    let [grid] = &accounts;
    let fixture = ProviderFixture::start(3, &accounts, "").await;
    let caller = &fixture.operator;
    caller
        .apply(
            "{kind: Template, id: tea, subject: Tea, text: Tea, reply_to: in@shop.example, vars: {cups: {}}}\n---\n\
             {kind: Classifier, id: tone, events: [Message Received], \
             text: [event.properties.subject, event.properties.text], \
             labels: {urgent: {words: [urgent]}, late: {words: [late]}}}",
        )
        .await;
    for id in ["ada", "cleo", "ben"] {
        fixture.add_customer(id, grid, &json!({})).await;
        fixture.send(id, "sendgrid").await;
    }
    grid.take_requests();
    let receive = async |headers, text| {
        ProviderWebhook::signed(
            grid,
            "",
            &json!({
                "from": "ada@example.org",
                "envelope": "{}",
                "subject": "AW: Urgent",
                "headers": headers,
                "text": text,
            }),
        )
        .deliver(&fixture)
        .await;
    };
    receive("Auto-Submitted: auto-replied", "If it is urgent, call").await;
    assert!(caller.try_run("conversation show ben").await.is_err());
    let headers = "Message-Id: <3@b>\r\nReferences: <1@a>\r\n <2@a>";
    let text = "It is late.\n\n> Urgent: buy tea";
    receive(headers, text).await;
    fixture.send("cleo", "sendgrid").await;
    grid.take_requests();
    receive(headers, text).await;
    let listed = caller.run("conversation list").await;
    assert!(listed.lines().count() == 2 && listed.contains("ben"), "{listed}");
    let entries = &thread(caller, "ben").await["entries"];
    assert_eq!(
        json!([entries[0]["text"], entries[1]["labels"], entries[2]["text"], entries[2]["labels"]]),
        json!(["Tea", null, "It is late.", ["late"]])
    );

    caller.run(&command(caller, "reply ben Sorry").await).await;
    let request = grid.wait_for_requests().await.remove(0);
    let sent = body(&request);
    assert_eq!(sent["headers"], json!({"In-Reply-To": "<3@b>", "References": "<1@a> <2@a> <3@b>"}));
    assert_eq!([&sent["subject"], &sent["reply_to"]["email"]], ["AW: Urgent", "in@shop.example"]);
    assert!(
        caller.run(&format!("message show ben {}", fixture.wait_for_outcome("ben").await.id)).await.contains("Sorry")
    );

    caller.run(&command(caller, "close ben").await).await;
    ProviderWebhook::report(grid, "bounced", &request).unwrap().deliver(&fixture).await;
    assert_eq!(thread(caller, "ben").await["conversation"]["state"], "open");
    assert!(caller.run("conversation show ben").await.contains("bounced"));
    assert!(caller.try_run(&command(caller, "reply ben Again").await).await.unwrap_err().contains("bounce"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_reply_respects_whatsapps_window_and_a_stop() {
    let accounts = [FakeAccount::start("whatsapp").await, FakeAccount::start("twilio").await];
    let [whatsapp, sms] = &accounts;
    let fixture = ProviderFixture::start(1, &accounts, "\n[clock]\ntest_start = '2026-03-02T09:00:00Z'").await;
    let caller = &fixture.operator;
    let reply = async |words: &str| caller.try_run(&command(caller, &format!("reply ada {words}")).await).await;
    fixture.add_customer("ada", sms, &json!({})).await;
    ProviderWebhook::reply(whatsapp, NUMBER, "Hello").unwrap().deliver(&fixture).await;
    assert_eq!(thread(caller, "ada").await["routes"][0]["window_end_time"], "2026-03-03T09:00:00Z");
    reply("First").await.unwrap();
    assert_eq!(body(&whatsapp.wait_for_requests().await[0])["text"]["body"], "First");

    caller.run("cluster advance-clock 2026-03-03T08:00:00Z").await;
    caller.run("cluster kill-switch --channel whatsapp --for 2h --reason outage").await;
    reply("Held").await.unwrap();
    caller.run("cluster advance-clock 2026-03-03T11:00:00Z").await;
    assert_eq!(fixture.newest("ada").await.state, "expired");
    assert_eq!(thread(caller, "ada").await["conversation"]["state"], "open");
    assert!(reply("Late").await.unwrap_err().contains("choose `twilio`"));

    ProviderWebhook::reply(sms, NUMBER, "STOP").unwrap().deliver(&fixture).await;
    assert!(reply("Stopped --channel twilio").await.unwrap_err().contains("no channel reaches"));
    assert_eq!(whatsapp.take_requests().len(), 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn stopping_promotions_on_whatsapp_keeps_receipts_with_their_image_and_link() {
    let accounts = [FakeAccount::start("whatsapp").await];
    let [whatsapp] = &accounts;
    let fixture = ProviderFixture::start(1, &accounts, "").await;
    let receipt = "{kind: Template, id: parcel, text: Sent, held: {name: parcel, language: en, \
        image: 'https://shop.example/{{ customer.id }}.jpg', links: [{button: 2, suffix: 'of/{{ customer.id }}'}]}}\n---\n\
        {kind: Journey, id: parcel, category: transactional, entry: {event: parcel}, \
        steps: [{id: a, message: {channel: whatsapp, template: parcel}}]}";
    fixture.operator.apply(receipt).await;
    fixture.add_customer("ada", whatsapp, &json!({})).await;
    let post = async |field: &str, item| {
        let payload = json!({"entry": [{"changes": [{"value": {field: [item]}}]}]});
        ProviderWebhook::signed(whatsapp, "", &payload).deliver(&fixture).await;
    };
    let button = json!({"text": "Stop promotions", "payload": "Stop promotions"});
    post("messages", json!({"from": NUMBER, "id": "1", "type": "button", "button": button})).await;
    assert_eq!(state_and_reason(&fixture.send("ada", "whatsapp").await), "failed unsubscribed");
    assert_eq!(fixture.send("ada", "parcel").await.state, "accepted");
    let components = json!([
        {"type": "header", "parameters": [{"type": "image", "image": {"link": "https://shop.example/ada.jpg"}}]},
        {"type": "button", "sub_type": "url", "index": "1", "parameters": [{"type": "text", "text": "of/ada"}]},
    ]);
    assert_eq!(body(&whatsapp.take_requests()[0])["template"]["components"], components);
    post("user_preferences", json!({"wa_id": NUMBER, "category": "marketing_messages", "value": "resume"})).await;
    assert_eq!(fixture.send("ada", "whatsapp").await.state, "accepted");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_agent_sees_what_the_provider_has_stripped() {
    let accounts = [FakeAccount::start("postmark").await];
    let fixture = ProviderFixture::start(1, &accounts, "").await;
    fixture.add_customer("ada", &accounts[0], &json!({})).await;
    let email = json!({
        "FromFull": {"Email": "ada@example.org"},
        "StrippedTextReply": "See below.",
        "TextBody": "See below.\n> Which size?\nSize 42",
        "Attachments": [{"Name": "photo.jpg", "Content": "AAAA"}],
    });
    ProviderWebhook::signed(&accounts[0], "", &email).deliver(&fixture).await;
    let shown = fixture.operator.run("conversation show ada").await;
    assert!(shown.contains("Size 42") && shown.contains("attachment: photo.jpg"), "{shown}");
    assert_eq!(fixture.replies("ada").await[0]["text"], "See below.");
}

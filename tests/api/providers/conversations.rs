//! Conversations through providers: email threads, shared addresses, `WhatsApp`'s window, and replies that cannot arrive.

use serde_json::json;

use super::account::{Account, body};
use super::stage::Stage;
use super::webhook::Webhook;
use crate::conversations::{command, thread};

const NUMBER: &str = "4915112345678";

#[tokio::test(flavor = "multi_thread")]
async fn an_email_reaches_who_was_last_messaged_and_its_reply_continues_the_thread() {
    let accounts = [Account::of("sendgrid").await];
    let [grid] = &accounts;
    let stage = Stage::start(3, &accounts, "").await;
    let caller = &stage.operator;
    caller.applies("{kind: Template, id: tea, subject: Tea, text: Tea, reply_to: in@shop.example, vars: {cups: {}}}\n---\n{kind: Classifier, id: tone, events: [Message Received], text: [event.properties.subject, event.properties.text], labels: {urgent: {words: [urgent]}, late: {words: [late]}}}").await;
    for id in ["ada", "cleo", "ben"] {
        stage.meet(id, grid, &json!({})).await;
        stage.send(id, "sendgrid").await;
    }
    grid.asked();
    let receive = async |headers, text| {
        Webhook::signed(grid, "", &json!({"from": "ada@example.org", "envelope": "{}", "subject": "AW: Urgent", "headers": headers, "text": text})).tell(&stage).await;
    };
    receive("Auto-Submitted: auto-replied", "If it is urgent, call").await;
    assert!(caller.tries("conversation show ben").await.is_err());
    let headers = "Message-Id: <3@b>\r\nReferences: <1@a>\r\n <2@a>";
    let text = "It is late.\n\n> Urgent: buy tea";
    receive(headers, text).await;
    stage.send("cleo", "sendgrid").await;
    grid.asked();
    receive(headers, text).await;
    let listed = caller.does("conversation list").await;
    assert!(listed.lines().count() == 2 && listed.contains("ben"), "{listed}");
    let entries = &thread(caller, "ben").await["entries"];
    assert_eq!(
        json!([entries[0]["text"], entries[1]["labels"], entries[2]["text"], entries[2]["labels"]]),
        json!(["Tea", null, "It is late.", ["late"]])
    );

    caller.does(&command(caller, "reply ben Sorry").await).await;
    let asked = grid.next_asked().await.remove(0);
    let sent = body(&asked);
    assert_eq!(sent["headers"], json!({"In-Reply-To": "<3@b>", "References": "<1@a> <2@a> <3@b>"}));
    assert_eq!([&sent["subject"], &sent["reply_to"]["email"]], ["AW: Urgent", "in@shop.example"]);
    assert!(caller.does(&format!("message show ben {}", stage.ended("ben").await.id)).await.contains("Sorry"));

    caller.does(&command(caller, "close ben").await).await;
    Webhook::report(grid, "bounced", &asked).unwrap().tell(&stage).await;
    assert_eq!(thread(caller, "ben").await["conversation"]["state"], "open");
    assert!(caller.tries(&command(caller, "reply ben Again").await).await.unwrap_err().contains("bounce"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_reply_respects_whatsapps_window_and_a_stop() {
    let accounts = [Account::of("whatsapp").await, Account::of("twilio").await];
    let [whatsapp, sms] = &accounts;
    let stage = Stage::start(1, &accounts, "\n[clock]\ntest_start = '2026-03-02T09:00:00Z'").await;
    let caller = &stage.operator;
    let reply = async |words: &str| caller.tries(&command(caller, &format!("reply ada {words}")).await).await;
    stage.meet("ada", sms, &json!({})).await;
    Webhook::reply(whatsapp, NUMBER, "Hello").unwrap().tell(&stage).await;
    assert_eq!(thread(caller, "ada").await["routes"][0]["window_end_time"], "2026-03-03T09:00:00Z");
    reply("First").await.unwrap();
    assert_eq!(body(&whatsapp.next_asked().await[0])["text"]["body"], "First");

    caller.does("cluster advance-clock 2026-03-03T08:00:00Z").await;
    caller.does("cluster kill-switch --channel whatsapp --for 2h --reason outage").await;
    reply("Held").await.unwrap();
    caller.does("cluster advance-clock 2026-03-03T11:00:00Z").await;
    assert_eq!(stage.newest("ada").await.state, "expired");
    assert_eq!(thread(caller, "ada").await["conversation"]["state"], "open");
    assert!(reply("Late").await.unwrap_err().contains("choose `twilio`"));

    Webhook::reply(sms, NUMBER, "STOP").unwrap().tell(&stage).await;
    assert!(reply("Stopped --channel twilio").await.unwrap_err().contains("no channel reaches"));
    assert_eq!(whatsapp.asked().len(), 0);
}

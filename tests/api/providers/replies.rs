//! Keywords hold for the number, on every node.

use serde_json::json;

use super::account::{Account, body};
use super::stage::{Stage, fate};
use super::webhook::Webhook;
use crate::harness::eventually;

const NUMBER: &str = "4915100000001";

#[tokio::test(flavor = "multi_thread")]
async fn the_fields_of_a_twilio_request_are_counted_before_it_is_verified() {
    let accounts = [Account::of("twilio").await];
    let stage = Stage::start(1, &accounts, "").await;
    for (count, status) in [(1_000, 200), (1_001, 401)] {
        let fields: serde_json::Value = (0..count).map(|number| (format!("field{number:04}"), json!("x"))).collect();
        assert_eq!(Webhook::signed(&accounts[0], "", &fields).ask(&stage, 1).await.status, status);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn stop_holds_for_whoever_has_the_number_now_or_later() {
    let accounts = [Account::of("whatsapp").await, Account::of("twilio").await, Account::of("vonage").await];
    let [whatsapp, twilio, vonage] = &accounts;
    let mut stage = Stage::start(3, &accounts, "help_reply = 'Tea Shop'").await;
    let say = async |stage: &Stage, account, text, node| {
        let reply = Webhook::reply(account, NUMBER, text).unwrap().ask(stage, node).await;
        assert_eq!(reply.status, 200, "{reply:?}");
        reply.body
    };
    let confirmed = async |account: &Account, field: &str| {
        let [asked] = &account.next_asked().await[..] else { panic!("one confirmation") };
        body(asked)[field].as_str().unwrap().to_owned()
    };

    // Nobody has the number yet. Said twice, it is confirmed once.
    say(&stage, vonage, " Arrêt! ", 2).await;
    say(&stage, vonage, "STOP", 3).await;
    assert!(confirmed(vonage, "text").await.starts_with("You are unsubscribed"));
    stage.crash().await;
    for customer in ["ada", "ben", "cleo", "dan"] {
        stage.meet(customer, twilio, &json!({"phone": "0049 151 00000001"})).await;
        let message = stage.send(customer, "twilio").await;
        assert_eq!(fate(&message), "failed unsubscribed", "{message:?}");
    }
    assert_eq!((twilio.asked().len(), vonage.asked().len()), (0, 0));
    assert!(stage.operator.does("message opt-out +4915100000001").await.ends_with("by vonage"));
    assert_eq!((fate(&stage.send("ada", "whatsapp").await).as_str(), whatsapp.asked().len()), ("accepted", 1));

    say(&stage, vonage, "hilfe", 1).await;
    assert_eq!(confirmed(vonage, "text").await, "Tea Shop");
    // Twilio confirms its own words, and not those of other languages.
    assert_eq!(say(&stage, twilio, "Start", 1).await, "<Response/>");
    eventually("every node knows", async || (stage.send("ben", "twilio").await.state == "accepted").then_some(()))
        .await;
    assert!(confirmed(twilio, "Body").await.starts_with("Tea &"));
    say(&stage, twilio, "stopp", 2).await;
    assert!(confirmed(twilio, "Body").await.starts_with("You are unsubscribed"));
    let keywords: Vec<_> = stage.replies("dan").await.iter().map(|reply| reply["keyword"].clone()).collect();
    assert_eq!(keywords, ["stop", "start", "help"]);
    assert!(stage.newest("ben").await.reply_time.is_none(), "a keyword answers no message");
    assert!(stage.operator.does("message opt-out +4915100000001 --start").await.starts_with("opted back in"));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_older_start_undoes_no_stop_and_a_backup_has_it() {
    let accounts = [Account::of("whatsapp").await, Account::of("vonage").await];
    let stage = Stage::start(1, &accounts, "").await;
    stage.operator.does("message opt-out +4915100000001 --stop").await;
    let late = json!({"msisdn": NUMBER, "messageId": "1", "text": "start", "message-timestamp": "2020-01-01 12:00:00"});
    Webhook::signed(&accounts[1], "", &late).tell(&stage).await;

    let folder = tempfile::tempdir().unwrap();
    stage.operator.does(&format!("backup {}/all", folder.path().display())).await;
    let mut config = baton_local_cluster::Config::new(crate::harness::baton(), 1);
    config.shard_count = 3;
    let restored = baton_local_cluster::LocalCluster::start(config).await.unwrap();
    let operator = tests::caller::Caller::to(restored.node(1).endpoint());
    operator.does(&format!("restore {}/all", folder.path().display())).await;
    assert!(operator.does("message opt-out +4915100000001").await.starts_with("opted out since"));

    let handshake = |token| Webhook {
        path: format!("/providers/whatsapp?hub.mode=subscribe&hub.challenge=42&hub.verify_token={token}"),
        words: Vec::new(),
    };
    assert_eq!(handshake("hook-password").ask(&stage, 1).await.body, "42");
    assert_eq!(handshake("guessed").ask(&stage, 1).await.status, 401);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_automatic_reply_is_marked_and_answers_no_message() {
    let accounts = [Account::of("postmark").await];
    let [postmark] = &accounts;
    let stage = Stage::start(1, &accounts, "").await;
    stage.meet("ada", postmark, &json!({})).await;
    stage.send("ada", "postmark").await;
    let headers = json!([{"Name": "Auto-Submitted", "Value": "auto-replied"}]);
    let away = json!({"FromFull": {"Email": "ada@example.org"}, "MessageID": "1", "TextBody": "Back soon", "Headers": headers});
    Webhook::signed(postmark, "", &away).tell(&stage).await;
    assert_eq!(stage.replies("ada").await[0]["automatic"], true);
    assert!(stage.newest("ada").await.reply_time.is_none());
}

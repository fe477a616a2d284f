//! Tests inbound replies. Keywords such as STOP apply to the phone number, on every node.

use serde_json::json;

use super::account::{FakeAccount, body};
use super::fixture::{ProviderFixture, state_and_reason};
use super::webhook::{ProviderWebhook, reference};
use crate::harness::eventually;

const NUMBER: &str = "4915100000001";

#[tokio::test(flavor = "multi_thread")]
async fn the_fields_of_a_twilio_request_are_counted_before_it_is_verified() {
    let accounts = [FakeAccount::start("twilio").await];
    let fixture = ProviderFixture::start(1, &accounts, "").await;
    for (count, status) in [(1_000, 200), (1_001, 401)] {
        let fields: serde_json::Value = (0..count).map(|number| (format!("field{number:04}"), json!("x"))).collect();
        assert_eq!(ProviderWebhook::signed(&accounts[0], "", &fields).post(&fixture, 1).await.status, status);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn stop_applies_to_current_and_future_owners_of_the_number() {
    let accounts =
        [FakeAccount::start("whatsapp").await, FakeAccount::start("twilio").await, FakeAccount::start("vonage").await];
    let [whatsapp, twilio, vonage] = &accounts;
    let mut fixture = ProviderFixture::start(3, &accounts, "help_reply = 'Tea Shop'").await;
    let say = async |fixture: &ProviderFixture, account, text, node| {
        let reply = ProviderWebhook::reply(account, NUMBER, text).unwrap().post(fixture, node).await;
        assert_eq!(reply.status, 200, "{reply:?}");
        reply.body
    };
    let confirmed = async |account: &FakeAccount, field: &str| {
        let [request] = &account.wait_for_requests().await[..] else { panic!("one confirmation") };
        body(request)[field].as_str().unwrap().to_owned()
    };

    // No customer has the number yet. Two opt-outs get one confirmation.
    say(&fixture, vonage, " Arrêt! ", 2).await;
    say(&fixture, vonage, "STOP", 3).await;
    assert!(confirmed(vonage, "text").await.starts_with("You are unsubscribed"));
    fixture.crash().await;
    for customer in ["ada", "ben", "cleo", "dan"] {
        fixture.add_customer(customer, twilio, &json!({"phone": "0049 151 00000001"})).await;
        let message = fixture.send(customer, "twilio").await;
        assert_eq!(state_and_reason(&message), "failed unsubscribed", "{message:?}");
    }
    assert_eq!((twilio.take_requests().len(), vonage.take_requests().len()), (0, 0));
    assert!(fixture.operator.run("message opt-out +4915100000001").await.ends_with("by vonage"));
    assert_eq!(
        (state_and_reason(&fixture.send("ada", "whatsapp").await).as_str(), whatsapp.take_requests().len()),
        ("accepted", 1)
    );

    say(&fixture, vonage, "hilfe", 1).await;
    assert_eq!(confirmed(vonage, "text").await, "Tea Shop");
    // Twilio confirms its own keywords, but not those of other languages.
    assert_eq!(say(&fixture, twilio, "Start", 1).await, "<Response/>");
    eventually("every node knows", async || (fixture.send("ben", "twilio").await.state == "accepted").then_some(()))
        .await;
    assert!(confirmed(twilio, "Body").await.starts_with("Tea &"));
    say(&fixture, twilio, "stopp", 2).await;
    assert!(confirmed(twilio, "Body").await.starts_with("You are unsubscribed"));
    let keywords: Vec<_> = fixture.replies("dan").await.iter().map(|reply| reply["keyword"].clone()).collect();
    assert_eq!(keywords, ["stop", "start", "help"]);
    assert!(fixture.newest("ben").await.reply_time.is_none(), "a keyword answers no message");
    assert!(fixture.operator.run("message opt-out +4915100000001 --start").await.starts_with("opted back in"));
}

#[tokio::test(flavor = "multi_thread")]
async fn twilios_late_error_21610_stops_other_providers_too() {
    let accounts = [FakeAccount::start("twilio").await, FakeAccount::start("vonage").await];
    let [twilio, vonage] = &accounts;
    let fixture = ProviderFixture::start(1, &accounts, "").await;
    let to = format!("+{NUMBER}");
    fixture.add_customer("ada", twilio, &json!({"phone": to})).await;
    assert_eq!(fixture.send("ada", "twilio").await.state, "accepted");
    let end = format!("/{}", reference(twilio, &twilio.take_requests()[0]));
    let report = json!({"MessageSid": "SM1342", "MessageStatus": "failed", "SmsStatus": "failed", "ErrorCode": "21610", "To": to});
    ProviderWebhook::signed(twilio, &end, &report).deliver(&fixture).await;
    assert!(fixture.newest("ada").await.undeliver_time.is_some());
    assert_eq!(state_and_reason(&fixture.send("ada", "vonage").await), "failed unsubscribed");
    assert_eq!((twilio.take_requests().len(), vonage.take_requests().len()), (0, 0));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_older_start_undoes_no_stop_and_a_backup_has_it() {
    let accounts = [FakeAccount::start("whatsapp").await, FakeAccount::start("vonage").await];
    let fixture = ProviderFixture::start(1, &accounts, "").await;
    fixture.operator.run("message opt-out +4915100000001 --stop").await;
    let late = json!({"msisdn": NUMBER, "messageId": "1", "text": "start", "message-timestamp": "2020-01-01 12:00:00"});
    ProviderWebhook::signed(&accounts[1], "", &late).deliver(&fixture).await;

    let directory = tempfile::tempdir().unwrap();
    fixture.operator.run(&format!("backup {}/all", directory.path().display())).await;
    let mut config = baton_local_cluster::LocalClusterConfig::new(crate::harness::baton(), 1);
    config.shard_count = 3;
    let restored = baton_local_cluster::LocalCluster::start(config).await.unwrap();
    let operator = tests::caller::TestCaller::new(restored.node(1).endpoint());
    operator.restore(&format!("{}/all", directory.path().display())).await;
    assert!(operator.run("message opt-out +4915100000001").await.starts_with("opted out since"));

    let handshake = |token| ProviderWebhook {
        path: format!("/providers/whatsapp?hub.mode=subscribe&hub.challenge=42&hub.verify_token={token}"),
        curl_args: Vec::new(),
    };
    assert_eq!(handshake("hook-password").post(&fixture, 1).await.body, "42");
    assert_eq!(handshake("guessed").post(&fixture, 1).await.status, 401);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_automatic_reply_is_marked_and_answers_no_message() {
    let accounts = [FakeAccount::start("postmark").await];
    let [postmark] = &accounts;
    let fixture = ProviderFixture::start(1, &accounts, "").await;
    fixture.add_customer("ada", postmark, &json!({})).await;
    fixture.send("ada", "postmark").await;
    let headers = json!([{"Name": "Auto-Submitted", "Value": "auto-replied"}]);
    let away = json!({
        "FromFull": {"Email": "ada@example.org"},
        "MessageID": "1",
        "TextBody": "Back soon",
        "Headers": headers,
    });
    ProviderWebhook::signed(postmark, "", &away).deliver(&fixture).await;
    assert_eq!(fixture.replies("ada").await[0]["automatic"], true);
    assert!(fixture.newest("ada").await.reply_time.is_none());
}

#[tokio::test(flavor = "multi_thread")]
async fn the_request_of_sns_without_a_password_is_not_counted_as_refused() {
    let accounts = [FakeAccount::start("ses").await];
    let fixture = ProviderFixture::start(1, &accounts, "").await;
    assert_eq!(fixture.visit(1, "/providers/ses", &["--json", "{}"]).await.status, 401);
    assert_eq!(fixture.visit(1, "/providers/ses", &["--json", "{}", "--user", "baton:wrong"]).await.status, 401);
    fixture.wait_for_metric("baton_provider_webhook_items_total{provider=\"ses\",result=\"refused\"} 1").await;
    fixture.wait_for_metric("baton_access_refusals_total{reason=\"signature\"} 1").await;
}

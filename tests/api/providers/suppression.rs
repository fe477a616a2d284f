//! Opt-outs belong to the address, in whatever spelling and whichever customer has it.

use baton_local_cluster::{LocalCluster, LocalClusterConfig};
use baton_wire::instant;
use baton_wire::json::to_struct;
use baton_wire::pb::v1 as pb;
use serde_json::{Value, json};

use super::account::{FakeAccount, body};
use super::fixture::{PUBLIC_URL, ProviderFixture, state_and_reason, unique_id};
use super::webhook::{ProviderWebhook, placeholder_value};
use crate::harness::{eventually, identify, track};

/// The active entries of the list, each as `address cause scope`.
pub(super) async fn entries(operator: &tests::caller::TestCaller) -> Vec<String> {
    let listed: Value = serde_json::from_str(&operator.run("suppression list -o json").await).unwrap();
    let words = |entry: &Value| ["address", "cause", "scope"].map(|field| entry[field].as_str().unwrap()).join(" ");
    let mut entries: Vec<_> = listed["suppressions"].as_array().into_iter().flatten().map(words).collect();
    entries.sort();
    entries
}

/// The entries of Ada's unsubscribe. Her number has one for each type of channel.
const ADA_LEFT_OFFERS: [&str; 2] =
    ["+4915112345678 unsubscribe topic:offers", "ada@example.org unsubscribe topic:offers"];

fn subscription(customer: &str, topic: &str, status: &str) -> pb::Event {
    track(customer, &unique_id(), "Subscription Changed", &json!({"topic": topic, "status": status}))
}

/// A journey on the channel `resend`, with the id of its event.
fn journey(id: &str, category_and_topic: &str) -> String {
    format!(
        "---\n{{kind: Journey, id: {id}, {category_and_topic}, entry: {{event: {id}}}, \
         steps: [{{id: tell, message: {{channel: resend, template: tea, vars: {{cups: 2}}}}}}]}}\n"
    )
}

/// Sends an email, and returns the path of its unsubscribe link.
async fn link(fixture: &ProviderFixture, resend: &FakeAccount, customer: &str) -> String {
    assert_eq!(state_and_reason(&fixture.send(customer, "resend").await), "accepted");
    let request = body(&resend.take_requests().pop().unwrap());
    let link = placeholder_value(&json!({"headers": {"List-Unsubscribe": "<$LINK>"}}), &request, "$LINK");
    link.unwrap_or_else(|| panic!("{request}")).replace(PUBLIC_URL, "")
}

#[tokio::test(flavor = "multi_thread")]
async fn complaint_applies_to_every_customer_and_channel_until_lifted() {
    let accounts = [FakeAccount::start("resend").await, FakeAccount::start("postmark").await];
    let [resend, postmark] = &accounts;
    let fixture = ProviderFixture::start(3, &accounts, "").await;
    fixture.add_customer("ada", resend, &json!({"email": "Ada@Bücher.example"})).await;
    fixture.add_customer("twin", resend, &json!({"email": "ada@xn--bcher-kva.example"})).await;
    fixture.send("ada", "resend").await;
    let complaint = ProviderWebhook::report(resend, "complained", &resend.take_requests()[0]).unwrap();
    complaint.deliver(&fixture).await;
    assert_eq!(entries(&fixture.operator).await, ["ada@xn--bcher-kva.example complaint everything"]);

    fixture.ingest(vec![subscription("twin", "offers", "subscribed")]).await;
    tokio::time::sleep(std::time::Duration::from_secs(1)).await;
    for customer in ["ada", "twin"] {
        assert_eq!(fixture.send(customer, "postmark").await.reason, "suppression_list", "{customer}");
    }
    assert!(postmark.take_requests().is_empty());

    assert_eq!(fixture.operator.run("suppression lift ADA@bücher.example --reason asked-by-phone").await, "lifted");
    complaint.deliver(&fixture).await;
    assert_eq!(entries(&fixture.operator).await, [""; 0], "a redelivered complaint changes nothing");
    for customer in ["ada", "twin"] {
        eventually(customer, async || (fixture.send(customer, "resend").await.state == "accepted").then_some(())).await;
    }
    assert!(fixture.operator.run("cluster audit").await.contains("asked-by-phone"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_complaint_about_a_message_that_the_backup_lacks_suppresses_its_address() {
    let accounts = [FakeAccount::start("postmark").await];
    let [postmark] = &accounts;
    let old = ProviderFixture::start(1, &accounts, "").await;
    let backups = old.cluster.directory().join("backups");
    old.operator.run(&format!("backup {}", backups.display())).await;
    old.add_customer("ada", postmark, &json!({})).await;
    old.send("ada", "postmark").await;

    let new = ProviderFixture::empty(1, &accounts, "").await;
    new.operator.restore(backups.to_str().unwrap()).await;
    let metadata = &body(&postmark.take_requests()[0])["Metadata"];
    for (email, metadata) in [("ada@example.org", metadata), ("eve@example.org", &json!({"baton": "forged"}))] {
        let complaint = json!({"RecordType": "SpamComplaint", "Email": email, "Metadata": metadata});
        ProviderWebhook::signed(postmark, "", &complaint).deliver(&new).await;
    }
    assert_eq!(entries(&new.operator).await, ["ada@example.org complaint everything"]);

    let without_address = json!({"RecordType": "SpamComplaint", "Metadata": metadata});
    ProviderWebhook::signed(postmark, "", &without_address).deliver(&new).await;
    assert!(new.operator.run("customer get ada").await.contains("unsubscribed"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_retry_by_filter_leaves_out_what_was_written_to_a_suppressed_address() {
    let accounts = [FakeAccount::start("resend").await];
    let [resend] = &accounts;
    let fixture = ProviderFixture::start(1, &accounts, "").await;
    fixture.operator.run("suppression add ada@example.org --reason asked-by-phone").await;
    fixture.add_customer("ada", resend, &json!({"email": "ada@example.org"})).await;
    fixture.add_customer("ben", resend, &json!({"email": "ben@example.org"})).await;
    assert_eq!(state_and_reason(&fixture.send("ada", "resend").await), "failed suppression_list");
    resend.script(resend.sample_response("refused"));
    assert_eq!(state_and_reason(&fixture.send("ben", "resend").await), "failed provider");
    fixture.operator.run("suppression lift ada@example.org --reason asked-again").await;
    let done: Value =
        serde_json::from_str(&fixture.operator.run("message retry --journey resend -o json").await).unwrap();
    assert_eq!(done["retried"], 1, "{done}");
    assert_eq!(state_and_reason(&fixture.newest("ada").await), "failed suppression_list");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unsubscribe_yields_neither_to_a_narrower_lift_nor_to_a_subscription_under_another_address() {
    let accounts = [FakeAccount::start("resend").await];
    let [resend] = &accounts;
    let fixture = ProviderFixture::start(1, &accounts, "").await;
    fixture.operator.run("suppression add left@example.org --cause unsubscribe").await;
    let refused =
        fixture.operator.try_run("suppression lift left@example.org --scope topic:offers --reason asked").await;
    assert!(refused.as_ref().unwrap_err().contains("has also unsubscribed from"), "{refused:?}");
    fixture.add_customer("ada", resend, &json!({})).await;
    fixture.ingest(vec![subscription("ada", "offers", "subscribed")]).await;
    assert_eq!(state_and_reason(&fixture.send("ada", "resend").await), "accepted");
    fixture.ingest(vec![identify("ada", "moved", &json!({"email": "left@example.org"}))]).await;
    assert_eq!(state_and_reason(&fixture.send("ada", "resend").await), "failed unsubscribed");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_subscription_overrides_an_older_unsubscribe_although_the_address_was_stated_again() {
    let accounts = [FakeAccount::start("resend").await];
    let directory = tempfile::tempdir().unwrap();
    let [resend] = &accounts;
    let mut fixture = ProviderFixture::start(1, &accounts, "").await;
    let state = |email: &str| identify("ada", &unique_id(), &json!({"email": email, "email_verified": true}));
    fixture.add_customer("ada", resend, &json!({})).await;
    for event in [subscription("ada", "offers", "subscribed"), state("ada@example.org"), state("ada@example.org")] {
        fixture.ingest(vec![event]).await;
    }
    fixture.crash().await;
    let file = directory.path().join("old.csv");
    std::fs::write(&file, "email,time\nada@example.org,2020-01-01T00:00:00Z\nleft@example.org,2020-01-01T00:00:00Z")
        .unwrap();
    fixture.operator.run(&format!("suppression import {} --cause unsubscribe", file.display())).await;
    assert_eq!(state_and_reason(&fixture.send("ada", "resend").await), "accepted");
    for _ in 0..2 {
        fixture.ingest(vec![state("left@example.org")]).await;
        assert_eq!(state_and_reason(&fixture.send("ada", "resend").await), "failed unsubscribed");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restore_lists_no_opt_out_again_that_was_lifted() {
    let is_copied = |cluster: &LocalCluster| {
        let log = std::fs::read_to_string(cluster.node(1).log()).unwrap();
        log.contains("copied the opt-outs of all profiles to the suppression list").then_some(())
    };
    let accounts = [FakeAccount::start("resend").await];
    let backups = tempfile::tempdir().unwrap();
    let [resend] = &accounts;
    let fixture = ProviderFixture::start(1, &accounts, "").await;
    eventually("the list is complete", async || is_copied(&fixture.cluster)).await;
    fixture.add_customer("ada", resend, &json!({"phone": null})).await;
    let link = link(&fixture, resend, "ada").await;
    fixture.ingest(vec![identify("ada", "moved", &json!({"email": "shared@example.org"}))]).await;
    assert_eq!(fixture.visit(1, &link, &["--data", "List-Unsubscribe=One-Click"]).await.status, 200);
    fixture.operator.run("suppression lift shared@example.org --reason household").await;
    fixture.operator.run(&format!("backup {}", backups.path().display())).await;

    let restored = LocalCluster::start(LocalClusterConfig::new(crate::harness::baton(), 1)).await.unwrap();
    let operator = tests::caller::TestCaller::new(restored.node(1).endpoint());
    operator.restore(backups.path().to_str().unwrap()).await;
    eventually("the restored list is complete", async || is_copied(&restored)).await;
    assert_eq!(entries(&operator).await, ["ada@example.org unsubscribe topic:offers"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn unsubscribe_applies_to_its_topic_until_a_newer_subscription() {
    let accounts = [FakeAccount::start("resend").await, FakeAccount::start("twilio").await];
    let [resend, _] = &accounts;
    let fixture = ProviderFixture::start(1, &accounts, "").await;
    let others = [
        journey("news", "category: service, topic: news"),
        journey("receipt", "category: transactional, topic: offers"),
    ];
    fixture.operator.apply(&format!("{{kind: Topic, id: news, default: subscribed}}\n{}", others.concat())).await;
    fixture.add_customer("ada", resend, &json!({})).await;
    fixture.add_customer("twin", resend, &json!({"email_verified": true, "phone": "+4915187654321"})).await;
    let link = link(&fixture, resend, "ada").await;
    let before = instant::from_pb(fixture.newest("ada").await.decide_time.unwrap()).unwrap();
    assert_eq!(fixture.visit(1, &link, &["--data", "List-Unsubscribe=One-Click"]).await.status, 200);
    let [number, email] = ADA_LEFT_OFFERS;
    assert_eq!(entries(&fixture.operator).await, [number, number, email]);
    assert!(fixture.newest("ada").await.unsubscribe_time.is_some(), "it counts for the mail");

    let older = pb::Event { timestamp: before.to_string(), ..subscription("twin", "offers", "subscribed") };
    fixture.ingest(vec![older, subscription("twin", "news", "subscribed")]).await;
    let reason = async |customer, journey| fixture.send(customer, journey).await.reason;
    assert_eq!([reason("ada", "twilio").await, reason("twin", "resend").await], ["unsubscribed"; 2]);
    assert_eq!(
        [reason("twin", "news").await, reason("twin", "receipt").await, reason("twin", "twilio").await],
        [""; 3]
    );

    fixture.ingest(vec![subscription("twin", "offers", "subscribed")]).await;
    assert_eq!(state_and_reason(&fixture.send("twin", "resend").await), "accepted");
    assert_eq!(reason("ada", "resend").await, "unsubscribed", "her own statement still holds");
}

#[tokio::test(flavor = "multi_thread")]
async fn unsubscribing_from_all_covers_topics_that_are_published_later() {
    let accounts = [FakeAccount::start("resend").await];
    let [resend] = &accounts;
    let fixture = ProviderFixture::start(1, &accounts, "").await;
    for customer in ["ada", "twin"] {
        fixture.add_customer(customer, resend, &json!({"email_verified": true})).await;
    }
    let link = link(&fixture, resend, "ada").await;
    assert_eq!(fixture.visit(1, &link, &["--data", "wish=all"]).await.status, 200);
    let later = journey("news", "category: service, topic: news");
    fixture.operator.apply(&format!("{{kind: Topic, id: news, default: subscribed}}\n{later}")).await;
    fixture.ingest(vec![identify("ada", "moved", &json!({"email": "ada@new.example"}))]).await;
    for customer in ["ada", "twin"] {
        assert_eq!(fixture.send(customer, "news").await.reason, "unsubscribed", "{customer}");
    }
    fixture.ingest(vec![subscription("twin", "news", "subscribed")]).await;
    assert_eq!(state_and_reason(&fixture.send("twin", "news").await), "accepted");
    assert_eq!(fixture.send("twin", "resend").await.reason, "unsubscribed", "a subscription lifts only its topic");
}

#[tokio::test(flavor = "multi_thread")]
async fn stop_matches_every_spelling_of_a_number() {
    let accounts = [FakeAccount::start("twilio").await, FakeAccount::start("whatsapp").await];
    let [twilio, whatsapp] = &accounts;
    let fixture = ProviderFixture::start(1, &accounts, "").await;
    let spellings = [
        (twilio, "4915112345678", json!({"phone": "0151 12345678", "address": {"country": "DE"}})),
        (twilio, "447400123456", json!({"phone": "07400 123456"})),
        (twilio, "999123456789", json!({"phone": "00999 123456789"})),
        (whatsapp, "551187654321", json!({"phone": "+55 11 98765-4321"})),
        (whatsapp, "5215512345678", json!({"phone": "+52 55 1234 5678"})),
    ];
    for (account, from, traits) in spellings {
        fixture.add_customer(from, account, &traits).await;
        let has_country = from != "447400123456";
        let expected = if has_country { "accepted" } else { "failed provider" };
        assert_eq!(state_and_reason(&fixture.send(from, account.name).await), expected, "{traits}");
        ProviderWebhook::reply(account, from, "STOP").unwrap().deliver(&fixture).await;
        assert_eq!(state_and_reason(&fixture.send(from, account.name).await), "failed unsubscribed", "{traits}");
    }
    assert_eq!(body(&twilio.take_requests()[0])["To"], "+4915112345678", "the provider gets E.164");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_redelivered_start_does_not_undo_a_later_stop() {
    let accounts = [FakeAccount::start("twilio").await];
    let [twilio] = &accounts;
    let fixture = ProviderFixture::start(1, &accounts, "").await;
    let reply = |text| ProviderWebhook::reply(twilio, "4915112345678", text).unwrap();
    let start = reply("START");
    for webhook in [&reply("STOP"), &start, &reply("STOP"), &start] {
        webhook.deliver(&fixture).await;
    }
    assert_eq!(entries(&fixture.operator).await, ["+4915112345678 stop everything"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_push_token_belongs_to_the_customer_who_registered_it_last() {
    let accounts = [FakeAccount::start("fcm").await];
    let [fcm] = &accounts;
    let fixture = ProviderFixture::start(3, &accounts, "").await;
    fixture.register_device("ada", &json!({"token": "her phone", "type": "android"})).await;
    for customer in ["ada", "ben"] {
        fixture.register_device(customer, &json!({"token": "the tablet", "type": "android"})).await;
    }
    let token_of = async |customer| {
        fixture.send(customer, "fcm").await;
        fcm.take_requests().pop().map(|request| body(&request)["message"]["token"].clone())
    };
    assert_eq!(token_of("ben").await.unwrap(), "the tablet");
    assert_eq!(eventually("she has lost the tablet", async || token_of("ada").await).await, "her phone");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_registration_that_arrives_late_takes_no_token_from_its_owner() {
    let accounts = [FakeAccount::start("fcm").await];
    let [fcm] = &accounts;
    let fixture = ProviderFixture::start(1, &accounts, "").await;
    let tablet = json!({"token": "the tablet", "type": "android"});
    fixture.register_device("ada", &tablet).await;
    let between = instant::from_pb(fixture.send("ada", "fcm").await.state_time.unwrap()).unwrap();
    fixture.register_device("ada", &tablet).await;
    let context = json!({"device": tablet}).as_object().map(to_struct);
    let timestamp = between.to_string();
    fixture.ingest(vec![pb::Event { context, timestamp, ..track("ben", "late", "Opened", &json!({})) }]).await;
    fixture.trigger("ben", "fcm").await;
    assert_eq!(state_and_reason(&fixture.send("ada", "fcm").await), "accepted");
    assert!(!fixture.operator.run("customer get ben").await.contains("the tablet"));
    assert_eq!(fcm.take_requests().len(), 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_operator_may_write_a_national_number() {
    let accounts = [FakeAccount::start("twilio").await];
    let mut fixture = ProviderFixture::start(1, &accounts, "").await;
    let settings = fixture.cluster.directory().join("node-1.toml");
    let with_country =
        std::fs::read_to_string(&settings).unwrap().replace("attempts_max", "default_country = 'US'\nattempts_max");
    std::fs::write(&settings, with_country).unwrap();
    fixture.crash().await;
    fixture.operator.run("message opt-out (415)555-0132 --stop").await;
    assert_eq!(entries(&fixture.operator).await, ["+14155550132 stop everything"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_parked_customer_can_unsubscribe_and_complain() {
    let accounts = [FakeAccount::start("resend").await];
    let [resend] = &accounts;
    let fixture = ProviderFixture::start(1, &accounts, "").await;
    fixture.add_customer("ada", resend, &json!({})).await;
    let link = link(&fixture, resend, "ada").await;
    fixture.send("ada", "resend").await;
    let events = |name: &str, count| (0..count).map(|_| track("ada", &unique_id(), name, &json!({}))).collect();
    fixture.ingest(events("Visited", 1_100)).await;
    fixture.operator.apply(&crate::sources::parked::journeys("Asked")).await;
    fixture.operator.client().ingest(events("Asked", 3)).await;
    assert!(fixture.operator.run("customer get ada -o json").await.contains("parking"));

    assert_eq!(fixture.visit(1, &link, &["--data", "List-Unsubscribe=One-Click"]).await.status, 200);
    ProviderWebhook::report(resend, "complained", &resend.take_requests()[0]).unwrap().deliver(&fixture).await;
    let [number, email] = ADA_LEFT_OFFERS;
    let expected = [number, number, "ada@example.org complaint everything", email];
    assert_eq!(entries(&fixture.operator).await, expected);
}

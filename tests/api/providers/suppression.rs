//! Opt-outs belong to the address, in whatever spelling and whichever customer has it.

use baton_local_cluster::{Config, LocalCluster};
use baton_wire::instant;
use baton_wire::json::to_struct;
use baton_wire::pb::v1 as pb;
use serde_json::{Value, json};

use super::account::{Account, body};
use super::stage::{PUBLIC, Stage, fate, fresh};
use super::webhook::{Webhook, found};
use crate::harness::{eventually, identify, track};

/// The active entries of the list, each as `address cause scope`.
pub(super) async fn entries(operator: &tests::caller::Caller) -> Vec<String> {
    let listed: Value = serde_json::from_str(&operator.does("suppression list -o json").await).unwrap();
    let words = |entry: &Value| ["address", "cause", "scope"].map(|field| entry[field].as_str().unwrap()).join(" ");
    let mut entries: Vec<_> = listed["suppressions"].as_array().into_iter().flatten().map(words).collect();
    entries.sort();
    entries
}

fn subscription(customer: &str, topic: &str, status: &str) -> pb::Event {
    track(customer, &fresh(), "Subscription Changed", &json!({"topic": topic, "status": status}))
}

/// A journey on the channel `resend`, with the id of its event.
fn journey(id: &str, category_and_topic: &str) -> String {
    format!(
        "---\n{{kind: Journey, id: {id}, {category_and_topic}, entry: {{event: {id}}}, \
         steps: [{{id: tell, message: {{channel: resend, template: tea, vars: {{cups: 2}}}}}}]}}\n"
    )
}

/// Sends a mail, and returns the path of its unsubscribe link.
async fn link(stage: &Stage, resend: &Account, customer: &str) -> String {
    assert_eq!(fate(&stage.send(customer, "resend").await), "accepted");
    let request = body(&resend.asked().pop().unwrap());
    let link = found(&json!({"headers": {"List-Unsubscribe": "<$LINK>"}}), &request, "$LINK");
    link.unwrap_or_else(|| panic!("{request}")).replace(PUBLIC, "")
}

#[tokio::test(flavor = "multi_thread")]
async fn a_complaint_holds_for_every_customer_and_channel_until_it_is_lifted() {
    let accounts = [Account::of("resend").await, Account::of("postmark").await];
    let [resend, postmark] = &accounts;
    let stage = Stage::start(3, &accounts, "").await;
    stage.meet("ada", resend, &json!({"email": "Ada@Bücher.example"})).await;
    stage.meet("twin", resend, &json!({"email": "ada@xn--bcher-kva.example"})).await;
    stage.send("ada", "resend").await;
    let complaint = Webhook::report(resend, "complained", &resend.asked()[0]).unwrap();
    complaint.tell(&stage).await;
    assert_eq!(entries(&stage.operator).await, ["ada@xn--bcher-kva.example complaint everything"]);

    stage.ingest(vec![subscription("twin", "offers", "subscribed")]).await;
    tokio::time::sleep(std::time::Duration::from_secs(1)).await;
    for customer in ["ada", "twin"] {
        assert_eq!(stage.send(customer, "postmark").await.reason, "suppression_list", "{customer}");
    }
    assert!(postmark.asked().is_empty());

    assert_eq!(stage.operator.does("suppression lift ADA@bücher.example --reason asked-by-phone").await, "lifted");
    complaint.tell(&stage).await;
    assert_eq!(entries(&stage.operator).await, [""; 0], "a redelivered complaint changes nothing");
    for customer in ["ada", "twin"] {
        eventually(customer, async || (stage.send(customer, "resend").await.state == "accepted").then_some(())).await;
    }
    assert!(stage.operator.does("cluster audit").await.contains("asked-by-phone"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_retry_by_filter_leaves_out_what_was_written_to_a_suppressed_address() {
    let accounts = [Account::of("resend").await];
    let [resend] = &accounts;
    let stage = Stage::start(1, &accounts, "").await;
    stage.operator.does("suppression add ada@example.org --reason asked-by-phone").await;
    stage.meet("ada", resend, &json!({"email": "ada@example.org"})).await;
    stage.meet("ben", resend, &json!({"email": "ben@example.org"})).await;
    assert_eq!(fate(&stage.send("ada", "resend").await), "failed suppression_list");
    resend.script(resend.answer("refused"));
    assert_eq!(fate(&stage.send("ben", "resend").await), "failed provider");
    stage.operator.does("suppression lift ada@example.org --reason asked-again").await;
    let done: Value =
        serde_json::from_str(&stage.operator.does("message retry --journey resend -o json").await).unwrap();
    assert_eq!(done["retried"], 1, "{done}");
    assert_eq!(fate(&stage.newest("ada").await), "failed suppression_list");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unsubscribe_yields_neither_to_a_narrower_lift_nor_to_a_subscription_under_another_address() {
    let accounts = [Account::of("resend").await];
    let [resend] = &accounts;
    let stage = Stage::start(1, &accounts, "").await;
    stage.operator.does("suppression add left@example.org --cause unsubscribe").await;
    let refused = stage.operator.tries("suppression lift left@example.org --scope topic:offers --reason asked").await;
    assert!(refused.as_ref().unwrap_err().contains("has also unsubscribed from"), "{refused:?}");
    stage.meet("ada", resend, &json!({})).await;
    stage.ingest(vec![subscription("ada", "offers", "subscribed")]).await;
    assert_eq!(fate(&stage.send("ada", "resend").await), "accepted");
    stage.ingest(vec![identify("ada", "moved", &json!({"email": "left@example.org"}))]).await;
    assert_eq!(fate(&stage.send("ada", "resend").await), "failed unsubscribed");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_subscription_overrides_an_older_unsubscribe_although_the_address_was_stated_again() {
    let accounts = [Account::of("resend").await];
    let directory = tempfile::tempdir().unwrap();
    let [resend] = &accounts;
    let mut stage = Stage::start(1, &accounts, "").await;
    let state = |email: &str| identify("ada", &fresh(), &json!({"email": email}));
    stage.meet("ada", resend, &json!({})).await;
    for event in [subscription("ada", "offers", "subscribed"), state("ada@example.org"), state("ada@example.org")] {
        stage.ingest(vec![event]).await;
    }
    stage.crash().await;
    let file = directory.path().join("old.csv");
    std::fs::write(&file, "email,time\nada@example.org,2020-01-01T00:00:00Z\nleft@example.org,2020-01-01T00:00:00Z")
        .unwrap();
    stage.operator.does(&format!("suppression import {} --cause unsubscribe", file.display())).await;
    assert_eq!(fate(&stage.send("ada", "resend").await), "accepted");
    for _ in 0..2 {
        stage.ingest(vec![state("left@example.org")]).await;
        assert_eq!(fate(&stage.send("ada", "resend").await), "failed unsubscribed");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restore_lists_no_address_that_did_not_unsubscribe() {
    let is_copied = |cluster: &LocalCluster| {
        let log = std::fs::read_to_string(cluster.node(1).log()).unwrap();
        log.contains("copied the opt-outs of all profiles to the suppression list").then_some(())
    };
    let accounts = [Account::of("resend").await];
    let backups = tempfile::tempdir().unwrap();
    let [resend] = &accounts;
    let stage = Stage::start(1, &accounts, "").await;
    eventually("the list is complete", async || is_copied(&stage.cluster)).await;
    stage.meet("ada", resend, &json!({})).await;
    let link = link(&stage, resend, "ada").await;
    stage.ingest(vec![identify("ada", "moved", &json!({"email": "shared@example.org"}))]).await;
    assert_eq!(stage.visit(1, &link, &["--data", "List-Unsubscribe=One-Click"]).await.status, 200);
    stage.operator.does(&format!("backup {}", backups.path().display())).await;

    let restored = LocalCluster::start(Config::new(crate::harness::baton(), 1)).await.unwrap();
    let operator = tests::caller::Caller::to(restored.node(1).endpoint());
    operator.does(&format!("restore {}", backups.path().display())).await;
    eventually("the restored list is complete", async || is_copied(&restored)).await;
    assert_eq!(entries(&operator).await, ["ada@example.org unsubscribe topic:offers"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unsubscribe_holds_for_its_topic_until_a_newer_subscription() {
    let accounts = [Account::of("resend").await, Account::of("twilio").await];
    let [resend, _] = &accounts;
    let stage = Stage::start(1, &accounts, "").await;
    let others = [
        journey("news", "category: service, topic: news"),
        journey("receipt", "category: transactional, topic: offers"),
    ];
    stage.operator.applies(&format!("{{kind: Topic, id: news, default: subscribed}}\n{}", others.concat())).await;
    for customer in ["ada", "twin"] {
        stage.meet(customer, resend, &json!({})).await;
    }
    let link = link(&stage, resend, "ada").await;
    let before = instant::from_pb(stage.newest("ada").await.decide_time.unwrap()).unwrap();
    assert_eq!(stage.visit(1, &link, &["--data", "List-Unsubscribe=One-Click"]).await.status, 200);
    assert_eq!(entries(&stage.operator).await, ["ada@example.org unsubscribe topic:offers"]);
    assert!(stage.newest("ada").await.unsubscribe_time.is_some(), "it counts for the mail");

    let older = pb::Event { timestamp: before.to_string(), ..subscription("twin", "offers", "subscribed") };
    stage.ingest(vec![older, subscription("twin", "news", "subscribed")]).await;
    let reason = async |customer, journey| stage.send(customer, journey).await.reason;
    assert_eq!([reason("ada", "twilio").await, reason("twin", "resend").await], ["unsubscribed"; 2]);
    assert_eq!(
        [reason("twin", "news").await, reason("twin", "receipt").await, reason("twin", "twilio").await],
        [""; 3]
    );

    stage.ingest(vec![subscription("twin", "offers", "subscribed")]).await;
    assert_eq!(fate(&stage.send("twin", "resend").await), "accepted");
    assert_eq!(reason("ada", "resend").await, "unsubscribed", "her own statement still holds");
}

#[tokio::test(flavor = "multi_thread")]
async fn unsubscribing_from_all_covers_topics_that_are_published_later() {
    let accounts = [Account::of("resend").await];
    let [resend] = &accounts;
    let stage = Stage::start(1, &accounts, "").await;
    for customer in ["ada", "twin"] {
        stage.meet(customer, resend, &json!({})).await;
    }
    let link = link(&stage, resend, "ada").await;
    assert_eq!(stage.visit(1, &link, &["--data", "wish=all"]).await.status, 200);
    let later = journey("news", "category: service, topic: news");
    stage.operator.applies(&format!("{{kind: Topic, id: news, default: subscribed}}\n{later}")).await;
    stage.ingest(vec![identify("ada", "moved", &json!({"email": "ada@new.example"}))]).await;
    for customer in ["ada", "twin"] {
        assert_eq!(stage.send(customer, "news").await.reason, "unsubscribed", "{customer}");
    }
    stage.ingest(vec![subscription("twin", "news", "subscribed")]).await;
    assert_eq!(fate(&stage.send("twin", "news").await), "accepted");
    assert_eq!(stage.send("twin", "resend").await.reason, "unsubscribed", "a subscription lifts only its topic");
}

#[tokio::test(flavor = "multi_thread")]
async fn stop_matches_every_spelling_of_a_number() {
    let accounts = [Account::of("twilio").await, Account::of("whatsapp").await];
    let [twilio, whatsapp] = &accounts;
    let stage = Stage::start(1, &accounts, "").await;
    let spellings = [
        (twilio, "4915112345678", json!({"phone": "0151 12345678", "address": {"country": "DE"}})),
        (twilio, "447400123456", json!({"phone": "07400 123456"})),
        (twilio, "999123456789", json!({"phone": "00999 123456789"})),
        (whatsapp, "551187654321", json!({"phone": "+55 11 98765-4321"})),
        (whatsapp, "5215512345678", json!({"phone": "+52 55 1234 5678"})),
    ];
    for (account, from, traits) in spellings {
        stage.meet(from, account, &traits).await;
        assert_eq!(fate(&stage.send(from, account.name).await), "accepted", "{traits}");
        Webhook::reply(account, from, "STOP").unwrap().tell(&stage).await;
        assert_eq!(fate(&stage.send(from, account.name).await), "failed unsubscribed", "{traits}");
    }
    assert_eq!(body(&twilio.asked()[0])["To"], "+4915112345678", "the provider gets E.164");
    let health = stage.operator.tries("cluster health").await.unwrap_or_else(|said| said);
    assert!(health.contains("phone numbers without a known country: 1"), "{health}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_redelivered_start_does_not_undo_a_later_stop() {
    let accounts = [Account::of("twilio").await];
    let [twilio] = &accounts;
    let stage = Stage::start(1, &accounts, "").await;
    let reply = |text| Webhook::reply(twilio, "4915112345678", text).unwrap();
    let start = reply("START");
    for webhook in [&reply("STOP"), &start, &reply("STOP"), &start] {
        webhook.tell(&stage).await;
    }
    assert_eq!(entries(&stage.operator).await, ["+4915112345678 stop everything"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_push_token_belongs_to_the_customer_who_registered_it_last() {
    let accounts = [Account::of("fcm").await];
    let [fcm] = &accounts;
    let stage = Stage::start(3, &accounts, "").await;
    stage.see("ada", &json!({"token": "her phone", "type": "android"})).await;
    for customer in ["ada", "ben"] {
        stage.see(customer, &json!({"token": "the tablet", "type": "android"})).await;
    }
    let token_of = async |customer| {
        stage.send(customer, "fcm").await;
        fcm.asked().pop().map(|asked| body(&asked)["message"]["token"].clone())
    };
    assert_eq!(token_of("ben").await.unwrap(), "the tablet");
    assert_eq!(eventually("she has lost the tablet", async || token_of("ada").await).await, "her phone");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_registration_that_arrives_late_takes_no_token_from_its_owner() {
    let accounts = [Account::of("fcm").await];
    let [fcm] = &accounts;
    let stage = Stage::start(1, &accounts, "").await;
    let tablet = json!({"token": "the tablet", "type": "android"});
    stage.see("ada", &tablet).await;
    let between = instant::from_pb(stage.send("ada", "fcm").await.state_time.unwrap()).unwrap();
    stage.see("ada", &tablet).await;
    let context = json!({"device": tablet}).as_object().map(to_struct);
    let timestamp = between.to_string();
    stage.ingest(vec![pb::Event { context, timestamp, ..track("ben", "late", "Opened", &json!({})) }]).await;
    stage.begin("ben", "fcm").await;
    assert_eq!(fate(&stage.send("ada", "fcm").await), "accepted");
    assert!(!stage.operator.does("customer get ben").await.contains("the tablet"));
    assert_eq!(fcm.asked().len(), 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_migration_lists_the_address_that_opted_out_and_not_its_successor() {
    let accounts = [Account::of("resend").await];
    let [resend] = &accounts;
    let mut stage = Stage::start(1, &accounts, "[cluster]\nformat_max = 7").await;
    for customer in ["ada", "ben"] {
        stage.meet(customer, resend, &json!({"email": format!("{customer}@old.example")})).await;
    }
    stage.send("ben", "resend").await;
    Webhook::report(resend, "complained", &resend.asked()[0]).unwrap().tell(&stage).await;
    let link = link(&stage, resend, "ada").await;
    assert_eq!(stage.visit(1, &link, &["--data", "wish=all"]).await.status, 200);
    stage
        .ingest(["ada", "ben"].map(|it| identify(it, "moved", &json!({"email": format!("{it}@new.example")}))).into())
        .await;

    let settings = stage.cluster.folder().join("node-1.toml");
    std::fs::write(&settings, std::fs::read_to_string(&settings).unwrap().replace("format_max = 7", "")).unwrap();
    stage.crash().await;
    eventually("the list exists", async || stage.operator.tries("suppression list").await.ok()).await;
    let listed = eventually("all is copied", async || Some(entries(&stage.operator).await).filter(|it| it.len() >= 3));
    let expected = [
        "ada@old.example unsubscribe marketing",
        "ada@old.example unsubscribe topic:offers",
        "ben@old.example complaint everything",
    ];
    assert_eq!(listed.await, expected);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_operator_may_write_a_national_number() {
    let accounts = [Account::of("twilio").await];
    let mut stage = Stage::start(1, &accounts, "").await;
    let settings = stage.cluster.folder().join("node-1.toml");
    let with_country =
        std::fs::read_to_string(&settings).unwrap().replace("attempts_max", "default_country = 'US'\nattempts_max");
    std::fs::write(&settings, with_country).unwrap();
    stage.crash().await;
    stage.operator.does("message opt-out (415)555-0132 --stop").await;
    assert_eq!(entries(&stage.operator).await, ["+14155550132 stop everything"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_parked_customer_can_unsubscribe_and_complain() {
    let accounts = [Account::of("resend").await];
    let [resend] = &accounts;
    let stage = Stage::start(1, &accounts, "").await;
    stage.meet("ada", resend, &json!({})).await;
    let link = link(&stage, resend, "ada").await;
    stage.send("ada", "resend").await;
    let events = |name: &str, count| (0..count).map(|_| track("ada", &fresh(), name, &json!({}))).collect();
    stage.ingest(events("Visited", 1_100)).await;
    stage.operator.applies(&crate::sources::parked::journeys("Asked")).await;
    stage.operator.client().ingest(events("Asked", 3)).await;
    assert!(stage.operator.does("customer get ada -o json").await.contains("parking"));

    assert_eq!(stage.visit(1, &link, &["--data", "List-Unsubscribe=One-Click"]).await.status, 200);
    Webhook::report(resend, "complained", &resend.asked()[0]).unwrap().tell(&stage).await;
    let expected = ["ada@example.org complaint everything", "ada@example.org unsubscribe topic:offers"];
    assert_eq!(entries(&stage.operator).await, expected);
}

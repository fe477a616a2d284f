//! Tests limits of providers and channels: long customer ids, unknown outcomes, bounce rates and SMS costs.

use std::time::Duration;

use baton_wire::pb::v1 as pb;
use serde_json::json;
use tests::fake_http::FakeResponse;

use super::account::{FakeAccount, body, parse_response};
use super::fixture::{ProviderFixture, state_and_reason, unique_id};
use super::webhook::ProviderWebhook;
use crate::harness::{eventually, identify, track};

#[tokio::test(flavor = "multi_thread")]
async fn reports_find_a_customer_whose_id_is_longer_than_the_provider_repeats() {
    let accounts = [FakeAccount::start("postmark").await, FakeAccount::start("vonage").await];
    let [postmark, vonage] = &accounts;
    let fixture = ProviderFixture::start(3, &accounts, "").await;
    let customer = "é".repeat(128);
    fixture.add_customer(&customer, vonage, &json!({})).await;

    fixture.send(&customer, "postmark").await;
    let metadata = body(&postmark.take_requests()[0])["Metadata"].clone();
    assert!(metadata.as_object().unwrap().values().all(|part| part.as_str().unwrap().len() <= 80), "{metadata}");
    ProviderWebhook::signed(postmark, "", &json!({"RecordType": "Delivery", "Metadata": metadata}))
        .deliver(&fixture)
        .await;
    assert!(fixture.newest(&customer).await.deliver_time.is_some());

    fixture.send(&customer, "vonage").await;
    assert_eq!(body(&vonage.take_requests()[0]).get("client-ref"), None);
    for (node, id, is_delivered) in [(1, &json!("somebody else's"), false), (2, &vonage.sample["id"], true)] {
        let reply = ProviderWebhook::signed(vonage, "", &json!({"messageId": id, "status": "delivered"}))
            .post(&fixture, node)
            .await;
        assert_eq!((reply.status, fixture.newest(&customer).await.deliver_time.is_some()), (200, is_delivered));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_notice_is_retried_after_a_timeout_unless_its_channel_forbids_that() {
    let accounts = [FakeAccount::start("twilio").await];
    let [twilio] = &accounts;
    let fixture = ProviderFixture::start(1, &accounts, "timeout_seconds = 2").await;
    fixture.add_customer("ada", twilio, &json!({})).await;
    let silence = FakeResponse { delay: Duration::from_mins(5), ..FakeResponse::default() };
    twilio.script([silence.clone()]);
    assert_eq!(
        (state_and_reason(&fixture.send("ada", "twilio").await).as_str(), twilio.take_requests().len()),
        ("accepted", 2)
    );
    fixture.operator.apply("{kind: Channel, id: twilio, type: sms, providers: [twilio], at_most_once: true}").await;
    twilio.script([silence]);
    assert_eq!((fixture.send("ada", "twilio").await.state.as_str(), twilio.take_requests().len()), ("unknown", 1));
}

/// A journey with a fallback.
const RECEIPT: &str = "{kind: Journey, id: receipt, category: transactional, entry: {event: receipt}, steps: \
    [{id: a, message: {channel: twilio, providers: [twilio, vonage], template: tea, vars: {cups: 1}}}]}";

#[tokio::test(flavor = "multi_thread")]
async fn a_receipt_that_has_timed_out_tries_the_next_provider() {
    let accounts = [FakeAccount::start("twilio").await, FakeAccount::start("vonage").await];
    let [twilio, vonage] = &accounts;
    let fixture = ProviderFixture::start(1, &accounts, "timeout_seconds = 2").await;
    fixture.operator.apply(RECEIPT).await;
    fixture.add_customer("ada", twilio, &json!({})).await;
    let silence = || FakeResponse { delay: Duration::from_mins(5), ..FakeResponse::default() };
    twilio.script([silence()]);
    assert_eq!(fixture.send("ada", "receipt").await.state, "accepted");
    assert_eq!([twilio, vonage].map(|account| account.take_requests().len()), [1, 1]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_fallback_takes_over_while_a_provider_does_not_deliver() {
    let accounts = [FakeAccount::start("twilio").await, FakeAccount::start("vonage").await];
    let [twilio, vonage] = &accounts;
    let mut fixture = ProviderFixture::start(1, &accounts, "[clock]\ntest_start = '2026-01-05T09:00:00Z'").await;
    fixture.operator.apply(RECEIPT).await;
    let report = async |fixture: &ProviderFixture, message: &pb::Message, outcome: &str| {
        let report = json!({
            "customer_id": message.customer_id,
            "message_id": message.id,
            "outcome": format!("MESSAGE_OUTCOME_{outcome}"),
            "detail": "account locked for +4915112345678",
        });
        assert_eq!(
            fixture.operator.post("/baton.v1.MessageService/ReportOutcome", &report.to_string()).await.status,
            200
        );
    };
    let advance = async |fixture: &ProviderFixture, to: &str| {
        let request = json!({"to": to, "by": "test"}).to_string();
        assert_eq!(fixture.operator.post("/baton.admin.v1.ClusterService/AdvanceClock", &request).await.status, 200);
    };
    // A customer's failures count once, so only the last of these messages causes the stop.
    fixture.add_customer("c0", twilio, &json!({})).await;
    for _ in 0..25 {
        fixture.trigger("c0", "receipt").await;
    }
    let all_accepted = async || {
        let request = pb::ListMessagesRequest { customer_id: "c0".to_owned(), ..Default::default() };
        let listed =
            fixture.operator.client().ask(request, async |node, request| node.messages().list(request).await).await;
        Some(listed.unwrap().messages).filter(|all| all.iter().filter(|it| it.state == "accepted").count() == 25)
    };
    let accepted = eventually("one customer's receipts", all_accepted).await;
    // Failures without a delay would count as refusals, and an accepted probe would end the stop before its report.
    advance(&fixture, "2026-01-05T09:00:01Z").await;
    for message in accepted {
        report(&fixture, &message, "UNDELIVERED").await;
    }
    for number in 1..20 {
        let customer = format!("c{number}");
        fixture.add_customer(&customer, twilio, &json!({})).await;
        report(&fixture, &fixture.send(&customer, "receipt").await, "UNDELIVERED").await;
        if number == 10 {
            fixture.crash().await;
        }
    }
    assert_eq!((twilio.take_requests().len(), vonage.take_requests().len()), (44, 0));
    let health = eventually("the stop", async || fixture.operator.try_run("cluster health").await.err()).await;
    let stop = "journey receipt at provider twilio is paused by reputation until its messages arrive again";
    assert!(health.contains(stop) && health.contains("account locked") && !health.contains("12345678"), "{health}");
    fixture.wait_for_metric(r#"baton_channel_paused{channel="twilio"} 1"#).await;
    // The first of these may be a probe already.
    fixture.trigger("c0", "receipt").await;
    fixture.trigger("c1", "receipt").await;
    vonage.wait_for_requests().await;
    fixture.add_customer("other", twilio, &json!({})).await;
    assert_eq!(fixture.send("other", "twilio").await.attempts[0].provider, "twilio", "another journey keeps it");

    advance(&fixture, "2026-01-05T09:00:20Z").await;
    let probe = async || {
        // The clock stands still, so a customer's second message would not be listed as the newest.
        let customer = unique_id();
        fixture.add_customer(&customer, twilio, &json!({})).await;
        Some(fixture.send(&customer, "receipt").await).filter(|message| message.attempts[0].provider == "twilio")
    };
    let lost = eventually("a probe", probe).await;
    vonage.take_requests();
    report(&fixture, &lost, "UNDELIVERED").await;
    assert_eq!(vonage.wait_for_requests().await.len(), 1, "the fallback gets the lost probe");
    advance(&fixture, "2026-01-05T09:00:40Z").await;
    report(&fixture, &eventually("another probe", probe).await, "DELIVERED").await;
    eventually("the end of the stop", async || fixture.operator.try_run("cluster health").await.ok()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stop_survives_a_merge_and_a_late_report_and_can_begin_again() {
    let accounts = [FakeAccount::start("twilio").await, FakeAccount::start("vonage").await];
    let [twilio, vonage] = &accounts;
    let fixture = ProviderFixture::start(1, &accounts, "").await;
    fixture.operator.apply(RECEIPT).await;
    let lose = async |message: &pb::Message, detail: &str| {
        let report = json!({"customer_id": message.customer_id, "message_id": message.id,
            "outcome": "MESSAGE_OUTCOME_UNDELIVERED", "detail": detail});
        let reply = fixture.operator.post("/baton.v1.MessageService/ReportOutcome", &report.to_string()).await;
        assert_eq!(reply.status, 200);
    };
    let outage = async || {
        let mut sent = Vec::new();
        for customer in (0..20).map(|number| format!("c{number}")) {
            fixture.add_customer(&customer, twilio, &json!({})).await;
            sent.push([fixture.send(&customer, "receipt").await, fixture.send(&customer, "vonage").await]);
        }
        for [receipt, _] in &sent {
            lose(receipt, "account locked").await;
        }
        lose(&sent[19][1], "another journey").await;
        let health = eventually("the stop", async || fixture.operator.try_run("cluster health").await.err()).await;
        assert!(health.contains("account locked"), "{health}");
        twilio.take_requests();
        sent
    };
    let probe = async || {
        let customer = unique_id();
        fixture.add_customer(&customer, twilio, &json!({})).await;
        let message = fixture.send(&customer, "receipt").await;
        vonage.take_requests();
        twilio.take_requests().pop().map(|_| message)
    };
    let sent = outage().await;
    let merged = eventually("a probe", probe).await;
    fixture.add_customer("primary", twilio, &json!({})).await;
    fixture.operator.run(&format!("customer merge {} primary --reason same", merged.customer_id)).await;
    let has_moved = async || fixture.operator.try_run(&format!("message show primary {}", merged.id)).await.ok();
    eventually("the merge", has_moved).await;
    lose(&merged, "account locked").await;
    let is_resent = async |customer: &str, probe: &pb::Message| {
        eventually("the resend", async || Some(fixture.newest(customer).await).filter(|it| it.resend_of == probe.id))
            .await
    };
    is_resent("primary", &merged).await;

    let late = eventually("another probe", probe).await;
    fixture.operator.run("cluster kill-switch --journey receipt --off").await;
    lose(&late, "account locked").await;
    is_resent(&late.customer_id, &late).await;
    lose(&sent[0][0], "account locked").await;
    assert_eq!(fixture.newest("c0").await.resend_of, "", "a repeated report about a message that was no probe");

    // Messages count again from the next bucket of ten seconds.
    tokio::time::sleep(Duration::from_secs(10)).await;
    outage().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_channel_pauses_when_too_much_bounces() {
    let accounts = [FakeAccount::start("resend").await];
    let [resend] = &accounts;
    let fixture = ProviderFixture::start(1, &accounts, "").await;
    // Twenty of two hundred are not too many.
    resend.script(vec![parse_response(&resend.sample["bad_address"]); 20]);
    let events = (0..200).map(|number| format!("c{number}")).flat_map(|customer| {
        [
            identify(&customer, "traits", &json!({"email": format!("{customer}@example.org")})),
            track(&customer, "go", "resend", &json!({})),
        ]
    });
    fixture.ingest(events.collect()).await;
    let mut received = Vec::new();
    let last = eventually("all are written to", async || {
        received.extend(resend.take_requests());
        received.get(199).cloned()
    });
    let last = last.await;
    let customer = body(&last)["to"][0].as_str().unwrap().replace("@example.org", "");
    fixture.wait_for_outcome(&customer).await;
    fixture.wait_for_metric(r#"baton_channel_paused{channel="resend"} 0"#).await;

    ProviderWebhook::report(resend, "bounced", &last).unwrap().deliver(&fixture).await;
    fixture.wait_for_metric(r#"baton_channel_paused{channel="resend"} 1"#).await;
    assert!(fixture.operator.run("cluster kill-switch").await.contains("21 of 200 messages bounced, more than 10 %"));
    let health = fixture.operator.try_run("cluster health").await.unwrap_err();
    assert!(health.contains("channel resend is paused by reputation until it is resumed"), "{health}");
    fixture.add_customer("late", resend, &json!({})).await;
    assert_eq!(fixture.send("late", "resend").await.state, "deferred");
    fixture.operator.run("cluster kill-switch --channel resend --off").await;
    eventually("sending resumes", async || (fixture.newest("late").await.state == "accepted").then_some(())).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn each_part_of_an_sms_is_costed_and_taken_from_the_budget() {
    let accounts = [FakeAccount::start("twilio").await];
    let fixture = ProviderFixture::start(1, &accounts, "").await;
    let documents = format!(
        "{{kind: Channel, id: twilio, type: sms, providers: [twilio], cost: 1}}\n---\n\
         {{kind: Template, id: long, text: {}}}\n---\n\
         {{kind: Journey, id: long, category: service, entry: {{event: long}}, budget: {{amount: 5}}, \
         steps: [{{id: tell, message: {{channel: twilio, template: long}}}}]}}",
        "a".repeat(400)
    );
    fixture.operator.apply(&documents).await;
    for customer in ["ada", "ben"] {
        fixture.add_customer(customer, &accounts[0], &json!({})).await;
    }
    fixture.send("ada", "long").await;
    fixture.trigger("ben", "long").await;
    let cost = async || {
        let insights: serde_json::Value = fixture.operator.run("insights -o json").await.parse().unwrap();
        insights["journeys"][0]["sending_cost"].as_u64().filter(|_| insights["budgets"][0]["waiting"] == 1)
    };
    assert_eq!(eventually("the second text waits", cost).await, 3);
}

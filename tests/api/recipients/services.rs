//! An accepted event has its effect, or its sender gets a warning.

use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::event_result::Result as Outcome;
use baton_wire::pb::v1::event_service_client::EventServiceClient;
use jiff::SignedDuration;
use serde_json::{Value, json};
use tests::waiting::now;

use super::fixture::{RecipientFixture, consent, event, traits};

const WAITING: &str = "---
{kind: Journey, id: task, category: service, entry: {event: Assigned, key: event.properties.id},
 exit: [{event: Done, match: key}], steps: [{id: wait, wait_for: {event: Reviewed, match: key}}]}";

fn many(customer: &str, name: &str, count: u32, text_bytes: usize) -> Vec<pb::Event> {
    (0..count)
        .map(|id| event(customer, name, &json!({"id": id, "mark": customer, "text": "x".repeat(text_bytes)})))
        .collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn refusals_and_reused_ids_get_warnings_that_statistics_and_explanations_confirm() {
    let shop = RecipientFixture::start(WAITING).await;
    assert_eq!(shop.ingest([event("ada", "Assigned", &json!({}))]).await, ["not_started"]);
    let old = |historical| {
        let timestamp = (now() - SignedDuration::from_hours(72)).to_string();
        pb::Event { timestamp, historical, ..event("ada", "Assigned", &json!({"id": 1})) }
    };
    assert_eq!(shop.ingest([old(true), old(false)]).await, ["not_started"]);
    assert!(shop.operator.run("customer explain ada --journey task").await.contains("is older than"));
    let refused = shop.call("Journey/Stats", &json!({"journey": "task"})).await["rows"][0]["refused"].to_string();
    assert!(refused.contains("missing_key") && refused.contains("too_old"), "{refused}");

    let misspelt = [event("ada", "Assigned", &json!({"id": 2})), event("ada", "Done", &json!({"task_id": 2}))];
    assert_eq!(shop.ingest(misspelt).await, ["not_ended"]);
    assert_eq!(shop.ingest([event("ada", "Reviewed", &json!({"task_id": 2}))]).await, ["not_ended"]);
    assert_eq!(shop.ingest([event("ada", "receipt-email", &json!({}))]).await, ["not_sent"], "she has no address");

    let order = event("ada", "Ordered", &json!({"total": 5}));
    assert!(shop.ingest([order.clone(), order.clone()]).await.is_empty());
    let with_its_id = |other| pb::Event { message_id: order.message_id.clone(), ..other };
    assert_eq!(shop.ingest([with_its_id(event("ada", "Ordered", &json!({"total": 6})))]).await, ["id_reused"]);
    let answers = shop.client.ingest(vec![with_its_id(event("ada", "Refunded", &json!({"total": 5})))]).await;
    assert!(format!("{answers:?}").contains("Rejected") && format!("{answers:?}").contains("id_reused"), "{answers:?}");
    let id = shop.code("ada", "code", "ada@example.org").await;
    let again = json!({"customer_id": "ada", "template": "note", "idempotency_key": "code"});
    assert_eq!(shop.call("Message/Send", &again).await["warnings"][0]["field"], "idempotency_key");
    assert_eq!(shop.received("ada", "code").await.len(), 1);
    assert_eq!(shop.call("Message/Get", &json!({"customer_id": "ada", "message_id": id})).await["state"], "accepted");

    let huge = json!({"kind": "x".repeat(100_000), "id": "a"}).to_string();
    for method in ["Get", "List"] {
        let request = if method == "List" { huge.replace(r#""id":"a","#, "") } else { huge.clone() };
        let reply = shop.operator.post(&format!("/baton.v1.DefinitionService/{method}"), &request).await;
        assert!(
            reply.status == 404 && reply.body.len() < 4_096,
            "{method}: {}, {} bytes",
            reply.status,
            reply.body.len()
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn every_receipt_is_sent_and_nothing_blocks_a_login_code() {
    let shop = RecipientFixture::start(WAITING).await;
    shop.join("ada").await;
    shop.join("ben").await;
    shop.operator.run("cluster kill-switch --everything --reason waiting").await;
    let notice = "{kind: Journey, id: notice, category: service, entry: {event: Closed},
        steps: [{id: send, message: {channel: email, template: note}}]}";
    shop.operator.apply(notice).await;
    shop.join("dan").await;
    assert_eq!(shop.ingest(many("dan", "Closed", 2, 0)).await, [""; 0], "the first notice is pending");
    for (customer, name, count) in
        [("ada", "Assigned", 102), ("ada", "receipt-email", 51), ("ben", "receipt-email", 160)]
    {
        assert_eq!(shop.ingest(many(customer, name, count, 0)).await, [""; 0]);
    }
    let health = shop.operator.run("cluster health").await;
    assert!(health.contains("journey receipt-email has 10 enrolments waiting for a place"), "{health}");
    assert_eq!(shop.ingest(many("cleo", "Assigned", 30, 30_000)).await, [""; 0]);
    for customer in ["ada", "ben", "cleo", "dan"] {
        shop.code(customer, &format!("code-{customer}"), &format!("{customer}@example.org")).await;
    }
    shop.operator.run("cluster kill-switch --everything --off").await;
    for (customer, receipts) in [("ada", 51), ("ben", 160), ("cleo", 0), ("dan", 2)] {
        assert_eq!(shop.received(customer, customer).await.len(), receipts);
        assert_eq!(shop.received_so_far(&format!("code-{customer}")).len(), 1);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_opt_out_passes_the_events_that_a_full_queue_refuses() {
    let shop = RecipientFixture::start(WAITING).await;
    shop.join("ada").await;
    shop.ingest(many("ada", "Assigned", 25, 30_000)).await;
    let sale = |id| event("ada", "Assigned", &json!({"id": id, "text": "x".repeat(30_000)}));
    let events = (100..115).map(sale).chain([event("ada", "Seen", &json!({})), consent("ada", "denied")]).collect();
    let request = pb::IngestRequest { events, ..Default::default() };
    let response = EventServiceClient::new(shop.operator.channel().await).ingest(request).await.unwrap().into_inner();
    let results: Vec<_> = response.results.into_iter().filter_map(|result| result.result).collect();
    assert!(matches!(results[..], [.., Outcome::Retry(_), Outcome::Retry(_), Outcome::Accepted(_)]), "{results:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_message_keeps_the_time_zone_and_language_that_it_was_sent_in() {
    let shop = RecipientFixture::start("").await;
    let template = |date: &str, money: &str| {
        let text = format!("at {{{{ context.start | {date}: '%A %H:%M' }}}} {{{{ 1234.5 | {money}: 'EUR' }}}}");
        let german = json!({"subject": "Termin", "text": text});
        json!({"kind": "Template", "id": "note", "subject": "Visit", "text": text, "languages": {"de": german}})
            .to_string()
    };
    let files = json!({"detailed": true, "files": [{"name": "note.json", "text": template("date", "money")}]});
    let warnings = shop.call("Definition/Validate", &files).await["warnings"].to_string();
    assert!(warnings.contains("`local_date`") && warnings.contains("`local_money`"), "{warnings}");

    shop.operator.apply(&template("local_date", "local_money")).await;
    shop.join("ada").await;
    let context_json = json!({"timezone": "Europe/Berlin", "locale": "de-DE"}).to_string();
    shop.ingest([pb::Event {
        context_json,
        ..event("ada", "receipt-email", &json!({"start": "2026-03-10T08:00:00Z"}))
    }])
    .await;
    let sent = shop.received("ada", "at").await.remove(0);
    assert_eq!(sent.text, "at Dienstag 09:00 1.234,50 €");
    shop.ingest([traits("ada", &json!({"timezone": "Asia/Tokyo", "language": "ja"}))]).await;
    let shown = shop.call("Message/GetContent", &json!({"customer_id": "ada", "message_id": sent.id})).await;
    assert_eq!(shown["text"], Value::from(sent.text));
    let preview = shop.operator.run("template preview note --customer ada --journey receipt-email").await;
    assert!(preview.contains("at Tuesday 17:00 €1,234.50"), "{preview}");

    shop.join("ben").await;
    let visit = event("ben", "receipt-email", &json!({"start": "2026-03-10T08:00:00Z"}));
    shop.ingest([traits("ben", &json!({"timezone": "+0530"})), visit]).await;
    let sent = shop.received("ben", "at Tuesday").await.remove(0);
    let shown = shop.call("Message/GetContent", &json!({"customer_id": "ben", "message_id": sent.id})).await;
    assert_eq!(shown["text"], "at Tuesday 13:30 €1,234.50");
}

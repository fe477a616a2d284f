//! Neither a campaign nor attachments keep a login code from its recipient.

use serde_json::json;
use tests::fake_http::{FakeHttpServer, FakeResponse};
use tests::waiting::eventually;

use super::fixture::{RecipientFixture, consent, event, recipients, traits};

#[tokio::test(flavor = "multi_thread")]
async fn a_campaigns_complaints_pause_only_marketing() {
    let shop = RecipientFixture::start("").await;
    let events = (0..200).map(|number| number.to_string()).flat_map(|id| {
        [
            traits(&id, &json!({"email": format!("{id}@example.org")})),
            consent(&id, "granted"),
            event(&id, "offer-email", &json!({"mark": "sale"})),
        ]
    });
    shop.ingest(events.collect::<Vec<_>>()).await;
    let offers =
        eventually("the campaign", async || Some(shop.received_so_far("sale")).filter(|all| all.len() == 200)).await;
    for offer in &offers[..5] {
        let customer = offer.to.trim_end_matches("@example.org");
        shop.received(customer, "sale").await;
        shop.operator.run(&format!("message report {customer} {} complained", offer.id)).await;
    }
    eventually("the pause", async || {
        shop.operator.run("cluster kill-switch").await.contains("reputation").then_some(())
    })
    .await;

    shop.join("bob").await;
    shop.ingest([event("bob", "offer-email", &json!({"mark": "late"}))]).await;
    shop.code("ada", "code", "ada@example.org").await;
    assert_eq!(recipients(&shop.received("ada", "code").await), ["ada@example.org"]);
    assert!(shop.received_so_far("late").is_empty());
}

async fn with_files(files: &FakeHttpServer) -> RecipientFixture {
    let origin = files.origin();
    let settings = format!("delivery.providers.files = {{type = 'call', hosts = ['{origin}'], timeout_seconds = 60}}");
    let documents = "---
{kind: Template, id: invoice, subject: Invoice, text: '{{ context.mark }} due',
  attachments: [{url: 'ORIGIN/{{ customer.id }}', name: invoice.pdf, provider: files}]}
---
{kind: Journey, id: invoice, category: transactional, entry: {event: Invoiced}, steps: [{id: send, message: {channel: email, template: invoice}}]}";
    RecipientFixture::with_settings(&settings, &documents.replace("ORIGIN", &origin)).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_sign_in_page_is_not_attached_as_a_pdf() {
    let files = FakeHttpServer::start(|_| FakeResponse {
        status: 200,
        body: "\n<!DOCTYPE html><form>".to_owned(),
        ..FakeResponse::default()
    })
    .await;
    let shop = with_files(&files).await;
    shop.join("ada").await;
    assert!(shop.trigger("ada", "Invoiced").await.is_empty());
    assert!(shop.operator.run("message list --customer ada -o json").await.contains("an HTML page"));
}

//! Marketing always offers a way out, and only to its recipient.

use serde_json::json;
use tests::waiting::eventually;

use super::fixture::{RecipientFixture, event};

fn documents(template: &str, category: &str, message: &str) -> String {
    format!(
        "---
{{kind: Template, id: sale, subject: Sale, text: '{{{{ context.mark }}}} Half price'{template}}}
---
{{kind: Journey, id: sale, category: {category}, topic: offers, purpose: ads, entry: {{event: Sale}},
  steps: [{{id: send, message: {{channel: email, template: sale{message}}}}}]}}"
    )
}

async fn refusal(shop: &RecipientFixture, documents: &str) -> String {
    let request = json!({"files": [{"name": "sale.yaml", "text": documents}]}).to_string();
    let reply = shop.operator.post("/baton.v1.DefinitionService/Apply", &request).await;
    assert_eq!(reply.status, 400, "{}", reply.body);
    reply.body
}

#[tokio::test(flavor = "multi_thread")]
async fn a_marketing_email_without_a_link_gets_one_that_works() {
    let shop = RecipientFixture::start(&documents("", "marketing", "")).await;
    shop.join("ada").await;
    assert_eq!(shop.trigger("ada", "offer-email").await[0].text.matches("/unsubscribe/").count(), 1);
    let sale = shop.trigger("ada", "Sale").await.remove(0);
    assert!(sale.text.contains("Half price\n\nUnsubscribe or change your preferences: https://"), "{sale:?}");
    shop.follow(&sale, Some("List-Unsubscribe=One-Click")).await;
    assert!(shop.trigger("ada", "Sale").await.is_empty());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_publish_refuses_marketing_to_others_and_copies_of_the_link() {
    let shop = RecipientFixture::start("").await;
    for (documents, expected) in [
        (documents("", "marketing", ", to: context.friend"), "has not consented"),
        (
            documents(", cc: '{{ context.friend }}'", "marketing", ", to: {value: boss@example.org}"),
            "has not consented",
        ),
        (documents(", cc: boss@example.org", "marketing", ""), "its reader can unsubscribe them"),
        (
            documents(", bcc: books@example.org", "transactional", "").replace(" purpose: ads,", ""),
            "its reader can unsubscribe them",
        ),
    ] {
        let refusal = refusal(&shop, &documents).await;
        assert!(refusal.contains(expected), "{refusal}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn marketing_email_waits_while_the_node_has_no_public_url() {
    let mut shop = RecipientFixture::start("").await;
    shop.join("ada").await;
    let file = shop.cluster.directory().join("node-1.toml");
    let with_url = std::fs::read_to_string(&file).unwrap();
    std::fs::write(&file, with_url.replace("url = \"https://shop.example\"", "")).unwrap();
    shop.crash().await;
    assert!(refusal(&shop, &documents("", "marketing", "")).await.contains("`public.url`"));
    let health = shop.operator.try_run("cluster health").await.unwrap_err();
    assert!(health.contains("`offer-email/send` wait") && health.contains("`public.url`"), "{health}");

    assert_eq!(shop.trigger("ada", "receipt-email").await.len(), 1);
    shop.ingest([event("ada", "offer-email", &json!({"mark": "held"}))]).await;
    let is_held = async || {
        let listed = shop.call("Message/List", &json!({"customer_id": "ada"})).await.to_string();
        listed.contains("needs an unsubscribe link").then_some(())
    };
    eventually("the message says why it waits", is_held).await;
    assert!(shop.received_so_far("held").is_empty());
    std::fs::write(&file, with_url).unwrap();
    shop.crash().await;
    assert_eq!(shop.received("ada", "held").await.len(), 1);
}

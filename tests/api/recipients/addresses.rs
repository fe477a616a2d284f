//! A stated address does not replace a known one by accident, and an address finds its customer.

use baton_wire::pb::v1 as pb;
use jiff::SignedDuration;
use serde_json::json;
use tests::waiting::now;

use super::fixture::{RecipientFixture, event, recipients, traits, with_traits};

#[tokio::test(flavor = "multi_thread")]
async fn the_address_of_a_send_enters_only_a_profile_that_has_none() {
    let shop = RecipientFixture::start("").await;
    for (mark, email) in [("first", "ada@example.org"), ("second", "typo@example.org")] {
        shop.code("ada", mark, email).await;
        assert_eq!(recipients(&shop.received("ada", mark).await), [email]);
        assert_eq!(recipients(&shop.trigger("ada", "receipt-email").await), ["ada@example.org"]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_undated_repetition_does_not_outdate_a_change_that_is_on_its_way() {
    let shop = RecipientFixture::start("").await;
    let change = |email: &str, hours_ago| pb::Event {
        timestamp: (now() - SignedDuration::from_hours(hours_ago)).to_string(),
        ..traits("ada", &json!({"email": email}))
    };
    let repetition = with_traits(event("ada", "Viewed", &json!({})), &json!({"email": "old@example.org"}));
    shop.ingest([change("old@example.org", 3), repetition, change("new@example.org", 2)]).await;
    assert_eq!(recipients(&shop.trigger("ada", "receipt-email").await), ["new@example.org"]);

    // A dated repetition does say that the address was still right.
    shop.ingest([change("new@example.org", 0), change("older@example.org", 1)]).await;
    assert_eq!(recipients(&shop.trigger("ada", "receipt-email").await), ["new@example.org"]);

    // So does an agent.
    let of_ben = |event| pb::Event { customer_id: "ben".to_owned(), ..event };
    shop.ingest([of_ben(change("ben@example.org", 2))]).await;
    shop.operator.run("customer correct ben ben@example.org --reason asked").await;
    shop.ingest([of_ben(change("wrong@example.org", 1))]).await;
    assert_eq!(recipients(&shop.trigger("ben", "receipt-email").await), ["ben@example.org"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_national_number_is_sent_only_with_its_country() {
    let shop = RecipientFixture::start("").await;
    shop.ingest([traits("ada", &json!({"phone": "0151 12345678"}))]).await;
    assert!(shop.trigger("ada", "receipt-sms").await.is_empty());
    let message = shop.call("Message/List", &json!({"customer_id": "ada"})).await["messages"][0].take();
    assert!(message["state"] == "failed" && message["detail"].to_string().contains("country code"), "{message}");
    let health = shop.operator.try_run("cluster health").await.unwrap_or_else(|output| output);
    assert!(health.contains("phone numbers without a known country: 1"), "{health}");
    shop.ingest([traits("ada", &json!({"country": "DE"}))]).await;
    assert_eq!(recipients(&shop.trigger("ada", "receipt-sms").await), ["+4915112345678"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_address_exports_and_erases_only_its_sole_present_holder() {
    let shop = RecipientFixture::start("").await;
    let has = |id, email| traits(id, &json!({"email": email}));
    shop.ingest([has("ada", "old@example.org"), has("ada", "new@example.org"), has("ben", "old@example.org")]).await;
    assert_eq!(shop.operator.run("customer find old@example.org").await.trim(), "ben\nada (former address)");
    let refusal = async || shop.operator.try_run("customer erase --address old@example.org --reason asked").await;
    assert!(refusal().await.unwrap_err().contains("nothing was done"));
    shop.erase("ben").await;
    assert!(refusal().await.unwrap_err().contains("ada (former address)"));

    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("ada.json");
    shop.operator.run(&format!("customer export --address new@example.org {}", file.display())).await;
    assert!(std::fs::read_to_string(file).unwrap().contains("old@example.org"));
    assert!(
        shop.operator.run("customer erase --address new@example.org --reason asked").await.starts_with("erased ada")
    );
    assert_eq!(shop.customer("ada").await, None);
}

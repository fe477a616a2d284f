//! An opt-out under one id applies to the address, by the routes that the model-based test lacks.

use baton_wire::pb::v1 as pb;
use serde_json::json;
use tests::caller::TestCaller;
use tests::curl::public_address;
use tests::waiting::eventually;

use super::fixture::{RecipientFixture, consent, event, subscription, traits};

const ADDRESS: &str = "home@example.org";

impl RecipientFixture {
    /// Customers who have consented, and have stated [`ADDRESS`] without proving it.
    async fn join_household(&self, ids: &[&str]) {
        for id in ids {
            self.ingest([traits(id, &json!({"email": ADDRESS})), consent(id, "granted")]).await;
        }
    }

    async fn gets_offers(&self, id: &str) -> bool {
        !self.trigger(id, "offer-email").await.is_empty()
    }

    async fn until_offers(&self, id: &str, expected: bool) {
        eventually("the list changes", async || (self.gets_offers(id).await == expected).then_some(())).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_warning_about_a_kept_opt_out_says_whether_the_opt_in_lacks_proof_or_is_too_old() {
    let shop = RecipientFixture::start("").await;
    shop.join_household(&["ada", "ben"]).await;
    shop.ingest([subscription("ada", "offers", "unsubscribed")]).await;
    for (timestamp, expected) in
        [("2020-01-01T00:00:00Z", "not known to be a newer act"), ("", "`email_verified: true`")]
    {
        let mut opt_in = subscription("ben", "offers", "subscribed");
        opt_in.timestamp = timestamp.to_owned();
        let (_, warnings) = shop.client.ingest_with_warnings(vec![opt_in]).await.remove(0);
        assert!(matches!(&warnings[..], [only] if only.message.contains(expected)), "{warnings:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn only_its_author_or_a_proven_holder_reverses_an_opt_out() {
    let shop = RecipientFixture::start("").await;
    shop.join_household(&["ada", "ben"]).await;
    let offer = shop.trigger("ada", "offer-email").await.remove(0);
    shop.follow(&offer, Some("List-Unsubscribe=One-Click")).await;
    assert_eq!(shop.ingest([subscription("ben", "offers", "subscribed")]).await, ["opt_out_kept"]);
    assert!(!shop.gets_offers("ben").await);
    shop.ingest([subscription("ada", "offers", "subscribed")]).await;
    assert!(shop.gets_offers("ada").await && shop.gets_offers("ben").await);

    // An opt-out of their own gives a stranger no right to the other's.
    shop.ingest([consent("ada", "denied"), consent("ben", "denied")]).await;
    assert!(shop.operator.run(&format!("suppression list {ADDRESS}")).await.contains("purpose:ads"));
    assert_eq!(shop.ingest([consent("ben", "granted")]).await, ["opt_out_kept"]);
    assert!(!shop.gets_offers("ben").await);
    shop.ingest([traits("ben", &json!({"email": ADDRESS, "email_verified": true})), consent("ben", "granted")]).await;
    assert!(shop.gets_offers("ben").await && !shop.gets_offers("ada").await);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_account_withdraws_the_consent_of_its_subscriber_but_not_that_of_another_account() {
    let shop = RecipientFixture::start("").await;
    let refuse = async |id, email| shop.ingest([traits(id, &json!({"email": email})), consent(id, "denied")]).await;
    shop.join("ben").await;
    refuse("cleo", "ben@example.org").await;
    shop.import_subscriber(ADDRESS, "").await;
    assert!(shop.gets_offers(ADDRESS).await);

    refuse("ada", ADDRESS).await;
    shop.until_offers(ADDRESS, false).await;
    assert!(shop.gets_offers("ben").await);
    shop.ingest([consent("ada", "granted")]).await;
    assert!(shop.gets_offers(ADDRESS).await);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_customer_reverses_the_opt_out_of_their_alias() {
    let shop = RecipientFixture::start("").await;
    shop.join_household(&["anonymous:v7", "ada"]).await;
    shop.ingest([subscription("anonymous:v7", "offers", "unsubscribed")]).await;
    assert!(!shop.gets_offers("ada").await);
    let sign_in = pb::Event { anonymous_id: "v7".to_owned(), ..traits("ada", &json!({})) };
    shop.ingest([sign_in, subscription("ada", "offers", "subscribed")]).await;
    shop.until_merged("anonymous:v7", "ada").await;
    shop.until_offers("ada", true).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_wording_of_a_report_does_not_keep_it_off_the_list() {
    let shop = RecipientFixture::start("").await;
    shop.join_household(&["ada", "ben"]).await;
    let offer = shop.trigger("ada", "offer-email").await.remove(0);
    let report = json!({"customer_id": "ada", "message_id": offer.id, "outcome": "MESSAGE_OUTCOME_UNSUBSCRIBED",
        "detail": "preference page, for one type of channel"});
    shop.call("Message/ReportOutcome", &report).await;
    assert!(!shop.gets_offers("ada").await && !shop.gets_offers("ben").await);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_step_opts_the_address_out_and_back_in() {
    let pause = "---
{kind: Journey, id: pause, category: service, entry: {event: Pause}, steps: [
  {id: leave, subscription: {remove: offers}}, {id: wait, wait_for: {event: Resume}},
  {id: return, subscription: {add: offers}}]}";
    let shop = RecipientFixture::start(pause).await;
    shop.join_household(&["ada", "ben"]).await;
    for (name, expected) in [("Pause", false), ("Resume", true)] {
        shop.ingest([event("ada", name, &json!({}))]).await;
        assert_eq!(shop.gets_offers("ada").await, expected);
        shop.until_offers("ben", expected).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_opt_out_reaches_the_address_that_the_same_request_removes() {
    let shop = RecipientFixture::start("").await;
    shop.join_household(&["ada", "ben"]).await;
    shop.ingest([subscription("ada", "*", "unsubscribed"), traits("ada", &json!({"email": null}))]).await;
    assert!(!shop.gets_offers("ben").await);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_id_that_is_an_address_opts_that_address_out_and_an_erasure_conceals_it() {
    let shop = RecipientFixture::start("").await;
    assert_eq!(shop.ingest([consent(ADDRESS, "denied")]).await, [""; 0]);
    assert!(shop.operator.run("suppression list").await.contains(ADDRESS));
    shop.erase(ADDRESS).await;
    assert!(!shop.operator.run("suppression list").await.contains(ADDRESS));
    shop.join("ben").await;
    shop.erase("ben").await;
    shop.ingest([consent("ben@example.org", "denied")]).await;
    assert!(!shop.operator.run("suppression list").await.contains("ben@example.org"));
    shop.join_household(&["ada"]).await;
    assert!(!shop.gets_offers("ada").await);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_source_lists_the_opt_out_of_an_address_that_no_customer_has() {
    let source = r#"---
{kind: Source, id: desk, webhook: {}, events: [{event: Subscription Changed, customer: {trait: email, is: body.email},
  properties: {topic: "'offers'", status: "'unsubscribed'"}}]}"#;
    let shop = RecipientFixture::start(source).await;
    let desk = TestCaller::new(shop.cluster.node(1).socket()).with_key("create desk --role ingest").await;
    let url = format!("http://{}/in/desk", public_address(shop.cluster.node(1).log()));
    let reply = desk.curl(&url, &["--json", &json!({"email": ADDRESS}).to_string()]).await;
    assert_eq!(reply.status, 200, "{}", reply.body);
    assert_eq!(shop.customer(ADDRESS).await, None);
    shop.join_household(&["ada"]).await;
    assert!(!shop.gets_offers("ada").await);
}

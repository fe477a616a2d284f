//! A guest on a shared browser can neither receive nor redirect the messages of the customer who signed in there.

use serde_json::json;

use super::fixture::{RecipientFixture, consent, event, recipients, subscription, traits, with_traits};

const FORMS: &str = "---
{kind: Journey, id: address, category: service, entry: {event: Form Sent}, steps: [{id: set, update_profile: {set: {email: context.email}}}]}
---
{kind: Journey, id: relay, category: service, entry: {event: Relayed}, steps: [{id: emit, emit: {event: Form Sent, properties: {email: customer.traits.copy}}}]}
---
{kind: Journey, id: subscribe, category: service, entry: {event: Form Sent}, steps: [{id: add, subscription: {add: offers}}]}
---
{kind: Template, id: invoice, subject: Invoice, text: '{{ context.mark }} {{ vars.name }}', cc: '{{ customer.copy }}', vars: {name: {default: nameless}}}
---
{kind: Journey, id: invoice, category: transactional, entry: {event: Invoiced},
  steps: [{id: send, message: {channel: email, template: invoice, vars: {name: customer.traits.name}}}]}
";

async fn shared_browser() -> RecipientFixture {
    let shop = RecipientFixture::start(FORMS).await;
    shop.join("owner").await;
    shop.ingest([traits("owner", &json!({"name": "Ada", "phone": "+14155550101"}))]).await;
    shop.sign_in("owner", "v7").await;
    shop
}

#[tokio::test(flavor = "multi_thread")]
async fn a_guest_gets_their_own_receipt_and_nothing_of_the_customer() {
    let shop = shared_browser().await;
    for name in ["receipt-email", "Invoiced", "receipt-sms", "offer-email"] {
        let order = with_traits(
            event("anonymous:v7", name, &json!({"mark": "guest"})),
            &json!({"email": "guest@example.org", "copy": ""}),
        );
        let warnings: &[&str] = if name == "receipt-sms" { &["not_sent", "guest"] } else { &["guest"] };
        assert_eq!(shop.ingest([order]).await, warnings);
        shop.received("owner", "guest").await;
    }
    let received = shop.received_so_far("guest");
    assert_eq!(recipients(&received), ["guest@example.org"; 2]);
    assert_eq!([received[0].text.trim(), received[1].text.trim()], ["guest anonymous:v7", "guest nameless"]);
    assert_eq!(recipients(&shop.trigger("anonymous:v7", "receipt-email").await), ["owner@example.org"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn steps_and_traits_have_only_the_trust_of_their_event() {
    let shop = shared_browser().await;
    shop.ingest([subscription("owner", "offers", "unsubscribed")]).await;
    shop.ingest([
        event("anonymous:v7", "Form Sent", &json!({"email": "guest@example.org"})),
        traits("anonymous:v7", &json!({"copy": "guest@example.org"})),
    ])
    .await;
    assert!(shop.trigger("owner", "offer-email").await.is_empty());
    shop.trigger("owner", "Relayed").await;
    let invoice = shop.trigger("owner", "Invoiced").await.remove(0);
    assert_eq!((invoice.to.as_str(), invoice.cc), ("owner@example.org", json!(null)));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_sign_in_takes_neither_a_strangers_receipt_nor_their_consent() {
    let shop = RecipientFixture::start("").await;
    shop.respond_with(503);
    shop.ingest([
        traits("owner", &json!({"email": "owner@example.org", "name": "Ada"})),
        traits("anonymous:v7", &json!({"email": "guest@example.org", "phone": "+14155550101"})),
        consent("anonymous:v7", "granted"),
        event("anonymous:v7", "receipt-email", &json!({"mark": "guest"})),
    ])
    .await;
    shop.sign_in("owner", "v7").await;
    shop.respond_with(200);
    let receipt = shop.received("owner", "guest").await.remove(0);
    assert_eq!([receipt.to.as_str(), receipt.text.trim()], ["guest@example.org", "guest anonymous:v7"]);
    assert!(shop.trigger("owner", "offer-email").await.is_empty());
    assert!(shop.trigger("owner", "receipt-sms").await.is_empty());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_visitor_does_not_lift_the_unsubscribe_of_an_address() {
    let shop = RecipientFixture::start("").await;
    shop.operator.run("suppression add ada@example.org --cause unsubscribe --reason asked").await;
    let form = [
        traits("anonymous:v7", &json!({"email": "ada@example.org"})),
        consent("anonymous:v7", "granted"),
        subscription("anonymous:v7", "offers", "subscribed"),
    ];
    assert_eq!(shop.ingest(form).await, ["opt_out_kept"]);
    assert!(shop.trigger("anonymous:v7", "offer-email").await.is_empty());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_guest_who_identifies_first_neither_reads_the_customers_rules_nor_ends_their_journeys() {
    let shop = shared_browser().await;
    let journey = "{kind: Journey, id: parcel, category: transactional, entry: {event: Packed}, \
        exit: [{event: Cancelled}], steps: [
  {id: who, branch: {cases: [{when: \"customer.traits.name == 'Ada'\", then: wait}], else: send}},
  {id: wait, wait_for: {event: Shipped}}, {id: send, message: {channel: email, template: note}}]}";
    shop.operator.apply(journey).await;
    shop.ingest([event("owner", "Packed", &json!({"mark": "own"}))]).await;
    shop.ingest([traits("anonymous:v7", &json!({"email": "guest@example.org"}))]).await;
    assert_eq!(recipients(&shop.trigger("anonymous:v7", "Packed").await), ["guest@example.org"]);
    shop.trigger("anonymous:v7", "Cancelled").await;
    shop.trigger("owner", "Shipped").await;
    assert_eq!(recipients(&shop.received_so_far("own")), ["owner@example.org"]);

    let is_back = traits("anonymous:v7", &json!({"email": "owner@example.org", "chat_id": "7"}));
    assert!(shop.ingest([is_back]).await.is_empty());
    assert_eq!(recipients(&shop.trigger("anonymous:v7", "receipt-email").await), ["owner@example.org"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_customer_with_only_a_phone_number_does_not_get_a_visitors_email_address() {
    let shop = RecipientFixture::start("").await;
    shop.ingest([
        traits("owner", &json!({"phone": "+14155550101"})),
        traits("anonymous:v7", &json!({"email": "guest@example.org"})),
    ])
    .await;
    shop.sign_in("owner", "v7").await;
    assert!(shop.trigger("owner", "receipt-email").await.is_empty());
}

//! An erased customer does not come back by accident, and their opt-outs keep applying without a readable address.

use baton_wire::pb::v1 as pb;
use serde_json::{Value, json};
use tests::caller::TestCaller;
use tests::curl::curl;

use super::{CustomerFixture, PUBLIC_URL, TUESDAY, columns, did, items, text, with_default_email, with_email};
use crate::harness::{apply, eventually};

/// The outcome of a message to an address on the suppression list.
const SUPPRESSED: &str = "failed suppression_list";

const SOURCE: &str =
    "{kind: Source, id: shop, webhook: {}, events: [{customer: item.user, event: Synced, properties: item}]}";

/// The address and the cause of each entry of the suppression list.
async fn entries(fixture: &CustomerFixture) -> Value {
    columns(&fixture.json("suppression list").await["suppressions"], &["address", "cause"])
}

#[tokio::test(flavor = "multi_thread")]
async fn events_of_an_erased_customer_are_rejected_and_nothing_of_them_is_kept() {
    let fixture = CustomerFixture::start().await;
    apply(&fixture.node, SOURCE).await;
    fixture.ingest([with_default_email("finn")]).await;
    fixture.erase("finn").await;
    fixture.assert_rejects("finn").await;

    let admin = TestCaller::new(format!("unix:{}", fixture.file("data/admin.sock")));
    let key = admin.run("key create shop --role ingest").await;
    let post = async |path: &str, body: Value| {
        let url = fixture.public(path);
        let body = body.to_string();
        curl(&[&url, "--oauth2-bearer", &key, "--json", &body], b"").await
    };
    // The second payload names no customer. It shows that other payloads do keep an excerpt.
    for payload in [json!({"user": "finn", "note": "allergic"}), json!({"note": "anonymous"})] {
        let answered = async || Some(post("/in/shop", payload.clone()).await).filter(|reply| reply.status == 200);
        assert_eq!(eventually("the webhook is answered", answered).await.json()["events"], 0);
    }
    let source = fixture.json("source show shop").await;
    let is_erased = |leftover: &&Value| text(&leftover["reason"]).contains("the customer was erased");
    assert_eq!(items(&source["leftovers"]).iter().filter(is_erased).count(), 1, "{source}");
    let source = source.to_string();
    assert!(source.contains("anonymous") && !source.contains("allergic") && !source.contains("finn"), "{source}");

    // Operators are warned of rejected calls from analytics libraries, usually with the customer id.
    post("/v1/track", json!({"userId": "finn", "event": "Synced"})).await;
    let status = fixture.run("cluster status -o json").await;
    assert!(status.contains("the customer was erased") && !status.contains("finn"), "{status}");
    assert!(!fixture.exists("finn").await);
}

#[tokio::test(flavor = "multi_thread")]
async fn suppress_stops_messages_to_the_current_address_under_any_id() {
    let fixture = CustomerFixture::start().await;
    fixture.ingest([with_email("finn", "former@example.org"), with_default_email("gwen")]).await;
    fixture.ingest([with_default_email("finn")]).await;
    fixture.erase("finn --suppress").await;
    fixture.erase("gwen").await;
    assert_eq!(entries(&fixture).await, json!([[null, "manual"]]));

    assert_eq!(fixture.first_outcome("new-1", "Finn@Example.org", "Joined").await, SUPPRESSED);
    assert_eq!(fixture.first_outcome("new-2", "former@example.org", "Joined").await, "accepted");
    assert_eq!(fixture.first_outcome("new-3", "gwen@example.org", "Joined").await, "accepted");
    assert_eq!(fixture.sent(), ["new-2: Hello", "new-3: Hello"]);

    let allowed = fixture.run("customer allow finn").await;
    assert!(allowed.contains("`baton suppression lift`"), "{allowed}");
    assert_eq!(fixture.first_outcome("finn", "finn@example.org", "Joined").await, SUPPRESSED);
    fixture.run("suppression lift finn@example.org --reason asked").await;
    assert_eq!(fixture.first_outcome("new-4", "finn@example.org", "Joined").await, "accepted");
}

#[tokio::test(flavor = "multi_thread")]
async fn entries_of_the_suppression_list_keep_applying_but_are_no_longer_readable() {
    let fixture = CustomerFixture::start().await;
    fixture.ingest([with_email("finn", "finn.former@example.org")]).await;
    fixture.ingest([with_default_email("finn"), with_default_email("gwen")]).await;
    for (name, cause) in [("finn", "bounce"), ("finn.former", "complaint"), ("gwen", "manual")] {
        fixture.run(&format!("suppression add {name}@example.org --cause {cause} --reason about-{name}")).await;
    }
    fixture.erase("finn").await;

    let listed = fixture.run("suppression list").await;
    assert_eq!(listed.matches("(erased)").count(), 2, "{listed}");
    let file = fixture.file("suppressions.csv");
    let written = fixture.run(&format!("suppression export {file}")).await;
    assert!(written.starts_with("1 entry written") && written.contains("omitted 2 entries"), "{written}");
    for output in [listed, fixture.run("suppression list -o json").await, std::fs::read_to_string(file).unwrap()] {
        assert!(output.contains("gwen@example.org") && output.contains("about-gwen"), "{output}");
        assert!(!output.contains("finn"), "{output}");
    }
    assert_eq!(fixture.first_outcome("new-1", "finn@example.org", "Joined").await, SUPPRESSED);
    assert_eq!(fixture.first_outcome("new-2", "finn.former@example.org", "Joined").await, SUPPRESSED);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_entry_follows_the_returning_id_until_it_is_lifted() {
    let fixture = CustomerFixture::start().await;
    fixture.ingest([with_default_email("finn")]).await;
    fixture.run("suppression add finn@example.org --reason mistaken").await;
    fixture.erase("finn").await;
    fixture.run("customer allow finn").await;
    assert_eq!(fixture.first_outcome("finn", "new@example.org", "Asked").await, SUPPRESSED);
    assert_eq!(fixture.subscriptions("finn").await, json!([]), "the profile has no copy");

    fixture.run("suppression lift finn@example.org --reason mistaken").await;
    fixture.advance(TUESDAY).await;
    fixture.ingest([pb::Event { message_id: "again".to_owned(), ..did("finn", "Asked") }]).await;
    assert_eq!(fixture.outcome("finn").await, "accepted");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_old_unsubscribe_link_succeeds_and_leaves_no_readable_address() {
    let fixture = CustomerFixture::start().await;
    fixture.ingest([with_default_email("finn"), did("finn", "Asked")]).await;
    let offer = fixture.deliveries().remove(0);
    let link = fixture.public(text(&offer["message"]["unsubscribe_url"]).strip_prefix(PUBLIC_URL).unwrap());
    fixture.erase("finn").await;

    assert_eq!(curl(&[&link], b"").await.status, 200);
    for _ in 0..2 {
        let reply = curl(&[&link, "--data", "List-Unsubscribe=One-Click"], b"").await;
        assert_eq!((reply.status, reply.body.as_str()), (200, "Unsubscribed from Offers.\n"));
        assert_eq!(entries(&fixture).await, json!([[null, "unsubscribe"]]));
    }
    assert!(!fixture.exists("finn").await);
    assert_eq!(fixture.first_outcome("new", "finn@example.org", "Asked").await, "failed unsubscribed");
}

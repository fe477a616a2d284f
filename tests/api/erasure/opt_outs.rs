//! An erased customer does not come back by accident, and their opt-outs keep applying without a readable address.

use baton_wire::pb::v1 as pb;
use jiff::SignedDuration;
use serde_json::{Value, json};
use tests::caller::TestCaller;
use tests::curl::curl;

use super::{
    CustomerFixture, DOCUMENTS, MONDAY, PUBLIC_URL, columns, did, items, subscription, text, with_default_email,
    with_email,
};
use crate::harness::{apply, eventually, identify, track};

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
async fn a_repeated_erasure_can_suppress_the_address_that_the_id_is() {
    let fixture = CustomerFixture::start().await;
    fixture.erase("finn@example.org").await;
    fixture.erase("finn@example.org --suppress").await;
    assert_eq!(fixture.first_outcome("new", "finn@example.org", "Joined").await, SUPPRESSED);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_opt_out_under_an_erased_alias_reaches_the_last_address_of_the_person() {
    let fixture = CustomerFixture::start().await;
    for [primary, alias] in [["finn", "f"], ["gwen", "g"], ["hal", "h"]] {
        fixture.ingest([with_default_email(alias), did(alias, "Asked")]).await;
        fixture.ingest([with_default_email(primary)]).await;
        fixture.run(&format!("customer merge {alias} {primary} --reason duplicate")).await;
        fixture.erase(primary).await;
    }
    let offer = fixture.deliveries().remove(2);
    let link = fixture.public(text(&offer["message"]["unsubscribe_url"]).strip_prefix(PUBLIC_URL).unwrap());
    fixture.erase("f --suppress").await;
    fixture.assert_rejects_event(subscription("g", "offers", "unsubscribed")).await;
    assert_eq!(curl(&[&link, "--data", "List-Unsubscribe=One-Click"], b"").await.status, 200);
    for (name, expected) in [("finn", SUPPRESSED), ("gwen", "failed unsubscribed"), ("hal", "failed unsubscribed")] {
        let outcome = fixture.first_outcome(&format!("new-{name}"), &format!("{name}@example.org"), "Asked").await;
        assert_eq!(outcome, expected, "{name}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_opt_out_under_one_erased_id_follows_the_person_who_returns_under_another() {
    let fixture = CustomerFixture::start().await;
    fixture.ingest([with_default_email("finn"), with_default_email("f")]).await;
    fixture.run("customer merge f finn --reason duplicate").await;
    fixture.erase("finn").await;
    fixture.assert_rejects_event(subscription("finn", "offers", "unsubscribed")).await;
    fixture.run("customer allow f").await;
    assert_eq!(refused_after(&fixture, "f", "at new").await, "offers");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_report_about_an_erased_message_follows_the_customer_into_whom_its_id_was_merged() {
    let fixture = CustomerFixture::start().await;
    fixture.ingest([with_email("finn", "x@finn.example"), did("finn", "Asked")]).await;
    let offer = fixture.deliveries().remove(0);
    fixture.erase("finn").await;
    fixture.run("customer allow finn").await;
    fixture.ingest([did("finn", "Browsed"), with_default_email("gwen")]).await;
    fixture.run("customer merge finn gwen --reason duplicate").await;
    fixture.run(&format!("message report finn {} complained", text(&offer["send_id"]))).await;
    assert_eq!(refused_after(&fixture, "gwen", "at y").await, "news offers");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_opt_out_of_an_allowed_id_reaches_its_last_address_unless_it_has_another_of_that_type() {
    let fixture = CustomerFixture::start().await;
    for id in ["finn", "gwen", "hal"] {
        fixture.ingest([with_default_email(id)]).await;
        fixture.erase(id).await;
        fixture.run(&format!("customer allow {id}")).await;
    }
    fixture.ingest([with_email("gwen", "other@example.org")]).await;
    fixture.ingest([identify("hal", "phone", &json!({"phone": "+4915112345678"}))]).await;
    fixture.ingest(["finn", "gwen", "hal"].map(|id| subscription(id, "offers", "unsubscribed"))).await;
    assert_eq!(fixture.first_outcome("new-1", "finn@example.org", "Asked").await, "failed unsubscribed");
    assert_eq!(fixture.first_outcome("new-2", "gwen@example.org", "Asked").await, "accepted");
    assert_eq!(fixture.first_outcome("new-3", "hal@example.org", "Asked").await, "failed unsubscribed");
}

#[tokio::test(flavor = "multi_thread")]
async fn what_arrives_under_an_erased_id_stops_its_address_unless_it_may_be_an_unticked_box() {
    let fixture = CustomerFixture::start().await;
    let refusal = |id| track(id, "refusal", "Consent Changed", &json!({"purpose": "ads", "status": "denied"}));
    fixture.ingest(["finn", "gwen", "hal"].map(with_default_email)).await;
    fixture.ingest([did("anonymous:v", "Browsed")]).await;
    fixture.run("customer merge anonymous:v hal --reason duplicate").await;
    for id in ["finn", "gwen", "hal", "ines@example.org"] {
        fixture.erase(id).await;
    }
    for id in ["finn", "gwen"] {
        fixture.run(&format!("customer allow {id}")).await;
    }
    let late =
        pb::Event { timestamp: "2026-03-01T09:00:00Z".to_owned(), ..subscription("finn", "offers", "unsubscribed") };
    for event in [late, refusal("anonymous:v"), subscription("ines@example.org", "offers", "unsubscribed")] {
        fixture.assert_rejects_event(event).await;
    }
    fixture.ingest([refusal("gwen")]).await;
    assert_eq!(entries(&fixture).await, json!([[null, "unsubscribe"], [null, "unsubscribe"]]));
    for name in ["finn", "ines"] {
        let outcome = fixture.first_outcome(&format!("new-{name}"), &format!("{name}@example.org"), "Asked").await;
        assert_eq!(outcome, "failed unsubscribed", "{name}");
    }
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

/// Runs steps for one customer, and returns the topics that they are refused in the end. `at NAME` gives them that
/// address, `to TOPIC` subscribes them, `as NAME` continues with another id, `erase` erases the id, and `return` also
/// allows it. Any other step is a command, in which `@` ends the name of an address.
pub(super) async fn refused_after(fixture: &CustomerFixture, first_id: &str, steps: &str) -> String {
    let domain = format!("@{first_id}.example");
    let mut id = first_id.to_owned();
    for (number, step) in steps.split("; ").enumerate() {
        let unique = |event| [pb::Event { message_id: number.to_string(), ..event }];
        match step.split_once(' ').unwrap_or((step, "")) {
            ("at", name) => fixture.ingest(unique(with_email(&id, &format!("{name}{domain}")))).await,
            ("to", topic) => fixture.ingest(unique(subscription(&id, topic, "subscribed"))).await,
            ("as", name) => id = format!("{first_id}-{name}"),
            ("erase", "") => drop(fixture.erase(&id).await),
            ("return", options) => {
                fixture.erase(format!("{id} {options}").trim_end()).await;
                fixture.run(&format!("customer allow {id}")).await;
            }
            _ => drop(fixture.run(&format!("suppression {} --reason test", step.replace('@', &domain))).await),
        }
        fixture.advance(&(fixture.now.get() + SignedDuration::from_secs(5)).to_string()).await;
    }
    let customer = fixture.json(&format!("customer get {id}")).await;
    let refused = items(&customer["permissions"][0]["refused_topics"]).iter().map(|it| text(&it["topic"]));
    refused.collect::<Vec<_>>().join(" ")
}

#[tokio::test(flavor = "multi_thread")]
async fn an_entry_follows_an_erased_person_until_it_is_lifted_or_reversed() {
    const ALL: &str = "news offers";
    let fixture = CustomerFixture::start().await;
    let table = [
        ("at x; add x@; return; at y", ALL),
        ("at x; add x@; return; at y; lift x@", ""),
        ("at x; add x@; to *; return; at y", ALL),
        ("at x; return --suppress; at y", ALL),
        ("at x; erase; return --suppress; at y", ALL),
        ("at x; return; return --suppress; at y", ALL),
        ("at x; erase; return --suppress; at y; lift x@", ""),
        ("at x; return --suppress; lift x@ --scope everything; return --suppress; at y", ALL),
        // The last address inherits from the former one.
        ("at x; add x@; at y; return; at y", ALL),
        ("at x; add x@; at y; return; at y; lift x@", ""),
        ("at x; add x@; at y; to news; return; at y; to news", "offers"),
        ("at x; add x@; at y; return; as new; at y; to news", ALL),
        ("at x; add x@; at y; return; as new; at y; at z", ALL),
        ("at x; add x@; at y; return; as new; at y; return; at z", ALL),
        ("at x; add x@; at y; return; as new; at y; at z; return; as third; at z", ALL),
        ("as a; at x; add x@; at y; return; as b; at y; at z; as a; at y; return; as b", ALL),
        ("as b; at x; at y; as a; at x; add x@; at y; return; as b", ALL),
        ("at x; add x@; at y; return; as new; at y; lift x@", ""),
        ("at x; add x@; at y; return; as new; at y; lift y@", ""),
    ];
    for (number, (steps, expected)) in table.into_iter().enumerate() {
        assert_eq!(refused_after(&fixture, &format!("c{number}"), steps).await, expected, "{steps}");
    }
    let listed = fixture.run("suppression list --lifted").await;
    assert!(!listed.contains("y@"), "a lift makes no erased address readable: {listed}");
}

#[tokio::test(flavor = "multi_thread")]
async fn in_format_10_suppress_does_not_hide_an_earlier_entry_from_the_erased_id() {
    let fixture = CustomerFixture::configured(2, MONDAY, "cluster.format_max = 10").await;
    apply(&fixture.node, DOCUMENTS).await;
    assert_eq!(refused_after(&fixture, "finn", "at x; add x@; return --suppress; at y").await, "news offers");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_last_number_of_an_erased_customer_inherits_on_each_type_of_channel() {
    let fixture = CustomerFixture::start().await;
    for (kind, former, last) in [("sms", "+12025550101", "+12025550102"), ("whatsapp", "+12025550103", "+12025550104")]
    {
        fixture.ingest([identify(kind, "former", &json!({"phone": former}))]).await;
        fixture.run(&format!("suppression add {former} --type {kind} --cause stop")).await;
        fixture.ingest([identify(kind, "last", &json!({"phone": last}))]).await;
        fixture.erase(kind).await;
        let listed = fixture.json(&format!("suppression list {last} --type {kind}")).await;
        assert_eq!(columns(&listed["suppressions"], &["scope"]), json!([["marketing"]]), "{kind}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_complaint_after_the_erasure_follows_the_id_and_the_last_address_until_it_is_lifted() {
    let fixture = CustomerFixture::start().await;
    fixture.ingest([with_email("finn", "x@finn.example"), did("finn", "Asked")]).await;
    let offer = fixture.deliveries().remove(0);
    fixture.ingest([with_email("finn", "y@finn.example")]).await;
    fixture.erase("finn").await;
    fixture.run(&format!("message report finn {} complained", text(&offer["send_id"]))).await;
    fixture.run("customer allow finn").await;
    assert_eq!(refused_after(&fixture, "finn", "at z").await, "news offers");
    assert_eq!(refused_after(&fixture, "finn", "as new; at y").await, "news offers");
    assert_eq!(refused_after(&fixture, "finn", "lift x@").await, "");
    assert_eq!(refused_after(&fixture, "finn", "as new").await, "");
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

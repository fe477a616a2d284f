//! Retention erases visitors and long-silent customers.

use baton_wire::pb::v1 as pb;
use serde_json::json;
use tests::forensics::files_with;
use tests::waiting::eventually;

use super::{VISITOR, aliases, check, sign_in, start};
use crate::erasure::{CustomerFixture, did, subscription, text, with_default_email};
use crate::harness::track;

async fn until_gone(fixture: &CustomerFixture, ids: &[&str]) {
    for id in ids {
        eventually(id, async || (!fixture.exists(id).await).then_some(())).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_silent_visitor_expires_without_a_trace_once_retention_is_on() {
    const PASSER_BY: &str = "anonymous:Kq7Zx2Vw9Jm4Rb";
    let fixture = start().await;
    fixture.ingest([did(PASSER_BY, "Looked"), did("anonymous:regular", "Looked"), did(VISITOR, "Looked")]).await;
    fixture.ingest([sign_in("ada", "v7")]).await;
    fixture.advance("2026-03-20T09:00:00Z").await;
    fixture.ingest([did("anonymous:regular", "Returned")]).await;
    fixture.advance("2026-04-10T09:00:00Z").await;
    assert!(fixture.exists(PASSER_BY).await);
    assert!(fixture.refusal("cluster settings --visitor-days 4000").await.contains("expected 1 to 3660"));

    assert_eq!(
        fixture.json("cluster settings --visitor-days 30").await["visitor_retention_ms"],
        json!(2_592_000_000_u64)
    );
    until_gone(&fixture, &[PASSER_BY]).await;
    assert!(fixture.exists("anonymous:regular").await);
    fixture.advance("2026-04-21T09:00:00Z").await;
    until_gone(&fixture, &["anonymous:regular"]).await;
    assert_eq!(aliases(&fixture, "ada").await, [VISITOR], "a visitor who has signed in is part of a known customer");

    let is_counted = async || {
        let (_, metrics) = fixture.operator().get(fixture.node.http(), "/metrics").await;
        (metrics.contains("baton_expired_customers_total 2") && metrics.contains("baton_erasures_total 0"))
            .then_some(())
    };
    eventually("both are counted", is_counted).await;
    assert!(fixture.json("erasure list").await["erasures"].as_array().is_none_or(Vec::is_empty));
    fixture.run("cluster scrub --wait").await;
    assert!(files_with(fixture.file("data").as_ref(), &[PASSER_BY]).is_empty());

    fixture.ingest([did(PASSER_BY, "Returned")]).await;
    assert_eq!(fixture.history(PASSER_BY).await, ["Returned"]);
    check(&fixture).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn only_the_customers_own_activity_counts_and_opt_outs_outlast_an_expiry() {
    let mut fixture = start().await;
    fixture.run("cluster settings --silent-days 10 --history-days 7").await;
    for customer in ["ada", "ben", "cem"] {
        fixture.ingest([with_default_email(customer), did(customer, "Joined"), did(customer, "Browsed")]).await;
    }
    fixture.ingest([sign_in("ada", "v7"), subscription("ada", "offers", "unsubscribed")]).await;
    fixture.run("customer pause cem --reason restriction").await;
    // The reminders go out on the fifth day, and only Ben clicks.
    fixture.advance("2026-03-08T09:00:00Z").await;
    let messages = fixture.json("message list --customer ben").await;
    fixture.run(&format!("message report ben {} clicked", text(&messages["messages"][0]["id"]))).await;
    fixture.node.stop().await;
    fixture.node.start_again().await;

    fixture.advance("2026-03-13T09:00:00Z").await;
    until_gone(&fixture, &["ada", VISITOR]).await;
    let erasure = fixture.json("erasure show ada").await;
    assert_eq!((text(&erasure["by"]), text(&erasure["reason"])), ("retention", "no activity for 10 days"));
    assert!(fixture.exists("ben").await);
    fixture.advance("2026-03-19T09:00:00Z").await;
    until_gone(&fixture, &["ben"]).await;
    assert!(fixture.exists("cem").await, "a paused customer is kept");

    // Ada returns with an event that was on its way while she expired.
    let late = pb::Event { timestamp: "2026-03-13T08:00:00Z".to_owned(), ..track("ada", "late", "Seen", &json!({})) };
    fixture.ingest([late, with_default_email("ada"), did("ada", "Joined"), sign_in("dana", "v7")]).await;
    assert_eq!(fixture.subscriptions("ada").await, json!([["offers", "unsubscribed"]]));
    assert_eq!(aliases(&fixture, "dana").await, [VISITOR]);
    let to_ada = fixture.deliveries().into_iter().filter(|sent| sent["customer_id"] == "ada");
    let ids: std::collections::BTreeSet<_> = to_ada.map(|sent| sent["send_id"].to_string()).collect();
    assert_eq!(ids.len(), 3, "two welcome mails and a reminder");

    fixture.run("cluster settings --silent-days off").await;
    fixture.advance("2026-05-01T09:00:00Z").await;
    assert!(fixture.exists("ada").await);
    check(&fixture).await;
}

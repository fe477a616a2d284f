//! Restoring a backup from before an erasure does not bring the customer back.

use std::fs;

use serde_json::{Value, json};

use super::opt_outs::refused_after;
use super::{
    CustomerFixture, DOCUMENTS, FRIDAY, MONDAY, THURSDAY, TUESDAY, columns, did, subscription, text,
    with_default_email, with_email,
};
use crate::harness::apply;

/// Takes a backup next to the earlier ones, and returns its path.
async fn back_up(fixture: &CustomerFixture) -> String {
    text(&fixture.json(&format!("backup {}", fixture.file("backups"))).await["place"]).to_owned()
}

/// A cluster on Tuesday, and its backup from Monday. Gwen and these customers have a reminder due on Friday.
async fn with_mondays_backup(customers: &[&str]) -> (CustomerFixture, String) {
    let old = CustomerFixture::start().await;
    old.ingest(customers.iter().chain(&["gwen"]).flat_map(|id| [with_default_email(id), did(id, "Browsed")])).await;
    old.run("suppression add finn@example.org --cause unsubscribe --scope topic:news").await;
    let monday = back_up(&old).await;
    old.advance(TUESDAY).await;
    (old, monday)
}

/// Restores and releases the cluster, and lets the overdue timers fire.
async fn restore(new: &CustomerFixture, arguments: &str) -> Value {
    let restored = new.node.restore(arguments).await;
    new.settle().await;
    restored
}

/// Checks that only Gwen exists, and that only she got her reminder.
async fn assert_only_gwen(new: &CustomerFixture) {
    assert_eq!(new.sent(), ["gwen: Reminder"]);
    assert!(!new.exists("finn").await);
    assert_eq!(new.json("cluster check").await["customers"], 1);
    let suppressions = new.run("suppression list").await;
    assert!(suppressions.contains("(erased)") && !suppressions.contains("finn"), "{suppressions}");
}

/// The topics that Finn does not get by email.
async fn refused_topics(fixture: &CustomerFixture) -> Value {
    columns(&fixture.json("customer get finn").await["permissions"][0]["refused_topics"], &["topic"])
}

async fn erasures(fixture: &CustomerFixture) -> Value {
    columns(&fixture.json("erasure list").await["erasures"], &["id", "erase_time", "by", "reason", "suppress_time"])
}

#[tokio::test(flavor = "multi_thread")]
async fn a_later_backup_supplies_the_erasures_for_any_number_of_shards() {
    const ERASED: [&str; 5] = ["finn", "hal", "ines", "jon", "kim"];
    let (old, monday) = with_mondays_backup(&ERASED).await;
    for customer in ERASED {
        old.erase(&format!("{customer} --suppress")).await;
        old.settle().await;
    }
    old.advance(THURSDAY).await;
    let thursday = back_up(&old).await;

    // Thursday's backup has the tombstones themselves, which must go to the new shards of their customers.
    for (backup, shard_count, erased) in [(&monday, 2, json!(5)), (&monday, 3, json!(5)), (&thursday, 5, Value::Null)] {
        let new = CustomerFixture::empty(shard_count, FRIDAY).await;
        assert_eq!(restore(&new, backup).await["erased"], erased, "{shard_count} shards");
        assert_only_gwen(&new).await;
        assert_eq!(erasures(&new).await, erasures(&old).await, "{shard_count} shards");
        for customer in ERASED {
            new.assert_rejects(customer).await;
        }
        assert_eq!(new.first_outcome("new", "hal@example.org", "Joined").await, "failed suppression_list");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_file_supplies_the_erasures_that_no_backup_has_unless_it_is_from_an_unrelated_cluster() {
    let (old, monday) = with_mondays_backup(&["finn"]).await;
    let other = CustomerFixture::start().await;
    let [own, unrelated] = [&old, &other].map(|fixture| fixture.file("erasures.jsonl"));
    for (fixture, file) in [(&old, &own), (&other, &unrelated)] {
        fixture.erase("finn").await;
        fixture.run(&format!("erasure export {file}")).await;
    }
    let new = CustomerFixture::empty(2, FRIDAY).await;
    let invalid = old.file("invalid.jsonl");
    fs::write(&invalid, fs::read_to_string(&own).unwrap() + "finn\n").unwrap();
    for (file, expected) in [(&invalid, "line 2 of "), (&unrelated, "has the erasures of an unrelated cluster")] {
        let refusal = new.refusal(&format!("restore {monday} --erasures {file}")).await;
        assert!(refusal.contains(expected), "{refusal}");
    }

    // The refused restores have published nothing, so the same cluster can take another attempt.
    assert_eq!(restore(&new, &format!("{monday} --erasures {own}")).await["erased"], 1);
    assert_only_gwen(&new).await;
    new.assert_rejects("finn").await;
    new.run("customer allow finn").await;
    new.ingest([with_email("finn", "new@example.org")]).await;
    assert_eq!(refused_topics(&new).await, json!([["news"]]), "the file has the link to the former address");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_file_supplies_a_complaint_that_came_after_the_erasure_and_the_backup() {
    let old = CustomerFixture::start().await;
    old.ingest([with_default_email("finn"), did("finn", "Asked")]).await;
    let offer = old.deliveries().remove(0);
    old.erase("finn").await;
    let backup = back_up(&old).await;
    old.run(&format!("message report finn {} complained", text(&offer["send_id"]))).await;
    let file = old.file("erasures.jsonl");
    old.run(&format!("erasure export {file}")).await;

    let new = CustomerFixture::empty(2, FRIDAY).await;
    restore(&new, &format!("{backup} --erasures {file}")).await;
    new.run("customer allow finn").await;
    assert_eq!(new.first_outcome("finn", "new@example.org", "Asked").await, "failed suppression_list");
    assert_eq!(new.first_outcome("other", "finn@example.org", "Asked").await, "failed suppression_list");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_file_supplies_an_unsubscribe_that_came_after_the_erasure_and_the_backup() {
    let (old, _) = with_mondays_backup(&["hal", "ines"]).await;
    old.erase("hal").await;
    let backup = back_up(&old).await;
    old.erase("ines").await;
    old.erase("jon@example.org").await;
    for id in ["hal", "ines", "jon@example.org"] {
        old.assert_rejects_event(subscription(id, "offers", "unsubscribed")).await;
    }
    old.run("customer allow ines").await;
    let file = old.file("erasures.jsonl");
    old.run(&format!("erasure export {file}")).await;

    let new = CustomerFixture::empty(2, FRIDAY).await;
    restore(&new, &format!("{backup} --erasures {file}")).await;
    for id in ["hal", "ines", "jon"] {
        let outcome = new.first_outcome(&format!("new-{id}"), &format!("{id}@example.org"), "Asked").await;
        assert_eq!(outcome, "failed unsubscribed", "{id}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_file_supplies_the_links_of_ids_and_addresses_and_needs_their_format() {
    const FORMAT_10: &str = "cluster.format_max = 10";
    let oldest = CustomerFixture::configured(2, MONDAY, FORMAT_10).await;
    apply(&oldest.node, DOCUMENTS).await;
    let backup = back_up(&oldest).await;
    let old = CustomerFixture::empty(2, TUESDAY).await;
    restore(&old, &backup).await;
    for id in ["finn", "hal"] {
        refused_after(&old, id, "at x; add x@; at y; return; as new; at y").await;
    }
    let file = old.file("erasures.jsonl");
    old.run(&format!("erasure export {file}")).await;
    let arguments = format!("{backup} --erasures {file}");

    let not_upgraded = CustomerFixture::configured(2, FRIDAY, FORMAT_10).await;
    let refusal = not_upgraded.refusal(&format!("restore {arguments}")).await;
    assert!(refusal.contains("needs data format 11"), "{refusal}");

    let new = CustomerFixture::empty(2, FRIDAY).await;
    // This entry is too late to follow Hal, so it cannot stand in for the one in the file.
    new.run("suppression add x@hal.example").await;
    restore(&new, &arguments).await;
    assert_eq!(refused_after(&new, "hal", "at z").await, "news offers");
    assert_eq!(refused_after(&new, "finn", "as new; at y").await, "news offers");
    assert_eq!(refused_after(&new, "finn", "as new; lift x@").await, "");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_customer_who_has_returned_loses_only_what_is_older_than_the_erasure() {
    let (old, monday) = with_mondays_backup(&["finn"]).await;
    old.ingest([subscription("finn", "offers", "unsubscribed")]).await;
    old.erase("finn").await;
    old.run("customer allow finn").await;
    old.advance(THURSDAY).await;
    old.ingest([with_email("finn", "new@example.org")]).await;
    let thursday = back_up(&old).await;

    let from_monday = CustomerFixture::empty(2, FRIDAY).await;
    assert_eq!(restore(&from_monday, &monday).await["erased"], 1);
    assert_only_gwen(&from_monday).await;
    from_monday.ingest([with_email("finn", "new@example.org")]).await;

    let from_thursday = CustomerFixture::empty(2, FRIDAY).await;
    assert_eq!(restore(&from_thursday, &thursday).await["erased"], Value::Null);
    for new in [&from_monday, &from_thursday] {
        assert_eq!(new.history("finn").await, ["new@example.org"]);
        assert_eq!(new.subscriptions("finn").await, json!([["offers", "unsubscribed"]]));
        // The former address had unsubscribed from the news.
        assert_eq!(refused_topics(new).await, json!([["news"], ["offers"]]));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn unreadable_erasures_stop_a_restore_until_the_operator_skips_them() {
    let (old, monday) = with_mondays_backup(&["finn"]).await;
    old.erase("finn").await;
    let later = back_up(&old).await;
    let file = format!("{later}/erasures.rows");
    let mut bytes = fs::read(&file).unwrap();
    // The line is still valid JSON, so only the checksum reveals the damage.
    *bytes.last_mut().unwrap() = b' ';
    fs::write(&file, bytes).unwrap();
    let verified = old.refusal(&format!("backup verify {later}")).await;
    assert!(verified.contains("erasures.rows is damaged"), "{verified}");

    let new = CustomerFixture::empty(2, FRIDAY).await;
    let refusal = new.refusal(&format!("restore {monday}")).await;
    assert!(
        refusal.contains("erasures.rows is damaged") && refusal.contains("--skip-unreadable-erasures"),
        "{refusal}"
    );
    assert!(!new.exists("gwen").await, "nothing was restored");

    let restored = new.operator().restore(&format!("{monday} --skip-unreadable-erasures")).await;
    assert!(restored.contains("skipped opt-outs and erasures"), "{restored}");
    assert!(new.exists("finn").await);
}

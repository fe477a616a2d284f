//! Tests kill switches during the catch-up after a restore. Each applies only while it was active, and no message keeps
//! waiting for one that has ended.

use serde_json::json;

use super::{BACKUP, DOCUMENTS, RESTORE, advance, at, backups, known, node, preview, release, restore, restored, sent};
use crate::backup::{back_up, run};
use crate::harness::{NodeProcess, accepted, apply, eventually};

const FAILURE: &str = "2026-01-01T11:00:00Z";

#[tokio::test(flavor = "multi_thread")]
async fn a_switch_that_is_turned_on_during_the_catch_up_holds_only_what_is_not_dropped() {
    for scope in [["--channel", "app"], ["--journey", "receipt"]] {
        let (_old, new) = restored(&[]).await;
        accepted(new.connection(), vec![known("ben", "09:30"), at("10:00", "ben", "Paid"), at("12:00", "ben", "Paid")])
            .await;
        switch(&new, &scope, &["--for", "7h", "--reason", "careful"]).await;
        release(&new, FAILURE).await;
        assert_eq!(sent(&new), [""; 0], "{scope:?}");
        switch(&new, &scope, &["--off"]).await;
        eventually("it is released", async || (!sent(&new).is_empty()).then_some(())).await;
        assert_eq!(sent(&new), ["ben: Paid 12:00"], "{scope:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn what_the_old_cluster_held_at_the_failure_is_sent() {
    for scope in [&["--everything"][..], &["--channel", "app"], &["--journey", "receipt"]] {
        // The switch has expired by the restore, or is turned off during the catch-up.
        for duration in ["3h", "5d"] {
            let new = restored_with(scope, duration).await;
            switch(&new, scope, &["--off"]).await;
            advance(&new, "2026-01-02T10:00:00Z").await;
            assert_eq!(
                preview(&new, &["--drop-before", FAILURE]).await,
                json!([["receipt", "tell", 2, 0]]),
                "{scope:?} {duration}"
            );
            release(&new, FAILURE).await;
            assert_eq!(sent(&new), ["ada: Paid 09:00", "ben: Paid 10:00"], "{scope:?} {duration}");
            assert_eq!(run(&new, &["cluster", "check"]).await.0, 0);
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn what_the_old_cluster_released_before_the_failure_is_dropped() {
    let new = restored_with(&["--channel", "app"], "90m").await;
    assert_eq!(preview(&new, &["--drop-before", FAILURE]).await, json!([["receipt", "tell", 0, 2]]));
    release(&new, FAILURE).await;
    let switches = run(&new, &["cluster", "kill-switch"]).await.1;
    assert!(!switches.to_string().contains("outage") && sent(&new).is_empty(), "{switches}");
}

/// A catch-up from a backup in which a switch holds Ada's receipt. Ben pays after the backup.
async fn restored_with(scope: &[&str], duration: &str) -> NodeProcess {
    let old = node(1, BACKUP).await;
    let new = node(1, RESTORE).await;
    apply(&old, DOCUMENTS).await;
    switch(&old, scope, &["--for", duration, "--reason", "outage"]).await;
    accepted(old.connection(), vec![known("ada", "09:00"), at("09:00", "ada", "Paid")]).await;
    back_up(&old, &backups(&old), &[]).await;
    restore(&old, &new).await;
    accepted(new.connection(), vec![known("ben", "09:30"), at("10:00", "ben", "Paid")]).await;
    new
}

async fn switch(node: &NodeProcess, scope: &[&str], options: &[&str]) {
    assert_eq!(run(node, &[&["cluster", "kill-switch"], scope, options].concat()).await.0, 0);
}

//! The runbooks that take a backup and restore it.

use super::SECURITY;
use super::messages::{order, publish, received};
use super::shell::OperatorShell;
use crate::fixture::lock_cluster_tests;

const BACKUP: &str = "docs/operations/backup.md";
const RESTORE: &str = "Restore a backup";

/// What happened after the backup: Bob's order, and Ada's second one after she had opted out.
const EVENTS: &str = r#"
{"userId": "bob", "messageId": "b", "type": "track", "event": "Order Completed", "properties": {"total": 9}, "traits": {"email": "bob@example.com", "parts": 1}}
{"userId": "ada", "messageId": "a", "type": "track", "event": "Order Completed", "properties": {"total": 9}}
"#;

#[tokio::test(flavor = "multi_thread")]
async fn a_lost_cluster_is_restored_as_the_manual_says() {
    let _turn = lock_cluster_tests().await;
    let shell = OperatorShell::new();
    let relay = shell.start_relay().await;
    shell.set_up();
    publish(&shell);
    order(&shell, "ada", 1);
    shell.until("baton message list --customer ada", "accepted").await;

    shell.runbook(BACKUP, "Take a backup").fill(" /backups", " backups").run("backup backups");
    let mut runbook = shell.runbook(BACKUP, RESTORE);
    let mut opt_outs = shell.runbook(BACKUP, "Restore recent opt-outs");
    shell.run("baton suppression add ada@example.com --reason 'she called'; cp ada.key old.key");
    opt_outs.fill(" /backups", " backups").run("--supplement");
    replace_cluster(&shell);

    std::fs::write(shell.path("events-since-backup.jsonl"), EVENTS).unwrap();
    runbook.fill(" /backups", " backups");
    for step in ["--reason restored", "restore backups --keys", "event import", "source list"] {
        runbook.run(step);
    }

    runbook.fill("2026-12-24T14:30:00Z", "2020-01-01T00:00:00Z");
    assert!(runbook.run("catch-up --drop-before").contains("receipt"));
    assert_eq!(relay.receipts().sends(), 1);
    assert!(runbook.run("--off").contains("the catch-up is finished"));
    runbook.run("cluster check");
    shell.until("baton message list --customer ada --key-file old.key", "was suppressed").await;
    received(&relay, 2).await;

    shell.until("baton message list --customer bob", "accepted").await;
    (2..=3).for_each(|host| shell.lose_disk(host));
    let identity = shell.run("ssh root@node-1.example.internal cat /var/lib/baton/node.json");
    let identity: serde_json::Value = serde_json::from_str(&identity).unwrap();
    let mut survivor = shell.runbook(BACKUP, "Two of three nodes are gone");
    survivor.fill("CLUSTER-ID", identity["cluster"].as_str().unwrap());
    survivor.fill(" /survivors", " $HOME/survivors");
    shell.run(&format!("ssh root@node-1.example.internal '{}'", survivor.command("--survivors-of")));
    replace_cluster(&shell);
    runbook.fill("restore backups", "restore survivors");
    for step in ["--reason restored", "restore survivors --keys", "--off", "cluster check"] {
        runbook.run(step);
    }
    assert!(shell.run("baton customer get ada").contains("ada@example.com"));
}

/// Loses all disks, and sets up a new cluster on the same hosts.
fn replace_cluster(shell: &OperatorShell) {
    (1..=3).for_each(|host| shell.lose_disk(host));
    shell.run("for n in 1 2 3; do ssh root@node-$n.example.internal rm /etc/baton/join.env; done");
    shell.runbook(SECURITY, "Set up a secured cluster").begin_at("**2. ").run_blocks();
}

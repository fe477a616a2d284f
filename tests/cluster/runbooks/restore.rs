//! The runbooks that take a backup and restore it.

use tests::page;
use tests::waiting::now;

use super::SECURITY;
use super::messages::{order, publish, received};
use super::shell::OperatorShell;
use crate::fixture::lock_cluster_tests;

const BACKUP: &str = "docs/operations/backup.md";
const RESTORE: &str = "Restore a cluster";
const AWAIT_RESTORE: &str = "await_restore = true";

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
    let mut opt_outs = shell.runbook(BACKUP, "Save recent opt-outs");
    shell.run("baton suppression add ada@example.com --reason 'she called'; cp ada.key old.key");
    opt_outs.fill(" /backups", " backups").run("--supplement");
    let failed_at = now().to_string();
    assert!(page::read(BACKUP).contains(&format!("Set `cluster.{AWAIT_RESTORE}` on every node")));
    let configure = format!(r#"sed -i "/^.cluster.$/a {AWAIT_RESTORE}" /etc/baton/node.toml"#);
    shell.run(&format!("for n in 1 2 3; do ssh root@node-$n.example.internal '{configure}'; done"));
    replace_cluster(&shell).await;

    std::fs::write(shell.path("events-since-backup.jsonl"), EVENTS).unwrap();
    runbook.fill(" /backups", " backups");
    for step in ["restore backups", "event import", "source list"] {
        runbook.run(step);
    }

    runbook.fill("2026-12-24T14:30:00Z", &failed_at);
    assert!(runbook.run("release --failed-at").contains("receipt"));
    assert_eq!(relay.receipts().sends(), 1);
    assert!(runbook.run("--yes").contains("the catch-up is finished"));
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
    runbook.fill(&failed_at, &now().to_string());
    replace_cluster(&shell).await;
    runbook.fill("restore backups", "restore survivors");
    for step in ["restore survivors", "--yes", "cluster check"] {
        runbook.run(step);
    }
    assert!(shell.run("baton customer get ada").contains("ada@example.com"));
}

/// Loses all disks, and sets up a new cluster on the same hosts.
async fn replace_cluster(shell: &OperatorShell) {
    (1..=3).for_each(|host| shell.lose_disk(host));
    shell.run("for n in 1 2 3; do ssh root@node-$n.example.internal rm /etc/baton/join.env; done");
    let mut set_up = shell.runbook(SECURITY, "Set up a secured cluster");
    set_up.fill("ssh $first baton cluster health --wait=2m", "");
    set_up.begin_at("**2. ").run_blocks();
    shell.until("baton cluster health", "waiting for its restore").await;
}

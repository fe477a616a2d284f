//! The runbooks that take a backup, rehearse its restore and restore it.

use tests::page;
use tests::waiting::now;

use super::SECURITY;
use super::messages::{order, publish, received};
use super::shell::OperatorShell;
use crate::fixture::lock_cluster_tests;

const BACKUP: &str = "docs/operations/backup.md";
const RESTORE: &str = "docs/operations/restore.md";

/// The time that the runbooks give as an example.
const FAILED_AT: &str = "2026-12-24T14:30:00Z";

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
    let mut runbook = shell.runbook(RESTORE, "Restore a cluster");
    let mut opt_outs = shell.runbook(BACKUP, "Save recent opt-outs");
    shell.run("baton suppression add ada@example.com --reason 'she called'; cp ada.key old.key");
    opt_outs.fill(" /backups", " backups").run("--supplement");
    rehearse(&shell).await;
    let failed_at = now().to_string();
    replace_cluster(&shell).await;

    std::fs::write(shell.path("events-since-backup.jsonl"), EVENTS).unwrap();
    runbook.fill(" /backups", " backups");
    for step in ["restore backups", "event import", "source list"] {
        runbook.run(step);
    }

    runbook.fill(FAILED_AT, &failed_at);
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
    let mut survivor = shell.runbook(RESTORE, "Two of three nodes are gone");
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

/// Runs the drill on a fourth host, while production is running.
async fn rehearse(shell: &OperatorShell) {
    let mut drill = shell.runbook(RESTORE, "Rehearse a restore");
    drill.fill(" /backups", " backups");
    drill.fill(FAILED_AT, "$(date -u +%FT%T.%NZ)");
    let manual = page::read(RESTORE);
    let script = page::blocks(page::section(&manual, "Rehearse a restore"))[0].1;
    let serve = script.lines().next().unwrap();
    let host = format!("{}.4", shell.network);
    let ports = format!("BATON__NODE__GRPC={host}:7400 BATON__NODE__PEER={host}:7401 BATON__NODE__HTTP={host}:7402");
    shell.run(&format!(
        "mkdir -p hosts/{host}; {ports} timeout 600 env {serve} > hosts/{host}/log 2>&1 & echo $! > hosts/{host}/pid"
    ));
    shell.until("baton cluster health --use-context local", "healthy: 1 node").await;

    assert!(drill.run("--rehearsal").contains("this cluster is a rehearsal"));
    drill.run("cluster check");
    drill.run("cluster release");
    let release = "baton cluster release --failed-at $(date -u +%FT%T.%NZ) --use-context local --yes";
    assert!(shell.try_run(release).unwrap_err().contains("a rehearsal cannot be released"));
    shell.run(&format!("ssh root@{host} systemctl stop baton"));
}

/// Loses all disks, and sets up a new cluster on the same hosts.
async fn replace_cluster(shell: &OperatorShell) {
    (1..=3).for_each(|host| shell.lose_disk(host));
    shell.run("for n in 1 2 3; do ssh root@node-$n.example.internal rm /etc/baton/join.env; done");
    let mut set_up = shell.runbook(SECURITY, "Set up a secured cluster");
    set_up.fill("ssh $first baton cluster health --wait=2m", "");
    set_up.begin_at("**2. ").run_blocks();
    shell.until("baton cluster health", "the cluster has no documents").await;
}

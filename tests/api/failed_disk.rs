//! Tests a failed disk write. The disk's contents are then uncertain, so the node exits and logs why. After a restart
//! it has every acknowledged event.

use std::process::Command;

use baton_wire::pb::v1::event_result::Result as EventResult;
use serde_json::json;

use crate::harness::{NodeProcess, eventually, identify, ingest, result};

/// No file of the node may grow beyond this: enough for what it logs, and not for its data.
const FILE_BYTES_MAX: usize = 256 << 10;

#[tokio::test(flavor = "multi_thread")]
async fn node_exits_with_a_reason_when_a_write_fails() {
    let mut node = NodeProcess::start().await;
    let event = |number: usize| identify("ada", &format!("event-{number}"), &json!({"text": "x".repeat(4_000)}));
    let limit = format!("--fsize={FILE_BYTES_MAX}:unlimited");
    let limited = Command::new("prlimit").args(["--pid", &node.process_id().to_string(), &limit]).status();
    assert!(limited.unwrap().success(), "prlimit says no");
    let mut sent = 0;
    let mut taken = Vec::new();
    eventually("it ends", async || {
        sent += 1;
        let answer = ingest(node.connection(), vec![event(sent)]).await;
        taken.extend(matches!(answer.as_deref(), Ok([EventResult::Accepted(_)])).then_some(sent));
        node.has_exited().then_some(())
    })
    .await;
    let log = node.log();
    let fatal_line = log.lines().find(|line| line.contains("this node cannot continue: "));
    assert!(fatal_line.is_some_and(|fatal_line| fatal_line.contains("File too large")), "{log}");

    // The file size limit applied only to the old process.
    node.start_again().await;
    assert!(!taken.is_empty());
    for number in taken {
        let retried = result(node.connection(), event(number)).await;
        assert!(matches!(retried, EventResult::Duplicate(_)), "event {number} was acknowledged: {retried:?}");
    }
}

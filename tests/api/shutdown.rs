//! Tests that a node shuts down cleanly, and that a CLI command tolerates a closed output pipe.

use std::process::Stdio;

use serde_json::{Value, json};
use tokio::process::Command;

use crate::harness::{NodeProcess, accepted, apply, baton, track};

const DOCUMENTS: &str = "
kind: Journey
id: patient
category: transactional
entry: {event: Signed Up}
steps:
  - {id: wait, delay: {for: 1d}}
";

#[tokio::test(flavor = "multi_thread")]
async fn graceful_shutdown_logs_no_warning() {
    let mut node = NodeProcess::start().await;
    apply(&node, DOCUMENTS).await;
    accepted(node.connection(), vec![track("ana", "m-1", "Signed Up", &json!({}))]).await;
    node.stop().await;
    let log = std::fs::read_to_string(node.sink().with_file_name("node.log")).unwrap();
    let lines: Vec<Value> = log.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    assert!(lines.iter().any(|line| line["message"] == "the epoch ended"), "{log}");
    let loud: Vec<&Value> = lines.iter().filter(|line| line["level"] == "WARN" || line["level"] == "ERROR").collect();
    let says_open = |line: &Value| line["message"].as_str().unwrap().starts_with("this cluster is unsecured");
    assert!(matches!(loud[..], [at_the_start] if says_open(at_the_start)), "{loud:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn closed_stdout_is_not_an_error() {
    for words in [&["completions", "bash"][..], &["config", "dump"], &["config", "dump", "--output", "json"]] {
        let mut command = Command::new(baton());
        let mut child = command.args(words).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
        drop(child.stdout.take());
        let ended = child.wait_with_output().await.unwrap();
        let output = String::from_utf8(ended.stderr).unwrap();
        assert!(ended.status.success() && output.is_empty(), "{words:?}: {}: {output}", ended.status);
    }
}

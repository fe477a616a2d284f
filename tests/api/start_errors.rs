//! Tests that a node which cannot start reports the cause and a remedy.

use std::net::TcpListener;
use std::path::Path;
use std::process::Command;

use crate::harness::{NodeProcess, baton};

/// Returns the error of a node that exits immediately. In the shell script that runs it, `$0` is the binary.
fn start_error(directory: &Path, script: &str, environment: &[(&str, String)]) -> String {
    let mut command = Command::new("sh");
    command.args(["-c", script]).arg(baton()).current_dir(directory);
    for port in ["GRPC", "PEER", "HTTP"] {
        command.env(format!("BATON__NODE__{port}"), "127.0.0.1:0");
    }
    command.env("BATON__NODE__INSECURE_PLAINTEXT", "true");
    let ended = command.envs(environment.iter().map(|(name, value)| (name, value))).output().unwrap();
    let output = String::from_utf8(ended.stderr).unwrap();
    assert_eq!(ended.status.code(), Some(1), "{output}");
    assert!(!output.contains("--init"), "a new cluster helps against nothing here: {output}");
    output
}

#[test]
fn a_port_that_is_taken_is_named() {
    let directory = tempfile::tempdir().unwrap();
    let holder = TcpListener::bind("127.0.0.1:0").unwrap();
    let taken = holder.local_addr().unwrap().to_string();
    for name in ["BATON__NODE__GRPC", "BATON__NODE__PEER", "BATON__NODE__HTTP"] {
        let output = start_error(directory.path(), "exec \"$0\" serve --init", &[(name, taken.clone())]);
        assert!(
            output.contains(&taken) && output.contains("try: stop the program that uses the port"),
            "{name}: {output}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn locked_data_directory_is_named() {
    let node = NodeProcess::start().await;
    let directory = node.sink().parent().unwrap().to_owned();
    let output = start_error(&directory, "exec \"$0\" serve --config node.toml", &[]);
    assert!(output.contains("is in use by another process"), "{output}");
    assert!(output.contains("its own `storage.dir`") && !output.contains("permissions"), "{output}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_does_not_return_to_an_older_format() {
    let mut node = NodeProcess::start().await;
    node.stop().await;
    let older = [("BATON__CLUSTER__FORMAT_MAX", "10".to_owned())];
    let output = start_error(node.sink().parent().unwrap(), "exec \"$0\" serve --config node.toml", &older);
    assert!(output.contains("this node supports only formats up to 10"), "{output}");
}

#[test]
fn a_limit_on_files_that_is_too_low_comes_with_the_number_to_set() {
    let directory = tempfile::tempdir().unwrap();
    let output = start_error(directory.path(), "ulimit -n 200; exec \"$0\" serve --init", &[]);
    assert!(output.contains("the open file limit is 200,") && output.contains("`ulimit -n 65536`"), "{output}");
    assert_eq!(std::fs::read_dir(directory.path()).unwrap().count(), 0, "nothing was begun");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unsecured_cluster_starts_only_with_the_setting_that_accepts_it() {
    let mut node = NodeProcess::start().await;
    node.stop().await;
    let default = [("BATON__NODE__INSECURE_PLAINTEXT", "false".to_owned())];
    for command in ["serve", "config check"] {
        let script = format!("\"$0\" {command} --config node.toml || exit 1");
        let output = start_error(node.sink().parent().unwrap(), &script, &default);
        assert!(output.contains("node.insecure_plaintext = true") && output.contains("To secure it"), "{output}");
    }
}

#[test]
fn an_archive_in_a_bucket_needs_a_recipient_or_none() {
    let directory = tempfile::tempdir().unwrap();
    let bucket = [("BATON__ARCHIVE__LOCATION", "s3://shop/archive".to_owned())];
    let check = "\"$0\" config check || exit 1";
    let choice = "BATON__ARCHIVE__RECIPIENTS=none \"$0\" config check && exec \"$0\" serve";
    for script in [check, choice] {
        let output = start_error(directory.path(), script, &bucket);
        assert!(output.contains("archive.recipients: s3://shop/archive") && output.contains("`none`"), "{output}");
    }
}

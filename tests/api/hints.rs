//! A node that does not start says why, and what helps against that.

use std::net::TcpListener;
use std::path::Path;
use std::process::Command;

use crate::harness::{Node, baton};

/// What a node says that ends at once. `words` run it, `$0` is the binary.
fn said(folder: &Path, words: &str, environment: &[(&str, String)]) -> String {
    let mut command = Command::new("sh");
    command.args(["-c", words]).arg(baton()).current_dir(folder);
    for port in ["GRPC", "PEER", "HTTP"] {
        command.env(format!("BATON__NODE__{port}"), "127.0.0.1:0");
    }
    let ended = command.envs(environment.iter().map(|(name, value)| (name, value))).output().unwrap();
    let said = String::from_utf8(ended.stderr).unwrap();
    assert_eq!(ended.status.code(), Some(1), "{said}");
    assert!(!said.contains("--init"), "a new cluster helps against nothing here: {said}");
    said
}

#[test]
fn a_port_that_is_taken_is_named() {
    let folder = tempfile::tempdir().unwrap();
    let holder = TcpListener::bind("127.0.0.1:0").unwrap();
    let taken = holder.local_addr().unwrap().to_string();
    for name in ["BATON__NODE__GRPC", "BATON__NODE__PEER", "BATON__NODE__HTTP"] {
        let said = said(folder.path(), "exec \"$0\" serve --init", &[(name, taken.clone())]);
        assert!(said.contains(&taken) && said.contains("try: stop the program that uses the port"), "{name}: {said}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_folder_that_another_node_holds_is_named() {
    let node = Node::start().await;
    let folder = node.sink().parent().unwrap().to_owned();
    let said = said(&folder, "exec \"$0\" serve --config node.toml", &[]);
    assert!(said.contains("is in use by another process"), "{said}");
    assert!(said.contains("its own `storage.dir`") && !said.contains("permissions"), "{said}");
}

#[test]
fn a_limit_on_files_that_is_too_low_comes_with_the_number_to_set() {
    let folder = tempfile::tempdir().unwrap();
    let said = said(folder.path(), "ulimit -n 200; exec \"$0\" serve --init", &[]);
    assert!(said.contains("the open file limit is 200,") && said.contains("`ulimit -n 65536`"), "{said}");
    assert_eq!(std::fs::read_dir(folder.path()).unwrap().count(), 0, "nothing was begun");
}

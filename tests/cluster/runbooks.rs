//! The runbooks of the manual. Their commands are taken from its pages and run as they are printed, with the files of
//! `cluster/`.

mod messages;
mod nodes;
mod restore;
mod shell;

use std::os::unix::fs::PermissionsExt;

use tests::page;
use tests::waiting::eventually;

use crate::fixture::lock_cluster_tests;
use shell::OperatorShell;

const CLUSTER: &str = "docs/operations/cluster.md";
const SECURITY: &str = "docs/operations/security.md";

#[tokio::test(flavor = "multi_thread")]
async fn a_secured_cluster_is_set_up_and_repaired_as_the_manual_says() {
    let _turn = lock_cluster_tests().await;
    let shell = OperatorShell::new();
    let output = shell.set_up();
    assert!(output.contains("healthy: 3 nodes are ready") && !output.contains("unsecured:"), "{output}");
    assert!(output.contains("/console/login?link="), "{output}");
    for secret in ["ada.key", "join.env"] {
        let mode = shell.path(secret).metadata().unwrap().permissions().mode();
        assert_eq!(mode & 0o077, 0, "others can read {secret}");
    }

    shell.lose_disk(1);
    shell.runbook(CLUSTER, "Replace a lost disk").run_blocks();
    shell.wait_until_healthy(3).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn one_node_starts_as_the_manual_says() {
    let _turn = lock_cluster_tests().await;
    let shell = OperatorShell::new();
    let manual = page::read("docs/operations/deployment.md");
    let [(_, configuration), (_, script)] = page::blocks(page::section(&manual, "Run one node"))[..] else {
        panic!("a configuration and a script are expected");
    };
    let host = format!("{}.1", shell.network);
    let ports = format!("[node]\ngrpc = \"{host}:7400\"\npeer = \"{host}:7401\"\nhttp = \"{host}:7402\"");
    let configuration = configuration.replace("/var/lib/baton", "data").replace("smtp.shop.example", &host);
    std::fs::write(shell.path("baton.toml"), format!("{configuration}\n{ports}")).unwrap();

    let script = script.replace("127.0.0.1", &host);
    let (first_terminal, second_terminal) = script.split_at(script.find("\ncurl").unwrap());
    let (preparation, serve) = first_terminal.rsplit_once('\n').unwrap();
    shell.run(preparation);
    shell.run(&format!(
        "mkdir -p hosts/{host}; timeout 600 {serve} > hosts/{host}/log 2>&1 & echo $! > hosts/{host}/pid"
    ));
    let is_ready = |output: &String| output.contains(r#""ready":true"#) && output.contains("healthy: 1 node");
    eventually("the node is ready", async || shell.try_run(second_terminal).ok().filter(is_ready)).await;
}

//! The example session of `docs/operations/cluster.md`: each command in it is run, and must print what the page shows.
//!
//! With `BATON_GOLDEN=write` the page is updated with the commands' output.

use std::net::SocketAddr;
use std::path::Path;

use baton_local_cluster::{ElectionTimeouts, LocalCluster, LocalClusterConfig};
use baton_model::ids::ClusterId;
use tokio::process::Command;

use crate::fixture::lock_cluster_tests;
use tests::binary::baton;
use tests::caller::TestCaller;

/// The page with the session.
const MANUAL: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/operations/cluster.md");

/// The fences around commands and their output.
const OPENING: &str = "```console\n";
const CLOSING: &str = "```";

/// The prefix of a command line.
const PROMPT: &str = "$ ";

#[tokio::test(flavor = "multi_thread")]
async fn operator_session_matches_the_manual() {
    let _turn = lock_cluster_tests().await;
    let mut config = LocalClusterConfig::new(baton(), 4);
    config.shard_count = 8;
    config.elections = Some(ElectionTimeouts::RELAXED);
    let mut cluster = LocalCluster::start(config).await.unwrap();
    let operator = TestCaller::new(cluster.node(1).endpoint());
    operator.apply("{kind: Topic, id: news, default: subscribed}").await;
    operator.until_settled().await;
    let written = std::fs::read_to_string(MANUAL).unwrap();
    let happened = run_session(&written, &cluster.endpoints()[0]).await;
    if std::env::var("BATON_GOLDEN").is_ok_and(|value| value == "write") {
        std::fs::write(MANUAL, &happened).unwrap();
    }
    cluster.stop().await.unwrap();
    assert!(happened.contains(PROMPT), "{MANUAL} tells nothing");
    assert_eq!(normalised_lines(&written), normalised_lines(&happened));
}

/// Runs the commands in `text`, and returns it with their current output.
async fn run_session(text: &str, endpoint: &str) -> String {
    let mut parts = text.split(OPENING);
    let mut happened = parts.next().unwrap().to_owned();
    for part in parts {
        let (typed, rest) = part.split_once(CLOSING).unwrap();
        happened.push_str(OPENING);
        for command in typed.lines().filter_map(|line| line.strip_prefix(PROMPT)) {
            let output = run_cli(command, endpoint).await;
            happened.extend([PROMPT, command, "\n", output.trim_end(), "\n"]);
        }
        happened.push_str(CLOSING);
        happened.push_str(rest);
    }
    happened
}

/// Runs a command, and returns its output, including errors.
pub(crate) async fn run_cli(command: &str, endpoint: &str) -> String {
    let binaries = baton().parent().map(Path::to_path_buf).unwrap();
    let path = format!("{}:{}", binaries.display(), std::env::var("PATH").unwrap());
    let mut shell = Command::new("sh");
    shell.args(["-c", &format!("{command} 2>&1")]).env("PATH", path).env("BATON_ENDPOINT", endpoint).env("USER", "ada");
    String::from_utf8(shell.output().await.unwrap().stdout).unwrap()
}

/// Normalises output for comparison. Times, the cluster id, addresses and the order in which nodes joined differ
/// between runs. So does a plan's version, which counts each step of a move that has reordered a shard's replicas.
fn normalised_lines(text: &str) -> Vec<String> {
    let word = |word: &str| {
        let bare = word.trim_end_matches(':');
        let kinds = [
            (bare.parse::<jiff::Timestamp>().is_ok(), "<instant>"),
            (bare.parse::<SocketAddr>().is_ok(), "<address>"),
            (bare.len() == 32 && bare.parse::<ClusterId>().is_ok(), "<cluster>"),
            (bare.starts_with("`zone-"), "<zone>"),
        ];
        kinds.iter().find(|(is, _)| *is).map_or(word, |(_, kind)| kind).to_owned()
    };
    let lines = text.lines().map(|line| line.split_once("apply-plan --version").map_or(line, |(start, _)| start));
    lines.map(|line| line.split_whitespace().map(word).collect::<Vec<_>>().join(" ")).collect()
}

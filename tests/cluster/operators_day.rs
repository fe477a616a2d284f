//! The example session of `docs/operations/cluster.md`: each command in it is run, and must print what the page shows.
//!
//! With `BATON_GOLDEN=write` the page is updated with the commands' output.

use std::net::SocketAddr;
use std::path::Path;

use baton_local_cluster::{Config, Elections, LocalCluster};
use baton_model::ids::ClusterId;
use tokio::process::Command;

use crate::arena::turn;
use tests::binary::baton;
use tests::caller::Caller;

/// Where the day is told.
const MANUAL: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/operations/cluster.md");

/// What commands and their output stand in.
const OPENING: &str = "```console\n";
const CLOSING: &str = "```";

/// What a line begins with that is typed.
const PROMPT: &str = "$ ";

#[tokio::test(flavor = "multi_thread")]
async fn an_operators_day_goes_as_it_is_told() {
    let _turn = turn().await;
    let mut config = Config::new(baton(), 4);
    config.shard_count = 8;
    config.elections = Some(Elections::CALM);
    let mut cluster = LocalCluster::start(config).await.unwrap();
    Caller::to(cluster.node(1).endpoint()).until_settled().await;
    let written = std::fs::read_to_string(MANUAL).unwrap();
    let happened = carry_out(&written, &cluster.endpoints()[0]).await;
    if std::env::var("BATON_GOLDEN").is_ok_and(|value| value == "write") {
        std::fs::write(MANUAL, &happened).unwrap();
    }
    cluster.stop().await.unwrap();
    assert!(happened.contains(PROMPT), "{MANUAL} tells nothing");
    assert_eq!(words(&written), words(&happened));
}

/// The same text with what the commands in it say now.
async fn carry_out(text: &str, endpoint: &str) -> String {
    let mut parts = text.split(OPENING);
    let mut happened = parts.next().unwrap().to_owned();
    for part in parts {
        let (typed, rest) = part.split_once(CLOSING).unwrap();
        happened.push_str(OPENING);
        for command in typed.lines().filter_map(|line| line.strip_prefix(PROMPT)) {
            let said = say(command, endpoint).await;
            happened.extend([PROMPT, command, "\n", said.trim_end(), "\n"]);
        }
        happened.push_str(CLOSING);
        happened.push_str(rest);
    }
    happened
}

/// What a command says, also if it complains.
pub(crate) async fn say(command: &str, endpoint: &str) -> String {
    let binaries = baton().parent().map(Path::to_path_buf).unwrap();
    let path = format!("{}:{}", binaries.display(), std::env::var("PATH").unwrap());
    let mut shell = Command::new("sh");
    shell.args(["-c", &format!("{command} 2>&1")]).env("PATH", path).env("BATON_ENDPOINT", endpoint).env("USER", "ada");
    String::from_utf8(shell.output().await.unwrap().stdout).unwrap()
}

/// The words of each line. Instants are another day's, and the cluster is another one at other addresses, whose nodes joined in
/// another order.
fn words(text: &str) -> Vec<String> {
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
    text.lines().map(|line| line.split_whitespace().map(word).collect::<Vec<_>>().join(" ")).collect()
}

//! How a cluster of several nodes is born: the first one starts on an empty disk and waits, `baton cluster init` makes the
//! cluster on it and prints id and join token once, and the others get both in their files before they start.

use std::io;
use std::net::SocketAddr;
use std::process::Stdio;
use std::time::Duration;

use serde::Deserialize;
use tokio::net::TcpStream;
use tokio::process::Command;

use crate::config::Config;
use crate::node::Node;
use crate::probe;

/// What `baton cluster init -o json` prints.
#[derive(Debug, Clone, Deserialize)]
pub(crate) struct Birth {
    pub(crate) cluster_id: String,
    /// Shown this once; the cluster keeps its hash.
    pub(crate) join_token: String,
}

/// Makes the cluster on a node that waits for it. An error says what `baton cluster init` did.
pub(crate) async fn init(config: &Config, first: &Node) -> Result<Birth, String> {
    // Asked once: a second call after one whose answer was lost would find a cluster and know no token.
    let wait = tokio::time::timeout(config.start_max, until_it_listens(first.grpc()));
    wait.await.map_err(|_| format!("was not run: nothing is listening on {}", first.grpc()))?;
    let endpoint = if config.closed { first.socket() } else { first.endpoint() };
    let nodes = (config.nodes - config.later).to_string();
    let mut words = vec!["cluster", "init", "--by", "baton-local-cluster", "--output", "json"];
    words.extend(["--endpoint", &endpoint, "--nodes", &nodes]);
    words.extend(config.cluster_id.iter().flat_map(|id| ["--cluster-id", id]));
    serde_json::from_str(&baton(config, &words).await?).map_err(|error| {
        // Not what it printed: that may hold the token.
        format!("did not print the expected cluster_id and join_token: {error}")
    })
}

/// What a command prints. An error says what it did.
pub(crate) async fn baton(config: &Config, words: &[&str]) -> Result<String, String> {
    let mut command = Command::new(&config.binary);
    command.args(words);
    // They are meant for another cluster.
    for variable in ["BATON_CA", "BATON_CONTEXT", "BATON_KEY", "BATON_KEY_FILE"] {
        command.env_remove(variable);
    }
    command.stdin(Stdio::null()).kill_on_drop(true);
    let answer = tokio::time::timeout(config.start_max, command.output()).await;
    let answer = answer.unwrap_or_else(|_| Err(no_answer(config.start_max)));
    let answer = answer.map_err(|error| format!("cannot be run: {error}"))?;
    if !answer.status.success() {
        return Err(format!("failed with {}: {}", answer.status, String::from_utf8_lossy(&answer.stderr).trim()));
    }
    Ok(String::from_utf8_lossy(&answer.stdout).into_owned())
}

async fn until_it_listens(address: SocketAddr) {
    while TcpStream::connect(address).await.is_err() {
        tokio::time::sleep(probe::ASK_EVERY).await;
    }
}

fn no_answer(waited: Duration) -> io::Error {
    io::Error::new(io::ErrorKind::TimedOut, format!("timed out after {} s", waited.as_secs()))
}

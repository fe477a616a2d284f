//! Bootstraps a multi-node cluster. The first node starts on an empty disk, and `baton cluster init` creates the
//! cluster on it. That prints the cluster id and join token, which go into the other nodes' configuration before they
//! start.

use std::io;
use std::net::SocketAddr;
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use serde::Deserialize;
use tokio::net::TcpStream;
use tokio::process::Command;

use crate::config::LocalClusterConfig;
use crate::node::LocalNode;
use crate::probe;

/// Keeps the context of a new cluster out of the user's own file.
pub(crate) const CONTEXTS_VARIABLE: &str = "BATON_CONTEXTS";
pub(crate) const CONTEXTS_FILE: &str = "contexts.toml";

/// What `baton cluster init -o json` prints.
#[derive(Debug, Clone, Deserialize)]
pub(crate) struct JoinCredentials {
    pub(crate) cluster_id: String,
    /// Printed only once: the cluster stores only its hash.
    pub(crate) join_token: String,
}

/// Runs `baton cluster init` against the first node. The error describes how the command failed.
pub(crate) async fn init(config: &LocalClusterConfig, first: &LocalNode) -> Result<JoinCredentials, String> {
    // Never retried: after a lost response, a second call would find the cluster initialised and return no token.
    let wait = tokio::time::timeout(config.start_max, wait_until_listening(first.grpc()));
    wait.await.map_err(|_| format!("was not run: nothing is listening on {}", first.grpc()))?;
    let endpoint = if config.secured { first.socket() } else { first.endpoint() };
    let nodes = (config.nodes - config.late_nodes).to_string();
    let mut arguments = vec!["cluster", "init", "--by", "baton-local-cluster", "--output", "json"];
    arguments.extend(["--endpoint", &endpoint, "--nodes", &nodes]);
    arguments.extend(config.cluster_id.iter().flat_map(|id| ["--cluster-id", id]));
    serde_json::from_str(&run_baton(config, first.home(), &arguments).await?).map_err(|error| {
        // The output is omitted, because it may contain the token.
        format!("did not print the expected cluster_id and join_token: {error}")
    })
}

/// Runs `baton` and returns its output. The error describes how it failed.
pub(crate) async fn run_baton(config: &LocalClusterConfig, home: &Path, arguments: &[&str]) -> Result<String, String> {
    let mut command = Command::new(&config.binary);
    command.args(arguments).env(CONTEXTS_VARIABLE, home.join(CONTEXTS_FILE));
    // The user's own settings refer to another cluster.
    for variable in ["BATON_CA", "BATON_CONTEXT", "BATON_KEY", "BATON_KEY_FILE"] {
        command.env_remove(variable);
    }
    command.stdin(Stdio::null()).kill_on_drop(true);
    let answer = tokio::time::timeout(config.start_max, command.output()).await;
    let answer = answer.unwrap_or_else(|_| Err(timeout_error(config.start_max)));
    let answer = answer.map_err(|error| format!("cannot be run: {error}"))?;
    if !answer.status.success() {
        return Err(format!("failed with {}: {}", answer.status, String::from_utf8_lossy(&answer.stderr).trim()));
    }
    Ok(String::from_utf8_lossy(&answer.stdout).into_owned())
}

async fn wait_until_listening(address: SocketAddr) {
    while TcpStream::connect(address).await.is_err() {
        tokio::time::sleep(probe::POLL_INTERVAL).await;
    }
}

fn timeout_error(waited: Duration) -> io::Error {
    io::Error::new(io::ErrorKind::TimedOut, format!("timed out after {} s", waited.as_secs()))
}

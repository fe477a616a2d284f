//! HTTP as curl speaks it: a client that nobody here wrote.

use std::net::SocketAddr;
use std::path::Path;
use std::process::Stdio;

use serde_json::Value;
use tokio::io::AsyncWriteExt;
use tokio::process::Command;

/// What a server answered.
#[derive(Debug)]
pub struct Reply {
    /// 0 if it gave none.
    pub status: u16,
    /// As it came.
    pub body: String,
    /// By their names in small letters, each a list.
    headers: Value,
}

impl Reply {
    /// The body.
    pub fn json(&self) -> Value {
        serde_json::from_str(&self.body).unwrap_or_else(|error| panic!("{error}: {self:?}"))
    }

    /// The first header of that name.
    pub fn header(&self, name: &str) -> Option<&str> {
        self.headers[name][0].as_str()
    }
}

/// Runs curl with these words, and `input` for it to read as `@-`.
pub async fn curl(words: &[&str], input: &[u8]) -> Reply {
    let mut curl = Command::new("curl");
    curl.args(["--silent", "--noproxy", "*", "--write-out", "%{stderr}%{http_code} %{header_json}"]).args(words);
    curl.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).kill_on_drop(true);
    let mut running = curl.spawn().expect("curl is installed");
    running.stdin.take().unwrap().write_all(input).await.unwrap();
    let output = running.wait_with_output().await.unwrap();
    let body = String::from_utf8(output.stdout).unwrap();
    let about = String::from_utf8(output.stderr).unwrap();
    let (status, headers) = about.split_once(' ').unwrap();
    Reply { status: status.parse().unwrap(), body, headers: serde_json::from_str(headers).unwrap_or_default() }
}

/// Where a node serves the world, as its log of JSON lines says of its last start.
pub fn public_address(log: &Path) -> SocketAddr {
    let log = std::fs::read_to_string(log).unwrap();
    let mut lines = log.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
    let served = lines.rfind(|line| line["message"] == "the node is listening").unwrap();
    served["public"].as_str().unwrap().parse().unwrap()
}

//! Makes HTTP requests with curl, a client that is independent of Baton's code.

use std::net::SocketAddr;
use std::path::Path;
use std::process::Stdio;

use serde_json::Value;
use tokio::io::AsyncWriteExt;
use tokio::process::Command;

/// An HTTP response.
#[derive(Debug)]
pub struct CurlResponse {
    /// The status code, or 0 if there was no response.
    pub status: u16,
    /// The raw body.
    pub body: String,
    /// The list of values for each lower-case header name.
    headers: Value,
}

impl CurlResponse {
    /// Parses the body as JSON.
    pub fn json(&self) -> Value {
        serde_json::from_str(&self.body).unwrap_or_else(|error| panic!("{error}: {self:?}"))
    }

    /// The first header of that name.
    pub fn header(&self, name: &str) -> Option<&str> {
        self.headers[name][0].as_str()
    }
}

/// Runs curl with these arguments. It can read `input` as `@-`.
pub async fn curl(args: &[&str], input: &[u8]) -> CurlResponse {
    let mut curl = Command::new("curl");
    curl.args(["--silent", "--noproxy", "*", "--write-out", "%{stderr}%{http_code} %{header_json}"]).args(args);
    curl.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).kill_on_drop(true);
    let mut running = curl.spawn().expect("curl is installed");
    running.stdin.take().unwrap().write_all(input).await.unwrap();
    let output = running.wait_with_output().await.unwrap();
    let body = String::from_utf8(output.stdout).unwrap();
    let about = String::from_utf8(output.stderr).unwrap();
    let (status, headers) = about.split_once(' ').unwrap();
    CurlResponse { status: status.parse().unwrap(), body, headers: serde_json::from_str(headers).unwrap_or_default() }
}

/// Reads the address of the public listener from the last start in a node's JSON log.
pub fn public_address(log: &Path) -> SocketAddr {
    let log = std::fs::read_to_string(log).unwrap();
    let mut lines = log.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
    let served = lines.rfind(|line| line["message"] == "the node is listening").unwrap();
    served["public"].as_str().unwrap().parse().unwrap()
}

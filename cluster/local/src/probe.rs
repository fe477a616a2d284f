//! A minimal HTTP client for a node's health checks and metrics.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

/// Health checks need a timeout, because a paused node accepts connections and never responds.
const HEALTH_TIMEOUT: Duration = Duration::from_secs(1);

pub(crate) const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Larger than any expected response. Further bytes are not read.
const RESPONSE_BYTES_MAX: u64 = 4 << 20;

/// An HTTP response.
#[derive(Debug)]
pub struct ProbeResponse {
    /// The status code.
    pub status: u16,
    /// The body, without surrounding whitespace.
    pub body: String,
}

/// Like [`get`], with the timeout for health checks.
pub(crate) async fn get_with_timeout(address: SocketAddr, path: &str) -> io::Result<ProbeResponse> {
    tokio::time::timeout(HEALTH_TIMEOUT, get(address, path)).await?
}

/// Sends a GET request, without a timeout.
pub async fn get(address: SocketAddr, path: &str) -> io::Result<ProbeResponse> {
    let mut stream = TcpStream::connect(address).await?;
    let request = format!("GET {path} HTTP/1.1\r\nHost: {address}\r\nConnection: close\r\n\r\n");
    stream.write_all(request.as_bytes()).await?;
    let mut text = String::new();
    stream.take(RESPONSE_BYTES_MAX).read_to_string(&mut text).await?;
    parse(&text).ok_or_else(|| io::Error::new(io::ErrorKind::InvalidData, format!("not an HTTP response: {text:?}")))
}

fn parse(text: &str) -> Option<ProbeResponse> {
    let (head, body) = text.split_once("\r\n\r\n")?;
    let status = head.split(' ').nth(1)?.parse().ok()?;
    Some(ProbeResponse { status, body: body.trim().to_owned() })
}

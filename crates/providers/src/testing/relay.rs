//! An SMTP relay with scripted replies, for tests.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::time::Duration;

use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpListener;

use crate::smtp::{SmtpConfig, SmtpTlsMode};

/// A free port of this machine.
pub(crate) const LOOPBACK: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), 0);

/// Returns a provider configuration for the relay at `address`.
pub(crate) fn config(address: SocketAddr) -> SmtpConfig {
    SmtpConfig {
        name: "relay".to_owned(),
        host: address.ip().to_string(),
        port: address.port(),
        security: SmtpTlsMode::Plaintext,
        credentials: None,
        from: "Shop <shop@shop.example>".to_owned(),
        hello_name: Some("node-1.shop.example".to_owned()),
        return_path: None,
        ca: None,
        connect_timeout: Duration::from_secs(2),
        timeout: Duration::from_secs(2),
    }
}

/// The delay of a scripted reply that begins with `~`.
pub(crate) const SLOW: Duration = Duration::from_millis(1_500);

/// Starts a relay that replies from `script` on each connection. An empty entry closes the connection, `-` never
/// replies, and a leading `~` delays the reply.
pub(crate) async fn relay(script: &'static [&'static str]) -> SocketAddr {
    let listener = TcpListener::bind(LOOPBACK).await.unwrap();
    let address = listener.local_addr().unwrap();
    tokio::spawn(async move {
        loop {
            let (stream, _) = listener.accept().await.unwrap();
            tokio::spawn(run_script(BufReader::new(stream), script));
        }
    });
    address
}

/// Replies from `script` on one connection.
pub(crate) async fn run_script(mut stream: BufReader<tokio::net::TcpStream>, script: &[&str]) -> std::io::Result<()> {
    let mut in_message = false;
    for reply in script {
        match *reply {
            "" => return Ok(()),
            "-" => std::future::pending().await,
            reply if reply.starts_with('~') => {
                tokio::time::sleep(SLOW).await;
                stream.write_all(format!("{}\r\n", &reply[1..]).as_bytes()).await?;
            }
            reply => stream.write_all(format!("{reply}\r\n").as_bytes()).await?,
        }
        let mut line = String::new();
        while stream.read_line(&mut line).await? > 0 && in_message && line != ".\r\n" {
            line.clear();
        }
        in_message = line == "DATA\r\n";
    }
    Ok(())
}

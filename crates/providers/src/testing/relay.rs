//! A mail relay that answers by a script.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::time::Duration;

use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpListener;

use crate::smtp::{Security, SmtpConfig};

/// A free port of this machine.
pub(crate) const LOOPBACK: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), 0);

/// How to speak to the relay at `address`.
pub(crate) fn config(address: SocketAddr) -> SmtpConfig {
    SmtpConfig {
        name: "relay".to_owned(),
        host: address.ip().to_string(),
        port: address.port(),
        security: Security::Plaintext,
        credentials: None,
        from: "Shop <shop@shop.example>".to_owned(),
        hello_name: Some("node-1.shop.example".to_owned()),
        connect_timeout: Duration::from_secs(2),
        timeout: Duration::from_secs(2),
    }
}

/// How long a relay takes for an answer that begins with `~`.
pub(crate) const SLOW: Duration = Duration::from_millis(1_500);

/// Answers each line of a transaction from `script`; an empty answer closes the connection, `-` is silence, `~` is slow.
pub(crate) async fn relay(script: &'static [&'static str]) -> SocketAddr {
    let listener = TcpListener::bind(LOOPBACK).await.unwrap();
    let address = listener.local_addr().unwrap();
    tokio::spawn(async move {
        loop {
            let (stream, _) = listener.accept().await.unwrap();
            tokio::spawn(converse(BufReader::new(stream), script));
        }
    });
    address
}

async fn converse(mut stream: BufReader<tokio::net::TcpStream>, script: &[&str]) -> std::io::Result<()> {
    let mut in_message = false;
    for answer in script {
        match *answer {
            "" => return Ok(()),
            "-" => std::future::pending().await,
            answer if answer.starts_with('~') => {
                tokio::time::sleep(SLOW).await;
                stream.write_all(format!("{}\r\n", &answer[1..]).as_bytes()).await?;
            }
            answer => stream.write_all(format!("{answer}\r\n").as_bytes()).await?,
        }
        let mut line = String::new();
        while stream.read_line(&mut line).await? > 0 && in_message && line != ".\r\n" {
            line.clear();
        }
        in_message = line == "DATA\r\n";
    }
    Ok(())
}

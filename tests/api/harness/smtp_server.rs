//! An SMTP server with scripted replies.

use std::collections::VecDeque;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};

use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};

/// The replies to the next `RCPT` commands. After these, the server replies `250 2.1.5 Ok`.
type Replies = Arc<Mutex<VecDeque<&'static str>>>;

/// A running SMTP server, which discards the emails that it accepts.
pub(crate) struct ScriptedSmtpServer {
    address: SocketAddr,
    replies: Replies,
}

impl ScriptedSmtpServer {
    pub(crate) async fn start() -> Self {
        let listener = TcpListener::bind(("127.0.0.1", 0)).await.unwrap();
        let address = listener.local_addr().unwrap();
        let replies = Replies::default();
        let of_server = Arc::clone(&replies);
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                // Errors are ignored, because a client may disconnect at any time.
                tokio::spawn(serve_session(BufReader::new(stream), Arc::clone(&of_server)));
            }
        });
        Self { address, replies }
    }

    /// Scripts the replies to the next recipients.
    pub(crate) fn script(&self, replies: impl IntoIterator<Item = &'static str>) {
        self.replies.lock().unwrap().extend(replies);
    }

    /// Returns configuration that delivers the channel `email` here. `delivery` has further keys for that section.
    pub(crate) fn sections(&self, delivery: &str) -> String {
        let port = self.address.port();
        format!(
            "
[delivery]
{delivery}
[delivery.providers.relay]
type = \"smtp\"
host = \"127.0.0.1\"
port = {port}
security = \"plaintext\"
from = \"shop@shop.example\"
[delivery.channels.email]
providers = [\"relay\"]
"
        )
    }
}

async fn serve_session(mut stream: BufReader<TcpStream>, replies: Replies) -> std::io::Result<()> {
    let mut line = String::new();
    let mut in_message = false;
    stream.write_all(b"220 relay.example ready\r\n").await?;
    while stream.read_line(&mut line).await? > 0 {
        let output = std::mem::take(&mut line);
        let answer = match output.get(..4).unwrap_or(&output) {
            _ if in_message && output != ".\r\n" => continue,
            _ if in_message => "250 2.0.0 Ok: queued as 4F1",
            "RCPT" => replies.lock().unwrap().pop_front().unwrap_or("250 2.1.5 Ok"),
            "DATA" => "354 go on",
            _ => "250 relay.example",
        };
        in_message = answer.starts_with("354");
        stream.write_all(format!("{answer}\r\n").as_bytes()).await?;
    }
    Ok(())
}

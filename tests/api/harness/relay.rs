//! A mail server that answers as the test says.

use std::collections::VecDeque;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};

use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};

/// What it answers to recipients, one after the other, and then `250 2.1.5 Ok` to all.
type Answers = Arc<Mutex<VecDeque<&'static str>>>;

/// A running mail server. It takes each mail for a recipient that it did not refuse, and forgets it.
pub(crate) struct Relay {
    address: SocketAddr,
    answers: Answers,
}

impl Relay {
    pub(crate) async fn start() -> Self {
        let listener = TcpListener::bind(("127.0.0.1", 0)).await.unwrap();
        let address = listener.local_addr().unwrap();
        let answers = Answers::default();
        let of_server = Arc::clone(&answers);
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                // A client that leaves in the middle is the client's affair.
                tokio::spawn(converse(BufReader::new(stream), Arc::clone(&of_server)));
            }
        });
        Self { address, answers }
    }

    /// The next recipients are answered so.
    pub(crate) fn answer(&self, answers: impl IntoIterator<Item = &'static str>) {
        self.answers.lock().unwrap().extend(answers);
    }

    /// Has a node deliver the channel `email` here, with more settings of the section `delivery`.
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

async fn converse(mut stream: BufReader<TcpStream>, answers: Answers) -> std::io::Result<()> {
    let mut line = String::new();
    let mut in_message = false;
    stream.write_all(b"220 relay.example ready\r\n").await?;
    while stream.read_line(&mut line).await? > 0 {
        let said = std::mem::take(&mut line);
        let answer = match said.get(..4).unwrap_or(&said) {
            _ if in_message && said != ".\r\n" => continue,
            _ if in_message => "250 2.0.0 Ok: queued as 4F1",
            "RCPT" => answers.lock().unwrap().pop_front().unwrap_or("250 2.1.5 Ok"),
            "DATA" => "354 go on",
            _ => "250 relay.example",
        };
        in_message = answer.starts_with("354");
        stream.write_all(format!("{answer}\r\n").as_bytes()).await?;
    }
    Ok(())
}

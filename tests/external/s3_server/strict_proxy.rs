//! A proxy that makes the S3 server as strict as others are: it requires a checksum on uploads, as Amazon does with
//! Object Lock, and has no `DeleteObjects`. The first upload of each file of an export meets a conflict.

use std::collections::BTreeSet;
use std::io;
use std::sync::{Arc, Mutex};

use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;

/// Serves on loopback until the tasks are dropped. Returns its URL.
pub(super) async fn start(server_port: u16) -> (String, JoinSet<()>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let mut tasks = JoinSet::new();
    tasks.spawn(async move {
        let uploads = Arc::<Mutex<BTreeSet<String>>>::default();
        while let Ok((client, _)) = listener.accept().await {
            tokio::spawn(serve(BufReader::new(client), server_port, Arc::clone(&uploads)));
        }
    });
    (url, tasks)
}

/// Serves one request.
async fn serve(
    mut client: BufReader<TcpStream>,
    server_port: u16,
    uploads: Arc<Mutex<BTreeSet<String>>>,
) -> io::Result<()> {
    let mut head = String::new();
    while client.read_line(&mut head).await? > 2 {}
    let lower = head.to_ascii_lowercase();
    let length = lower.lines().find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
    let mut body = vec![0; length.unwrap_or(0)];
    client.read_exact(&mut body).await?;
    let line = lower.lines().next().unwrap_or_default();
    let is_conditional = line.starts_with("put ") && lower.contains("\nif-none-match:");
    if is_conditional && line.contains("/export/") && uploads.lock().unwrap().insert(line.to_owned()) {
        let response =
            "HTTP/1.1 409 Conflict\r\nconnection: close\r\n\r\n<Error><Code>ConditionalRequestConflict</Code></Error>";
        return client.write_all(response.as_bytes()).await;
    }
    let refusal = if lower.starts_with("post ") && lower.contains("?delete") {
        "<Code>InvalidArgument</Code><Message>Unknown operation</Message>"
    } else if lower.starts_with("put ") && !body.is_empty() && !lower.contains("\nx-amz-checksum-") {
        "<Code>InvalidRequest</Code><Message>Object Lock needs Content-MD5 or another checksum</Message>"
    } else {
        let mut server = TcpStream::connect(("127.0.0.1", server_port)).await?;
        server.write_all(&[head.trim_end().as_bytes(), b"\r\nconnection: close\r\n\r\n", &body].concat()).await?;
        return tokio::io::copy(&mut server, &mut client).await.map(drop);
    };
    let response = format!("HTTP/1.1 400 Bad Request\r\nconnection: close\r\n\r\n<Error>{refusal}</Error>");
    client.write_all(response.as_bytes()).await
}

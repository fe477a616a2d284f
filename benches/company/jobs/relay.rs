//! An SMTP relay that only counts emails, so that it leaves the cores to the node.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;

pub struct CountingRelay {
    pub port: u16,
    accepted: Arc<AtomicU32>,
    _server: JoinSet<()>,
}

impl CountingRelay {
    /// Starts a relay that accepts each email after `delay`.
    pub async fn start(delay: Duration) -> io::Result<Self> {
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let port = listener.local_addr()?.port();
        let accepted = Arc::<AtomicU32>::default();
        let counter = Arc::clone(&accepted);
        let mut server = JoinSet::new();
        server.spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                tokio::spawn(serve(stream, delay, Arc::clone(&counter)));
            }
        });
        Ok(Self { port, accepted, _server: server })
    }

    pub fn accepted(&self) -> u32 {
        self.accepted.load(Ordering::Relaxed)
    }
}

async fn serve(mut stream: TcpStream, delay: Duration, accepted: Arc<AtomicU32>) -> io::Result<()> {
    let mut buffer = Vec::new();
    stream.write_all(b"220 ready\r\n").await?;
    loop {
        read_until(&mut stream, &mut buffer, b"\r\n").await?;
        if buffer.starts_with(b"DATA") {
            stream.write_all(b"354 continue\r\n").await?;
            read_until(&mut stream, &mut buffer, b"\r\n.\r\n").await?;
            if !delay.is_zero() {
                tokio::time::sleep(delay).await;
            }
            accepted.fetch_add(1, Ordering::Relaxed);
        }
        stream.write_all(b"250 OK\r\n").await?;
    }
}

/// The client waits for each reply, so nothing can follow `end`.
async fn read_until(stream: &mut TcpStream, buffer: &mut Vec<u8>, end: &[u8]) -> io::Result<()> {
    buffer.clear();
    while !buffer.ends_with(end) {
        if stream.read_buf(buffer).await? == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
    }
    Ok(())
}

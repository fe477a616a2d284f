//! An SMTP server that accepts and records every email with a send id, and delivers none.
//!
//! `mailin` implements the protocol (commands, states, dot-unstuffing). This file adds sockets, limits and recording.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use baton_model::ids::{Epoch, SendId};
use bytes::Bytes;
use futures::future::BoxFuture;
use mailin::response::{NO_STORAGE, OK, OUT_OF_SPACE};
use mailin::{Action, Handler, Response, SessionBuilder};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Semaphore;
use tokio::task::JoinSet;
use tokio::time::timeout;

use super::receipts::SinkReceipts;
use crate::smtp::{HEADER_ATTEMPT, HEADER_EPOCH, HEADER_SEND_ID};

/// The size limit of an email. A longer one is read to its end and refused with 552.
const EMAIL_BYTES_MAX: usize = 1024 * 1024;

/// The length limit of a line. RFC 5321 specifies 1,000 bytes, but real emails exceed that. A longer line closes the
/// connection.
const LINE_BYTES_MAX: usize = 64 * 1024;

/// The most connections at once. Further ones wait in the listener's queue.
const CONNECTIONS_MAX: usize = 256;

/// How long to wait after a connection could not be accepted, so that a lack of file handles does not spin.
const ACCEPT_PAUSE: Duration = Duration::from_millis(20);

/// How long a client may be silent before its connection is closed.
const IDLE_TIMEOUT: Duration = Duration::from_mins(1);

/// A running SMTP sink, which stops when it is dropped.
#[derive(Debug)]
pub struct SmtpSink {
    address: SocketAddr,
    receipts: SinkReceipts,
    _server: JoinSet<()>,
}

impl SmtpSink {
    /// Listens on `address`; port 0 takes a free one.
    pub fn start(address: SocketAddr) -> BoxFuture<'static, io::Result<Self>> {
        Box::pin(async move {
            let listener = TcpListener::bind(address).await?;
            let address = listener.local_addr()?;
            let receipts = SinkReceipts::default();
            let mut server = JoinSet::new();
            server.spawn(accept(listener, receipts.clone()));
            Ok(Self { address, receipts, _server: server })
        })
    }

    /// Where it listens.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Returns the record of received emails.
    pub fn receipts(&self) -> &SinkReceipts {
        &self.receipts
    }
}

async fn accept(listener: TcpListener, receipts: SinkReceipts) {
    let permits = Arc::new(Semaphore::new(CONNECTIONS_MAX));
    let mut connections = JoinSet::new();
    while let Ok(permit) = Arc::clone(&permits).acquire_owned().await {
        while connections.try_join_next().is_some() {}
        // Either a client disconnected before it was accepted, or the process is out of file descriptors.
        let Ok((stream, peer)) = listener.accept().await else {
            tokio::time::sleep(ACCEPT_PAUSE).await;
            continue;
        };
        let handler = SessionHandler { receipts: receipts.clone(), email: Vec::new(), too_long: false };
        connections.spawn(async move {
            // A client that disconnects early is not an error of the sink.
            let _ = serve(stream, peer.ip(), handler).await;
            drop(permit);
        });
    }
}

async fn serve(stream: TcpStream, peer: IpAddr, handler: SessionHandler) -> io::Result<()> {
    let mut session = SessionBuilder::new("baton-mail-sink").build(peer, handler);
    let mut stream = BufReader::new(stream);
    stream.write_all(&session.greeting().buffer()?).await?;
    let mut line = Vec::new();
    loop {
        line.clear();
        let mut limited = (&mut stream).take(LINE_BYTES_MAX as u64);
        timeout(IDLE_TIMEOUT, limited.read_until(b'\n', &mut line)).await??;
        if line.last() != Some(&b'\n') {
            return Ok(());
        }
        let response = session.process(&line);
        if response.action == Action::NoReply {
            continue;
        }
        stream.write_all(&response.buffer()?).await?;
        if response.action == Action::Close {
            return Ok(());
        }
    }
}

/// Receives the emails of one connection.
struct SessionHandler {
    receipts: SinkReceipts,
    email: Vec<u8>,
    too_long: bool,
}

impl Handler for SessionHandler {
    fn data_start(&mut self, _domain: &str, _from: &str, _is8bit: bool, _to: &[String]) -> Response {
        self.email.clear();
        self.too_long = false;
        OK
    }

    fn data(&mut self, line: &[u8]) -> io::Result<()> {
        self.too_long |= self.email.len() + line.len() > EMAIL_BYTES_MAX;
        if !self.too_long {
            self.email.extend_from_slice(line);
        }
        Ok(())
    }

    fn data_end(&mut self) -> Response {
        if self.too_long {
            self.receipts.reject();
            return NO_STORAGE;
        }
        let email = Bytes::from(std::mem::take(&mut self.email));
        let Some((send, newest)) = parse_attempt(&email) else {
            self.receipts.reject();
            return Response::custom(550, format!("no {HEADER_SEND_ID}, {HEADER_EPOCH} and {HEADER_ATTEMPT}"));
        };
        match self.receipts.record(send, newest, email) {
            Ok(()) => OK,
            Err(_) => OUT_OF_SPACE,
        }
    }
}

/// Reads the send id, epoch and attempt number from the email's headers.
fn parse_attempt(email: &[u8]) -> Option<(SendId, (Epoch, u32))> {
    let send = header(email, HEADER_SEND_ID)?.parse().ok()?;
    let epoch = header(email, HEADER_EPOCH)?.parse().ok()?;
    Some((send, (Epoch(epoch), header(email, HEADER_ATTEMPT)?.parse().ok()?)))
}

/// The value of a header that is not folded, as Baton's own are.
fn header<'a>(email: &'a [u8], name: &str) -> Option<&'a str> {
    let lines = email.split(|byte| *byte == b'\n').map(|line| line.strip_suffix(b"\r").unwrap_or(line));
    for line in lines.take_while(|line| !line.is_empty()) {
        let Some(colon) = line.iter().position(|byte| *byte == b':') else { continue };
        if line[..colon].eq_ignore_ascii_case(name.as_bytes()) {
            return std::str::from_utf8(&line[colon + 1..]).ok().map(str::trim);
        }
    }
    None
}

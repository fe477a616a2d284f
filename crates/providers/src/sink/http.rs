//! A webhook receiver that verifies the signature of each attempt and records it.
//!
//! [`HttpSink::script`] injects failures, to show how a failing provider affects a journey.

use std::collections::VecDeque;
use std::io;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use baton_model::ids::{Epoch, SendId};
use bytes::Bytes;
use futures::future::BoxFuture;
use http_body_util::{BodyExt, Full as FullBody, Limited};
use hyper::body::Incoming;
use hyper::header::{HeaderMap, RETRY_AFTER};
use hyper::service::service_fn;
use hyper::{Request, Response, StatusCode};
use hyper_util::rt::{TokioIo, TokioTimer};
use standardwebhooks::{HEADER_WEBHOOK_ID, Webhook, WebhookError};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Semaphore;
use tokio::task::JoinSet;

use super::receipts::SinkReceipts;
use crate::Secret;
use crate::webhook::{HEADER_ATTEMPT, HEADER_EPOCH};

/// The size limit of a request body. Longer requests get a 413.
const BODY_BYTES_MAX: usize = 1024 * 1024;

/// The most connections at once. Further ones wait in the listener's queue.
const CONNECTIONS_MAX: usize = 512;

/// How long to wait after a connection could not be accepted, so that a lack of file handles does not spin.
const ACCEPT_PAUSE: Duration = Duration::from_millis(20);

/// How long a client may take to send the head of a request before its connection is closed.
const HEAD_WAIT_MAX: Duration = Duration::from_secs(30);

/// A response to give instead of the usual `204 No Content`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ScriptedResponse {
    /// Refuses the message with this status and an optional `Retry-After` in seconds.
    Refuse(u16, Option<u32>),
    /// Records the message, then closes the connection without responding.
    AcceptAndHangUp,
    /// Records the message, then stalls for this long.
    AcceptAndStall(Duration),
}

/// A running receiver. Dropping it stops it.
#[derive(Debug)]
pub struct HttpSink {
    address: SocketAddr,
    receipts: SinkReceipts,
    script: Script,
    _server: JoinSet<()>,
}

type Script = Arc<Mutex<VecDeque<ScriptedResponse>>>;

impl HttpSink {
    /// Listens on `address`; port 0 takes a free one. `secret` is what the senders sign with.
    pub fn start(address: SocketAddr, secret: &Secret) -> BoxFuture<'_, io::Result<Self>> {
        Box::pin(async move {
            let verifier =
                Webhook::new(secret.expose()).map_err(|error| io::Error::new(io::ErrorKind::InvalidInput, error))?;
            let listener = TcpListener::bind(address).await?;
            let address = listener.local_addr()?;
            let receipts = SinkReceipts::default();
            let script = Script::default();
            let handler =
                Arc::new(RequestHandler { verifier, receipts: receipts.clone(), script: Arc::clone(&script) });
            let mut server = JoinSet::new();
            server.spawn(accept(listener, handler));
            Ok(Self { address, receipts, script, _server: server })
        })
    }

    /// Returns the URL to post to.
    pub fn url(&self) -> String {
        format!("http://{}/", self.address)
    }

    /// Returns the record of received messages.
    pub fn receipts(&self) -> &SinkReceipts {
        &self.receipts
    }

    /// Sets the responses to the next requests, replacing any earlier script. Requests after those are handled
    /// normally.
    pub fn script(&self, responses: impl IntoIterator<Item = ScriptedResponse>) {
        *self.script.lock().unwrap_or_else(PoisonError::into_inner) = responses.into_iter().collect();
    }
}

struct RequestHandler {
    verifier: Webhook,
    receipts: SinkReceipts,
    script: Script,
}

async fn accept(listener: TcpListener, handler: Arc<RequestHandler>) {
    let permits = Arc::new(Semaphore::new(CONNECTIONS_MAX));
    let mut connections = JoinSet::new();
    while let Ok(permit) = Arc::clone(&permits).acquire_owned().await {
        while connections.try_join_next().is_some() {}
        // Either a client disconnected before it was accepted, or the process is out of file descriptors.
        let Ok((stream, _)) = listener.accept().await else {
            tokio::time::sleep(ACCEPT_PAUSE).await;
            continue;
        };
        let handler = Arc::clone(&handler);
        connections.spawn(async move {
            serve(stream, handler).await;
            drop(permit);
        });
    }
}

async fn serve(stream: TcpStream, handler: Arc<RequestHandler>) {
    let service = service_fn(|request| {
        let handler = Arc::clone(&handler);
        async move { handler.respond(request).await }
    });
    let connection = hyper::server::conn::http1::Builder::new()
        .timer(TokioTimer::new())
        .header_read_timeout(HEAD_WAIT_MAX)
        .serve_connection(TokioIo::new(stream), service);
    // A client that disconnects early is not an error of the sink.
    let _ = connection.await;
}

/// Makes the server close the connection without responding.
#[derive(Debug, thiserror::Error)]
#[error("the script says to hang up")]
struct HangUpError;

impl RequestHandler {
    async fn respond(&self, request: Request<Incoming>) -> Result<Response<FullBody<Bytes>>, HangUpError> {
        let (head, body) = request.into_parts();
        let Ok(body) = Limited::new(body, BODY_BYTES_MAX).collect().await else {
            self.receipts.reject();
            return Ok(empty_response(StatusCode::PAYLOAD_TOO_LARGE));
        };
        let headers = head.headers;
        let body = body.to_bytes();
        let scripted = self.script.lock().unwrap_or_else(PoisonError::into_inner).pop_front();
        if let Some(ScriptedResponse::Refuse(status, retry_after)) = scripted {
            if let Ok((send, permit)) = self.check(&headers, &body) {
                self.receipts.refuse(send, permit, body);
            }
            return Ok(refusal(status, retry_after));
        }
        let status = self.record(&headers, body);
        match scripted {
            Some(ScriptedResponse::AcceptAndHangUp) => return Err(HangUpError),
            Some(ScriptedResponse::AcceptAndStall(wait)) => tokio::time::sleep(wait).await,
            _ => {}
        }
        Ok(empty_response(status))
    }

    /// Verifies the signature, and returns the send id, epoch and attempt number.
    fn check(&self, headers: &HeaderMap, body: &Bytes) -> Result<(SendId, (Epoch, u32)), WebhookError> {
        self.verifier.verify(body, headers).and_then(|()| parse_attempt(headers))
    }

    /// Verifies and records one attempt.
    fn record(&self, headers: &HeaderMap, body: Bytes) -> StatusCode {
        let Ok((send, newest)) = self.check(headers, &body) else {
            self.receipts.reject();
            return StatusCode::UNAUTHORIZED;
        };
        match self.receipts.record(send, newest, body) {
            Ok(()) => StatusCode::NO_CONTENT,
            Err(_) => StatusCode::SERVICE_UNAVAILABLE,
        }
    }
}

/// Reads the send id, epoch and attempt number from the headers.
fn parse_attempt(headers: &HeaderMap) -> Result<(SendId, (Epoch, u32)), WebhookError> {
    fn number<T: std::str::FromStr>(headers: &HeaderMap, name: &'static str) -> Result<T, WebhookError> {
        let text = headers.get(name).and_then(|value| value.to_str().ok());
        text.and_then(|text| text.parse().ok()).ok_or(WebhookError::InvalidHeader(name))
    }
    let send = number(headers, HEADER_WEBHOOK_ID)?;
    Ok((send, (Epoch(number(headers, HEADER_EPOCH)?), number(headers, HEADER_ATTEMPT)?)))
}

fn empty_response(status: StatusCode) -> Response<FullBody<Bytes>> {
    let mut response = Response::new(FullBody::default());
    *response.status_mut() = status;
    response
}

fn refusal(status: u16, retry_after: Option<u32>) -> Response<FullBody<Bytes>> {
    let mut response = empty_response(StatusCode::from_u16(status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR));
    if let Some(seconds) = retry_after {
        response.headers_mut().insert(RETRY_AFTER, seconds.into());
    }
    response
}

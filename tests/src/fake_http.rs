//! A local HTTP/1.1 and HTTP/2 server that takes a provider's place. A closure supplies its responses.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use http_body_util::{BodyExt, Full};
use hyper::body::{Bytes, Incoming};
use hyper::service::service_fn;
use hyper::{Request, Response, Version};
use hyper_util::rt::{TokioExecutor, TokioIo};
use hyper_util::server::conn::auto::Builder;
use tokio::net::TcpListener;
use tokio::task::JoinSet;

/// A request that the server received.
#[derive(Debug, Clone)]
pub struct RecordedRequest {
    /// The index of its connection, counted from 0.
    pub connection: usize,
    /// Whether it used HTTP/2.
    pub is_http2: bool,
    /// The method and path, such as `POST /v3/mail/send`.
    pub line: String,
    /// The headers, by lower-case name.
    pub headers: BTreeMap<String, String>,
    /// The raw body.
    pub body: Bytes,
}

/// A response for the server to send.
#[derive(Debug, Clone, Default)]
pub struct FakeResponse {
    /// How long to wait before responding.
    pub delay: Duration,
    /// The status code. With 0, the server closes the connection instead.
    pub status: u16,
    /// Headers in addition to those that HTTP requires.
    pub headers: BTreeMap<String, String>,
    /// The response body.
    pub body: String,
}

/// A running server. Dropping it stops it.
pub struct FakeHttpServer {
    address: SocketAddr,
    _server: JoinSet<()>,
}

impl FakeHttpServer {
    /// Listens on a free port of the loopback address.
    pub async fn start(respond: impl Fn(RecordedRequest) -> FakeResponse + Send + Sync + 'static) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let respond = Arc::new(respond);
        let mut server = JoinSet::new();
        server.spawn(async move {
            let mut connections = JoinSet::new();
            for connection in 0..=usize::MAX {
                let stream = listener.accept().await.unwrap().0;
                let respond = Arc::clone(&respond);
                stream.set_nodelay(true).unwrap();
                let service = service_fn(move |request| serve(request, connection, Arc::clone(&respond)));
                connections.spawn(async move {
                    Builder::new(TokioExecutor::new()).serve_connection(TokioIo::new(stream), service).await
                });
            }
        });
        Self { address, _server: server }
    }

    /// Its scheme and host.
    pub fn origin(&self) -> String {
        format!("http://{}", self.address)
    }
}

async fn serve(
    request: Request<Incoming>,
    connection: usize,
    respond: Arc<impl Fn(RecordedRequest) -> FakeResponse>,
) -> Result<Response<Full<Bytes>>, &'static str> {
    let (head, body) = request.into_parts();
    let headers = head
        .headers
        .iter()
        .map(|(name, value)| (name.to_string(), String::from_utf8_lossy(value.as_bytes()).into_owned()));
    let headers = headers.collect();
    let line = format!("{} {}", head.method, head.uri.path_and_query().unwrap());
    let body = body.collect().await.map_err(|_| "the request broke off")?.to_bytes();
    let scripted =
        respond(RecordedRequest { connection, is_http2: head.version == Version::HTTP_2, line, headers, body });
    if !scripted.delay.is_zero() {
        tokio::time::sleep(scripted.delay).await;
    }
    if scripted.status == 0 {
        return Err("told to hang up");
    }
    let response = scripted
        .headers
        .iter()
        .fold(Response::builder().status(scripted.status), |response, (name, value)| response.header(name, value));
    Ok(response.body(scripted.body.into()).unwrap())
}

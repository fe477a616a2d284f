//! A server on this machine in a provider's place. It speaks HTTP/1.1 and HTTP/2, and answers as it is told.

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

/// A request as it came.
#[derive(Debug, Clone)]
pub struct Asked {
    /// Which of the connections so far brought it, from 0.
    pub connection: usize,
    /// It came by HTTP/2.
    pub is_http2: bool,
    /// Such as `POST /v3/mail/send`.
    pub line: String,
    /// By their names in lower case.
    pub headers: BTreeMap<String, String>,
    /// As it came.
    pub body: Bytes,
}

/// What a request is answered.
#[derive(Debug, Clone, Default)]
pub struct Told {
    /// The wait before it.
    pub after: Duration,
    /// With 0 the connection is closed instead.
    pub status: u16,
    /// Beside those that HTTP needs.
    pub headers: BTreeMap<String, String>,
    /// Any text.
    pub body: String,
}

/// A running server. Dropping it stops it.
pub struct StandIn {
    address: SocketAddr,
    _server: JoinSet<()>,
}

impl StandIn {
    /// Listens on a free port of the loopback address.
    pub async fn start(answer: impl Fn(Asked) -> Told + Send + Sync + 'static) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let answer = Arc::new(answer);
        let mut server = JoinSet::new();
        server.spawn(async move {
            let mut connections = JoinSet::new();
            for connection in 0.. {
                let stream = listener.accept().await.unwrap().0;
                let answer = Arc::clone(&answer);
                stream.set_nodelay(true).unwrap();
                let service = service_fn(move |request| serve(request, connection, Arc::clone(&answer)));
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
    answer: Arc<impl Fn(Asked) -> Told>,
) -> Result<Response<Full<Bytes>>, &'static str> {
    let (head, body) = request.into_parts();
    let headers = head
        .headers
        .iter()
        .map(|(name, value)| (name.to_string(), String::from_utf8_lossy(value.as_bytes()).into_owned()));
    let headers = headers.collect();
    let line = format!("{} {}", head.method, head.uri.path_and_query().unwrap());
    let body = body.collect().await.map_err(|_| "the request broke off")?.to_bytes();
    let told = answer(Asked { connection, is_http2: head.version == Version::HTTP_2, line, headers, body });
    if !told.after.is_zero() {
        tokio::time::sleep(told.after).await;
    }
    if told.status == 0 {
        return Err("told to hang up");
    }
    let response = told
        .headers
        .iter()
        .fold(Response::builder().status(told.status), |response, (name, value)| response.header(name, value));
    Ok(response.body(told.body.into()).unwrap())
}

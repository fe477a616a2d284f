//! Tests the operators' HTTP server on loopback, over plain TCP.

use std::net::Ipv4Addr;
use std::sync::Mutex;

use baton_ports::readiness::ReadinessBlocker;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinHandle;

use super::*;
use crate::guard::tests::allow_all;

#[derive(Default)]
struct FakeReadiness(Mutex<Vec<ReadinessBlocker>>);

impl Readiness for FakeReadiness {
    fn blockers(&self) -> Vec<ReadinessBlocker> {
        self.0.lock().unwrap().clone()
    }
}

struct TestServer {
    address: SocketAddr,
    readiness: Arc<FakeReadiness>,
    metrics: Arc<Metrics>,
    stop: oneshot::Sender<()>,
    server: JoinHandle<io::Result<()>>,
}

const LOOPBACK: SocketAddr = SocketAddr::new(std::net::IpAddr::V4(Ipv4Addr::LOCALHOST), 0);

fn start() -> TestServer {
    start_with(DRAIN_MAX)
}

fn start_with(drain_max: Duration) -> TestServer {
    let fake = Arc::new(FakeReadiness::default());
    let metrics = Arc::new(Metrics::new());
    let readiness = Arc::clone(&fake);
    let mut server =
        HttpServer::bind(LOOPBACK, allow_all(), readiness, Arc::clone(&metrics), &Console::default()).unwrap();
    server.drain_max = drain_max;
    let address = server.address();
    let (stop, stopped) = oneshot::channel();
    let server = tokio::spawn(server.run(Box::pin(async {
        let _ = stopped.await;
    })));
    TestServer { address, readiness: fake, metrics, stop, server }
}

/// Returns the head and the body of the response. `method` may be followed by headers.
async fn send_request(address: SocketAddr, method: &str, path: &str) -> (String, String) {
    let mut stream = TcpStream::connect(address).await.unwrap();
    let (method, headers) = method.split_once(' ').unwrap_or((method, "Accept: */*"));
    let request = format!("{method} {path} HTTP/1.1\r\nHost: node\r\nConnection: close\r\n{headers}\r\n\r\n");
    stream.write_all(request.as_bytes()).await.unwrap();
    let mut response = String::new();
    stream.read_to_string(&mut response).await.unwrap();
    let (head, body) = response.split_once("\r\n\r\n").unwrap();
    (head.to_owned(), body.to_owned())
}

async fn check(address: SocketAddr, method: &str, path: &str, status: &str, content_type: &str, body: &str) {
    let (head, got) = send_request(address, method, path).await;
    assert!(head.starts_with(&format!("HTTP/1.1 {status}")), "{method} {path}: {head}");
    assert!(
        head.contains(&format!("content-type: {content_type}")) || content_type.is_empty(),
        "{method} {path}: {head}"
    );
    assert!(got.contains(body), "{method} {path}: {got}");
}

#[tokio::test]
async fn each_route_responds() {
    let node = start();
    let at = node.address;
    check(at, "GET", "/livez", "200 OK", "text/plain", "alive\n").await;
    check(at, "GET", "/readyz", "200 OK", "application/json", "{\"ready\":true,\"reasons\":[]}\n").await;
    node.metrics.timer_fired(0.0);
    check(at, "GET", "/metrics", "200 OK", METRICS, "baton_timers_fired_total 1\n").await;
    let plain = "text/plain; version=0.0.4; charset=utf-8";
    check(at, "GET Accept: text/plain", "/metrics", "200 OK", plain, "# TYPE baton_timers_fired_total counter\n").await;
    check(at, "HEAD", "/livez", "200 OK", "text/plain", "").await;
    check(at, "GET", "/console/customers", "503 Service Unavailable", "text/html", "This node is starting").await;
    check(at, "GET", "/other", "404 Not Found", "", "").await;
    check(at, "POST", "/livez", "405 Method Not Allowed", "", "").await;
}

const METRICS: &str = baton_telemetry::METRICS_CONTENT_TYPE;

#[tokio::test]
async fn readyz_lists_every_obstacle() {
    let node = start();
    let obstacle = |reason, detail: &str| ReadinessBlocker { reason, detail: detail.to_owned() };
    *node.readiness.0.lock().unwrap() = vec![obstacle("no_leader", "shards 3, 4"), obstacle("disk", "12 \"MiB\" left")];
    let body = r#"{"ready":false,"reasons":[{"detail":"shards 3, 4","reason":"no_leader"},{"detail":"12 \"MiB\" left","reason":"disk"}]}"#;
    check(node.address, "GET", "/readyz", "503 Service Unavailable", "application/json", body).await;
    check(node.address, "GET", "/livez", "200 OK", "text/plain", "alive\n").await;
    node.readiness.0.lock().unwrap().clear();
    check(node.address, "GET", "/readyz", "200 OK", "application/json", "true").await;
}

#[tokio::test]
async fn shutdown_frees_the_port_without_waiting_for_idle_connections() {
    let node = start();
    let _idle = TcpStream::connect(node.address).await.unwrap();
    check(node.address, "GET", "/livez", "200", "", "alive").await;
    node.stop.send(()).unwrap();
    timeout(Duration::from_secs(2), node.server).await.unwrap().unwrap().unwrap();
    TcpListener::bind(node.address).await.unwrap();
}

#[tokio::test]
async fn a_request_that_never_ends_is_cut_off() {
    let node = start_with(Duration::from_millis(50));
    let mut slow = TcpStream::connect(node.address).await.unwrap();
    slow.write_all(b"GET /livez HTTP/1.1\r\nHost:").await.unwrap();
    check(node.address, "GET", "/livez", "200", "", "alive").await;
    node.stop.send(()).unwrap();
    timeout(Duration::from_secs(2), node.server).await.unwrap().unwrap().unwrap();
}

#[tokio::test]
async fn a_bind_error_names_the_address() {
    let node = start();
    let error = HttpServer::bind(node.address, allow_all(), node.readiness, node.metrics, &Console::default())
        .err()
        .unwrap()
        .to_string();
    assert_eq!(
        error,
        format!(
            "cannot listen for HTTP on {}: check that the port is free and the address belongs to this machine",
            node.address
        )
    );
}

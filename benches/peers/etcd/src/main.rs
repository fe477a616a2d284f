//! etcd as the reference for a replicated log: each event is one put, unless its key is there, and nothing else
//! happens.
//!
//! `--nodes 3` starts three servers on this machine, which replicate to each other.

mod api;

use std::process::Command;
use std::sync::atomic::{AtomicUsize, Ordering};

use futures::future::try_join_all;
use peers_front::{Event, Peer, PeerOptions, Server, SinkClient};
use tokio::net::TcpStream;

use api::EtcdClient;

/// Connections per server, used round-robin.
const CONNECTIONS: usize = 2;

/// More than any run writes.
const QUOTA_BYTES: &str = "8000000000";

#[derive(Debug)]
struct Etcd {
    connections: Vec<EtcdClient>,
    calls: AtomicUsize,
}

impl Peer for Etcd {
    const NODES_MAX: u16 = 3;

    async fn start(options: &PeerOptions, _: SinkClient) -> anyhow::Result<(Self, Vec<Server>)> {
        let count = options.nodes;
        let ports = |node: u16| (options.server_port(2 * node - 1), options.server_port(2 * node));
        let cluster: Vec<String> =
            (1..=count).map(|node| format!("n{node}=http://127.0.0.1:{}", ports(node).1)).collect();
        let mut servers = Vec::new();
        let mut connections = Vec::new();
        for node in 1..=count {
            let (client, peer) = ports(node);
            let client_url = format!("http://127.0.0.1:{client}");
            let peer_url = format!("http://127.0.0.1:{peer}");
            let mut command = Command::new(options.program("etcd", None));
            command
                .arg("--name")
                .arg(format!("n{node}"))
                .arg("--data-dir")
                .arg(options.data().join(format!("n{node}")));
            command.args(["--listen-client-urls", &client_url, "--advertise-client-urls", &client_url]);
            command.args(["--listen-peer-urls", &peer_url, "--initial-advertise-peer-urls", &peer_url]);
            command.args(["--initial-cluster", &cluster.join(","), "--quota-backend-bytes", QUOTA_BYTES]);
            command.args(["--log-level", "error"]);
            let log = options.data().join(format!("n{node}.log"));
            servers.push(Server::start(command, &log, "install it (apt-get install etcd-server)")?);
        }
        for (node, server) in (1..).zip(&mut servers) {
            let client = ports(node).0;
            server.wait_until(async || TcpStream::connect(("127.0.0.1", client)).await.is_ok()).await?;
            for _ in 0..CONNECTIONS {
                let puts = EtcdClient::connect(client).await?;
                server.wait_until(async || puts.put_new("ready", b"").await.is_ok()).await?;
                connections.push(puts);
            }
        }
        Ok((Self { connections, calls: AtomicUsize::new(0) }, servers))
    }

    async fn ingest(&self, events: Vec<Event>) -> anyhow::Result<Vec<bool>> {
        try_join_all(events.into_iter().map(|event| self.put(event))).await
    }
}

impl Etcd {
    async fn put(&self, event: Event) -> anyhow::Result<bool> {
        let connection = &self.connections[self.calls.fetch_add(1, Ordering::Relaxed) % self.connections.len()];
        connection.put_new(&event.message_id, event.body.to_string().as_bytes()).await
    }
}

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    peers_front::run::<Etcd>().await
}

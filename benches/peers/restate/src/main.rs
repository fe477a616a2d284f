//! Restate with a virtual object per customer: the handler keeps the customer's state, posts after an order, and calls
//! itself later for a wait.
//!
//! Each event is one call of the ingress that returns once it is durable, with the message id as idempotency key. The
//! handlers run in this process, which the server calls.

mod customer;
mod ingress;

use std::process::Command;
use std::time::Duration;

use peers_front::{Event, Peer, PeerOptions, Server, SinkClient};
use reqwest::Client;
use serde_json::json;

use ingress::Ingress;

/// Shown if the server cannot be started.
const INSTALL_HINT: &str = "run `npm install` beside its package.json, and pass the server's directory as `--programs`";

/// How long the server may take to answer while it starts: it may let a call wait that came too early.
const CALL_WAIT_MAX: Duration = Duration::from_secs(1);

#[derive(Debug)]
struct Restate {
    ingress: Ingress,
}

impl Peer for Restate {
    async fn start(options: &PeerOptions, post: SinkClient) -> anyhow::Result<(Self, Vec<Server>)> {
        let [node, ingress, admin, handlers] = [1, 2, 3, 4].map(|number| options.server_port(number));
        let settings = options.data().join("restate.toml");
        std::fs::write(&settings, configuration(options, [node, ingress, admin]))?;
        let mut command = Command::new(options.program("restate-server", None));
        command.arg("--config-file").arg(&settings);
        // Start the handlers first: after a crash the server calls them at once, and backs off if that fails.
        customer::serve(handlers, post);
        let mut server = Server::start(command, &options.data().join("server.log"), INSTALL_HINT)?;
        let client = Client::builder().no_proxy().timeout(CALL_WAIT_MAX).build()?;
        let health = format!("http://127.0.0.1:{ingress}/restate/health");
        server
            .wait_until(async || client.get(&health).send().await.is_ok_and(|answer| answer.status().is_success()))
            .await?;
        if !options.recovers {
            // The server discovers the handlers once, and stores the deployment.
            let deployment = json!({"uri": format!("http://127.0.0.1:{handlers}")});
            let register = || client.post(format!("http://127.0.0.1:{admin}/deployments")).json(&deployment).send();
            server.wait_until(async || register().await.is_ok_and(|answer| answer.status().is_success())).await?;
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
        Ok((Self { ingress: Ingress::new(ingress)? }, vec![server]))
    }

    async fn ingest(&self, events: Vec<Event>) -> anyhow::Result<Vec<bool>> {
        self.ingress.ingest(events).await
    }
}

/// The defaults of the server (24 partitions, its log synced to the disk), on loopback.
fn configuration(options: &PeerOptions, [node, ingress, admin]: [u16; 3]) -> String {
    let data = options.data().join("data");
    format!(
        "node-name = \"n1\"
cluster-name = \"peers\"
base-dir = {data:?}
auto-provision = true
default-replication = 1
default-num-partitions = 24
disable-telemetry = true
bind-address = \"127.0.0.1:{node}\"
advertised-address = \"http://127.0.0.1:{node}\"
log-filter = \"warn\"
[ingress]
bind-address = \"127.0.0.1:{ingress}\"
[admin]
bind-address = \"127.0.0.1:{admin}\"
"
    )
}

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    peers_front::run::<Restate>().await
}

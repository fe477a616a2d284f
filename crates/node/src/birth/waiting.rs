//! A node that belongs to no cluster yet: alive, not ready, and able to found one.

use std::sync::{Arc, Mutex, PoisonError};

use baton_config::Config;
use baton_console::Console;
use baton_control::access::NodeGatekeeper;
use baton_control::clock::WallClock;
use baton_control::membership::identity::NodeIdentity;
use baton_http::HttpServer;
use baton_net::Certificates;
use baton_ports::errors::MembershipError;
use baton_ports::readiness::{Readiness, ReadinessBlocker};
use baton_rpc::server::bootstrap::{BootstrapServer, InitCluster};
use baton_telemetry::NodeState;
use tokio::sync::watch;

use crate::start_error::StartError;

/// Who is let in meanwhile. A node with a certificate is closed already and has no keys, so its cluster is founded over its socket.
pub(super) fn guard(config: &Config, certificates: Option<&Arc<Certificates>>) -> Arc<NodeGatekeeper> {
    NodeGatekeeper::new(
        &config.keys,
        certificates.cloned(),
        config.tls.is_on(),
        Arc::new(WallClock::default()),
        Arc::default(),
    )
}

/// Waits until an operator founds the cluster on this node.
pub(super) async fn founded(config: &Config, guard: &Arc<NodeGatekeeper>) -> Result<NodeIdentity, StartError> {
    let (born, mut birth) = watch::channel(None);
    let folder = &config.storage.dir;
    std::fs::create_dir_all(folder).map_err(|source| StartError::Folder { folder: folder.clone(), source })?;
    let server =
        BootstrapServer::bind(config.node.grpc, found_once(config.clone(), born), guard.server_access(config))?;
    tracing::info!(grpc = %config.node.grpc, "this node is not part of a cluster: waiting for `baton cluster init`");
    let mut seen = birth.clone();
    let was_founded = Box::pin(async move {
        // Ends as well when the server is gone.
        let _ = seen.wait_for(Option::is_some).await;
    });
    let detail = "this node is not part of a cluster: run `baton cluster init`, or configure cluster.id, \
                  cluster.join_token and cluster.seeds";
    let obstacle = ReadinessBlocker { reason: "no_cluster", detail: detail.to_owned() };
    Box::pin(alive(config, guard, obstacle, async { server.run(was_founded).await.map_err(StartError::from) })).await?;
    let identity = birth.borrow_and_update().clone();
    identity.ok_or_else(|| StartError::Ended { reason: "the server stopped before cluster initialisation".to_owned() })
}

/// Says over HTTP that this process lives and is not ready, and why, as long as `waiting` lasts.
pub(super) async fn alive<T>(
    config: &Config,
    guard: &Arc<NodeGatekeeper>,
    obstacle: ReadinessBlocker,
    waiting: impl Future<Output = Result<T, StartError>>,
) -> Result<T, StartError> {
    let metrics = Arc::clone(&guard.metrics);
    let reason = obstacle.reason;
    metrics.ask_node(move || Some(NodeState { obstacles: vec![reason], ..NodeState::default() }));
    let web = HttpServer::bind(
        config.node.http,
        crate::http_entrance(guard),
        Arc::new(Waiting(obstacle)),
        metrics,
        &Console::default(),
    )?;
    let (done, mut over) = watch::channel(false);
    let over = Box::pin(async move {
        let _ = over.wait_for(|over| *over).await;
    });
    let web = tokio::spawn(web.run(over));
    let result = waiting.await;
    done.send_replace(true);
    // The port is needed again. What the server ended with no longer matters.
    let _ = web.await;
    result
}

/// Founds a cluster, once.
fn found_once(config: Config, born: watch::Sender<Option<NodeIdentity>>) -> InitCluster {
    let founding = Mutex::new(());
    Arc::new(move |request| {
        let _founding = founding.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(cluster) = born.borrow().as_ref().and_then(NodeIdentity::cluster) {
            return Err(MembershipError::AlreadyInitialised { cluster });
        }
        let (identity, founded) = super::initialise(&config, &request)
            .map_err(|error| MembershipError::Unavailable { reason: error.to_string() })?;
        born.send_replace(Some(identity));
        Ok(founded)
    })
}

/// Why a node without a cluster gets no traffic.
struct Waiting(ReadinessBlocker);

impl Readiness for Waiting {
    fn blockers(&self) -> Vec<ReadinessBlocker> {
        vec![self.0.clone()]
    }
}

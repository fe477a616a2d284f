//! The servers of a node that belongs to no cluster yet. It is alive but not ready, and can initialise a cluster.

use std::sync::{Arc, Mutex, PoisonError};

use baton_config::Config;
use baton_console::Console;
use baton_control::access::NodeGatekeeper;
use baton_control::clock::WallClock;
use baton_control::membership::identity::NodeIdentity;
use baton_http::HttpServer;
use baton_net::NodeCertificates;
use baton_ports::errors::MembershipError;
use baton_ports::readiness::{Readiness, ReadinessBlocker};
use baton_rpc::server::bootstrap::{BootstrapServer, InitCluster};
use baton_telemetry::NodeGauges;
use tokio::sync::watch;

use crate::start_error::StartError;

/// Creates the access guard for this phase. A node that would start a secured cluster has no keys yet, so its
/// cluster is initialised over its Unix socket.
pub(super) fn guard(config: &Config, certificates: Option<&Arc<NodeCertificates>>) -> Arc<NodeGatekeeper> {
    NodeGatekeeper::new(
        &config.keys,
        certificates.cloned(),
        config.starts_secured(),
        Arc::new(WallClock::default()),
        Arc::default(),
    )
}

/// Waits until an operator initialises the cluster on this node.
pub(super) async fn wait_for_init(config: &Config, guard: &Arc<NodeGatekeeper>) -> Result<NodeIdentity, StartError> {
    let (initialised, mut new_identity) = watch::channel(None);
    let path = &config.storage.dir;
    std::fs::create_dir_all(path).map_err(|source| StartError::Directory { path: path.clone(), source })?;
    let server = BootstrapServer::bind(
        config.node.grpc,
        init_handler(config.clone(), initialised),
        guard.server_access(config),
    )?;
    tracing::info!(
        grpc = %config.node.grpc,
        "this node is not part of a cluster: waiting for `baton cluster init`"
    );
    let mut seen = new_identity.clone();
    let until_initialised = Box::pin(async move {
        // The wait also ends if the server has stopped.
        let _ = seen.wait_for(Option::is_some).await;
    });
    let detail = "this node is not part of a cluster: run `baton cluster init`, or configure it with the \
                  output of `baton cluster token`";
    let obstacle = ReadinessBlocker { reason: "no_cluster", detail: detail.to_owned() };
    Box::pin(serve_probes_during(config, guard, obstacle, async {
        server.run(until_initialised).await.map_err(StartError::from)
    }))
    .await?;
    let identity = new_identity.borrow_and_update().clone();
    identity
        .ok_or_else(|| StartError::TaskFailed { reason: "the server stopped before cluster initialisation".to_owned() })
}

/// Serves the HTTP probes until `waiting` completes. They report that the process is alive, but not ready because of
/// `obstacle`.
pub(super) async fn serve_probes_during<T>(
    config: &Config,
    guard: &Arc<NodeGatekeeper>,
    obstacle: ReadinessBlocker,
    waiting: impl Future<Output = Result<T, StartError>>,
) -> Result<T, StartError> {
    let metrics = Arc::clone(&guard.metrics);
    let reason = obstacle.reason;
    metrics.set_node_state_source(move || Some(NodeGauges { obstacles: vec![reason], ..NodeGauges::default() }));
    let web = HttpServer::bind(
        config.node.http,
        crate::http_access(guard),
        Arc::new(NotReady(obstacle)),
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
    // Wait until the port is free, because it is needed again. The server's result no longer matters.
    let _ = web.await;
    result
}

/// Returns the handler that initialises a cluster at most once.
fn init_handler(config: Config, initialised: watch::Sender<Option<NodeIdentity>>) -> InitCluster {
    let init_lock = Mutex::new(());
    Arc::new(move |request| {
        let _guard = init_lock.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(cluster) = initialised.borrow().as_ref().and_then(NodeIdentity::cluster) {
            return Err(MembershipError::AlreadyInitialised { cluster });
        }
        let (identity, response) = super::initialise(&config, &request)
            .map_err(|error| MembershipError::Unavailable { reason: error.to_string() })?;
        initialised.send_replace(Some(identity));
        Ok(response)
    })
}

/// A readiness that always reports the same reason for not being ready.
struct NotReady(ReadinessBlocker);

impl Readiness for NotReady {
    fn blockers(&self) -> Vec<ReadinessBlocker> {
        vec![self.0.clone()]
    }
}

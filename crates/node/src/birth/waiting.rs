//! A node that belongs to no cluster yet: alive, not ready, and able to found one.

use std::sync::{Arc, Mutex, PoisonError};

use baton_console::Console;
use baton_http::HttpServer;
use baton_model::format::Format;
use baton_model::ids::{Epoch, NodeId, ShardId};
use baton_net::Certificates;
use baton_ports::gateway::{
    Configured, FoundRequest, Founded, JoinRequest, Joined, Membership, MembershipError, RecallRequest, Recalled,
};
use baton_ports::readiness::{Obstacle, Readiness};
use baton_rpc::FoundingServer;
use baton_telemetry::NodeState;
use futures::FutureExt;
use futures::future::BoxFuture;
use tokio::sync::watch;

use crate::access::Guard;
use crate::clock::{Wall, WallClock};
use crate::config::Config;
use crate::identity::Identity;
use crate::start_error::StartError;

/// Who is let in meanwhile. A node with a certificate is closed already and has no keys, so its cluster is founded over its socket.
pub(super) fn guard(config: &Config, certificates: Option<&Arc<Certificates>>) -> Arc<Guard> {
    Guard::new(certificates.cloned(), config.tls.is_on(), Arc::new(WallClock::default()), Arc::default())
}

/// Waits until an operator founds the cluster on this node.
pub(super) async fn founded(config: &Config, guard: &Arc<Guard>) -> Result<Identity, StartError> {
    let (born, mut birth) = watch::channel(None);
    let cradle =
        Arc::new(Cradle { config: config.clone(), wall: Wall::new(&config.clock), born, founding: Mutex::new(()) });
    let folder = &config.storage.dir;
    std::fs::create_dir_all(folder).map_err(|source| StartError::Folder { folder: folder.clone(), source })?;
    let server = FoundingServer::bind(config.node.grpc, cradle, guard.entrance(config))?;
    tracing::info!(grpc = %config.node.grpc, "no cluster here: waiting for `baton cluster init`");
    let mut seen = birth.clone();
    let was_founded = Box::pin(async move {
        // Ends as well when the server is gone.
        let _ = seen.wait_for(Option::is_some).await;
    });
    let detail = "no cluster here: baton cluster init, or configure cluster.id, cluster.join_token and cluster.seeds";
    let obstacle = Obstacle { reason: "no_cluster", detail: detail.to_owned() };
    Box::pin(alive(config, guard, obstacle, async { server.run(was_founded).await.map_err(StartError::from) })).await?;
    let identity = birth.borrow_and_update().clone();
    identity.ok_or_else(|| StartError::Ended { reason: "the server ended before a cluster was founded".to_owned() })
}

/// Says over HTTP that this process lives and is not ready, and why, as long as `waiting` lasts.
pub(super) async fn alive<T>(
    config: &Config,
    guard: &Arc<Guard>,
    obstacle: Obstacle,
    waiting: impl Future<Output = Result<T, StartError>>,
) -> Result<T, StartError> {
    let (metrics, reason) = (Arc::clone(&guard.metrics), obstacle.reason);
    metrics.ask_node(move || Some(NodeState { obstacles: vec![reason], ..NodeState::default() }));
    let web = HttpServer::bind(
        config.node.http,
        guard.http_entrance(),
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
struct Cradle {
    config: Config,
    wall: Wall,
    born: watch::Sender<Option<Identity>>,
    founding: Mutex<()>,
}

impl Membership for Cradle {
    fn found(&self, request: FoundRequest) -> BoxFuture<'_, Result<Founded, MembershipError>> {
        let _founding = self.founding.lock().unwrap_or_else(PoisonError::into_inner);
        let known = self.born.borrow().as_ref().and_then(Identity::cluster);
        let founded = match known {
            Some(cluster) => Err(MembershipError::Founded { cluster }),
            None => super::found(&self.config, &request)
                .map(|(identity, founded)| {
                    self.born.send_replace(Some(identity));
                    founded
                })
                .map_err(|error| MembershipError::Unavailable { reason: error.to_string() }),
        };
        futures::future::ready(founded).boxed()
    }

    fn join(&self, _request: JoinRequest) -> BoxFuture<'_, Result<Joined, MembershipError>> {
        let reason = "this node belongs to no cluster yet".to_owned();
        futures::future::ready(Err(MembershipError::Unavailable { reason })).boxed()
    }

    fn wall_clock_ms(&self) -> i64 {
        self.wall.now().as_millisecond()
    }

    fn format(&self) -> Format {
        // It belongs to no cluster that could write anything for it.
        Format::OLDEST
    }

    fn declines_leadership(&self) -> bool {
        false
    }

    fn configured(&self) -> Option<Configured> {
        None
    }

    fn was_removed(&self, _node: NodeId) -> bool {
        false
    }

    fn cannot_reach(&self, _node: NodeId) -> bool {
        false
    }

    fn led_shards(&self) -> Vec<(ShardId, Epoch)> {
        Vec::new()
    }

    fn recall(&self, _request: RecallRequest) -> Recalled {
        Recalled::default()
    }
}

/// Why a node without a cluster gets no traffic.
struct Waiting(Obstacle);

impl Readiness for Waiting {
    fn obstacles(&self) -> Vec<Obstacle> {
        vec![self.0.clone()]
    }
}

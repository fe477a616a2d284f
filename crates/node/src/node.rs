//! A running node: [`start`] assembles it, and [`RunningNode::stop`] shuts it down in the reverse order.

mod start;

use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use baton_actors::Arbiters;
use baton_config::Config;
use baton_consensus::group::groups::RaftGroups;
use baton_model::ids::ClusterId;
use baton_ports::readiness::Readiness;
use baton_storage::page_cache;
use baton_telemetry::Metrics;
use baton_worker::health::failure::{FatalErrorSources, FatalNodeError};
use baton_worker::health::readiness::NodeReadiness;
use baton_worker::job_runner::JobRunner;
use baton_worker::leadership::ShardLeadership;
use futures::future::BoxFuture;
use tokio::time::timeout;

use self::start::{RunningServers, ThreadPool};
use crate::bootstrap::BootstrapMode;
use crate::start_error::StartError;

const READY_POLL_EVERY: Duration = Duration::from_millis(10);

/// How long the kernel may take to evict the node's files from the page cache.
const CACHE_EVICTION_MAX: Duration = Duration::from_secs(2);

/// A running node.
pub struct RunningNode {
    cluster: ClusterId,
    metrics: Arc<Metrics>,
    readiness: Arc<NodeReadiness>,
    leadership: ShardLeadership,
    groups: RaftGroups,
    arbiters: Arc<Arbiters>,
    jobs: JobRunner,
    servers: RunningServers,
    raft: ThreadPool,
    delivery: ThreadPool,
    failures: FatalErrorSources,
    /// The data directory.
    directory: PathBuf,
}

impl RunningNode {
    /// Rejects a configuration that [`RunningNode::start`] would reject, as far as that is possible without opening a
    /// directory or a port.
    pub fn check(config: &Config) -> Result<(), StartError> {
        start::check(config)
    }

    /// Starts a node and returns when its servers listen. On an empty disk, it may first wait for a seed or for an
    /// operator to initialise the cluster. Must be called within a multi-thread tokio runtime.
    pub fn start(config: Config, mode: BootstrapMode) -> BoxFuture<'static, Result<Self, StartError>> {
        Box::pin(start::start(config, mode))
    }

    /// Returns the gRPC address, for services and operators.
    pub fn grpc(&self) -> SocketAddr {
        self.servers.grpc
    }

    /// Returns the HTTP address, for load balancers and Prometheus.
    pub fn http(&self) -> SocketAddr {
        self.servers.http
    }

    /// Returns the address of the public listener, if this node has one.
    pub fn public(&self) -> Option<SocketAddr> {
        self.servers.public
    }

    /// Returns the id of the cluster.
    pub fn cluster(&self) -> ClusterId {
        self.cluster
    }

    /// Returns the node's metrics.
    pub fn metrics(&self) -> &Metrics {
        &self.metrics
    }

    /// Waits until the node is ready for traffic.
    pub async fn ready(&self) {
        while !self.readiness.blockers().is_empty() {
            tokio::time::sleep(READY_POLL_EVERY).await;
        }
    }

    /// Waits for a fatal error. Call [`RunningNode::abandon`] afterwards.
    pub fn failed(&self) -> BoxFuture<'static, FatalNodeError> {
        Box::pin(self.failures.clone().first())
    }

    /// Replaces [`RunningNode::stop`] after a fatal error, when the disk may never respond again. The caller must then
    /// exit the process.
    pub fn abandon(self) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            let directory = self.directory.clone();
            // Dropping the node would wait for its work in progress.
            std::mem::forget(self);
            let eviction = tokio::task::spawn_blocking(move || page_cache::evict(&directory));
            // Evicting the page cache is best effort. The next process deals with files that cannot be opened now.
            let _ = timeout(CACHE_EVICTION_MAX, eviction).await;
        })
    }

    /// Transfers leadership of its shards, stops serving, lets calls in flight end, makes everything durable and
    /// releases the disk.
    pub fn stop(self) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            self.readiness.stopping();
            self.groups.allow_leading(false);
            let _at_rest = self.leadership.step_down_for_shutdown().await;
            self.jobs.stop();
            for server in self.servers.running {
                if let Err(error) = server.await {
                    tracing::error!(%error, "a server did not shut down gracefully");
                }
            }
            self.jobs.join().await;
            for shard in self.leadership.shards.all() {
                shard.handle.stop().await;
            }
            self.groups.shutdown().await;
            let arbiters = self.arbiters;
            // Stopping joins threads, so it must not run on an async worker. A panic in it has already been reported.
            let _ = tokio::task::spawn_blocking(move || arbiters.stop()).await;
            drop(self.delivery);
            drop(self.raft);
        })
    }
}

#[cfg(test)]
mod tests;

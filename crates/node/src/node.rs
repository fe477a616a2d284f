//! A node that serves: [`start`] puts it together, and [`Node::stop`] takes it apart in the reverse order.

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
use baton_worker::health::failure::{Failures, NodeFailure};
use baton_worker::health::readiness::NodeReadiness;
use baton_worker::job_runner::JobRunner;
use baton_worker::leadership::ShardLeadership;
use futures::future::BoxFuture;
use tokio::time::timeout;

use self::start::{RaftThreads, Servers};
use crate::birth::Birth;
use crate::start_error::StartError;

/// How often a node looks whether it is ready yet.
const LOOK_EVERY: Duration = Duration::from_millis(10);

/// How long the kernel may take to forget files.
const FORGET_MAX: Duration = Duration::from_secs(2);

/// A node that serves.
pub struct Node {
    cluster: ClusterId,
    metrics: Arc<Metrics>,
    readiness: Arc<NodeReadiness>,
    leadership: ShardLeadership,
    groups: RaftGroups,
    arbiters: Arc<Arbiters>,
    jobs: JobRunner,
    servers: Servers,
    raft: RaftThreads,
    failures: Failures,
    /// Where its data is.
    folder: PathBuf,
}

impl Node {
    /// Refuses a configuration that [`Node::start`] refuses, as far as that shows before it opens a folder or a port.
    pub fn check(config: &Config) -> Result<(), StartError> {
        start::check(config)
    }

    /// Starts a node and returns when its servers listen. On an empty disk that may wait for a seed, or until an
    /// operator founds the cluster. Must be called within a multi-thread tokio runtime.
    pub fn start(config: Config, birth: Birth) -> BoxFuture<'static, Result<Self, StartError>> {
        Box::pin(start::start(config, birth))
    }

    /// Where services and operators call.
    pub fn grpc(&self) -> SocketAddr {
        self.servers.grpc
    }

    /// Where load balancers and Prometheus ask.
    pub fn http(&self) -> SocketAddr {
        self.servers.http
    }

    /// Where customers find their pages, if they are served here.
    pub fn public(&self) -> Option<SocketAddr> {
        self.servers.public
    }

    /// The cluster.
    pub fn cluster(&self) -> ClusterId {
        self.cluster
    }

    /// What the node measured.
    pub fn metrics(&self) -> &Metrics {
        &self.metrics
    }

    /// Waits until nothing stands in the way of traffic.
    pub async fn ready(&self) {
        while !self.readiness.blockers().is_empty() {
            tokio::time::sleep(LOOK_EVERY).await;
        }
    }

    /// Returns when this node cannot go on. Then [`Node::abandon`] it.
    pub fn failed(&self) -> BoxFuture<'static, NodeFailure> {
        Box::pin(self.failures.clone().first())
    }

    /// Leaves a node that cannot go on, in place of [`Node::stop`]: its disk may never answer again. End the process.
    pub fn abandon(self) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            let folder = self.folder.clone();
            // Dropping it would wait for what it has begun.
            std::mem::forget(self);
            let forgotten = tokio::task::spawn_blocking(move || page_cache::evict(&folder));
            // What cannot be opened now is opened by the next process, or is not.
            let _ = timeout(FORGET_MAX, forgotten).await;
        })
    }

    /// Transfers leadership of its shards, stops serving, lets calls in flight end, makes everything durable and releases the disk.
    pub fn stop(self) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            self.readiness.stopping();
            self.groups.allow_leading(false);
            let _at_rest = self.leadership.step_down_to_stop().await;
            self.jobs.stop();
            for server in self.servers.running {
                if let Err(error) = server.await {
                    tracing::error!(%error, "a server did not shut down gracefully");
                }
            }
            self.jobs.ended().await;
            for shard in self.leadership.shards.all() {
                shard.handle.stop().await;
            }
            self.groups.shutdown().await;
            let arbiters = self.arbiters;
            // Joins threads, so not here. A panic in it would already have been told.
            let _ = tokio::task::spawn_blocking(move || arbiters.stop()).await;
            drop(self.raft);
        })
    }
}

#[cfg(test)]
mod tests;

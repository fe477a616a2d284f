//! Serves `grpc.health.v1` from the node's readiness, for the server as a whole and for each service.

use std::sync::Arc;
use std::time::Duration;

use baton_ports::readiness::Readiness;
use baton_wire::methods;
use tokio::sync::watch;
use tonic_health::ServingStatus;
use tonic_health::pb::health_server::HealthServer;
use tonic_health::server::{HealthReporter, HealthService};

/// How often readiness is polled, which is about as often as load balancers probe.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Copies the node's readiness to the gRPC health service.
pub(crate) struct HealthPublisher {
    readiness: Arc<dyn Readiness>,
    reporter: HealthReporter,
}

impl HealthPublisher {
    pub(crate) fn new(readiness: Arc<dyn Readiness>) -> Self {
        Self { readiness, reporter: HealthReporter::new() }
    }

    /// Returns the health service, to add to the server's routes.
    pub(crate) fn server(&self) -> HealthServer<HealthService> {
        HealthServer::new(HealthService::from_health_reporter(self.reporter.clone()))
    }

    /// Keeps the health status up to date, and never returns. From the start of shutdown, every service is
    /// `NotServing`.
    pub(crate) async fn run(&self, mut shutting_down: watch::Receiver<bool>) {
        loop {
            let is_shutting_down = *shutting_down.borrow_and_update();
            let serving = !is_shutting_down && self.readiness.blockers().is_empty();
            self.publish(if serving { ServingStatus::Serving } else { ServingStatus::NotServing }).await;
            if is_shutting_down {
                std::future::pending::<()>().await;
            }
            // Both a timeout and shutdown lead to the next poll.
            let _ = tokio::time::timeout(POLL_INTERVAL, shutting_down.changed()).await;
        }
    }

    async fn publish(&self, status: ServingStatus) {
        for name in methods::services().into_iter().chain([""]) {
            self.reporter.set_service_status(name, status).await;
        }
    }
}

//! The HTTP server for operators, which runs as long as the process. `/livez` succeeds while the disk is still being
//! read, so that an orchestrator does not kill a node that is recovering from a crash. `/readyz` fails until the other
//! servers listen.

use std::net::SocketAddr;
use std::sync::{Arc, OnceLock};

use baton_console::Console;
use baton_http::HttpServer;
use baton_ports::readiness::{Readiness, ReadinessBlocker};
use baton_worker::health::readiness::NodeReadiness;
use baton_worker::job_runner::JobRunner;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio_util::task::AbortOnDropHandle;

use super::StartContext;
use crate::start_error::StartError;

/// The server while the node starts. A start that fails drops it, which frees the port.
pub(super) struct OperatorHttpServer {
    address: SocketAddr,
    progress: Arc<StartupReadiness>,
    pub(super) console: Console,
    running: AbortOnDropHandle<()>,
}

impl OperatorHttpServer {
    /// Binds the port, and serves until the node stops.
    pub(super) fn open(context: &StartContext) -> Result<Self, StartError> {
        let progress = Arc::new(StartupReadiness::default());
        let readiness = Arc::clone(&progress) as Arc<dyn Readiness>;
        let console = Console::default();
        let server = HttpServer::bind(
            context.config.node.http,
            crate::http_access(&context.guard),
            readiness,
            Arc::clone(&context.metrics),
            &console,
        )?;
        let address = server.address();
        let running = tokio::spawn(run(server, &context.jobs));
        Ok(Self { address, progress, console, running: AbortOnDropHandle::new(running) })
    }

    /// Reports what the startup is waiting for, or `None` when it continues.
    pub(super) fn set_obstacle(&self, obstacle: Option<ReadinessBlocker>) {
        self.progress.obstacle.send_replace(obstacle);
    }

    /// Makes `/readyz` report `readiness` from now on. Call it once the other servers listen.
    pub(super) fn finish_startup(self, readiness: Arc<NodeReadiness>) -> (SocketAddr, JoinHandle<()>) {
        self.progress.started.get_or_init(|| readiness);
        (self.address, self.running.detach())
    }
}

/// Serves until the node stops.
pub(super) fn run(server: HttpServer, jobs: &JobRunner) -> impl Future<Output = ()> + Send + use<> {
    let answering = server.run(Box::pin(jobs.stopped()));
    async move {
        if let Err(error) = answering.await {
            tracing::error!(%error, "the HTTP server stopped with an error");
        }
    }
}

/// Reports the progress of the startup, and afterwards the node's readiness.
#[derive(Default)]
struct StartupReadiness {
    /// What the startup is waiting for, if anything.
    obstacle: watch::Sender<Option<ReadinessBlocker>>,
    /// Set once the servers listen.
    started: OnceLock<Arc<NodeReadiness>>,
}

impl Readiness for StartupReadiness {
    fn blockers(&self) -> Vec<ReadinessBlocker> {
        let starting = || ReadinessBlocker { reason: "starting", detail: "the node is starting".to_owned() };
        let starts = || vec![self.obstacle.borrow().clone().unwrap_or_else(starting)];
        self.started.get().map_or_else(starts, |readiness| readiness.blockers())
    }
}

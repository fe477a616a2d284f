//! HTTP for those who run the node. It answers as long as the process lives: `/livez` says yes while the disk is still being read, so
//! that nobody ends a node for taking its time after a crash, and `/readyz` says no until the other servers listen.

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

use super::Context;
use crate::start_error::StartError;

/// The server while the node starts. A start that fails drops it, which frees the port.
pub(super) struct Web {
    address: SocketAddr,
    progress: Arc<Progress>,
    pub(super) console: Console,
    running: AbortOnDropHandle<()>,
}

impl Web {
    /// Listens, and answers until the node stops.
    pub(super) fn open(context: &Context) -> Result<Self, StartError> {
        let progress = Arc::new(Progress::default());
        let readiness = Arc::clone(&progress) as Arc<dyn Readiness>;
        let console = Console::default();
        let server = HttpServer::bind(
            context.config.node.http,
            crate::http_entrance(&context.guard),
            readiness,
            Arc::clone(&context.metrics),
            &console,
        )?;
        let address = server.address();
        let running = tokio::spawn(run(server, &context.jobs));
        Ok(Self { address, progress, console, running: AbortOnDropHandle::new(running) })
    }

    /// Says what the start waits for, or that it goes on.
    pub(super) fn waits_for(&self, obstacle: Option<ReadinessBlocker>) {
        self.progress.waits_for.send_replace(obstacle);
    }

    /// The other servers listen: from now on `/readyz` says what `readiness` says.
    pub(super) fn serves(self, readiness: Arc<NodeReadiness>) -> (SocketAddr, JoinHandle<()>) {
        self.progress.serves.get_or_init(|| readiness);
        (self.address, self.running.detach())
    }
}

/// Answers until the node stops.
pub(super) fn run(server: HttpServer, jobs: &JobRunner) -> impl Future<Output = ()> + Send + use<> {
    let answering = server.run(Box::pin(jobs.stopped()));
    async move {
        if let Err(error) = answering.await {
            tracing::error!(%error, "the HTTP server stopped with an error");
        }
    }
}

/// How far the start is.
#[derive(Default)]
struct Progress {
    /// What it waits for, if it does.
    waits_for: watch::Sender<Option<ReadinessBlocker>>,
    /// Set once the servers listen.
    serves: OnceLock<Arc<NodeReadiness>>,
}

impl Readiness for Progress {
    fn blockers(&self) -> Vec<ReadinessBlocker> {
        let starting = || ReadinessBlocker { reason: "starting", detail: "the node is starting".to_owned() };
        let starts = || vec![self.waits_for.borrow().clone().unwrap_or_else(starting)];
        self.serves.get().map_or_else(starts, |readiness| readiness.blockers())
    }
}

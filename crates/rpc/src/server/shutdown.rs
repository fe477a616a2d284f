//! Graceful shutdown of a server: calls in flight get a limited time to finish.

use std::future::Future;
use std::time::Duration;

use tokio::sync::watch;

/// How long calls in flight may continue after shutdown starts, before they are aborted. It is longer than an ingest
/// stream may take to acknowledge its events.
const GRACE_PERIOD: Duration = Duration::from_secs(15);

/// Signals the start of shutdown to a server and its streams, and enforces the grace period.
pub(crate) struct GracefulShutdown {
    sender: watch::Sender<bool>,
}

impl GracefulShutdown {
    pub(crate) fn new() -> Self {
        Self { sender: watch::Sender::new(false) }
    }

    /// Returns a flag that becomes true when shutdown starts.
    pub(crate) fn subscribe(&self) -> watch::Receiver<bool> {
        self.sender.subscribe()
    }

    /// Returns a future that completes when shutdown starts.
    pub(crate) fn started(&self) -> impl Future<Output = ()> + Send + use<> {
        let mut shutting_down = self.subscribe();
        async move {
            // An error means that the sender was dropped, which also counts as shutdown.
            let _ = shutting_down.wait_for(|shutting_down| *shutting_down).await;
        }
    }

    /// Drives `serve` until it finishes, or until [`GRACE_PERIOD`] after `shutdown` completes. `serve` must stop
    /// accepting calls when [`Self::started`] completes.
    pub(crate) async fn run<E>(
        self,
        serve: impl Future<Output = Result<(), E>>,
        shutdown: impl Future<Output = ()>,
    ) -> Result<(), E> {
        let grace_period = async {
            shutdown.await;
            self.sender.send_replace(true);
            tokio::time::sleep(GRACE_PERIOD).await;
        };
        tokio::select! {
            served = serve => served,
            () = grace_period => {
                tracing::warn!(seconds = GRACE_PERIOD.as_secs(),
                    "aborting calls that did not finish before the shutdown timeout"
                );
                Ok(())
            }
        }
    }
}

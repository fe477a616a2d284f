//! Accepts a relay's connections until it is cut or dropped, and then closes them all.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio::task::JoinSet;

use super::counts::RelayCounters;
use super::{RelaySettings, connection};

/// The most connections at once: many times what a pair of nodes needs. Further ones wait in the listener's queue.
const CONNECTIONS_MAX: usize = 256;

/// The pause after a failed `accept`, for example when this process is out of file descriptors.
const PAUSE_AFTER_ERROR: Duration = Duration::from_millis(20);

pub(super) async fn run(
    listener: TcpListener,
    target: SocketAddr,
    mut settings: watch::Receiver<RelaySettings>,
    counters: Arc<RelayCounters>,
) {
    let mut connections = JoinSet::new();
    loop {
        tokio::select! {
            biased;
            () = cut_or_gone(&mut settings) => break,
            Some(_) = connections.join_next() => {}
            taken = listener.accept(), if connections.len() < CONNECTIONS_MAX => match taken {
                Ok((client, _)) => {
                    counters.connections.add(1);
                    connections.spawn(connection::carry(client, target, settings.clone(), Arc::clone(&counters)));
                }
                Err(_) => tokio::time::sleep(PAUSE_AFTER_ERROR).await,
            },
        }
    }
    drop(listener);
    while connections.try_join_next().is_some() {}
    counters.cut.add(connections.len());
    connections.shutdown().await;
}

async fn cut_or_gone(settings: &mut watch::Receiver<RelaySettings>) {
    // An error says that the relay is gone.
    let _ = settings.wait_for(|settings| settings.is_cut).await;
}

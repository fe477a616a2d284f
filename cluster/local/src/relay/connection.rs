//! One connection through a relay: two streams that fail together and end separately.

use std::net::SocketAddr;
use std::sync::Arc;

use tokio::net::TcpStream;
use tokio::sync::watch;

use super::counts::RelayCounters;
use super::stream::RelayStream;
use super::{RelayDirection, RelaySettings};

/// Dials the target and carries both directions until they have ended. A target that refuses closes the connection.
pub(super) async fn carry(
    client: TcpStream,
    target: SocketAddr,
    settings: watch::Receiver<RelaySettings>,
    counters: Arc<RelayCounters>,
) {
    let Ok(server) = TcpStream::connect(target).await else { return };
    // Nagle's algorithm would add delays. Disabling it can fail on a connection that has already closed.
    let _ = (client.set_nodelay(true), server.set_nodelay(true));
    let (from_client, to_client) = client.into_split();
    let (from_server, to_server) = server.into_split();
    let forth =
        RelayStream { direction: RelayDirection::Forth, settings: settings.clone(), counters: Arc::clone(&counters) };
    let back = RelayStream { direction: RelayDirection::Back, settings, counters: Arc::clone(&counters) };
    let relayed = tokio::try_join!(forth.carry(from_client, to_server), back.carry(from_server, to_client));
    if relayed.is_err() {
        counters.torn.add(1);
    }
}

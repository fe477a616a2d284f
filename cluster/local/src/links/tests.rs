//! Tests which relays each network fault affects. TCP listeners take the place of nodes.

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

use super::*;

struct Fixture {
    links: ClusterLinks,
    listeners: Vec<TcpListener>,
}

impl Fixture {
    async fn new(nodes: usize) -> Self {
        let mut listeners = Vec::new();
        for _ in 0..nodes {
            listeners.push(TcpListener::bind("127.0.0.1:0").await.unwrap());
        }
        let peers: Vec<SocketAddr> = listeners.iter().map(|listener| listener.local_addr().unwrap()).collect();
        Self { links: ClusterLinks::start(&peers).unwrap(), listeners }
    }

    /// A connection that `from` opened to `to`, and its other end.
    async fn connect(&self, from: usize, to: usize) -> (TcpStream, TcpStream) {
        let address = self.links.relay(from, to).address();
        let (one, taken) = tokio::join!(TcpStream::connect(address), self.listeners[to - 1].accept());
        (one.unwrap(), taken.unwrap().0)
    }
}

/// Returns whether a byte written to `from` arrives at `to`.
async fn arrives(from: &mut TcpStream, to: &mut TcpStream) -> bool {
    from.write_all(b"x").await.unwrap();
    let received = tokio::time::timeout(std::time::Duration::from_millis(200), to.read_u8()).await;
    matches!(received, Ok(Ok(_)))
}

#[tokio::test]
async fn each_ordered_pair_has_a_relay_and_each_node_dials_its_own() {
    let fixture = Fixture::new(3).await;
    let peers: Vec<SocketAddr> = fixture.listeners.iter().map(|listener| listener.local_addr().unwrap()).collect();
    assert_eq!(fixture.links.relays().count(), 6);
    let expected = [(peers[0], fixture.links.relay(2, 1).address()), (peers[2], fixture.links.relay(2, 3).address())];
    assert_eq!(fixture.links.dial(2, &peers), BTreeMap::from(expected));
}

#[tokio::test]
async fn silence_drops_one_direction_on_both_connections() {
    let fixture = Fixture::new(2).await;
    let (mut of_one, mut at_two) = fixture.connect(1, 2).await;
    let (mut of_two, mut at_one) = fixture.connect(2, 1).await;
    fixture.links.silence(1, 2);
    assert!(!arrives(&mut of_one, &mut at_two).await);
    assert!(!arrives(&mut at_one, &mut of_two).await);
    assert!(arrives(&mut of_two, &mut at_one).await);
    assert!(arrives(&mut at_two, &mut of_one).await);
    assert_eq!(fixture.links.one_way_flow(1, 2).dropped, 2);
    assert_eq!(fixture.links.one_way_flow(2, 1).dropped, 0);
}

#[tokio::test]
async fn isolation_cuts_only_the_links_of_that_node() {
    let fixture = Fixture::new(3).await;
    fixture.links.isolate(2).await;
    for (from, to, relay) in fixture.links.relays() {
        let connected = TcpStream::connect(relay.address()).await;
        assert_eq!(connected.is_err(), from == 2 || to == 2, "{from} to {to}");
    }
    fixture.links.heal().unwrap();
    for (_, _, relay) in fixture.links.relays() {
        TcpStream::connect(relay.address()).await.unwrap();
    }
}

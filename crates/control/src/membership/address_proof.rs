//! Lets a node that joins at an existing member's address prove that the address now leads to it. That the member is
//! unreachable is not enough: it may only be restarting, while the new node has a copy of its configuration.
//!
//! While a node joins, it responds to a probe on its peer port with the hash of its nonce (the random id of its join
//! request). A second probe asks whether the node belongs to no cluster yet: with `cluster.bootstrap`, the first of the
//! configured seed nodes initialises a cluster once all the others have confirmed that. Every other connection is
//! closed.

use std::convert::Infallible;
use std::io;
use std::time::Duration;

use sha2::{Digest, Sha256};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::{sleep, timeout};

/// Requests the hash of the node's nonce.
const NONCE_PROBE: [u8; 8] = *b"joining?";
/// Requests the hash of the node's advertised address. Only a node without a cluster responds.
const NEW_NODE_PROBE: [u8; 8] = *b"new yet?";

const PROBE_TIMEOUT: Duration = Duration::from_secs(2);

/// The pause after a connection could not be accepted.
const ACCEPT_RETRY_DELAY: Duration = Duration::from_millis(100);

/// Responds to probes until the future is dropped.
pub async fn serve_probes(listener: TcpListener, nonce: &str, advertised: &str) -> Infallible {
    let proof = Sha256::digest(nonce);
    let address_hash = Sha256::digest(advertised);
    loop {
        let Ok((mut stream, _)) = listener.accept().await else {
            sleep(ACCEPT_RETRY_DELAY).await;
            continue;
        };
        tokio::spawn(timeout(PROBE_TIMEOUT, async move {
            let mut request = [0; NONCE_PROBE.len()];
            stream.read_exact(&mut request).await?;
            match request {
                NONCE_PROBE => stream.write_all(&proof).await,
                NEW_NODE_PROBE => stream.write_all(&address_hash).await,
                _ => Ok(()),
            }
        }));
    }
}

/// Returns whether the node that joins with `nonce` listens at `address`.
pub(crate) async fn leads_to(address: &str, nonce: &str) -> bool {
    probe_matches(address, NONCE_PROBE, nonce).await
}

/// Returns whether the node whose peer address is `advertised` listens at `address` and belongs to no cluster. The
/// advertised address is checked because a stale DNS entry can lead to another new node.
pub(crate) async fn is_new(address: &str, advertised: &str) -> bool {
    probe_matches(address, NEW_NODE_PROBE, advertised).await
}

async fn probe_matches(address: &str, request: [u8; 8], expected: &str) -> bool {
    let probe = async {
        let mut stream = TcpStream::connect(address).await?;
        let mut proof = [0; 32];
        stream.write_all(&request).await?;
        stream.read_exact(&mut proof).await?;
        io::Result::Ok(proof)
    };
    matches!(timeout(PROBE_TIMEOUT, probe).await, Ok(Ok(proof)) if proof[..] == Sha256::digest(expected)[..])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn an_address_leads_only_to_the_node_that_listens_there() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        tokio::spawn(serve_probes(listener, "first", "node-2:7401"));
        let _idle = TcpStream::connect(&address).await.unwrap();
        assert!(leads_to(&address, "first").await);
        assert!(!leads_to(&address, "second").await);
        assert!(is_new(&address, "node-2:7401").await);
        assert!(!is_new(&address, "node-3:7401").await);
    }
}

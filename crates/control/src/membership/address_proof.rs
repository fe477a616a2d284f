//! A node that joins at the address of a member proves that the address leads to it. The member's silence is not enough: it may only be
//! restarting, while the new node has a copy of its configuration.
//!
//! While a node joins, it answers a probe on its peer port with the hash of its nonce. A second probe shows the first seed
//! that this node belongs to no cluster yet. Every other connection is closed.

use std::convert::Infallible;
use std::io;
use std::time::Duration;

use sha2::{Digest, Sha256};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::{sleep, timeout};

const PROBE: [u8; 8] = *b"joining?";
const NEW_PROBE: [u8; 8] = *b"new yet?";

/// How long a probe may take.
const PROBE_MAX: Duration = Duration::from_secs(2);

/// The pause after a connection could not be accepted.
const ACCEPT_AGAIN_AFTER: Duration = Duration::from_millis(100);

/// Answers probes until it is dropped.
pub async fn answer(listener: TcpListener, nonce: &str, advertised: &str) -> Infallible {
    let proof = Sha256::digest(nonce);
    let name = Sha256::digest(advertised);
    loop {
        let Ok((mut stream, _)) = listener.accept().await else {
            sleep(ACCEPT_AGAIN_AFTER).await;
            continue;
        };
        tokio::spawn(timeout(PROBE_MAX, async move {
            let mut asked = [0; PROBE.len()];
            stream.read_exact(&mut asked).await?;
            match asked {
                PROBE => stream.write_all(&proof).await,
                NEW_PROBE => stream.write_all(&name).await,
                _ => Ok(()),
            }
        }));
    }
}

/// Whether the node that joins with `nonce` answers at `address`.
pub(crate) async fn leads_to(address: &str, nonce: &str) -> bool {
    answers(address, PROBE, nonce).await
}

/// Whether the node that advertises `seed` answers at `address`, and belongs to no cluster. The name matters, because a stale DNS entry can
/// lead to another new node.
pub(crate) async fn is_new(address: &str, seed: &str) -> bool {
    answers(address, NEW_PROBE, seed).await
}

async fn answers(address: &str, question: [u8; 8], expected: &str) -> bool {
    let probe = async {
        let mut stream = TcpStream::connect(address).await?;
        let mut proof = [0; 32];
        stream.write_all(&question).await?;
        stream.read_exact(&mut proof).await?;
        io::Result::Ok(proof)
    };
    matches!(timeout(PROBE_MAX, probe).await, Ok(Ok(proof)) if proof[..] == Sha256::digest(expected)[..])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn an_address_leads_only_to_the_node_that_listens_there() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        tokio::spawn(answer(listener, "first", "node-2:7401"));
        let _idle = TcpStream::connect(&address).await.unwrap();
        assert!(leads_to(&address, "first").await);
        assert!(!leads_to(&address, "second").await);
        assert!(is_new(&address, "node-2:7401").await);
        assert!(!is_new(&address, "node-3:7401").await);
    }
}

//! Free ports where port 0 is configured: chosen before the servers listen, so that they can be advertised, and
//! reserved until then.

use std::io;
use std::net::SocketAddr;

use baton_config::Config;
use tokio::net::TcpSocket;

use crate::start_error::StartError;

/// Ports that the system will not hand out as free ports. The servers of this process can still listen on them.
pub(super) struct ReservedPorts(
    #[expect(dead_code, reason = "the ports stay reserved until this value is dropped")] Vec<TcpSocket>,
);

/// Replaces each port 0 in the configuration with a free port, and reserves it.
pub(super) fn reserve(config: &mut Config) -> Result<ReservedPorts, StartError> {
    let mut held = Vec::new();
    let node = [&mut config.node.grpc, &mut config.node.peer, &mut config.node.http];
    for address in node.into_iter().chain(&mut config.public.listen) {
        if address.port() == 0 {
            let (socket, settled) =
                bind_placeholder(*address).map_err(|source| StartError::Port { address: *address, source })?;
            held.push(socket);
            *address = settled;
        }
    }
    Ok(ReservedPorts(held))
}

/// Binds a socket that never listens. A server's socket can bind to the same port, because it allows address reuse.
fn bind_placeholder(address: SocketAddr) -> io::Result<(TcpSocket, SocketAddr)> {
    let socket = if address.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }?;
    socket.set_reuseaddr(true)?;
    socket.bind(address)?;
    let settled = socket.local_addr()?;
    Ok((socket, settled))
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;

    use super::*;

    #[tokio::test]
    async fn a_reserved_port_can_only_be_bound_with_address_reuse() {
        let mut config = Config::default();
        config.node.grpc = ([127, 0, 0, 1], 0).into();
        let held = reserve(&mut config).unwrap();
        let grpc = config.node.grpc;
        assert_ne!(grpc.port(), 0);
        let stranger = TcpSocket::new_v4().unwrap();
        assert_eq!(stranger.bind(grpc).unwrap_err().kind(), io::ErrorKind::AddrInUse);
        let server = TcpListener::bind(grpc).unwrap();
        drop(held);
        assert_eq!(server.local_addr().unwrap(), grpc);
    }
}

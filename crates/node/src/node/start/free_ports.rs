//! Free ports where port 0 is configured: chosen before the servers listen, so that they can be advertised, and reserved until then.

use std::io;
use std::net::SocketAddr;

use baton_config::Config;
use tokio::net::TcpSocket;

use crate::start_error::StartError;

/// Ports that the system gives to no other process that asks for any port. The servers of this process can listen on them.
pub(super) struct HeldPorts(#[expect(dead_code, reason = "they are held until this is dropped")] Vec<TcpSocket>);

/// Writes a free port wherever the configuration leaves the choice, and holds them.
pub(super) fn hold(config: &mut Config) -> Result<HeldPorts, StartError> {
    let mut held = Vec::new();
    let node = [&mut config.node.grpc, &mut config.node.peer, &mut config.node.http];
    for address in node.into_iter().chain(&mut config.public.listen) {
        if address.port() == 0 {
            let (socket, settled) = bound(*address).map_err(|source| StartError::Port { address: *address, source })?;
            held.push(socket);
            *address = settled;
        }
    }
    Ok(HeldPorts(held))
}

/// A socket that is bound and never listens. A socket that allows the reuse of addresses, as those of servers do, can bind there too.
fn bound(address: SocketAddr) -> io::Result<(TcpSocket, SocketAddr)> {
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
    async fn a_held_port_is_only_for_servers_that_know_it() {
        let mut config = Config::default();
        config.node.grpc = ([127, 0, 0, 1], 0).into();
        let held = hold(&mut config).unwrap();
        let grpc = config.node.grpc;
        assert_ne!(grpc.port(), 0);
        let stranger = TcpSocket::new_v4().unwrap();
        assert_eq!(stranger.bind(grpc).unwrap_err().kind(), io::ErrorKind::AddrInUse);
        let server = TcpListener::bind(grpc).unwrap();
        drop(held);
        assert_eq!(server.local_addr().unwrap(), grpc);
    }
}

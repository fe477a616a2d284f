//! A Unix socket for the user of this process, and for root.

use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};

use baton_model::access::CallerTransport;
use futures::StreamExt;
use futures::stream::unfold;
use tokio::net::UnixListener;

use crate::connection::{CheckedConnection, ConnectionOrigin};
use crate::listener::{ACCEPT_AGAIN_AFTER, IncomingConnections};

const ROOT: u32 = 0;

/// Listens at `path`, in place of a socket that a dead process has left. Must be called within a tokio runtime.
pub fn listen_on_socket(path: &Path) -> io::Result<IncomingConnections> {
    if UnixStream::connect(path).is_err_and(|error| error.kind() == io::ErrorKind::ConnectionRefused) {
        fs::remove_file(path)?;
    }
    let listener = UnixListener::bind(path)?;
    fs::set_permissions(path, Permissions::from_mode(0o600))?;
    let socket = Socket { listener, owner: fs::metadata(path)?.uid(), path: path.to_owned() };
    Ok(unfold(socket, |socket| async move { Some((socket.next().await, socket)) }).boxed())
}

struct Socket {
    listener: UnixListener,
    owner: u32,
    path: PathBuf,
}

impl Socket {
    async fn next(&self) -> CheckedConnection {
        loop {
            match self.listener.accept().await {
                // Check the user, because another one may have connected before the file mode was set.
                Ok((stream, _)) if stream.peer_cred().is_ok_and(|user| [self.owner, ROOT].contains(&user.uid())) => {
                    return CheckedConnection::new(stream, ConnectionOrigin::new(CallerTransport::Socket));
                }
                Ok(_) | Err(_) => tokio::time::sleep(ACCEPT_AGAIN_AFTER).await,
            }
        }
    }
}

impl Drop for Socket {
    fn drop(&mut self) {
        // If this fails, the next process replaces the stale socket.
        let _ = fs::remove_file(&self.path);
    }
}

//! Runs Debian's Dovecot, with a certificate of a private CA.

use std::net::SocketAddr;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Stdio;

use baton_net::CertificateAuthority;
use jiff::SignedDuration;
use tests::waiting::{eventually, now};
use tokio::process::{Child, Command};

/// Starts Dovecot and waits until it listens at `address`. It stops when the result is dropped.
pub(super) async fn start(config: &Path, address: SocketAddr) -> Child {
    // Dovecot stops its other processes only on SIGTERM, which the shell sends when its input ends.
    let run = ["-c", "/usr/sbin/dovecot -F -c \"$0\" & read line; kill $!"];
    let dovecot = Command::new("sh").args(run).arg(config).stdin(Stdio::piped()).spawn().unwrap();
    eventually("Dovecot serves", async || tokio::net::TcpStream::connect(address).await.ok()).await;
    dovecot
}

/// Writes `ca.pem`, `server.pem` and `server.key`, which the servers' own users must be able to read.
pub(super) fn issue_certificates() -> tempfile::TempDir {
    let lifetime = SignedDuration::from_hours(24);
    let authority = CertificateAuthority::create(now(), lifetime).unwrap();
    let server =
        CertificateAuthority::from_key(&authority.key).unwrap().issue(&["127.0.0.1".to_owned()], now(), lifetime);
    let server = server.unwrap();
    let directory = tempfile::tempdir().unwrap();
    for (name, text) in
        [("ca.pem", authority.certificate), ("server.pem", server.certificate), ("server.key", server.key)]
    {
        std::fs::write(directory.path().join(name), text).unwrap();
        std::fs::set_permissions(directory.path().join(name), PermissionsExt::from_mode(0o644)).unwrap();
    }
    std::fs::set_permissions(directory.path(), PermissionsExt::from_mode(0o755)).unwrap();
    directory
}

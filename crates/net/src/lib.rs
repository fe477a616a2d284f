//! Plaintext and TLS (rustls) connections, for both servers and clients.
//!
//! ```text
//! files ─▶ NodeCertificates ─┬─▶ Listener ─▶ CheckedConnection, with its ConnectionOrigin ─▶ tonic, axum
//!             (reloaded)     └─▶ Dialer   ─▶ CheckedConnection ─▶ a tonic channel
//! ```
//!
//! A listener detects TLS from the first byte of a connection, so one port accepts both TLS and plaintext. Open
//! connections between nodes are rechecked periodically, and are closed if a new handshake would reject the peer's
//! certificate. [`CertificateAuthority`] is a certificate authority that issues node certificates. Without files, a
//! node issues its own from a [`CertificateRequest`].
//!
//! The requests on a port share a [`RequestBudget`] of memory.
//!
//! This crate must not make authorisation decisions.

mod budget;
mod ca;
mod certificates;
mod connection;
mod dialer;
mod listener;
mod managed;
mod pem;
mod socket;

pub use budget::{RequestBudget, Reservation};
pub use ca::{CertificateAuthority, IssueError, IssuedCertificate};
pub use certificates::{CertificateChain, CertificateFiles, NodeCertificates, PortProtocol, host_of};
pub use connection::{CheckedConnection, ConnectionOrigin, ConnectionVerdict};
pub use dialer::{Dialer, PeerTls, TlsStream, TrustedCas, was_not_sent};
pub use listener::{IncomingConnections, ListenerConfig};
pub use managed::{CertificateRequest, client_ca_file, node_host};
pub use pem::TlsError;
pub use socket::listen_on_socket;

#[cfg(test)]
mod tests;

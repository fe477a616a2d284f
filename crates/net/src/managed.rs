//! *Managed* certificates, which each node issues for itself and keeps only in memory.
//!
//! ```text
//! root CA ─▶ cluster CA ─▶ a node's certificate
//! ```
//!
//! The *cluster CA* has a random key, which every node stores and no backup contains. Nodes trust nothing else. The
//! *root CA* is derived from a secret that a restore brings back, so that clients keep their CA file.

use baton_model::ids::NodeId;
use baton_model::time::saturating_add;
use jiff::{SignedDuration, Timestamp};

use crate::ca::{CertificateAuthority, IssueError, IssuedCertificate};
use crate::pem::PemFile;

/// The names under which a node's own machine reaches it.
const LOCAL_HOSTS: [&str; 3] = ["localhost", "127.0.0.1", "::1"];

/// A certificate is valid this long before its creation, so that a node with a wrong clock can still be told so.
/// Apple's clients refuse one that is valid for more than 825 days in all.
const BACKDATED: SignedDuration = SignedDuration::from_hours(400 * 24);

/// What a node's managed certificate states. It has no `Debug`, because it contains a secret.
#[derive(Clone, PartialEq, Eq)]
pub struct CertificateRequest {
    /// The node.
    pub node: NodeId,
    /// The DNS names and IP addresses under which other machines reach it.
    pub hosts: Vec<String>,
    /// How long the certificate is valid.
    pub lifetime: SignedDuration,
    /// The secret of the root CA, once the node knows it.
    pub root_secret: Option<Vec<u8>>,
}

impl CertificateRequest {
    /// Returns the chain, the private key and the CA that nodes trust.
    pub(crate) fn issue(&self, cluster_ca: &IssuedCertificate, now: Timestamp) -> Result<[PemFile; 3], IssueError> {
        let authority = CertificateAuthority::from_key(&cluster_ca.key)?;
        let mut hosts =
            [self.hosts.clone(), LOCAL_HOSTS.map(str::to_owned).into(), vec![node_host(self.node)]].concat();
        hosts.sort_unstable();
        hosts.dedup();
        let IssuedCertificate { certificate: mut chain, key } =
            authority.issue_for(&hosts, saturating_add(now, -BACKDATED)..saturating_add(now, self.lifetime))?;
        if let Some(secret) = &self.root_secret {
            chain.push_str(&authority.certificate_under(&CertificateAuthority::from_secret(secret)?)?);
        }
        Ok([chain, key, cluster_ca.certificate.clone()].map(PemFile::of_cluster_ca))
    }
}

/// The name that only this node's managed certificate has. Hosts are not enough, because a node can take over the
/// address of a removed one.
pub fn node_host(node: NodeId) -> String {
    format!("node-{node}.baton.invalid")
}

/// Returns the CA file for clients. With the cluster CA in it, an operator stays connected while a restore replaces the
/// root CA.
pub fn client_ca_file(cluster_ca: &IssuedCertificate, root_secret: &[u8]) -> Result<String, IssueError> {
    Ok(CertificateAuthority::from_secret(root_secret)?.root_certificate()? + &cluster_ca.certificate)
}

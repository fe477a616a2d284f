//! Cluster membership: initialising or joining a cluster, the identity of a node's disk, and the detection of stale
//! disks.

pub(crate) mod address_proof;
pub mod bootstrap;
pub mod identity;
pub mod incarnations;
pub mod join_secrets;

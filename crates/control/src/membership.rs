//! Which cluster a node and its disk belong to, and what a node proves when it joins.

pub(crate) mod address_proof;
pub mod bootstrap;
pub mod identity;
pub mod incarnations;
pub mod join_secrets;

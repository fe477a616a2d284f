//! Why a node cannot draw a portion of a budget or a block of codes from the leader of the system group.

use baton_model::text_id::TextIdError;
use baton_rpc::peer::PeerCallError;

use crate::system::{GroupWriteError, SystemReadError};

/// Why nothing was drawn or granted.
#[derive(Debug, thiserror::Error)]
pub enum DrawError {
    /// The journey of a budget has an invalid id.
    #[error(transparent)]
    Journey(#[from] TextIdError),
    /// The pool or the enrolment of a code has an invalid id.
    #[error("a claim has an invalid id")]
    Claim,
    /// What was granted before cannot be read.
    #[error(transparent)]
    Read(#[from] SystemReadError),
    /// The grant cannot be stored, for example because this node does not lead the system group.
    #[error(transparent)]
    Write(#[from] GroupWriteError),
    /// The call to the leader failed.
    #[error(transparent)]
    Peer(#[from] PeerCallError),
    /// This node knows no leader.
    #[error("the system group has no leader")]
    NoLeader,
    /// The draw took too long.
    #[error("the leader of the system group is not responding")]
    TimedOut,
}

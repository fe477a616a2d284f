//! Gives out single-use codes across nodes.
//!
//! As with budgets, a node draws from the leader of the system group (the Raft group for cluster-wide state). Each
//! *block* has the codes of all the messages that are waiting in the node's shards, so one commit serves many.
//!
//! Invariant: the group records which enrolment has a code before any node learns it, and returns the same code for
//! that enrolment ever after. Nodes and shards hold no spare codes, so a crash, a lost response or a split can neither
//! double a code nor waste one.

use std::sync::{Arc, PoisonError};
use std::time::Duration;

use baton_model::ids::EnrolmentId;
use baton_model::text_id::PoolId;
use baton_ports::codes::{CodeError, Codes};
use baton_rpc::peer::PeerChannels;
use baton_rpc::peer::codes::draw_codes;
use baton_storage::records::codes;
use baton_wire::pb::peer::v1::{CodeClaim, CodeDraw, CodeGrant};
use futures::FutureExt;
use futures::future::BoxFuture;
use tokio::sync::{Mutex, oneshot};
use tokio::time::timeout;

use crate::draw_error::DrawError;
use crate::suppression::writing::LeaderLocation;
use crate::system::SystemGroup;

const DRAW_TIMEOUT: Duration = Duration::from_secs(5);

/// The most codes of a block, so that its batch stays small. Further messages wait for the next block.
const BLOCK_MAX: usize = 1_000;

/// A claim, and where its result goes.
type WaitingClaim = (CodeClaim, oneshot::Sender<Result<String, CodeError>>);

/// Draws the codes for this node's shards.
pub struct NodeCodes {
    system: Arc<SystemGroup>,
    peers: PeerChannels,
    /// Each entry is a delivery attempt, and shards limit those.
    waiting: std::sync::Mutex<Vec<WaitingClaim>>,
    /// Locked during a draw, while the next block collects.
    drawing: Mutex<()>,
}

impl NodeCodes {
    /// Creates the source of a node's codes.
    pub fn new(system: Arc<SystemGroup>, peers: PeerChannels) -> Self {
        Self { system, peers, waiting: std::sync::Mutex::default(), drawing: Mutex::default() }
    }

    /// Draws a block for the claims that have waited longest, and passes their results on.
    async fn draw_block(&self) {
        let (claims, results): (Vec<_>, Vec<_>) = {
            let mut waiting = self.waiting.lock().unwrap_or_else(PoisonError::into_inner);
            let count = waiting.len().min(BLOCK_MAX);
            waiting.drain(..count).unzip()
        };
        let draw = CodeDraw { claims };
        let response = async {
            match LeaderLocation::for_group(self.system.group()) {
                LeaderLocation::Local => grant(&self.system, draw).await,
                LeaderLocation::Remote(address) => Ok(draw_codes(&self.peers, &address, draw).await?),
                LeaderLocation::Unknown => Err(DrawError::NoLeader),
            }
        };
        let block = timeout(DRAW_TIMEOUT, response).await.unwrap_or(Err(DrawError::TimedOut));
        let block = block.map_err(|error| CodeError::Draw(Arc::new(error)));
        for (index, result) in results.into_iter().enumerate() {
            let code = block.as_ref().map(|block| block.codes.get(index).cloned().unwrap_or_default());
            // An attempt that has ended meanwhile gets the same code at its next try.
            let _ = result.send(code.map_err(CodeError::clone));
        }
    }
}

impl Codes for NodeCodes {
    fn take(&self, pool: PoolId, enrolment: EnrolmentId) -> BoxFuture<'_, Result<Option<String>, CodeError>> {
        let take = async move {
            let (sender, mut result) = oneshot::channel();
            let claim = CodeClaim { pool: pool.to_string(), enrolment: enrolment.to_string() };
            self.waiting.lock().unwrap_or_else(PoisonError::into_inner).push((claim, sender));
            loop {
                tokio::select! {
                    biased;
                    code = &mut result => {
                        let code = code.map_err(|_| CodeError::Interrupted)??;
                        return Ok(Some(code).filter(|code| !code.is_empty()));
                    }
                    _turn = self.drawing.lock() => self.draw_block().await,
                }
            }
        };
        take.boxed()
    }
}

/// Grants a block.
pub async fn grant(system: &SystemGroup, draw: CodeDraw) -> Result<CodeGrant, DrawError> {
    let parse = |claim: &CodeClaim| Some((claim.pool.parse().ok()?, claim.enrolment.parse().ok()?));
    let claims: Vec<_> = draw.claims.iter().map(parse).collect::<Option<_>>().ok_or(DrawError::Claim)?;
    let mut writer = system.writer().await?;
    let given = system.read(move |records| codes::give(records, &claims));
    let (codes, writes) = given.await?;
    if !writes.is_empty() {
        writer.write(writes, writer.version()).await?;
    }
    Ok(CodeGrant { codes: codes.into_iter().map(Option::unwrap_or_default).collect() })
}

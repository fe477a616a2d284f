//! The steps of merges and erasures that involve two shards. Requests run the product's [`merges::run_request`]. The
//! handlers of its calls model those in `api/src/customers`, without previews and the suppression list.

use std::sync::Arc;

use baton_customer::{
    CommandResponse, CrossCustomerRequest, CrossCustomerTask, Customer, CustomerCommand, MergeBatch, MergeClaim,
    MergeHandover, MergeStep,
};
use baton_model::erasure::{RetainedState, Tombstone};
use baton_model::reason::ReasonCode;
use baton_model::text_id::{CustomerId, Owner};
use baton_ports::errors::QueryError;
use baton_storage::records::merges::{self, MergeCall, MergeCursor, MergeReply};
use baton_storage::records::{erasures, load_customer_lazily, merged_into};

use super::fault::MergeBug;
use super::jobs::RETRY_WAIT_MS;
use super::node::{MergeNode, SimCallError};
use super::shard::erasure_id;

impl MergeNode {
    pub async fn carry_out(&self, request: &CrossCustomerRequest) -> Result<(), SimCallError> {
        let CrossCustomerRequest { customer, other, task } = request;
        let call = |call| async move { self.call_with_bugs(other, call).await.or(Err(QueryError::Unknown)) };
        let decide = |step| async move { self.decide(customer, step).await.or(Err(QueryError::Unknown)) };
        match task {
            CrossCustomerTask::Forget { is_open: true, .. } if self.has_bug(MergeBug::SparesOpenClaims) => Ok(()),
            CrossCustomerTask::Seal(claim) => {
                let seal = MergeStep::Seal { into: other.clone(), claim: claim.clone(), is_forced: true };
                self.decide(customer, seal).await.map(drop)
            }
            _ => merges::run_request(request, call, decide).await.or(Err(SimCallError)),
        }
    }

    /// Erases a person, or returns the customer to whom an alias refers the call.
    pub async fn erase_here(self, id: CustomerId) -> Result<Option<CustomerId>, SimCallError> {
        let seal = self.read(&id, |rows| merged_into(rows, &id)).await;
        if let Some((into, is_confirmed)) = seal.clone().filter(|_| !self.has_bug(MergeBug::ErasesOnlyNamedId)) {
            return if is_confirmed { Ok(Some(into)) } else { Err(SimCallError) };
        }
        self.erase_id(&id, seal.map(|(into, _)| into).as_ref(), &RetainedState::default()).await?;
        self.sleep(RETRY_WAIT_MS).await;
        if self.read(&id, |rows| merges::has_request(rows, &id, None)).await { Err(SimCallError) } else { Ok(None) }
    }

    pub async fn decide(&self, id: &CustomerId, step: MergeStep) -> Result<CommandResponse, SimCallError> {
        self.command(id, CustomerCommand::Merge(Box::new(step))).await
    }

    async fn call_with_bugs(&self, id: &CustomerId, call: MergeCall) -> Result<MergeReply, SimCallError> {
        let gives_up = matches!(call, MergeCall::Seal { .. }) && self.has_bug(MergeBug::GivesUpClaims);
        let mut reply = match self.call(id, &call).await {
            Err(SimCallError) if gives_up => MergeReply::Refused(ReasonCode::Busy),
            reply => reply?,
        };
        if let MergeReply::Refused(reason) = &reply {
            self.record_case(reason.as_str());
        } else if let MergeReply::Piece(piece, _) = &mut reply {
            self.damage(Arc::make_mut(piece));
            if self.has_bug(MergeBug::ConfirmsEarly) {
                self.call(id, &MergeCall::Confirm).await?;
            }
        }
        Ok(reply)
    }

    async fn call(&self, id: &CustomerId, call: &MergeCall) -> Result<MergeReply, SimCallError> {
        let call = call.encode();
        let reply = self.remote(|node| node.handle_call(id.clone(), MergeCall::decode(&call).unwrap())).await?;
        Ok(MergeReply::decode(&reply.encode()).unwrap())
    }

    async fn handle_call(self, id: CustomerId, call: MergeCall) -> Result<MergeReply, SimCallError> {
        match call {
            MergeCall::Step(_) => panic!("only a rebuild makes this call"),
            MergeCall::Seal { from, .. } if self.has_bug(MergeBug::AbsorbsWithoutSeal) => {
                Ok(self.read_unsealed(&id, from).await)
            }
            MergeCall::Seal { into, claim, from } => self.seal(&id, into, claim.unwrap(), from).await,
            MergeCall::OptOuts => unreachable!("merging has always been on here"),
            MergeCall::Confirm => self.decide(&id, MergeStep::Confirm).await.map(|_| MergeReply::Done),
            MergeCall::Forget { tombstone, expected_primary } => {
                let primary = self.primary_of(&id).await;
                let is_theirs = merges::should_forget(primary.as_ref(), expected_primary.as_ref());
                if is_theirs || self.has_bug(MergeBug::ErasesOthersAliases) {
                    self.erase_id(&id, primary.as_ref(), &tombstone.kept).await?;
                } else {
                    self.record_case("an erasure spares another customer's alias");
                }
                Ok(MergeReply::Done)
            }
        }
    }

    async fn seal(
        &self,
        id: &CustomerId,
        into: CustomerId,
        claim: MergeClaim,
        from: Option<MergeCursor>,
    ) -> Result<MergeReply, SimCallError> {
        if self.primary_of(id).await.as_ref() != Some(&into) {
            let seal = MergeStep::Seal { into: into.clone(), claim, is_forced: self.has_bug(MergeBug::ForcesSeals) };
            if let CommandResponse::NotMerged(reason) = self.decide(id, seal).await? {
                return Ok(MergeReply::Refused(reason));
            }
        }
        self.read(id, |rows| merges::read_sealed_piece(rows, id, &into, from)).await.ok_or(SimCallError)
    }

    async fn read_unsealed(&self, id: &CustomerId, from: Option<MergeCursor>) -> MergeReply {
        let at = self.cluster().customer_time();
        let piece = self.read(id, |rows| {
            let known = load_customer_lazily(rows, id)?.unwrap_or_else(|| Customer::new(id.clone()));
            merges::read_piece(rows, id, Arc::new(known.handover(at)), from)
        });
        piece.await
    }

    async fn primary_of(&self, id: &CustomerId) -> Option<CustomerId> {
        self.read(id, |rows| merged_into(rows, id)).await.map(|(primary, _)| primary)
    }

    async fn erase_id(
        &self,
        id: &CustomerId,
        into: Option<&CustomerId>,
        inherited: &RetainedState,
    ) -> Result<(), SimCallError> {
        let found =
            self.read(id, |rows| Ok((erasures::tombstone(rows, erasure_id(id))?, erasures::is_pending(rows, id)?)));
        let (known, is_pending) = found.await;
        let mut tombstone = known.clone().unwrap_or_else(|| Tombstone {
            id: erasure_id(id),
            erased_at: self.cluster().customer_time(),
            by: Owner::new("operator").unwrap(),
            reason: String::new(),
            allowed: None,
            suppressed_at: None,
            kept: RetainedState::default(),
            addresses: Vec::new(),
            tokens: Vec::new(),
            expiry: None,
        });
        tombstone.kept.add(inherited);
        let is_complete = !is_pending && known.as_ref() == Some(&tombstone);
        if is_complete { Ok(()) } else { self.erase_at_shard(id, into, &tombstone).await }
    }

    /// Removes from the transferred data the part that the injected bug loses.
    fn damage(&self, piece: &mut MergeBatch) {
        let empty = MergeHandover::default();
        match (self.cluster().fault, piece.state.as_mut()) {
            (Some(MergeBug::SkipsPieces), None) => piece.events.clear(),
            (Some(MergeBug::DropsEnrolments), Some(state)) => Arc::make_mut(state).enrolments = empty.enrolments,
            (Some(MergeBug::DropsSends), Some(state)) => Arc::make_mut(state).ledger = empty.ledger,
            _ => {}
        }
    }
}

//! The steps of merges and erasures that involve two shards. Each function repeats the one with its name in `api/src/customers`, without
//! previews and the suppression list.

use std::sync::Arc;

use baton_customer::{
    CommandResponse, CrossCustomerRequest, CrossCustomerTask, Customer, CustomerCommand, MergeBatch, MergeClaim,
    MergeHandover, MergeStep,
};
use baton_model::erasure::{RetainedState, Tombstone};
use baton_model::reason::ReasonCode;
use baton_model::text_id::{CustomerId, Owner};
use baton_storage::records::merges::{self, MergeCall, MergeCursor, MergeReply};
use baton_storage::records::{erasures, identity_of, load_customer_lazily, merged_into};

use super::fault::Fault;
use super::jobs::RETRY;
use super::node::{Failed, Node};
use super::shard::erasure_id;

impl Node {
    pub async fn carry_out(
        &self,
        CrossCustomerRequest { customer, other, task }: &CrossCustomerRequest,
    ) -> Result<(), Failed> {
        match task {
            CrossCustomerTask::Merge(claim) => self.merge(customer, claim).await,
            CrossCustomerTask::Forget { is_open: true, .. } if self.breaks(Fault::SparesOpenClaims) => Ok(()),
            CrossCustomerTask::Forget { tombstone, is_open } => {
                let unless_not_of = is_open.then(|| customer.clone());
                self.call(other, &MergeCall::Forget { tombstone: Arc::clone(tombstone), unless_not_of }).await.map(drop)
            }
            CrossCustomerTask::Resume(claim) => {
                self.decide(customer, MergeStep::Claim { secondary: other.clone(), cause: claim.cause.clone() })
                    .await?;
                self.merge(customer, claim).await
            }
            CrossCustomerTask::Seal(claim) => self
                .decide(customer, MergeStep::Seal { into: other.clone(), claim: claim.clone(), is_forced: true })
                .await
                .map(drop),
        }
    }

    /// Erases a person, or returns the customer to whom an alias refers the call.
    pub async fn erase_here(self, id: CustomerId) -> Result<Option<CustomerId>, Failed> {
        let seal = self.read(&id, |rows| merged_into(rows, &id)).await;
        if let Some((into, is_confirmed)) = seal.clone().filter(|_| !self.breaks(Fault::ErasesOnlyNamedId)) {
            return if is_confirmed { Ok(Some(into)) } else { Err(Failed) };
        }
        self.erase_id(&id, seal.map(|(into, _)| into).as_ref(), &RetainedState::default()).await?;
        self.sleep(RETRY).await;
        if self.read(&id, |rows| merges::has_request(rows, &id, None)).await { Err(Failed) } else { Ok(None) }
    }

    pub async fn decide(&self, id: &CustomerId, step: MergeStep) -> Result<CommandResponse, Failed> {
        self.command(id, CustomerCommand::Merge(Box::new(step))).await
    }

    async fn merge(&self, primary: &CustomerId, claim: &MergeClaim) -> Result<(), Failed> {
        let secondary = &claim.secondary;
        let mut from = None;
        loop {
            let call = MergeCall::Seal { into: primary.clone(), claim: Some(claim.clone()), from };
            let reply = match self.call(secondary, &call).await {
                Err(Failed) if self.breaks(Fault::GivesUpClaims) => MergeReply::Refused(ReasonCode::Busy),
                reply => reply?,
            };
            let (mut piece, next) = match reply {
                MergeReply::Piece(piece, next) => (Arc::unwrap_or_clone(piece), next),
                MergeReply::Refused(reason) => {
                    self.note(reason.as_str());
                    let step = MergeStep::Refuse { secondary: secondary.clone(), claim: Some(claim.number), reason };
                    return self.decide(primary, step).await.map(drop);
                }
                MergeReply::Done | MergeReply::OptOuts(_) => panic!("a seal gave no piece"),
            };
            self.damage(&mut piece);
            if self.breaks(Fault::ConfirmsEarly) {
                self.call(secondary, &MergeCall::Confirm).await?;
            }
            let is_open = self.decide(primary, MergeStep::Absorb(piece)).await? != CommandResponse::Unknown;
            from = next.filter(|_| is_open);
            if from.is_none() {
                return self.call(secondary, &MergeCall::Confirm).await.map(drop);
            }
        }
    }

    async fn call(&self, id: &CustomerId, call: &MergeCall) -> Result<MergeReply, Failed> {
        let call = call.encode();
        let reply = self.remote(|node| node.answer_call(id.clone(), MergeCall::decode(&call).unwrap())).await?;
        Ok(MergeReply::decode(&reply.encode()).unwrap())
    }

    async fn answer_call(self, id: CustomerId, call: MergeCall) -> Result<MergeReply, Failed> {
        match call {
            MergeCall::Repair(_) => panic!("only a rebuild makes this call"),
            MergeCall::Seal { from, .. } if self.breaks(Fault::AbsorbsWithoutSeal) => {
                Ok(self.read_unsealed(&id, from).await)
            }
            MergeCall::Seal { into, claim, from } => self.seal(&id, into, claim.unwrap(), from).await,
            MergeCall::OptOuts => unreachable!("merging has always been on here"),
            MergeCall::Confirm => self.decide(&id, MergeStep::Confirm).await.map(|_| MergeReply::Done),
            MergeCall::Forget { tombstone, unless_not_of } => {
                let primary = self.primary_of(&id).await;
                let is_theirs = unless_not_of.is_none() || primary.is_none() || primary == unless_not_of;
                if is_theirs || self.breaks(Fault::ErasesOthersAliases) {
                    self.erase_id(&id, primary.as_ref(), &tombstone.kept).await?;
                } else {
                    self.note("an erasure spares another customer's alias");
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
    ) -> Result<MergeReply, Failed> {
        if self.primary_of(id).await.as_ref() != Some(&into) {
            let seal = MergeStep::Seal { into: into.clone(), claim, is_forced: self.breaks(Fault::ForcesSeals) };
            if let CommandResponse::NotMerged(reason) = self.decide(id, seal).await? {
                return Ok(MergeReply::Refused(reason));
            }
        }
        let piece = self.read(id, |rows| {
            let seal = identity_of(rows, id)?.seal.filter(|seal| seal.into == into);
            seal.map(|seal| merges::read_piece(rows, id, seal.state.unwrap_or_default(), from)).transpose()
        });
        piece.await.ok_or(Failed)
    }

    async fn read_unsealed(&self, id: &CustomerId, from: Option<MergeCursor>) -> MergeReply {
        let at = self.world().at();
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
    ) -> Result<(), Failed> {
        let found =
            self.read(id, |rows| Ok((erasures::tombstone(rows, erasure_id(id))?, erasures::is_pending(rows, id)?)));
        let (known, is_pending) = found.await;
        let mut tombstone = known.clone().unwrap_or_else(|| Tombstone {
            id: erasure_id(id),
            erased_at: self.world().at(),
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

    /// Removes the part of a piece that a fault loses.
    fn damage(&self, piece: &mut MergeBatch) {
        let empty = MergeHandover::default();
        match (self.world().fault, piece.state.as_mut()) {
            (Some(Fault::SkipsPieces), None) => piece.events.clear(),
            (Some(Fault::DropsEnrolments), Some(state)) => Arc::make_mut(state).enrolments = empty.enrolments,
            (Some(Fault::DropsSends), Some(state)) => Arc::make_mut(state).ledger = empty.ledger,
            _ => {}
        }
    }
}

//! Which of the customers who share an address gets each broadcast there. The first claim wins.
//!
//! Key: kind 0x7f and the keyed hash of the address. Value, layout version 1: the latest claims, oldest first.

use baton_model::ids::EnrolmentId;
use baton_ports::record_store::Records;

use super::{ListKey, Overlay, SuppressionEffect, get, key_of};
use crate::records::ReadRowError;
use crate::records::cluster::VERSION;
use crate::records::key::RowKind;
use crate::records::layout::{encode_row, layout_struct};

/// The most claims of one address. Beyond it the oldest is forgotten, whose broadcast has long been sent.
const CLAIMS_MAX: usize = 32;

/// A customer's claim to get a broadcast at an address.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct BroadcastClaim {
    /// The hash of the journey's id.
    pub broadcast: u64,
    /// The keyed hash of the customer's id, which is the same when they enter again after a cancellation.
    pub customer: ListKey,
    /// Their enrolment, which is the same after a merge.
    pub enrolment: EnrolmentId,
}

layout_struct!(BroadcastClaim { broadcast, customer, enrolment });

impl BroadcastClaim {
    /// Returns whether another customer's claim has won at the address, or `None` if nobody has made one.
    pub fn is_taken(self, records: &dyn Records, address: ListKey) -> Result<Option<bool>, ReadRowError> {
        let claims: Option<Vec<Self>> = get(records, &key_of(RowKind::BroadcastClaims, &[address]))?;
        Ok(claims.and_then(|claims| self.loses_to(&claims)))
    }

    fn loses_to(self, claims: &[Self]) -> Option<bool> {
        let first = claims.iter().find(|known| known.broadcast == self.broadcast)?;
        Some(first.customer != self.customer && first.enrolment != self.enrolment)
    }
}

impl Overlay<'_> {
    pub(super) fn claim_broadcast(
        &mut self,
        address: ListKey,
        claim: BroadcastClaim,
    ) -> Result<SuppressionEffect, ReadRowError> {
        let key = key_of(RowKind::BroadcastClaims, &[address]);
        let mut claims: Vec<BroadcastClaim> = self.get(&key)?.unwrap_or_default();
        if let Some(is_taken) = claim.loses_to(&claims) {
            return Ok(if is_taken { SuppressionEffect::BroadcastTaken } else { SuppressionEffect::None });
        }
        claims.push(claim);
        claims.drain(..claims.len().saturating_sub(CLAIMS_MAX));
        self.written.insert(key, Some(encode_row(VERSION, &claims)));
        Ok(SuppressionEffect::None)
    }
}

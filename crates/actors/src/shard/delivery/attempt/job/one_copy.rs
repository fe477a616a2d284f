//! Refuses a broadcast's message if another customer with the same address gets the broadcast.

use std::time::Duration;

use baton_customer::DeliveryPermit;
use baton_governance::AttemptOutcome;
use baton_ports::courier::{BroadcastCopy, ScreeningInput};

use super::{AttemptJob, PERMIT_AGE_MAX, provider_reason};
use crate::shard::delivery::broadcast_copy;

/// How long an attempt waits to learn which addresses are shared while the test clock is stepped. It has no provider's
/// slot then, and a message that is put off would count as failed.
const STEPPED_WAIT_MAX: Duration = Duration::from_secs(30);

impl AttemptJob {
    pub(super) fn broadcast_copy(&self, permit: &DeliveryPermit) -> Option<BroadcastCopy> {
        broadcast_copy(&self.customer, self.kind?, permit)
    }

    /// `Err` is the outcome of an attempt that must not go on.
    pub(super) async fn claim_address(
        &self,
        copy: BroadcastCopy,
        screening: &ScreeningInput,
    ) -> Result<(), AttemptOutcome> {
        let wait_max = if self.is_clock_stepped { STEPPED_WAIT_MAX } else { PERMIT_AGE_MAX / 2 };
        match self.ports.courier.claim_address(&copy, screening, wait_max).await {
            Ok(None) => Ok(()),
            Ok(Some(reason)) => Err(AttemptOutcome::Refused(reason)),
            Err(blocker) => Err(AttemptOutcome::NotAttempted(provider_reason(blocker.reason))),
        }
    }
}

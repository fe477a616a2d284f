//! Propagates changes of the suppression list to customers' profiles.
//!
//! New entries need no notice, because the list is checked before each delivery attempt. But a profile stores its own
//! bounces and devices, and must be updated when those no longer apply.

use std::time::Duration;

use baton_model::permission::CustomerRecipient;
use baton_model::suppression::{CanonicalAddress, DestinationAddress, SuppressionCause, SuppressionEntry};
use baton_model::taxonomy::Channel;
use baton_model::text_id::CustomerId;
use futures::{StreamExt, stream};
use jiff::Timestamp;
use tokio::sync::oneshot;
use tokio::time::timeout;

use super::stating_customer::SHARED_KINDS;
use super::{SuppressionError, SuppressionList};

/// How long a caller waits for a notice to be delivered.
const NOTICE_TIMEOUT: Duration = Duration::from_secs(8);

/// The most notices that are delivered concurrently.
const CONCURRENCY_MAX: usize = 64;

/// A notice, and the channel on which its caller awaits the result.
pub(super) struct QueuedNotice {
    notice: CustomerNotice,
    done: oneshot::Sender<Result<(), SuppressionError>>,
}

/// A change that profiles must reflect.
pub enum CustomerNotice {
    /// The address no longer has a bounce or complaint. Applies to the customers who are found by that address, and to
    /// the given customer, if any.
    Lifted(CanonicalAddress, Option<CustomerId>),
    /// The customer has lost this push token, because another customer registered it at this time.
    TokenLost(CustomerId, String, Timestamp),
}

impl SuppressionList {
    /// Call after lifting an entry. If the list has no bounce or complaint left for the address, clears them from
    /// profiles too.
    pub async fn notify_lifted(
        &self,
        address: CanonicalAddress,
        customer: Option<CustomerId>,
    ) -> Result<(), SuppressionError> {
        self.catch_up().await?;
        let entries = self.record(address.clone()).await?.entries;
        if entries.iter().any(|entry| entry.is_active && is_noted(entry)) {
            return Ok(());
        }
        self.notify(CustomerNotice::Lifted(address, customer)).await
    }

    /// Clears the bounces and complaints that a profile notes although the list has lifted them. A lift does not reach
    /// a customer who has another address at the time, whose report arrives later, or whose profile is in a backup.
    pub async fn clear_lifted_notes(&self, customer: CustomerRecipient<'_>) -> Result<(), SuppressionError> {
        let Some(noted_at) = customer.profile.suppressed.values().map(|note| note.at).min() else { return Ok(()) };
        for channel in SHARED_KINDS.map(Channel::placeholder) {
            let Some(DestinationAddress { address, .. }) = self.destination_of(&channel, customer.profile) else {
                continue;
            };
            let entries = self.record(address.clone()).await?.entries;
            if entries.iter().any(|entry| is_noted(entry) && !entry.is_active && entry.at >= noted_at) {
                self.notify_lifted(address, Some(customer.id.clone())).await?;
            }
        }
        Ok(())
    }

    /// Removes a device from the customer who had it before.
    pub(super) async fn notify_token_lost(&self, customer: CustomerId, token: String, at: Timestamp) {
        if let Err(error) = self.notify(CustomerNotice::TokenLost(customer, token, at)).await {
            tracing::warn!(
                %error,
                "failed to remove a device from its previous owner's profile; that customer's messages to the device \
                 will fail"
            );
        }
    }

    async fn notify(&self, notice: CustomerNotice) -> Result<(), SuppressionError> {
        let (done, receiver) = oneshot::channel();
        let delivery = async {
            self.notices.sender.send(QueuedNotice { notice, done }).await.map_err(SuppressionError::new)?;
            receiver.await.map_err(SuppressionError::new)?
        };
        timeout(NOTICE_TIMEOUT, delivery)
            .await
            .unwrap_or_else(|_| Err(SuppressionError::new("timed out updating the customers who have this address")))
    }

    /// Passes queued notices to `deliver`, until the node stops. A separate task avoids a dependency cycle, because
    /// `deliver` uses the components that own the list.
    pub async fn run_notices<F, E>(&self, deliver: impl Fn(CustomerNotice) -> F)
    where
        F: Future<Output = Result<(), E>>,
        E: std::fmt::Display,
    {
        let mut waiting = self.notices.receiver.lock().await;
        let deliver = |QueuedNotice { notice, done }| {
            let delivered = deliver(notice);
            // The caller may have given up.
            async { drop(done.send(delivered.await.map_err(SuppressionError::new))) }
        };
        stream::poll_fn(|context| waiting.poll_recv(context)).for_each_concurrent(CONCURRENCY_MAX, deliver).await;
    }
}

/// Returns whether profiles note entries with this cause.
fn is_noted(entry: &SuppressionEntry) -> bool {
    matches!(entry.cause, SuppressionCause::Bounce | SuppressionCause::Complaint)
}

//! Changes of the list that customers must hear of.
//!
//! The list is checked before each attempt, so no customer needs to hear of a new entry. But a profile remembers its own bounces and its
//! devices, and must hear when those no longer hold.

use std::time::Duration;

use baton_model::suppression::{CanonicalAddress, SuppressionCause};
use baton_model::text_id::CustomerId;
use futures::{StreamExt, stream};
use jiff::Timestamp;
use tokio::sync::oneshot;
use tokio::time::timeout;

use super::{ListError, SuppressionList};

/// How long a caller waits for a notice to be delivered.
const NOTICE_MAX: Duration = Duration::from_secs(8);

/// Notices that are delivered at once.
const AT_ONCE: usize = 64;

/// What customers are to hear, and who waits for that.
pub(super) struct Notice {
    notice: CustomerNotice,
    done: oneshot::Sender<Result<(), ListError>>,
}

/// What customers are told.
pub enum CustomerNotice {
    /// The address has no bounce or complaint. That customer has it, beside those who are found by it.
    Lifted(CanonicalAddress, Option<CustomerId>),
    /// Another customer registered the token at that instant.
    TokenLost(CustomerId, String, Timestamp),
}

impl SuppressionList {
    /// After a lift: if no bounce or complaint is left, the customers who have the address forget theirs.
    pub async fn tell_lifted(&self, address: CanonicalAddress, customer: Option<CustomerId>) -> Result<(), ListError> {
        self.catch_up().await?;
        let entries = self.record(address.clone()).await?.entries;
        if entries.iter().any(|entry| {
            entry.is_active && matches!(entry.cause, SuppressionCause::Bounce | SuppressionCause::Complaint)
        }) {
            return Ok(());
        }
        self.tell(CustomerNotice::Lifted(address, customer)).await
    }

    /// Removes a device from the customer who had it before.
    pub(super) async fn tell_token_lost(&self, customer: CustomerId, token: String, at: Timestamp) {
        if let Err(error) = self.tell(CustomerNotice::TokenLost(customer, token, at)).await {
            tracing::warn!(
                %error,
                "failed to remove a device from its previous owner's profile; that customer's messages to the device \
                 will fail"
            );
        }
    }

    async fn tell(&self, notice: CustomerNotice) -> Result<(), ListError> {
        let (done, told) = oneshot::channel();
        let tell = async {
            self.notices.sender.send(Notice { notice, done }).await.map_err(ListError::of)?;
            told.await.map_err(ListError::of)?
        };
        timeout(NOTICE_MAX, tell)
            .await
            .unwrap_or_else(|_| Err(ListError::of("timed out updating the customers who have this address")))
    }

    /// Has `deliver` deliver notices, until the node stops. A task does this, because delivering leads back to what holds the list.
    pub async fn keep_telling<F, E>(&self, deliver: impl Fn(CustomerNotice) -> F)
    where
        F: Future<Output = Result<(), E>>,
        E: std::fmt::Display,
    {
        let mut waiting = self.notices.receiver.lock().await;
        let deliver = |Notice { notice, done }| {
            let delivered = deliver(notice);
            // The caller may have given up.
            async { drop(done.send(delivered.await.map_err(ListError::of))) }
        };
        stream::poll_fn(|context| waiting.poll_recv(context)).for_each_concurrent(AT_ONCE, deliver).await;
    }
}

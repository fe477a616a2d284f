//! Inboxes, and the keys to them.

use std::time::Duration;

use baton_model::ids::SendId;
use baton_model::inbox::InboxMessage;
use baton_model::send::Send as SendRecord;
use baton_model::text_id::CustomerId;
use futures::future::BoxFuture;
use jiff::Timestamp;

use super::AskError;

/// The inboxes of customers.
pub trait Inboxes: Send + Sync {
    /// A key to the inbox of one customer, and when it ends. Nothing is stored. `issuer` is the secret of the caller's API key; the
    /// inbox key works only as long as that secret does.
    fn key(
        &self,
        customer: &CustomerId,
        lifetime: Duration,
        issuer: Option<&str>,
    ) -> Result<(String, Timestamp), AskError>;

    /// Whose inbox a key opens now.
    fn holder(&self, key: &str) -> Result<InboxHolder, InboxKeyError>;

    /// Takes what the customer did, and gives the inbox as it is then, the newest first. That of an unknown customer is empty.
    fn inbox(
        &self,
        holder: InboxHolder,
        acts: Vec<(SendId, InboxAct)>,
    ) -> BoxFuture<'_, Result<Vec<(SendRecord, InboxMessage)>, AskError>>;
}

/// What a valid inbox key grants.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InboxHolder {
    /// Whose inbox it opens.
    pub customer: CustomerId,
    /// Whether unsubscribe links in the messages work. They do not if the issuer may not change subscriptions itself.
    pub has_links: bool,
}

/// What a customer does with a message.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum InboxAct {
    /// It is `opened`.
    Seen,
    /// It is `clicked`.
    Clicked,
    /// It leaves the inbox.
    Dismissed,
}

/// Why a key opens no inbox.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum InboxKeyError {
    /// This cluster did not make it.
    #[error("this is no key to an inbox: have your server ask InboxService.CreateKey for one")]
    Unknown,
    /// Its time is over.
    #[error("the key to this inbox has expired: have your server ask InboxService.CreateKey for another")]
    Expired,
    /// The API key that issued it no longer works.
    #[error("the API key that issued this inbox key was revoked, was rotated or has expired: request a new inbox key")]
    Revoked,
    /// This node's list of API keys may be out of date.
    #[error("this node is out of touch with the cluster and cannot check this inbox key: try again")]
    OutOfTouch,
}

//! The internal calls behind the HTTP inbox for browsers.

use baton_model::text_id::CustomerId;
use baton_ports::inbox::{InboxCalls, InboxChange, InboxError};
use baton_wire::json;
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::inbox_service_server::InboxService as _;
use futures::FutureExt;
use futures::future::BoxFuture;
use tonic::Code;

use super::InternalClient;
use super::messages::with_timeout;

impl InternalClient {
    /// Returns the customer whose preferences an inbox key opens.
    pub fn preferences_owner<'a>(&'a self, key: &'a str) -> BoxFuture<'a, Result<CustomerId, InboxError>> {
        self.inboxes.preferences_owner(key).boxed()
    }
}

impl InboxCalls for InternalClient {
    fn inbox(&self, inbox_key: String, change: InboxChange) -> BoxFuture<'_, Result<String, InboxError>> {
        let InboxChange { seen, clicked, dismissed } = change;
        let updated = self.inboxes.update(with_timeout(pb::UpdateInboxRequest { inbox_key, seen, clicked, dismissed }));
        let response = updated.map(|result| match result {
            Ok(inbox) => {
                let mut inbox = json::from_pb(inbox.get_ref());
                // Always include the array, so that a page can loop over it without checking.
                inbox["messages"] = inbox["messages"].as_array().cloned().unwrap_or_default().into();
                Ok(inbox.to_string())
            }
            Err(status) => Err(match status.code() {
                Code::Unauthenticated => InboxError::Key(status.message().to_owned()),
                Code::InvalidArgument => InboxError::Invalid(status.message().to_owned()),
                _ => InboxError::Unavailable,
            }),
        });
        response.boxed()
    }
}

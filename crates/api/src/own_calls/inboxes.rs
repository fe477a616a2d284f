//! What a node asks by itself for a browser that shows an inbox.

use baton_ports::inbox::{InboxCalls, InboxChange, InboxError};
use baton_wire::json;
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::inbox_service_server::InboxService as _;
use futures::FutureExt;
use futures::future::BoxFuture;
use tonic::Code;

use super::OwnCalls;
use super::messages::bounded;

impl InboxCalls for OwnCalls {
    fn inbox(&self, inbox_key: String, change: InboxChange) -> BoxFuture<'_, Result<String, InboxError>> {
        let InboxChange { seen, clicked, dismissed } = change;
        let updated = self.inboxes.update(bounded(pb::UpdateInboxRequest { inbox_key, seen, clicked, dismissed }));
        let answer = updated.map(|answer| match answer {
            Ok(inbox) => {
                let mut inbox = json::from_pb(inbox.get_ref());
                // A page loops over it without asking.
                inbox["messages"] = inbox["messages"].as_array().cloned().unwrap_or_default().into();
                Ok(inbox.to_string())
            }
            Err(status) => Err(match status.code() {
                Code::Unauthenticated => InboxError::Key(status.message().to_owned()),
                Code::InvalidArgument => InboxError::Invalid(status.message().to_owned()),
                _ => InboxError::Unavailable,
            }),
        });
        answer.boxed()
    }
}

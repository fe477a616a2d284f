//! Creates a customer for a person who writes from an address that nobody has, so that agents see the message. That
//! customer is provisional, and gets only transactional messages until they agree to more.

use std::sync::{Mutex, PoisonError};

use baton_api::internal_client::InternalCallError;
use baton_model::address::AddressKind;
use baton_model::event::Event;
use baton_model::event::EventOrigin;
use baton_model::identity::{MATCHED_BY, SUBSCRIBER_PREFIX};
use baton_model::taxonomy::ChannelKind;
use baton_model::text_id::CustomerId;
use baton_model::value::Value;
use baton_provider_recipe::{InboundReply, UnmatchedReason};

use super::replies::{ReplyIngestion, sender};
use super::{CALL_TIMEOUT, ItemAge, ProviderCallbacks, retry};

/// Bounds the customers and conversations that spam can create on one node.
const PER_HOUR_MAX: usize = 200;

/// The current hour, and the number of its unknown senders.
#[derive(Debug, Default)]
pub(super) struct UnknownSenderRate(Mutex<(i64, usize)>);

impl UnknownSenderRate {
    fn try_acquire(&self, hour: i64) -> bool {
        let (current, count) = &mut *self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if std::mem::replace(current, hour) != hour {
            *count = 0;
        }
        *count += 1;
        *count <= PER_HOUR_MAX
    }
}

impl ProviderCallbacks {
    /// The new customer gets the address as their id, like a subscriber, unless that id is taken or erased.
    pub(super) async fn ingest_from_unknown_sender(
        &self,
        reply: &InboundReply,
        kind: ChannelKind,
        mut event: Event,
        age: ItemAge,
    ) -> Result<Result<ReplyIngestion, UnmatchedReason>, InternalCallError> {
        if reply.is_automatic {
            return Ok(Err(UnmatchedReason::AutomaticSender));
        }
        if age == ItemAge::Earlier {
            return Ok(Err(UnmatchedReason::MovedEmail));
        }
        // The email may be the very request for the erasure.
        if age == ItemAge::BeforeRestore {
            let record = self.list.record(sender(reply, kind)).await;
            if record.map_err(|error| InternalCallError { reason: error.to_string() })?.is_erased {
                return Ok(Ok(ReplyIngestion::Rejected));
            }
        }
        // A customer would prevent a restore, even one that the cluster does not know to expect.
        if !self.links.system.has_documents() {
            let reason = "no documents are published yet, so the cluster may be waiting for a restore".to_owned();
            return Err(InternalCallError { reason });
        }
        if !self.unknown_senders.try_acquire(self.providers.clock.now().as_second() / 3_600) {
            return Ok(Err(UnmatchedReason::SenderLimit));
        }
        let address = sender(reply, kind).text;
        let name = if reply.from.kind() == AddressKind::Email { "email" } else { "phone" };
        let value = Value::from(address.as_str());
        event.traits.insert(name.to_owned(), value.clone());
        event.context = event.context.with(MATCHED_BY, Value::from("address"));
        event.origin = Some(EventOrigin::FirstMessage);
        let ids = [address, format!("{SUBSCRIBER_PREFIX}{}", reply.id)];
        let ids = ids.map(|id| CustomerId::new(&id).ok().filter(|id| id.may_be_provisional() && !id.is_sign_up()));
        for customer in ids.into_iter().flatten() {
            let known = retry(|| self.calls.customer(&customer, CALL_TIMEOUT)).await?;
            // Another message of the same person may have created the customer just now.
            if known.id.is_none() || known.traits.get(name) == Some(&value) {
                match self.ingest(&customer, event.clone()).await? {
                    ReplyIngestion::Rejected => {}
                    outcome => return Ok(Ok(outcome)),
                }
            }
        }
        Ok(Ok(ReplyIngestion::Rejected))
    }
}

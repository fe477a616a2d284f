//! The customers who have an address, and the events that tell them of changes in the list.
//!
//! The list is checked before each attempt, so no customer needs to hear of a new entry. But a profile remembers its own bounces and its
//! devices, and must hear when those no longer hold.

use std::sync::Arc;
use std::time::Duration;

use baton_governance::destination;
use baton_model::address::{Address, AddressKind};
use baton_model::catalogue::ChannelKind;
use baton_model::event::{Event, EventKind};
use baton_model::suppression::{CanonicalAddress, Cause, LIFTED, LIFTED_CHANNELS};
use baton_model::text_id::CustomerId;
use baton_model::value::{Fields, Packed, Value};
use baton_ports::gateway::{AddressBook, EventAnswer, Holders, IngestEvent};
use baton_rpc::{KnownCustomer, OwnCallError, OwnCalls};
use baton_storage::records::suppression_list::{Change, Effect, TokenOwner};
use futures::{StreamExt, stream};
use jiff::Timestamp;
use tokio::sync::oneshot;
use tokio::time::timeout;

use super::{ListError, SuppressionList};
use crate::callbacks::insist;
use crate::definitions::DefinitionStore;
use crate::intake::persist::persist;

/// How long one call about a customer may take, and how long a caller waits for a whole notice.
const CALL_MAX: Duration = Duration::from_secs(3);
const NOTICE_MAX: Duration = Duration::from_secs(8);

/// Notices that are delivered at once.
const AT_ONCE: usize = 64;

/// What customers are to hear, and who waits for that.
pub(super) struct Notice {
    news: News,
    done: oneshot::Sender<Result<(), OwnCallError>>,
}

enum News {
    /// The address has no bounce or complaint. That customer has it, beside those who are found by it.
    Lifted(CanonicalAddress, Option<CustomerId>),
    /// Another customer registered the token at that instant.
    TokenLost(CustomerId, String, Timestamp),
}

impl SuppressionList {
    /// After a lift: if no bounce or complaint is left, the customers who have the address forget theirs.
    pub(crate) async fn tell_lifted(
        &self,
        address: CanonicalAddress,
        customer: Option<CustomerId>,
    ) -> Result<(), ListError> {
        self.catch_up().await?;
        let entries = self.record(address.clone()).await?.entries;
        if entries.iter().any(|entry| entry.is_active && matches!(entry.cause, Cause::Bounce | Cause::Complaint)) {
            return Ok(());
        }
        self.tell(News::Lifted(address, customer)).await
    }

    /// Removes a device from the customer who had it before.
    pub(super) async fn tell_token_lost(&self, customer: CustomerId, token: String, at: Timestamp) {
        if let Err(error) = self.tell(News::TokenLost(customer, token, at)).await {
            tracing::warn!(%error, "a device stays in the profile of its former customer, whose messages to it fail");
        }
    }

    async fn tell(&self, news: News) -> Result<(), ListError> {
        let (done, told) = oneshot::channel();
        let tell = async {
            self.notices.sender.send(Notice { news, done }).await.map_err(ListError::of)?;
            told.await.map_err(ListError::of)?.map_err(ListError::of)
        };
        timeout(NOTICE_MAX, tell)
            .await
            .unwrap_or_else(|_| Err(ListError::of("the customers who have the address were not told in time")))
    }

    /// Delivers notices, until the node stops. A task does, because the calls lead back to what holds the list.
    pub(crate) async fn keep_telling(self: Arc<Self>, calls: OwnCalls, definitions: Arc<DefinitionStore>) {
        let mut waiting = self.notices.receiver.lock().await;
        let deliver = |Notice { news, done }| {
            let delivered = self.deliver(news, &calls, &definitions);
            // The caller may have given up.
            async { drop(done.send(delivered.await)) }
        };
        stream::poll_fn(|context| waiting.poll_recv(context)).for_each_concurrent(AT_ONCE, deliver).await;
    }

    /// Who loses a token that was registered at `at`, and when. The list knows only when its owner first registered it, so a late event of
    /// another customer can seem newer. The owner's profile knows better, and then the owner takes the token back.
    async fn loser(
        &self,
        calls: &OwnCalls,
        former: CustomerId,
        token: &str,
        at: Timestamp,
    ) -> Result<(CustomerId, Timestamp), OwnCallError> {
        let KnownCustomer { devices, .. } = insist(|| calls.customer(&former, CALL_MAX)).await?;
        let Some(&seen_at) = devices.get(token).filter(|seen_at| **seen_at > at) else { return Ok((former, at)) };
        let failed = |error: ListError| OwnCallError { reason: error.to_string() };
        let claim = Change::Claim(
            self.hasher().map_err(failed)?.token(token),
            TokenOwner { customer: former.clone(), at: seen_at },
        );
        Ok(match self.write(vec![claim]).await.map_err(failed)?.pop() {
            Some(Effect::Lost(loser, at)) => (loser, at),
            _ => (former, at),
        })
    }

    async fn deliver(&self, news: News, calls: &OwnCalls, definitions: &DefinitionStore) -> Result<(), OwnCallError> {
        let events = match news {
            News::TokenLost(customer, token, at) => {
                let (loser, at) = self.loser(calls, customer, &token, at).await?;
                vec![event(loser, baton_customer::DEVICE_REMOVED, ("token", Value::String(token)), Some(at))]
            }
            News::Lifted(address, named) => {
                let library = definitions.newest();
                let channels =
                    library.current().catalogue.channels.values().filter(|channel| channel.kind == address.kind);
                let channels: Vec<&str> = channels.map(|channel| channel.id.as_str()).collect();
                let mut events = Vec::new();
                for customer in holders(self, calls, &address).await?.into_iter().chain(named) {
                    let KnownCustomer { suppressed, .. } = insist(|| calls.customer(&customer, CALL_MAX)).await?;
                    if suppressed.iter().any(|channel| channels.contains(&channel.as_str())) {
                        let channels = Value::List(channels.iter().copied().map(Value::from).collect());
                        events.push(event(customer, LIFTED, (LIFTED_CHANNELS, channels), None));
                    }
                }
                events
            }
        };
        let answers = persist(calls, &events.iter().collect::<Vec<_>>()).await;
        if answers.iter().any(|answer| matches!(answer, EventAnswer::Retry { .. } | EventAnswer::Unknown)) {
            return Err(OwnCallError { reason: "a customer who has the address could not be told".to_owned() });
        }
        Ok(())
    }
}

/// The customers who have an address, in any of its usual spellings.
pub(crate) async fn holders(
    list: &SuppressionList,
    calls: &OwnCalls,
    address: &CanonicalAddress,
) -> Result<Vec<CustomerId>, OwnCallError> {
    let spellings = destination::spellings(address);
    if spellings.is_empty() {
        return Ok(Vec::new());
    }
    let found = insist(async || calls.find(spellings.clone()).await.map_err(|reason| OwnCallError { reason })).await?;
    let (exact, national) = (Address::new(AddressKind::Phone, &address.text), destination::national_digits(address));
    let mut holders = Vec::new();
    for (spelling, Holders(customers)) in spellings.iter().zip(found) {
        for customer in customers {
            // The same national digits are another number in another country.
            if address.kind != ChannelKind::Email && Some(spelling) != exact.as_ref() {
                let KnownCustomer { traits, .. } = insist(|| calls.customer(&customer, CALL_MAX)).await?;
                let stored =
                    traits.get("phone").map(|phone| phone.as_str().map_or_else(|| phone.to_string(), str::to_owned));
                let theirs = stored.and_then(|stored| list.destination(address.kind, &stored, &traits));
                if !theirs.is_some_and(|it| {
                    it.address == *address
                        || national.as_ref().is_some_and(|digits| it.national_digits.contains(digits))
                }) {
                    continue;
                }
            }
            holders.push(customer);
        }
    }
    Ok(holders)
}

fn event(
    customer: CustomerId,
    name: &str,
    (property, value): (&str, Value),
    timestamp: Option<Timestamp>,
) -> IngestEvent {
    let event = Event {
        message_id: uuid::Uuid::new_v4().to_string().parse().expect("a UUID is an id"),
        former_message_id: None,
        kind: EventKind::Track,
        name: name.parse().expect("it is a name"),
        client_timestamp: None,
        timestamp,
        sent_at: None,
        historical: false,
        properties: [(property.to_owned(), value)].into_iter().collect(),
        context: Packed::default(),
        traits: Fields::new(),
    };
    IngestEvent { customer, event }
}

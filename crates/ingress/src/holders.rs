//! Finds the *holders* of an address (the customers who have it), and sends them events about changes in the
//! suppression list.

use std::sync::Arc;
use std::time::Duration;

use baton_api::customers::addresses::AddressHolders;
use baton_api::internal_client::{CustomerContactState, InternalCallError, InternalClient};
use baton_control::definitions::DefinitionStore;
use baton_control::suppression::{CustomerNotice, SuppressionError, SuppressionList};
use baton_governance::destination;
use baton_model::address::{AddressKind, LookupAddress};
use baton_model::event::EventOrigin;
use baton_model::event::{Event, EventKind};
use baton_model::suppression::{CanonicalAddress, LIFTED, LIFTED_CHANNELS};
use baton_model::taxonomy::ChannelKind;
use baton_model::text_id::CustomerId;
use baton_model::value::{EncodedFields, Fields, Value};
use baton_ports::events::{EventOutcome, IngestEvent};
use baton_storage::records::suppression_list::{SuppressionChange, SuppressionEffect, TokenOwner};
use jiff::Timestamp;

use crate::retries::{ingest_with_retries, retry};

/// How long one call about a customer may take.
const CALL_TIMEOUT: Duration = Duration::from_secs(3);

/// Sends customers events about the list changes that concern them, until the node stops.
pub async fn run_notifier(list: Arc<SuppressionList>, calls: InternalClient, definitions: Arc<DefinitionStore>) {
    list.run_notices(|notice| deliver(&list, notice, &calls, &definitions)).await;
}

/// Returns who loses a device token that was registered at `at`, and when. The list knows only when `former` first
/// registered it, so a late event of another customer can seem newer. If the profile of `former` shows a later use,
/// `former` reclaims the token.
async fn token_loser(
    list: &SuppressionList,
    calls: &InternalClient,
    former: CustomerId,
    token: &str,
    at: Timestamp,
) -> Result<(CustomerId, Timestamp), InternalCallError> {
    let CustomerContactState { devices, .. } = retry(|| calls.customer(&former, CALL_TIMEOUT)).await?;
    let Some(&seen_at) = devices.get(token).filter(|seen_at| **seen_at > at) else { return Ok((former, at)) };
    let failed = |error: SuppressionError| InternalCallError { reason: error.to_string() };
    let claim = SuppressionChange::Claim(
        list.hasher().map_err(failed)?.token(token),
        TokenOwner { customer: former.clone(), at: seen_at },
    );
    Ok(match list.write(vec![claim]).await.map_err(failed)?.pop() {
        Some(SuppressionEffect::TokenLost(loser, at)) => (loser, at),
        _ => (former, at),
    })
}

async fn deliver(
    list: &SuppressionList,
    notice: CustomerNotice,
    calls: &InternalClient,
    definitions: &DefinitionStore,
) -> Result<(), InternalCallError> {
    let events = match notice {
        CustomerNotice::TokenLost(customer, token, at) => {
            let (loser, at) = token_loser(list, calls, customer, &token, at).await?;
            vec![event(loser, baton_customer::DEVICE_REMOVED, "token", Value::String(token), Some(at))]
        }
        CustomerNotice::Lifted(address, named) => {
            let library = definitions.newest();
            let channels = library
                .current()
                .taxonomy
                .channels
                .values()
                .filter(|channel| channel.kind.suppression_kind() == address.kind);
            let channels: Vec<&str> = channels.map(|channel| channel.id.as_str()).collect();
            let mut events = Vec::new();
            for customer in holders(list, calls, &address).await?.into_iter().chain(named) {
                let CustomerContactState { suppressed, .. } = retry(|| calls.customer(&customer, CALL_TIMEOUT)).await?;
                if suppressed.iter().any(|channel| channels.contains(&channel.as_str())) {
                    let channels = Value::List(channels.iter().copied().map(Value::from).collect());
                    events.push(event(customer, LIFTED, LIFTED_CHANNELS, channels, None));
                }
            }
            events
        }
    };
    let outcomes = ingest_with_retries(calls, &events.iter().collect::<Vec<_>>()).await;
    if outcomes.iter().any(|outcome| matches!(outcome, EventOutcome::Retry { .. } | EventOutcome::Unknown)) {
        return Err(InternalCallError { reason: "cannot update a customer who has this address".to_owned() });
    }
    Ok(())
}

/// The customers who have an address, in any of its usual spellings.
pub(crate) async fn holders(
    list: &SuppressionList,
    calls: &InternalClient,
    address: &CanonicalAddress,
) -> Result<Vec<CustomerId>, InternalCallError> {
    let spellings = destination::spellings(address);
    if spellings.is_empty() {
        return Ok(Vec::new());
    }
    let found = retry(|| calls.find(spellings.clone())).await?;
    let exact = LookupAddress::new(AddressKind::Phone, &address.text);
    let national = destination::national_digits(address);
    let mut holders = Vec::new();
    for (spelling, AddressHolders(customers)) in spellings.iter().zip(found) {
        for customer in customers {
            // The same national digits are another number in another country.
            if address.kind != ChannelKind::Email && Some(spelling) != exact.as_ref() {
                let CustomerContactState { traits, .. } = retry(|| calls.customer(&customer, CALL_TIMEOUT)).await?;
                let stored =
                    traits.get("phone").map(|phone| phone.as_str().map_or_else(|| phone.to_string(), str::to_owned));
                let theirs = stored.and_then(|stored| list.destination(address.kind, &stored, &traits));
                if !theirs.is_some_and(|it| {
                    destination::is_same(&it.address, address)
                        || national.as_ref().is_some_and(|digits| it.national_digits.contains(digits))
                }) {
                    continue;
                }
            }
            holders.push(customer);
        }
    }
    holders.sort();
    holders.dedup();
    Ok(holders)
}

fn event(customer: CustomerId, name: &str, property: &str, value: Value, timestamp: Option<Timestamp>) -> IngestEvent {
    let event = Event {
        message_id: uuid::Uuid::new_v4().to_string().parse().expect("a UUID is an id"),
        former_message_id: None,
        origin: Some(EventOrigin::Baton),
        kind: EventKind::Track,
        name: name.parse().expect("the event name is a valid constant"),
        client_timestamp: None,
        timestamp,
        sent_at: None,
        historical: false,
        properties: [(property.to_owned(), value)].into_iter().collect(),
        context: EncodedFields::default(),
        traits: Fields::new(),
    };
    IngestEvent { customer, event }
}

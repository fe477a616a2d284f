//! The API for the node's own components that do not use gRPC, such as HTTP ingress. Calls are routed to shard leaders
//! as on the public API, and ingested events are counted in this node's metrics.

pub mod batcher;
mod blockers;
mod inboxes;
mod messages;

use std::collections::BTreeMap;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use batcher::LookupBatcher;
use baton_model::address::LookupAddress;
use baton_model::profile::{FormerAddress, StatedFact, Subscription};
use baton_model::text_id::PurposeId;
use baton_model::text_id::{CustomerId, TopicId};
use baton_model::value::Fields;
use baton_ports::events::{EventOutcome, IngestEvent, ParkedEventPolicy};
use baton_rpc::deadline::CallDeadline;
use baton_rpc::events::event_result;
use baton_rpc::events::router::EventRouter;
use baton_rpc::observer::RpcObserver;
use baton_storage::records::HolderFilter;
use baton_wire::limits::BATCH_EVENTS_MAX;
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::customer_service_server::CustomerService as _;
use baton_wire::{fields, instant, profile};
use futures::FutureExt;
use futures::future::BoxFuture;
use jiff::Timestamp;
use tonic::{Code, Request, Status};

use crate::customers::CustomerService;
use crate::customers::addresses::{AddressHolders, INTERNAL_CALL_MAX};
use crate::inboxes::InboxService;
use crate::messages::MessageService;

pub use crate::customers::subscribers::AddressOwner;
pub use messages::{SentMessage, with_timeout};

/// Calls the API in process, and forwards to the leader of the customer's shard where needed.
pub struct InternalClient {
    pub(crate) customers: CustomerService,
    pub(crate) messages: MessageService,
    pub(crate) inboxes: InboxService,
    pub(crate) events: EventRouter,
    pub(crate) observer: Arc<dyn RpcObserver>,
    pub(crate) addresses:
        LookupBatcher<LookupAddress, Result<BTreeMap<LookupAddress, AddressHolders>, InternalCallError>>,
    pub(crate) provider_ids: LookupBatcher<(String, String), messages::ProviderIdMatches>,
}

/// A call of the [`InternalClient`] failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{reason}")]
pub struct InternalCallError {
    /// The error message.
    pub reason: String,
}

/// The parts of a customer that determine whether they get messages.
#[derive(Debug, Clone, Default)]
pub struct CustomerContactState {
    /// The customer's id. For an alias, that of its primary.
    pub id: Option<CustomerId>,
    /// The traits, which include addresses and the country.
    pub traits: Fields,
    /// What the customer has stated about topics.
    pub subscriptions: BTreeMap<TopicId, StatedFact<Subscription>>,
    /// The purposes to which the customer has consented.
    pub granted_purposes: BTreeSet<PurposeId>,
    /// What the customer may be sent on each channel.
    pub permissions: Vec<pb::Permission>,
    /// The customer has withdrawn a consent, and has no other.
    pub has_withdrawn_consent: bool,
    /// The addresses that the customer has given up.
    pub former_addresses: Vec<FormerAddress>,
    /// The channels on which the customer's address has bounced or complained.
    pub suppressed: Vec<String>,
    /// When the customer last registered each push token.
    pub devices: BTreeMap<String, Timestamp>,
    /// The customer's decisions are suspended, so stored events may not be reflected here yet.
    pub is_parked: bool,
}

impl From<pb::Customer> for CustomerContactState {
    fn from(customer: pb::Customer) -> Self {
        let traits = customer.traits.as_ref().and_then(|traits| fields::pack(traits).ok());
        Self {
            id: customer.customer_id.parse().ok(),
            traits: traits.map_or_default(|traits| traits.to_fields()),
            subscriptions: profile::subscriptions(&customer),
            granted_purposes: profile::granted_purposes(&customer),
            has_withdrawn_consent: profile::has_withdrawn_consent(&customer),
            former_addresses: profile::former_addresses(&customer),
            suppressed: customer.suppressed.into_iter().map(|statement| statement.subject).collect(),
            devices: customer
                .devices
                .into_iter()
                .filter_map(|it| Some((it.token, instant::from_pb(it.seen_time?).ok()?)))
                .collect(),
            is_parked: customer.parking.is_some(),
            permissions: customer.permissions,
        }
    }
}

impl InternalClient {
    /// The most events of one call, because other nodes accept no more.
    pub const EVENTS_MAX: usize = BATCH_EVENTS_MAX;

    /// Ingests events. An event whose result does not arrive in time may still have been accepted.
    pub fn ingest(
        &self,
        events: Vec<IngestEvent>,
        parked: ParkedEventPolicy,
        within: Duration,
    ) -> BoxFuture<'_, Vec<EventOutcome>> {
        let ingest = async move {
            let outcomes = self.events.ingest(events, parked, CallDeadline::after(within)).await.results;
            event_result::record_metrics(&*self.observer, &outcomes);
            outcomes
        };
        ingest.boxed()
    }

    /// Returns the customers who have each address, across the cluster and in the order of `addresses`. The result
    /// reflects every event that was acknowledged before the call.
    pub fn find(&self, addresses: Vec<LookupAddress>) -> BoxFuture<'_, Result<Vec<AddressHolders>, InternalCallError>> {
        let fetch = move |all: Vec<LookupAddress>| async move {
            Ok(all.clone().into_iter().zip(self.customers.find_all(all).await?).collect())
        };
        let find = async move {
            if addresses.is_empty() {
                return Ok(Vec::new());
            }
            let found = self.addresses.get(addresses.clone(), fetch).await;
            let found = (*found).as_ref().map_err(Clone::clone)?;
            Ok(addresses.iter().map(|address| found.get(address).cloned().unwrap_or_default()).collect())
        };
        find.boxed()
    }

    /// Says which of its holders an address is.
    pub async fn resolve(&self, holders: &AddressHolders) -> Result<Option<AddressOwner>, InternalCallError> {
        Ok(self.customers.resolve(holders).await.map_err(Status::from)?)
    }

    /// Says who an address is, leaving out those who may have typed another person's.
    pub async fn owner(&self, address: &LookupAddress) -> Result<Option<AddressOwner>, InternalCallError> {
        let filter = HolderFilter { include_former: false, skip_unverified: true };
        let holders =
            self.customers.holders(std::slice::from_ref(address), filter, CallDeadline::after(INTERNAL_CALL_MAX));
        self.resolve(&holders.boxed().await.map_err(Status::from)?.pop().unwrap_or_default()).await
    }

    /// Whether an event that has only an anonymous id belongs to a visitor.
    pub fn has_visitors(&self) -> bool {
        self.events.local.has_visitors()
    }

    /// Counts in the metrics the result of an event that went to no shard.
    pub fn count(&self, outcome: &EventOutcome) {
        event_result::record_metrics(&*self.observer, std::slice::from_ref(outcome));
    }

    /// Reads a customer's contact state, which is empty if there is no such customer.
    pub fn customer(
        &self,
        customer: &CustomerId,
        within: Duration,
    ) -> BoxFuture<'_, Result<CustomerContactState, InternalCallError>> {
        let mut request =
            Request::new(pb::GetCustomerRequest { customer_id: customer.to_string(), ..Default::default() });
        request.set_timeout(within);
        let ask = async move {
            match self.customers.get(request).await {
                Ok(customer) => Ok(CustomerContactState::from(customer.into_inner())),
                Err(status) if status.code() == Code::NotFound => Ok(CustomerContactState::default()),
                Err(status) => Err(status.into()),
            }
        };
        ask.boxed()
    }
}

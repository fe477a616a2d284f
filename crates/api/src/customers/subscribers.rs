//! Says who an address is, and keeps *provisional* customers in step with the real customer who has their address. A
//! provisional customer has an id that Baton made from the address, for a sign-up or an imported row without an id.

use std::collections::BTreeSet;

use baton_control::suppression::StatingCustomer;
use baton_customer::{CustomerIdentity, MergeCause, MergeStep};
use baton_model::address::{AddressKind, LookupAddress};
use baton_model::erasure::RetainedState;
use baton_model::format::DataFormat;
use baton_model::identity::{IdentityStatus, MergeMode, VISITOR_PREFIX};
use baton_model::profile::FormerAddress;
use baton_model::reason::ReasonCode;
use baton_model::taxonomy::ChannelKind;
use baton_model::text_id::{CustomerId, PurposeId};
use baton_model::value::Fields;
use baton_ports::errors::ClusterError;
use baton_ports::events::{EventOutcome, IngestEvent, ParkedEventPolicy};
use baton_rpc::audit_actor::AuditActor;
use baton_rpc::deadline::CallDeadline;
use baton_rpc::events::router::EventRouter;
use baton_rpc::forward::PeerError;
use baton_rpc::status::RpcError;
use baton_storage::records::merges::MergeCall;
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::customer_service_server::CustomerService as _;
use baton_wire::{instant, profile};
use jiff::Timestamp;
use tonic::{Code, Request};

use super::CustomerService;
use super::addresses::{AddressHolders, INTERNAL_CALL_MAX};

use crate::internal_client::CustomerContactState;

/// A customer who has an address.
pub(crate) struct Holder {
    pub(crate) id: CustomerId,
    pub(crate) email: Option<LookupAddress>,
    /// The name of their [`IdentityStatus`].
    identity: String,
    is_subscribed: bool,
    /// The purposes that they have consented to, and when.
    consents: Vec<(PurposeId, Timestamp)>,
    /// When they last subscribed or consented by an act of their own.
    opted_in_at: Option<Timestamp>,
    former_addresses: Vec<FormerAddress>,
    /// Their id, and the ids that were merged into it.
    ids: Vec<String>,
    /// Whether another known id can be merged into theirs.
    has_room_for_alias: bool,
    pub(super) opt_outs: RetainedState,
}

impl Holder {
    pub(crate) fn is_provisional(&self) -> bool {
        self.identity == IdentityStatus::Provisional.name() || self.is_sender()
    }

    pub(crate) fn has_opted_in(&self) -> bool {
        self.is_subscribed || !self.consents.is_empty()
    }

    /// Whether this customer had given up the other's address before the other opted in, who is then someone else.
    fn was_succeeded_by(&self, other: &Self) -> bool {
        let is_theirs = |former: &&FormerAddress| {
            former.kind == ChannelKind::Email && LookupAddress::new(AddressKind::Email, &former.address) == other.email
        };
        let until = self.former_addresses.iter().filter(is_theirs).map(|former| former.until).max();
        self.email != other.email && until.is_some() && other.opted_in_at > until
    }

    fn is_sender(&self) -> bool {
        self.identity == IdentityStatus::Sender.name()
    }

    /// Whether the customer is provisional, or has their email address as an id. That is so after a service has used a
    /// subscriber's id, or a guest checkout has absorbed it, and the subscription is still that of the mailbox.
    pub(crate) fn stands_for_address(&self) -> bool {
        let is_address = |id: &String| self.email.is_some() && LookupAddress::new(AddressKind::Email, id) == self.email;
        self.is_provisional() || self.ids.iter().any(is_address)
    }

    /// Whether the customer is provisional, or was until a service used their id.
    fn is_subscriber(&self) -> bool {
        self.is_provisional() || LookupAddress::new(AddressKind::Email, self.id.as_str()) == self.email
    }

    /// Whether this customer has claimed the address of a provisional one.
    pub(crate) fn claims(&self, other: &Self) -> bool {
        let has_claimed =
            [IdentityStatus::Claimed.name(), IdentityStatus::Proven.name()].contains(&self.identity.as_str());
        has_claimed && other.is_provisional() && self.email == other.email
    }

    /// Whether this customer has proven their claim on the address of a provisional one, and so may absorb them.
    pub(crate) fn may_absorb(&self, other: &Self) -> bool {
        self.identity == IdentityStatus::Proven.name() && self.claims(other)
    }

    fn from_pb(customer: pb::Customer) -> Option<Self> {
        let known_aliases = customer.aliases.iter().filter(|alias| !alias.customer_id.starts_with(VISITOR_PREFIX));
        let statements = customer.subscriptions.iter().chain(&customer.consents);
        let opt_ins = statements.filter(|it| ["subscribed", "granted"].contains(&it.value.as_str()) && !it.unproven());
        Some(Self {
            id: customer.customer_id.parse().ok()?,
            ids: known_aliases
                .clone()
                .map(|alias| &alias.customer_id)
                .chain([&customer.customer_id])
                .cloned()
                .collect(),
            identity: customer.identity.clone(),
            is_subscribed: customer.subscriptions.iter().any(|stated| stated.value == "subscribed"),
            consents: times(&customer.consents, "granted").collect(),
            opted_in_at: opt_ins.filter_map(|stated| instant::from_pb(stated.time?).ok()).max(),
            former_addresses: profile::former_addresses(&customer),
            has_room_for_alias: known_aliases.count() < CustomerIdentity::KNOWN_ALIASES_MAX,
            opt_outs: RetainedState {
                denied: times(&customer.consents, "denied").collect(),
                unsubscribed: times(&customer.subscriptions, "unsubscribed").collect(),
                ..RetainedState::default()
            },
            email: LookupAddress::from_traits(AddressKind::Email, &CustomerContactState::from(customer).traits),
        })
    }
}

/// Who an address is.
#[derive(Debug, Clone)]
pub struct AddressOwner {
    /// The customer who stands for the address.
    pub id: CustomerId,
    /// Whether several real customers have it, who may be different people.
    pub is_shared: bool,
}

impl CustomerService {
    /// This service for calls of its own, which go to other nodes even while it serves a forwarded call.
    pub(crate) fn for_new_call(&self) -> Self {
        Self { forwarder: self.forwarder.for_new_call(), ..self.clone() }
    }

    /// Chooses among the holders of an address. One who has subscriptions comes first, so that the address does not get
    /// each message twice, and then a provisional one. One who has only written to us comes last.
    pub(crate) async fn resolve(&self, holders: &AddressHolders) -> Result<Option<AddressOwner>, RpcError> {
        let ids: Vec<_> = holders.identified().cloned().collect();
        if ids.len() <= 1 {
            return Ok(ids.into_iter().next().map(|id| AddressOwner { id, is_shared: false }));
        }
        let holders = self.describe(ids).await?;
        let is_shared = holders.iter().filter(|holder| !holder.is_provisional()).count() > 1;
        let best = holders
            .into_iter()
            .min_by_key(|holder| (!holder.is_subscribed, holder.is_sender(), !holder.is_provisional()));
        Ok(best.map(|holder| AddressOwner { id: holder.id, is_shared }))
    }

    /// Reads those of the customers who still exist. An alias gives its primary.
    pub(crate) async fn describe(&self, ids: Vec<CustomerId>) -> Result<Vec<Holder>, RpcError> {
        let mut holders: Vec<Holder> = Vec::new();
        for id in ids {
            let request = pb::GetCustomerRequest { customer_id: id.to_string(), overview: true, ..Default::default() };
            let holder = match self.for_new_call().get(Request::new(request)).await {
                Ok(customer) => Holder::from_pb(customer.into_inner()),
                Err(status) if status.code() == Code::NotFound => None,
                Err(status) => return Err(PeerError::Remote(Box::new(status)).into()),
            };
            holders.extend(holder.filter(|holder| holders.iter().all(|known| known.id != holder.id)));
        }
        Ok(holders)
    }

    /// Lists a customer's opt-outs for the addresses that they have had since `at`, and for a former one whose
    /// subscriber is still this person. Runs on the leader of the customer's shard.
    pub(crate) async fn list_opt_outs(
        &self,
        id: &CustomerId,
        at: Timestamp,
        holders: &[AddressHolders],
    ) -> Result<(), RpcError> {
        let subscribers = self.subscribers_of(id, holders).await?;
        if !self.list.has_authors() {
            return self.forward_opt_outs(id, subscribers).await;
        }
        let name = id.clone();
        let mut customer =
            self.customers.served_for(id)?.read(move |records| StatingCustomer::read(records, name)).await?;
        let own = customer.email();
        let at_own_address = subscribers.iter().filter(|it| it.is_subscriber() && it.email == own);
        customer.subscribed_purposes = at_own_address.flat_map(|subscriber| subscriber.consents.clone()).collect();
        let address = |email: LookupAddress| self.list.destination(ChannelKind::Email, email.as_str(), &Fields::new());
        let addresses = subscribers.into_iter().filter_map(|subscriber| address(subscriber.email?));
        customer.former_addresses = addresses.map(|destination| destination.address).collect();
        customer.opted_out_at = Some(at);
        Ok(self.list.follow_profile(customer).await.map_err(ClusterError::from)?)
    }

    /// Returns the holders who stand for one of a customer's addresses, and are not someone who has taken it over.
    pub(super) async fn subscribers_of(
        &self,
        id: &CustomerId,
        holders: &[AddressHolders],
    ) -> Result<Vec<Holder>, RpcError> {
        let others = other_holders(id, holders);
        if others.is_empty() {
            return Ok(Vec::new());
        }
        let Some(customer) = self.describe(vec![id.clone()]).await?.pop() else { return Ok(Vec::new()) };
        let mut others = self.describe(others).await?;
        others.retain(|it| it.stands_for_address() && it.id != customer.id && !customer.was_succeeded_by(it));
        Ok(others)
    }

    /// Whether a proven claim merges now.
    pub(crate) fn merges_subscribers(&self) -> bool {
        self.system.format() >= DataFormat::MERGING && self.system.topology().merge.mode == MergeMode::On
    }

    /// Unless merging is paused, begins to merge the provisional holders whose address the customer has proven.
    pub(crate) async fn absorb_subscribers(&self, id: &CustomerId, holders: &[AddressHolders]) -> Result<(), RpcError> {
        let settings = self.system.topology().merge.clone();
        let mut others = other_holders(id, holders);
        others.retain(|other| other.may_be_provisional() && !settings.is_blocked(other));
        if others.is_empty() || !self.merges_subscribers() {
            return Ok(());
        }
        let Some(customer) = self.describe(vec![id.clone()]).await?.pop() else { return Ok(()) };
        if !customer.has_room_for_alias || settings.is_blocked(&customer.id) {
            return Ok(());
        }
        for other in self.describe(others).await?.into_iter().filter(|other| customer.may_absorb(other)) {
            let by = AuditActor::component("merge_subscribers").owner()?;
            let cause = MergeCause::Operator { by, reason: "this id has proven the subscriber's address".to_owned() };
            self.call(&customer.id, &MergeCall::Step(MergeStep::Claim { secondary: other.id, cause })).await?;
        }
        Ok(())
    }

    /// Ingests Baton's own events for customers of any shard, and fails if one must be repeated.
    pub(crate) async fn ingest_anywhere(&self, events: Vec<IngestEvent>) -> Result<(), RpcError> {
        let customers: Vec<_> = events.iter().map(|event| event.customer.pseudonym()).collect();
        let router = EventRouter { local: self.events.clone(), forwarder: self.forwarder.for_new_call() };
        let outcomes =
            router.ingest(events, ParkedEventPolicy::Store, CallDeadline::after(INTERNAL_CALL_MAX)).await.results;
        if outcomes.iter().any(|outcome| matches!(outcome, EventOutcome::Retry { .. } | EventOutcome::Unknown)) {
            return Err(ClusterError::unavailable("a shard is busy, or its leader is changing").into());
        }
        for (customer, outcome) in customers.iter().zip(&outcomes) {
            if let EventOutcome::Rejected { reason, .. } = outcome
                && reason.code != ReasonCode::Erased
            {
                tracing::warn!(%customer, reason = reason.code.as_str(), "a customer has rejected an event from Baton");
            }
        }
        Ok(())
    }
}

/// The identified holders of some addresses, except one customer.
pub(crate) fn other_holders(id: &CustomerId, holders: &[AddressHolders]) -> Vec<CustomerId> {
    let others: BTreeSet<_> =
        holders.iter().flat_map(AddressHolders::identified).filter(|other| *other != id).collect();
    others.into_iter().cloned().collect()
}

/// A household shares a phone, so a number stands only for the subscriber whose id was made from it.
pub(super) fn narrow_to_subscriber(address: &LookupAddress, mut holders: AddressHolders) -> AddressHolders {
    holders.0.retain(|id| address.kind() == AddressKind::Email || id.as_str().starts_with('+'));
    holders
}

/// The subject and the time of each statement with this value.
fn times<Id: std::str::FromStr>(statements: &[pb::Statement], value: &str) -> impl Iterator<Item = (Id, Timestamp)> {
    let selected = statements.iter().filter(move |stated| stated.value == value);
    selected.filter_map(|stated| Some((stated.subject.parse().ok()?, instant::from_pb(stated.time?).ok()?)))
}

//! Finds the customers who have an address (its *holders*). Each shard indexes only its own customers, so a result is
//! valid only if every shard was searched.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use baton_control::suppression::SuppressionList;
use baton_governance::destination;
use baton_model::address::{AddressKind, LookupAddress};
use baton_model::suppression::CanonicalAddress;
use baton_model::taxonomy::{Channel, ChannelKind};
use baton_model::text_id::CustomerId;
use baton_model::value::Fields;
use baton_ports::errors::QueryError;
use baton_ports::record_store::Records;
use baton_rpc::deadline::CallDeadline;
use baton_rpc::forward::Forwarder;
use baton_rpc::method;
use baton_rpc::request::{RequestError, check_workspace, invalid_field};
use baton_rpc::status::RpcError;
use baton_storage::records::{
    AddressIndexProgress, HolderFilter, ReadRowError, address_index_progress, customers_with_address, profile_of,
};
use baton_wire::limits::PAGE_SIZE_MAX;
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::address::Address as PbAddress;
use baton_wire::pb::v1::customer_service_client::CustomerServiceClient;
use futures::future::BoxFuture;
use futures::future::try_join_all;
use tonic::Status;

use super::CustomerService;
use crate::internal_client::InternalCallError;

/// How long a lookup that this node makes for its own use waits for the other nodes.
pub(crate) const INTERNAL_CALL_MAX: Duration = Duration::from_secs(2);

/// The customers who have one address: the first [`AddressHolders::MAX`] by id.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct AddressHolders(pub Vec<CustomerId>);

impl AddressHolders {
    /// More than a household has. An address that more customers share, such as `none@example.org`, identifies no one.
    pub const MAX: usize = 20;

    /// Returns the holders who are not anonymous visitors. Anyone can type an address into a browser.
    pub fn identified(&self) -> impl Iterator<Item = &CustomerId> {
        self.0.iter().filter(|id| !id.is_visitor())
    }

    /// Adds the holders from other shards.
    fn add(&mut self, more: Vec<CustomerId>) {
        self.0.extend(more);
        self.0.sort();
        self.0.dedup();
        self.0.truncate(Self::MAX);
    }
}

impl CustomerService {
    /// Looks up any number of addresses, for this node's own use.
    pub fn find_all(
        &self,
        addresses: Vec<LookupAddress>,
    ) -> BoxFuture<'_, Result<Vec<AddressHolders>, InternalCallError>> {
        Box::pin(async move {
            let mut all = Vec::with_capacity(addresses.len());
            for some in addresses.chunks(PAGE_SIZE_MAX) {
                let found = self.holders(some, HolderFilter::default(), CallDeadline::after(INTERNAL_CALL_MAX)).await;
                all.extend(found.map_err(Status::from)?);
            }
            Ok(all)
        })
    }

    /// The holders of at most one page of addresses.
    pub(crate) async fn holders(
        &self,
        addresses: &[LookupAddress],
        HolderFilter { include_former, skip_unverified }: HolderFilter,
        deadline: CallDeadline,
    ) -> Result<Vec<AddressHolders>, RpcError> {
        let request = pb::FindCustomersRequest {
            include_former,
            skip_unverified,
            addresses: addresses.iter().map(to_pb).collect(),
            ..Default::default()
        };
        let found = self.find_within(&self.forwarder.for_new_call(), &request, deadline).await?;
        Ok(found.holders.iter().map(|holders| AddressHolders(ids(holders))).collect())
    }

    pub(super) async fn find_with_sign_ups(
        &self,
        mut request: pb::FindCustomersRequest,
        deadline: CallDeadline,
    ) -> Result<pb::FindCustomersResponse, RpcError> {
        let mut emails = Vec::new();
        if std::mem::take(&mut request.include_sign_ups) {
            let [address] = &parse(&request)?[..] else {
                return Err(invalid_field("addresses", "must have one entry if `include_sign_ups` is set").into());
            };
            emails.extend(self.canonical_email(address.as_str()).filter(|_| address.kind() == AddressKind::Email));
        }
        let found = self.find_within(&self.forwarder, &request, deadline).await?;
        let sign_up_ids = Box::pin(self.sign_ups(&emails)).await?.iter().map(ToString::to_string).collect();
        Ok(pb::FindCustomersResponse { sign_up_ids, ..found })
    }

    async fn find_within(
        &self,
        forwarder: &Forwarder,
        request: &pb::FindCustomersRequest,
        deadline: CallDeadline,
    ) -> Result<pb::FindCustomersResponse, RpcError> {
        let addresses = parse(request)?;
        let mut all = vec![AddressHolders::default(); addresses.len()];
        let mut searched = BTreeSet::new();
        let merge = |parts: Vec<pb::FindCustomersResponse>| {
            for part in parts {
                searched.extend(part.shards);
                for (holders, more) in all.iter_mut().zip(&part.holders) {
                    holders.add(ids(more));
                }
            }
            forwarder.check_searched(|shard| searched.contains(&shard.0))?;
            Ok(response(&all, searched.into_iter().collect()))
        };
        let filter = HolderFilter { include_former: request.include_former, skip_unverified: request.skip_unverified };
        let there = method!(CustomerServiceClient::find);
        forwarder.query_all_leaders(deadline, request, self.find_here(addresses, filter), there, merge).await
    }

    async fn find_here(
        &self,
        addresses: Vec<LookupAddress>,
        filter: HolderFilter,
    ) -> Result<pb::FindCustomersResponse, RpcError> {
        let led = self.customers.led();
        let mut all = vec![AddressHolders::default(); addresses.len()];
        let addresses: Arc<Vec<_>> =
            Arc::new(addresses.into_iter().map(|address| AddressLookup::new(address, &self.list)).collect());
        let searches = led.iter().map(|served| {
            let addresses = Arc::clone(&addresses);
            let list = Arc::clone(&self.list);
            let search = move |records: &dyn Records| {
                let holders = || addresses.iter().map(|lookup| lookup.holders(records, &list, filter)).collect();
                address_index_progress(records)?
                    .as_ref()
                    .is_some_and(AddressIndexProgress::has_all_addresses)
                    .then(holders)
                    .transpose()
            };
            async move {
                let found: Option<Vec<_>> = served.read(search).await?;
                found.ok_or_else(|| QueryError::unavailable(served.shard, "its addresses are being indexed"))
            }
        });
        for found in try_join_all(searches).await? {
            for (holders, more) in all.iter_mut().zip(found) {
                holders.add(more);
            }
        }
        Ok(response(&all, led.iter().map(|served| served.shard.0).collect()))
    }
}

/// A requested address, with its canonical form and the other spellings under which the index may have it.
struct AddressLookup {
    written: LookupAddress,
    canonical: Option<CanonicalAddress>,
    spellings: Vec<LookupAddress>,
}

impl AddressLookup {
    fn new(written: LookupAddress, list: &SuppressionList) -> Self {
        let kind = if written.kind() == AddressKind::Email { ChannelKind::Email } else { ChannelKind::Sms };
        let canonical = list.destination(kind, written.as_str(), &Fields::new()).map(|destination| destination.address);
        // The index drops the `+`, so digits that cannot be completed may begin with a country code.
        let canonical = canonical.map(|it| {
            if kind == ChannelKind::Sms && !it.text.starts_with('+') {
                destination::international(kind, &it.text)
            } else {
                it
            }
        });
        let spellings =
            canonical.iter().flat_map(destination::spellings).filter(|spelling| *spelling != written).collect();
        Self { written, canonical, spellings }
    }

    fn holders(
        &self,
        records: &dyn Records,
        list: &SuppressionList,
        filter: HolderFilter,
    ) -> Result<Vec<CustomerId>, ReadRowError> {
        let mut holders = customers_with_address(records, &self.written, AddressHolders::MAX, filter)?;
        let Some(canonical) = &self.canonical else { return Ok(holders) };
        for spelling in &self.spellings {
            for customer in customers_with_address(
                records,
                spelling,
                AddressHolders::MAX,
                HolderFilter { include_former: false, ..filter },
            )? {
                // The same national digits are another number in another country.
                let theirs =
                    list.destination_of(&Channel::placeholder(canonical.kind), &profile_of(records, &customer)?);
                holders.extend(
                    theirs.is_some_and(|theirs| destination::is_same(&theirs.address, canonical)).then_some(customer),
                );
            }
        }
        Ok(holders)
    }
}

fn parse(request: &pb::FindCustomersRequest) -> Result<Vec<LookupAddress>, RequestError> {
    check_workspace(request.workspace)?;
    let address = |(index, address): (usize, &pb::Address)| {
        let read = address.address.as_ref().and_then(|written| match written {
            PbAddress::Email(text) => LookupAddress::new(AddressKind::Email, text),
            PbAddress::Phone(text) => LookupAddress::new(AddressKind::Phone, text),
        });
        read.ok_or_else(|| {
            invalid_field(
                "addresses",
                format!(
                    "entry [{index}] is not a valid address: expected an `email`, or a `phone` that contains digits"
                ),
            )
        })
    };
    request.addresses.iter().enumerate().map(address).collect()
}

fn to_pb(address: &LookupAddress) -> pb::Address {
    let written = match address.kind() {
        AddressKind::Email => PbAddress::Email(address.as_str().to_owned()),
        // The parser strips the `00` again. Without the prefix, it could strip zeros of the number itself.
        AddressKind::Phone => PbAddress::Phone(format!("00{}", address.as_str())),
    };
    pb::Address { address: Some(written) }
}

fn ids(holders: &pb::Holders) -> Vec<CustomerId> {
    holders.customer_ids.iter().filter_map(|id| CustomerId::new(id).ok()).collect()
}

fn response(holders: &[AddressHolders], shards: Vec<u32>) -> pb::FindCustomersResponse {
    let to_pb =
        |holders: &AddressHolders| pb::Holders { customer_ids: holders.0.iter().map(ToString::to_string).collect() };
    pb::FindCustomersResponse { holders: holders.iter().map(to_pb).collect(), shards, sign_up_ids: Vec::new() }
}

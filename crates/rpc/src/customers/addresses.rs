//! Who has an address: every shard knows it of its own customers, so an answer counts only if each has been searched.

use std::collections::BTreeSet;
use std::time::Duration;

use baton_model::address::{Address, AddressKind};
use baton_model::text_id::CustomerId;
use baton_ports::gateway::{Holders, Searched};
use baton_wire::limits::PAGE_SIZE_MAX;
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::address::Address as Written;
use baton_wire::pb::v1::customer_service_client::CustomerServiceClient;
use futures::FutureExt;
use futures::future::BoxFuture;
use tonic::Status;

use super::CustomerService;
use crate::deadline::Deadline;
use crate::forward::fan_out::{Whom, whole};
use crate::forward::method;
use crate::request::{RequestError, check_workspace, wrong};
use crate::status::Failure;

/// How long a node waits for the others when it asks for itself.
const OWN_CALL_MAX: Duration = Duration::from_secs(2);

impl CustomerService {
    /// For this node itself: any number of addresses.
    pub(crate) fn find_all(&self, addresses: Vec<Address>) -> BoxFuture<'_, Result<Vec<Holders>, String>> {
        let find = async move {
            let mut all = Vec::with_capacity(addresses.len());
            for some in addresses.chunks(PAGE_SIZE_MAX) {
                let request = pb::FindCustomersRequest { workspace: 0, addresses: some.iter().map(to_pb).collect() };
                let found = self.find_within(&request, Deadline::after(OWN_CALL_MAX)).await;
                let found = found.map_err(|failure| Status::from(failure).message().to_owned())?;
                all.extend(found.holders.iter().map(|holders| Holders(ids(holders))));
            }
            Ok(all)
        };
        find.boxed()
    }

    pub(super) async fn find_within(
        &self,
        request: &pb::FindCustomersRequest,
        deadline: Deadline,
    ) -> Result<pb::FindCustomersResponse, Failure> {
        let addresses = parse(request)?;
        let mut all = vec![Holders::default(); addresses.len()];
        let here = async {
            let Searched { holders, shards } = deadline.bound(self.customers.holders(addresses)).await??;
            Ok(response(&holders, shards.into_iter().map(|shard| shard.0).collect()))
        };
        if !self.way.forwards() {
            return here.await;
        }
        let there = method!(CustomerServiceClient::find);
        let mut searched = BTreeSet::new();
        for part in whole(self.way.ask_each(Whom::Leaders, deadline, request, here, there).await?)? {
            searched.extend(part.shards);
            for (holders, more) in all.iter_mut().zip(&part.holders) {
                holders.add(ids(more));
            }
        }
        self.way.check_searched(|shard| searched.contains(&shard.0))?;
        Ok(response(&all, searched.into_iter().collect()))
    }
}

fn parse(request: &pb::FindCustomersRequest) -> Result<Vec<Address>, RequestError> {
    check_workspace(request.workspace)?;
    let address = |(place, address): (usize, &pb::Address)| {
        let read = address.address.as_ref().and_then(|written| match written {
            Written::Email(text) => Address::new(AddressKind::Email, text),
            Written::Phone(text) => Address::new(AddressKind::Phone, text),
        });
        read.ok_or_else(|| wrong("addresses", format!("[{place}] is none: write an `email`, or a `phone` with digits")))
    };
    request.addresses.iter().enumerate().map(address).collect()
}

fn to_pb(address: &Address) -> pb::Address {
    let written = match address.kind() {
        AddressKind::Email => Written::Email(address.as_str().to_owned()),
        // Whoever reads it takes that away again, and no zeros of the number itself.
        AddressKind::Phone => Written::Phone(format!("00{}", address.as_str())),
    };
    pb::Address { address: Some(written) }
}

fn ids(holders: &pb::Holders) -> Vec<CustomerId> {
    holders.customer_ids.iter().filter_map(|id| CustomerId::new(id).ok()).collect()
}

fn response(holders: &[Holders], shards: Vec<u32>) -> pb::FindCustomersResponse {
    let to_pb = |holders: &Holders| pb::Holders { customer_ids: holders.0.iter().map(ToString::to_string).collect() };
    pb::FindCustomersResponse { holders: holders.iter().map(to_pb).collect(), shards }
}

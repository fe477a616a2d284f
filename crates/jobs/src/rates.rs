//! Maintains this node's share of each provider's rate limit: in proportion to the slots (hash ranges of customers)
//! that it leads, plus what it borrows from other nodes while messages wait.

use std::collections::BTreeMap;
use std::sync::Arc;

use baton_delivery::provider_health::ProviderHealth;
use baton_model::ids::{NodeId, Slot};
use baton_providers::{LOAN_ROUND, RATE_PARTS, RateDemand};
use baton_wire::pb::peer::v1 as pb;
use baton_wire::pb::peer::v1::peer_service_client::PeerServiceClient;
use baton_worker::customers::LocalCustomers;
use futures::future::join_all;
use tokio::time::{Instant, sleep_until, timeout_at};

/// Runs until the node stops.
pub async fn share(providers: Arc<ProviderHealth>, customers: Arc<LocalCustomers>) {
    let system = &customers.system;
    loop {
        let end = Instant::now() + LOAN_ROUND;
        let topology = system.topology();
        let demands =
            providers.courier.demands().into_iter().map(|(provider, demand)| (provider, demand == RateDemand::Urgent));
        let request = pb::BorrowRatesRequest { node: system.node().0, is_urgent: demands.collect() };
        let lenders =
            topology.current_nodes().filter(|node| !request.is_urgent.is_empty() && node.node != system.node());
        let loans = join_all(lenders.map(async |node| {
            let peers = &system.local().channels;
            let mut client = PeerServiceClient::new(peers.channel(&node.peer_address).ok()?);
            Some(
                timeout_at(end, client.borrow_rates(peers.request(request.clone())))
                    .await
                    .ok()?
                    .ok()?
                    .into_inner()
                    .parts,
            )
        }));
        let mut borrowed = BTreeMap::<String, u32>::new();
        for (provider, parts) in loans.await.into_iter().flatten().flatten() {
            *borrowed.entry(provider).or_default() += parts;
        }
        let led = customers.led().into_iter().filter_map(|served| system.topology().slots.slots(served.shard));
        let own: u32 =
            led.map(|slots| u32::from(slots.end.0 - slots.start.0) * (RATE_PARTS / u32::from(Slot::COUNT))).sum();
        providers.courier.set_shares(own, &borrowed);
        sleep_until(end).await;
    }
}

/// Handles another node's request to borrow part of this node's rates.
pub fn lend(providers: &ProviderHealth, request: pb::BorrowRatesRequest) -> pb::BorrowRatesResponse {
    let loans = request.is_urgent.into_iter().map(|(provider, is_urgent)| {
        let parts = providers.courier.lend(
            &provider,
            NodeId(request.node),
            if is_urgent { RateDemand::Urgent } else { RateDemand::Waiting },
        );
        (provider, parts)
    });
    pb::BorrowRatesResponse { parts: loans.collect() }
}

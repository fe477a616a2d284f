//! Fits a recommender to a sample of customers.

use std::collections::BTreeMap;
use std::sync::Arc;

use baton_customer::SectionSet;
use baton_journey::recommender::RecommenderDefinition;
use baton_learning::recommender::{self, Basket, CUSTOMERS_MIN, LATEST_MAX};
use baton_learning::{Fit, FitTable};
use baton_model::text_id::RecommenderId;
use baton_ports::errors::QueryError;
use baton_ports::record_store::Records;
use baton_rpc::deadline::CallDeadline;
use baton_rpc::forward::Forwarder;
use baton_rpc::method;
use baton_rpc::status::RpcError;
use baton_storage::records::{CustomerScan, ScanDetail};
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::model_service_client::ModelServiceClient;
use xxhash_rust::xxh3::xxh3_128;

use super::{FitOutcome, LearnedModel, ModelFitter};
use crate::blocking;
use crate::unknown_id_error;

/// The most customers in the sample of one node, and the most bytes of their item ids.
const CUSTOMERS_MAX: usize = 20_000;
const BYTES_MAX: usize = 8 << 20;

/// So many items of a customer are sampled, so that a test still has earlier ones after it has set the newest aside.
const ITEMS_MAX: usize = 2 * LATEST_MAX;

impl ModelFitter {
    pub(super) async fn fit_recommender(
        &self,
        deadline: CallDeadline,
        model: &LearnedModel<'_>,
    ) -> Result<FitOutcome, RpcError> {
        let request = pb::SampleBasketsRequest { workspace: 0, id: model.id.to_string() };
        let sample = self.sample(&self.forwarder, deadline, &request).await?.baskets.into_iter();
        let baskets: Vec<_> =
            sample.map(|it| Basket { items: it.items, recent: it.recent as usize, newest: it.newest }).collect();
        let observations = baskets.len() as u64;
        let found = baskets.iter().filter(|basket| basket.items.len() > 1).count();
        if found < CUSTOMERS_MIN {
            return Ok(FitOutcome::TooLittleData(format!(
                "it needs {CUSTOMERS_MIN} customers with two or more items, but {observations} have any, and {found} have two"
            )));
        }
        let learn = move || {
            let (learned, quality) = recommender::ItemSimilarityModel::learn(&baskets);
            (FitTable::Recommender(learned).encode(), quality.into_iter().collect())
        };
        let (table, quality) = blocking(learn).await?;
        Ok(FitOutcome::WithTable { fit: Box::new(Fit { observations, quality, ..model.next_fit() }), table })
    }

    /// The baskets of a sample of customers.
    pub async fn sample(
        &self,
        forwarder: &Forwarder,
        deadline: CallDeadline,
        request: &pb::SampleBasketsRequest,
    ) -> Result<pb::Baskets, RpcError> {
        let join = |parts: Vec<pb::Baskets>| {
            Ok(pb::Baskets { baskets: parts.into_iter().flat_map(|it| it.baskets).collect() })
        };
        forwarder
            .query_all_leaders(
                deadline,
                request,
                self.sample_here(&request.id),
                method!(ModelServiceClient::sample_baskets),
                join,
            )
            .await
    }

    async fn sample_here(&self, id: &str) -> Result<pb::Baskets, RpcError> {
        let (_, recommender) = self.recommender(id)?;
        let now = self.customers.clock.now();
        let shards = self.customers.led().len();
        let scan = move |records: &dyn Records| {
            let mut sample = BasketSample::new(shards);
            for customer in CustomerScan::new(records, None, ScanDetail::History).reading(SectionSet::HEAD) {
                let customer = customer?;
                sample.offer(customer.id().as_str(), || to_pb(recommender.basket(customer.history(), now)));
            }
            Ok(sample.baskets.into_values().collect::<Vec<_>>())
        };
        let baskets = self.customers.scan_led(scan).await?.into_iter().flatten().collect();
        Ok(pb::Baskets { baskets })
    }

    /// The published recommender with that id.
    pub fn recommender(&self, id: &str) -> Result<(RecommenderId, Arc<RecommenderDefinition>), QueryError> {
        let library = self.store().newest();
        let all = &library.current().recommenders;
        let known: Vec<_> = all.keys().map(RecommenderId::as_str).collect();
        let found = all.get_key_value(id).ok_or_else(|| unknown_id_error("recommender", id, &known))?;
        Ok((found.0.clone(), Arc::clone(found.1)))
    }
}

/// One shard's part of a sample: the customers with the lowest hashes, because the order of ids may be that of age or
/// region.
struct BasketSample {
    shards: usize,
    baskets: BTreeMap<u128, pb::Basket>,
    bytes: usize,
    /// The lowest hash that was evicted.
    limit: u128,
}

impl BasketSample {
    fn new(shards: usize) -> Self {
        Self { shards, baskets: BTreeMap::new(), bytes: 0, limit: u128::MAX }
    }

    fn offer(&mut self, customer: &str, basket: impl FnOnce() -> pb::Basket) {
        let hash = xxh3_128(customer.as_bytes());
        let Some(basket) = (hash < self.limit).then(basket).filter(|basket| !basket.items.is_empty()) else { return };
        self.bytes += size(&basket);
        self.baskets.insert(hash, basket);
        while (self.baskets.len() * self.shards > CUSTOMERS_MAX || self.bytes * self.shards > BYTES_MAX)
            && let Some((highest, basket)) = self.baskets.pop_last()
        {
            self.bytes -= size(&basket);
            self.limit = highest;
        }
    }
}

fn to_pb(Basket { mut items, recent, mut newest }: Basket) -> pb::Basket {
    items.truncate(ITEMS_MAX);
    newest.truncate(ITEMS_MAX);
    pb::Basket { recent: recent.min(items.len()).try_into().unwrap_or(0), items, newest }
}

/// Estimates a basket's size in a response, in bytes.
fn size(basket: &pb::Basket) -> usize {
    basket.items.iter().chain(&basket.newest).map(|id| id.len() + 2).sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sample_is_as_large_as_its_limits_allow() {
        for (customers, bytes, expected) in
            [(8_000, 100, 8_000), (1_000_000, 400, CUSTOMERS_MAX), (1_000_000, 1_000, BYTES_MAX / 1_000)]
        {
            let mut sample = BasketSample::new(1);
            for number in 0..customers {
                sample.offer(&format!("c{number}"), || pb::Basket {
                    items: vec!["x".repeat(bytes - 2)],
                    ..Default::default()
                });
            }
            assert_eq!(sample.baskets.len(), expected);
        }
    }
}

//! Reads the recent outcomes of messages from the statistics of the shards that this node leads.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use baton_customer::HistoryInput;
use baton_governance::AttemptOutcome;
use baton_model::ids::{Epoch, Seq, ShardId};
use baton_model::redaction::redacted;
use baton_model::send::MessageStatus;
use baton_model::text_id::CustomerId;
use baton_ports::record_store::Records;
use baton_providers::ProviderCourier;
use baton_rpc::status::RpcError;
use baton_stats::delivery::DeliveryOutcome;
use baton_stats::{CounterKind, StatsDepth, StatsScope};
use baton_storage::records::{ReadRowError, StatsReader, SubjectFilter, inputs, load_customer_lazily};
use baton_wire::pb::peer::v1 as pb;
use baton_worker::customers::LocalCustomers;

use crate::{lock, string_or_empty};

/// How many of a customer's newest inputs are searched for the reason of a failure.
const INPUTS_MAX: usize = 50;

/// The counts of each shard, with the batch after which they were read.
type ShardCache = BTreeMap<ShardId, ((Epoch, Seq), Arc<[pb::OutcomeBucket]>)>;

/// Reads this node's shards. It remembers the results, so that an idle shard costs nothing.
pub struct OutcomeReader {
    pub(super) customers: Arc<LocalCustomers>,
    courier: Arc<ProviderCourier>,
    cache: Mutex<ShardCache>,
}

impl OutcomeReader {
    /// Creates a reader that has read nothing yet.
    pub fn new(customers: Arc<LocalCustomers>, courier: Arc<ProviderCourier>) -> Self {
        Self { customers, courier, cache: Mutex::default() }
    }

    /// Returns the sums over the shards that this node leads.
    pub async fn read_here(
        &self,
        pb::OutcomeQuery { with_reasons }: pb::OutcomeQuery,
    ) -> Result<pb::Outcomes, RpcError> {
        let known = lock(&self.cache).clone();
        let mut current = ShardCache::new();
        for served in self.customers.led() {
            let status = served.handle.status();
            let batch = (status.epoch, status.seq);
            let buckets = match known.get(&served.shard) {
                Some((read_after, buckets)) if *read_after == batch && !with_reasons => Arc::clone(buckets),
                _ => served.read_applied(move |records| read_shard(records, with_reasons)).await?.into(),
            };
            current.insert(served.shard, (batch, buckets));
        }
        let mut buckets = sum(current.values().flat_map(|(_, buckets)| buckets.iter()));
        for (provider, journey) in self.courier.refused_journeys() {
            let refused = buckets.iter_mut().filter(|it| it.provider == provider && it.journey == journey.as_str());
            refused.for_each(|bucket| bucket.is_refusing = true);
        }
        if !with_reasons {
            *lock(&self.cache) = current;
        }
        Ok(pb::Outcomes { buckets })
    }
}

fn read_shard(records: &dyn Records, with_reasons: bool) -> Result<Vec<pb::OutcomeBucket>, ReadRowError> {
    let mut buckets = Vec::new();
    for (subject, counts) in StatsReader::new(records)?.totals(StatsDepth::Steps, SubjectFilter::Deliveries)? {
        let StatsScope::Delivery(journey) = subject.scope else { continue };
        let mut explained = Vec::new();
        // The newest bucket of each provider comes first.
        for (key, amount) in counts.into_iter().rev() {
            let CounterKind::Delivery { provider, start, outcome } = key.measure else { continue };
            let mut bucket = pb::OutcomeBucket {
                journey: journey.to_string(),
                channel: string_or_empty(key.channel),
                provider,
                start_unix_seconds: start.as_second(),
                report_delay_seconds: amount.value,
                ..pb::OutcomeBucket::default()
            };
            *match outcome {
                DeliveryOutcome::Sent => &mut bucket.sent,
                DeliveryOutcome::Undelivered => &mut bucket.undelivered,
                DeliveryOutcome::Bounced => &mut bucket.bounced,
                DeliveryOutcome::Complained => &mut bucket.complained,
                DeliveryOutcome::Delivered => &mut bucket.delivered,
            } = amount.count;
            if let Some(customer) =
                amount.last_customer.filter(|_| with_reasons && !explained.contains(&bucket.provider))
            {
                bucket.reason = last_failure(records, &customer, &bucket)?;
                explained.push(bucket.provider.clone());
            }
            buckets.push(bucket);
        }
    }
    Ok(buckets)
}

/// Returns the provider's words about the customer's last undelivered message in a bucket's journey, or nothing if they
/// are not found.
fn last_failure(records: &dyn Records, id: &CustomerId, bucket: &pb::OutcomeBucket) -> Result<String, ReadRowError> {
    let Some(customer) = load_customer_lazily(records, id)? else { return Ok(String::new()) };
    let is_counted = |send| {
        let message = customer.sections().ledger.get(send);
        message
            .is_some_and(|it| it.kind.journey.as_str() == bucket.journey && it.kind.channel.as_str() == bucket.channel)
    };
    let detail = inputs(records, id, u64::MAX, INPUTS_MAX)?.into_iter().find_map(|row| match row.input {
        HistoryInput::Report { send, status: MessageStatus::Undelivered, detail, .. } if is_counted(send) => {
            Some(detail)
        }
        HistoryInput::Attempted { send, outcome: AttemptOutcome::Refused(reason), provider_reply, .. }
            if is_counted(send) && provider_reply.provider == bucket.provider =>
        {
            Some(reason.detail)
        }
        _ => None,
    });
    Ok(redacted(&detail.unwrap_or_default()))
}

/// Adds up equal buckets, so that the size of a response does not grow with the number of shards.
fn sum<'b>(buckets: impl Iterator<Item = &'b pb::OutcomeBucket>) -> Vec<pb::OutcomeBucket> {
    let mut sums = BTreeMap::new();
    for bucket in buckets {
        let key = (&bucket.journey, &bucket.channel, &bucket.provider, bucket.start_unix_seconds);
        let add = |sum: &mut pb::OutcomeBucket| {
            sum.sent += bucket.sent;
            sum.undelivered += bucket.undelivered;
            sum.bounced += bucket.bounced;
            sum.complained += bucket.complained;
            sum.delivered += bucket.delivered;
            sum.report_delay_seconds += bucket.report_delay_seconds;
            if sum.reason.is_empty() {
                sum.reason.clone_from(&bucket.reason);
            }
        };
        sums.entry(key).and_modify(add).or_insert_with(|| bucket.clone());
    }
    sums.into_values().collect()
}

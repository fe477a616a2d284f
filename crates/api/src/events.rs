//! Hands events to the shards of their customers. `baton.v1.EventService` itself is in `baton-rpc`, with the routing of
//! batches.

mod after_erasure;
pub mod labels;
pub mod names;
mod plain_ids;
pub(crate) mod single;
pub mod warnings;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use baton_control::access::NodeGatekeeper;
use baton_control::definitions::DefinitionStore;
use baton_control::suppression::SuppressionList;
use baton_jobs::embeddings::EmbeddingsEndpoint;
use baton_model::conversation::{ACTION_MARK, AgentAction};
use baton_model::event::{Event, EventWarning, MESSAGE_RECEIVED, UNVERIFIED_MESSAGE_RECEIVED};
use baton_model::format::DataFormat;
use baton_model::ids::ShardId;
use baton_model::redaction::SignedLinks;
use baton_model::text_id::CustomerId;
use baton_model::value::Value;
use baton_ports::events::{EventIngester, EventOutcome, IngestEvent, ParkedEventPolicy, RetryReason};
use baton_ports::routing::RETRY_WITHOUT_LEADER;
use baton_rpc::forward::Forwarder;
use baton_telemetry::{Bound, Metrics};
use baton_wire::pb::admin::v1::RestoreWait;
use baton_worker::customers::LocalCustomers;
use baton_worker::health::readiness::NodeReadiness;
use baton_worker::shards::LocalShards;
use futures::FutureExt;
use futures::future::{BoxFuture, join_all};

use self::names::{NameCounter, names_of};
use self::warnings::EventWarnings;
use baton_model::identity::MergeMode;

/// The outcome of an event whose shard, or the suppression list, is unavailable.
const NO_LEADER: EventOutcome = EventOutcome::Retry { reason: RetryReason::NoLeader, after: RETRY_WITHOUT_LEADER };

/// When a client may try again after the disk was almost full: by then another node may lead.
const DISK_FULL_RETRY_AFTER: Duration = Duration::from_millis(500);

/// The events for one shard, with their indexes in the request.
#[derive(Default)]
struct ShardEvents {
    indexes: Vec<usize>,
    events: Vec<IngestEvent>,
    /// These events wait for the embeddings endpoint, separately from the shard's other events.
    is_embedded: bool,
}

/// Ingests events into the shards that this node leads.
pub(crate) struct LocalEvents {
    pub(crate) forwarder: Forwarder,
    pub(crate) customers: Arc<LocalCustomers>,
    pub(crate) definitions: Arc<DefinitionStore>,
    pub(crate) readiness: Arc<NodeReadiness>,
    pub(crate) shards: Arc<LocalShards>,
    pub(crate) list: Arc<SuppressionList>,
    pub(crate) warnings: Arc<EventWarnings>,
    pub(crate) names: Arc<NameCounter>,
    pub(crate) links: SignedLinks,
    pub(crate) metrics: Arc<Metrics>,
    pub(crate) guard: Arc<NodeGatekeeper>,
    pub(crate) embeddings: Arc<EmbeddingsEndpoint>,
}

impl EventIngester for LocalEvents {
    fn has_visitors(&self) -> bool {
        self.customers.system.topology().merge.mode != MergeMode::Off
    }

    fn ingest(&self, events: Vec<IngestEvent>, parked: ParkedEventPolicy) -> BoxFuture<'_, Vec<EventOutcome>> {
        let count = events.len();
        if self.readiness.disk_is_low() {
            self.metrics.refusal(Bound::DiskSpace);
            let refused = EventOutcome::Retry { reason: RetryReason::DiskFull, after: DISK_FULL_RETRY_AFTER };
            return futures::future::ready(vec![refused; count]).boxed();
        }
        if let Some(wait) = self.guard.restore_wait() {
            let reason =
                if wait == RestoreWait::Replaced { RetryReason::ClusterReplaced } else { RetryReason::NoDocuments };
            let refused = EventOutcome::Retry { reason, after: Duration::from_secs(1) };
            return futures::future::ready(vec![refused; count]).boxed();
        }
        let embedded = self.customers_to_embed(&events);
        let mut parts: BTreeMap<(ShardId, bool), ShardEvents> = BTreeMap::new();
        let format = self.customers.system.format();
        let library = self.definitions.newest();
        for (position, mut event) in events.into_iter().enumerate() {
            event.event.origin.take_if(|_| format < DataFormat::ORIGINS);
            if format >= DataFormat::NO_LOST_OPT_OUTS {
                baton_customer::correct_spelling(&mut event.event, &library.current().taxonomy);
            }
            library.current().taxonomy.aliases.apply(&mut event.event);
            if [MESSAGE_RECEIVED, UNVERIFIED_MESSAGE_RECEIVED].contains(&event.event.name.as_str()) {
                self.hide_links(&mut event.event);
            }
            // Only `ConversationService` may act for an agent.
            if AgentAction::from_event(&event.event.name, &event.event.context).is_some() {
                event.event.context =
                    event.event.context.to_fields().into_iter().filter(|(name, _)| name != ACTION_MARK).collect();
            }
            let is_embedded = embedded.contains(&event.customer);
            // The event of a later call may overtake it, but must not seem to have happened first.
            if is_embedded {
                event.event = event.event.stamped(self.customers.clock.now());
            }
            let part = parts
                .entry((self.customers.shard_of(&event.customer), is_embedded))
                .or_insert_with(|| ShardEvents { is_embedded, ..ShardEvents::default() });
            part.indexes.push(position);
            part.events.push(event);
        }
        let ingest = async move {
            let by_part =
                join_all(parts.into_iter().map(|((shard, _), part)| self.ingest_part(shard, part, parked))).await;
            let mut outcomes = vec![EventOutcome::Unknown; count];
            for (position, outcome) in by_part.into_iter().flatten() {
                outcomes[position] = outcome;
            }
            outcomes
        };
        ingest.boxed()
    }
}

impl LocalEvents {
    async fn ingest_part(
        &self,
        shard: ShardId,
        part: ShardEvents,
        parked: ParkedEventPolicy,
    ) -> Vec<(usize, EventOutcome)> {
        let ShardEvents { mut indexes, mut events, is_embedded } = part;
        let Some(served) = self.shards.get(shard) else {
            return indexes.into_iter().map(|position| (position, NO_LEADER)).collect();
        };
        let refusals = self
            .inherit_from_plain_ids(
                &served,
                events.iter().map(|event| &event.customer).filter(|id| id.is_visitor()).cloned().collect(),
            )
            .await;
        let mut refused = Vec::new();
        if !refusals.is_empty() {
            for (position, event) in std::mem::take(&mut indexes).into_iter().zip(std::mem::take(&mut events)) {
                if let Some(outcome) = refusals.get(&event.customer) {
                    refused.push((position, outcome.clone()));
                } else {
                    indexes.push(position);
                    events.push(event);
                }
            }
        }
        if events.is_empty() {
            return refused;
        }
        if !self.definitions.newest().current().classifiers.is_empty() {
            Box::pin(self.add_labels(&mut events, is_embedded)).await;
        }
        let mistakes = self.likely_mistakes(&events);
        let watched = self.list.relevant_events(&events);
        if !watched.is_empty() && Box::pin(self.list.prepare(&served.replica, &watched)).await.is_err() {
            return indexes.into_iter().map(|position| (position, NO_LEADER)).chain(refused).collect();
        }
        let opt_outs = self.stated_opt_outs(&events);
        let names: Vec<_> = events.iter().map(|one| names_of(&one.event)).collect();
        let mut outcomes = served.handle.ingest(events, parked).await;
        let accepted =
            names.into_iter().zip(&outcomes).filter(|(_, outcome)| matches!(outcome, EventOutcome::Accepted(_)));
        self.names.count(shard, accepted.map(|(names, _)| names), self.customers.clock.now());
        self.list.follow_up(&served.replica, watched, &mut outcomes).await;
        self.list_opt_outs_of_erased(&served, opt_outs, &mut outcomes).await;
        for ((customer, warnings), outcome) in mistakes.into_iter().zip(&mut outcomes) {
            if let EventOutcome::Accepted(acceptance) = outcome {
                acceptance.warnings.extend(warnings);
            }
            // An opt-out that stays is nothing for an operator to fix.
            for warning in outcome.warnings().iter().filter(|warning| warning.reason != EventWarning::OPT_OUT_KEPT) {
                self.warnings.record(warning, Some(&customer));
            }
        }
        indexes.into_iter().zip(outcomes).chain(refused).collect()
    }

    /// Disables the links that a reply quotes, before it is stored. Hiding them in responses is not enough, because a
    /// reader can preview a draft template that prints the reply in another encoding.
    fn hide_links(&self, reply: &mut Event) {
        let mut properties = reply.properties.to_fields();
        for (_, value) in &mut properties {
            if let Value::String(text) = value {
                self.links.hide(text);
            }
        }
        reply.properties = properties.into();
    }

    /// Returns each event's customer, and the warnings that do not depend on its decision.
    fn likely_mistakes(&self, events: &[IngestEvent]) -> Vec<(CustomerId, Vec<EventWarning>)> {
        let library = self.definitions.newest();
        let taxonomy = &library.current().taxonomy;
        events.iter().map(|one| (one.customer.clone(), baton_customer::warnings(&one.event, taxonomy))).collect()
    }
}

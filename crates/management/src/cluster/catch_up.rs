//! Finishes and previews a catch-up, the phase after a restore or a rebuild in which shards only store events. For a
//! preview, each node reports on the shards that it leads, and the reports are added up.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use baton_control::suppression::SuppressionList;
use baton_control::system::audit::AuditedCall;
use baton_control::system::fencing::ArchiveCheck;
use baton_control::system::update::TopologyUpdate;
use baton_customer::catch_up::{add_to_preview, is_behind};
use baton_customer::{Customer, CustomerCommand, DecisionEnvironment, DecisionSettings, DeliveryPermit};
use baton_model::budget::BudgetAccount;
use baton_model::catch_up::{CatchUpFinish, CatchUpPhase, CatchUpPreview, OverdueMessages};
use baton_model::money::Money;
use baton_model::permission::{ContactTarget, CustomerRecipient, may_contact};
use baton_model::text_id::{ChannelId, CustomerId, JourneyId};
use baton_model::time::saturating_add;
use baton_ports::errors::ClusterError;
use baton_ports::record_store::Records;
use baton_rpc::audit_actor::AuditActor;
use baton_rpc::deadline::SCAN_TIMEOUT_MAX;
use baton_rpc::method;
use baton_rpc::request;
use baton_rpc::request::{RequestError, invalid_field};
use baton_rpc::status::RpcError;
use baton_shard_protocol::entry::RowWrite;
use baton_storage::records::budgets::{drawn_amount, drawn_write};
use baton_storage::records::{CustomerScan, ReadRowError, ScanDetail, backlog_events, backlogs, load_customer};
use baton_wire::instant;
use baton_wire::pb::admin::v1 as pb;
use baton_wire::pb::admin::v1::cluster_service_client::ClusterServiceClient;
use jiff::{SignedDuration, Timestamp};
use tonic::Request;

use super::ClusterService;

/// The most bytes in the name of a budget's period, such as `2026-12-24`.
const PERIOD_BYTES_MAX: usize = 16;

/// Amounts by journey, and by the name of a period of its budget.
type LostSpending = BTreeMap<JourneyId, BTreeMap<String, Money>>;

/// Numbers of messages by the name of their provider.
type ProviderLimits = BTreeMap<String, u64>;

impl ClusterService {
    pub(super) async fn release_restore_here(
        &self,
        request: pb::ReleaseRestoreRequest,
        by: &AuditActor,
    ) -> Result<pb::ReleaseRestoreResponse, RpcError> {
        let topology = self.system.topology();
        if topology.unreleased_system_rebuild().is_some() && request.failure_time.is_none() {
            let release = |update: &mut TopologyUpdate| {
                update.release_system_rebuild();
                Ok(())
            };
            if !request.dry_run {
                self.system.administer(AuditedCall::new("release", by), release).await?;
            }
            return Ok(pb::ReleaseRestoreResponse {});
        }
        if topology.archive_check == ArchiveCheck::Overdue && topology.catch_up().is_none() && !topology.is_isolated() {
            if !request.dry_run {
                let call = AuditedCall::new("release", by);
                self.system.record_audit(call, "archive check".to_owned(), "overridden".to_owned()).await?;
                self.system.end_archive_check().await?;
            }
            return Ok(pb::ReleaseRestoreResponse {});
        }
        if request.failure_time.is_none() && topology.catch_up().is_none() {
            let is_repeated = topology.system_rebuild.is_some();
            is_repeated.ok_or_else(|| ClusterError::refused("nothing waits for a release"))?;
            return Ok(pb::ReleaseRestoreResponse {});
        }
        let failed_at = request::parse_optional_timestamp("failure_time", request.failure_time)?
            .ok_or_else(|| invalid_field("failure_time", "is required"))?;
        let finish = CatchUpFinish { at: self.clock.now(), drop_before: Some(failed_at) };
        let continued = parse_journeys(&request.continued_journeys)?;
        let budget_writes = self.charge_budgets(parse_spending(request.lost_spending)?).await?;
        if request.dry_run {
            topology.check_release(finish, &continued)?;
            return Ok(pb::ReleaseRestoreResponse {});
        }
        let call = AuditedCall::new("release", by);
        self.system.administer(call, |placing| placing.release_restore(finish, continued, budget_writes)).await?;
        if topology.archive_check == ArchiveCheck::Overdue {
            self.system.end_archive_check().await?;
        }
        Ok(pb::ReleaseRestoreResponse {})
    }

    /// Returns the writes that add the spending to the budgets. Nothing else draws from them before the release.
    async fn charge_budgets(&self, spending: LostSpending) -> Result<Vec<RowWrite>, ClusterError> {
        let library = self.customers.definitions.newest();
        let read = self.system.read(move |records| {
            let mut writes = Vec::new();
            for (journey, periods) in &spending {
                let Some(budget) = library.current().journeys.get(journey).and_then(|it| it.budget) else { continue };
                let mut amounts = Vec::new();
                for (period, lost) in periods {
                    let drawn =
                        drawn_amount(records, &BudgetAccount { journey: journey.clone(), period: period.clone() })?;
                    // The old cluster has kept to the budget too.
                    amounts.push((period.as_str(), drawn.plus(budget.amount.minus(drawn).min(*lost))));
                }
                writes.push(drawn_write(records, journey, amounts)?);
            }
            Ok(writes)
        });
        read.await.map_err(ClusterError::unavailable)
    }

    pub(super) async fn preview_all(
        &self,
        request: Request<pb::PreviewCatchUpRequest>,
    ) -> Result<pb::CatchUpPreview, RpcError> {
        let deadline = self.forwarder.deadline_as_leader(request.metadata(), SCAN_TIMEOUT_MAX)?;
        let drop_before = request::parse_optional_timestamp("drop_before", request.get_ref().drop_before)?;
        let here = self.preview_led(drop_before, parse_journeys(&request.get_ref().continued_journeys)?);
        let there = method!(ClusterServiceClient::preview_catch_up);
        let all = self.forwarder.query_all_leaders(deadline, request.get_ref(), here, there, |parts| Ok(sum(parts)));
        let mut preview: pb::CatchUpPreview = all.await?;
        let library = self.customers.definitions.newest();
        let documents = library.current();
        for step in &mut preview.messages {
            let journey = step.journey.parse().ok().and_then(|id: JourneyId| documents.journeys.get(&id));
            step.broadcast = journey.is_some_and(|journey| journey.entry.broadcast().is_some());
            let channel = step.channel.parse().ok().and_then(|id: ChannelId| documents.taxonomy.channels.get(&id));
            step.at_most_once = channel.is_some_and(|channel| channel.at_most_once == Some(true));
        }
        let topology = self.system.topology();
        if topology.catch_up().is_some() {
            preview.api_keys = topology.keyring.keys.keys().map(ToString::to_string).collect();
        }
        Ok(preview)
    }

    /// What finishing now would do in the shards that this node leads.
    async fn preview_led(
        &self,
        drop_before: Option<Timestamp>,
        continued: Vec<JourneyId>,
    ) -> Result<pb::CatchUpPreview, RpcError> {
        let topology = self.system.topology();
        let catch_up_of =
            |shard| topology.catch_up().or(topology.unreleased_rebuild(shard).map(|rebuild| rebuild.catch_up));
        if topology.shards.keys().all(|shard| catch_up_of(*shard).is_none()) {
            let reason =
                "the cluster is not catching up: a catch-up begins with a restore, or with the rebuild of a shard";
            return Err(ClusterError::refused(reason).into());
        }
        let mut preview = CatchUpPreview::default();
        for served in self.customers.led() {
            let Some(catch_up) = catch_up_of(served.shard) else { continue };
            let mut snapshot = self.customers.environment_snapshot();
            snapshot.settings.catch_up =
                Some(CatchUpPhase { finish: Some(CatchUpFinish { at: snapshot.at, drop_before }), ..catch_up });
            snapshot.settings.continued_journeys.clone_from(&continued);
            let list = Arc::clone(&self.list);
            let scan_shard = move |records: &dyn Records| {
                add_shard(records, &list, &snapshot.environment(), &mut preview).map(|()| preview)
            };
            preview = served.scan(scan_shard).await.map_err(ClusterError::unavailable)?;
        }
        let restored_time = topology.catch_up().and(topology.restore_source.restored_time);
        let lost = drop_before.zip(restored_time).and_then(|(end, start)| end.duration_since(start).try_into().ok());
        Ok(to_pb(preview, |channel, messages| self.sendable(channel, messages, lost?)))
    }

    /// The most messages that the rate of each provider of these has allowed in the lost time. `None` unless each has a
    /// rate.
    fn sendable(&self, channel: &ChannelId, messages: &OverdueMessages, lost: Duration) -> Option<ProviderLimits> {
        let courier = &self.providers.courier;
        let routes: Vec<_> = messages.routes.iter().map(|names| courier.providers_of(channel, names)).collect();
        if routes.iter().any(Vec::is_empty) {
            return None;
        }
        let nodes = self.system.topology().nodes.len() as u64;
        let limit = |provider| Some(courier.cluster_rate(provider)?.attempts_max(lost, nodes));
        routes.iter().flatten().map(|provider| Some((provider.clone(), limit(provider)?))).collect()
    }
}

fn parse_spending(all: Vec<pb::LostSpending>) -> Result<LostSpending, RequestError> {
    let mut spending = LostSpending::new();
    for pb::LostSpending { journey, period, amount } in all {
        let journey = journey.parse().map_err(|error| invalid_field("lost_spending.journey", error))?;
        let amount = Money::from_amount(amount)
            .ok_or_else(|| invalid_field("lost_spending.amount", "expected an amount of zero or more"))?;
        if period.len() > PERIOD_BYTES_MAX {
            return Err(invalid_field("lost_spending.period", "expected a name from the preview, such as `2026-12`"));
        }
        let total = spending.entry(journey).or_default().entry(period).or_default();
        *total = total.plus(amount);
    }
    Ok(spending)
}

/// Returns the ids sorted, and each once.
fn parse_journeys(ids: &[String]) -> Result<Vec<JourneyId>, RequestError> {
    let parsed: Result<BTreeSet<JourneyId>, _> = ids.iter().map(|id| id.parse()).collect();
    Ok(parsed.map_err(|error| invalid_field("continued_journeys", error))?.into_iter().collect())
}

fn add_shard(
    records: &dyn Records,
    list: &SuppressionList,
    environment: &DecisionEnvironment<'_>,
    preview: &mut CatchUpPreview,
) -> Result<(), ReadRowError> {
    let load = |id: &CustomerId| load_customer(records, id).map(|it| it.unwrap_or_else(|| Customer::new(id.clone())));
    let mut add = |customer: Customer, numbers: Range<u64>| -> Result<(), ReadRowError> {
        let stored = backlog_events(records, customer.id(), numbers)?;
        let stored = stored.into_iter().map(|stored| (stored.event, stored.received_at)).collect();
        add_to_preview(preview, customer, stored, environment, &|id, permitted| {
            is_suppressed(list, id, permitted, environment) == Some(true)
        });
        Ok(())
    };
    let stored = backlogs(records)?;
    for (id, numbers) in &stored {
        add(load(id)?, numbers.clone())?;
    }

    // The other customers get a broadcast that was published meanwhile when they adopt it, right after the release.
    // The preview adopts it a moment earlier, so that the timer of the entry is due.
    let released = DecisionSettings { catch_up: None, ..environment.settings.clone() };
    let at = saturating_add(environment.at, -SignedDuration::from_secs(1));
    let adoption = DecisionEnvironment { settings: &released, at, ..*environment };
    let has_new_schedule = has_new_schedule(environment);
    for customer in CustomerScan::new(records, None, ScanDetail::State).with_aliases() {
        let customer = customer?;
        if stored.contains_key(customer.id()) {
            continue;
        }
        if is_behind(&customer, environment.at, environment.settings) {
            add(load(customer.id())?, 0..0)?;
        } else if has_new_schedule {
            let mut customer = load(customer.id())?;
            customer.apply(CustomerCommand::Adopt, &adoption);
            add(customer, 0..0)?;
        }
    }
    Ok(())
}

/// Whether a scheduled journey was published after the newest data that the shard has.
fn has_new_schedule(environment: &DecisionEnvironment<'_>) -> bool {
    let current = environment.library.current();
    let backup_at = environment.settings.catch_up.map(|catch_up| catch_up.backup_at);
    current.journeys.keys().any(|journey| current.scheduled_at(journey) > backup_at)
}

/// Returns whether the suppression list would stop the message, or `None` if the list does not apply or cannot be read.
fn is_suppressed(
    list: &SuppressionList,
    id: &CustomerId,
    permitted: &DeliveryPermit,
    environment: &DecisionEnvironment<'_>,
) -> Option<bool> {
    let taxonomy = &environment.library.current().taxonomy;
    let channel = taxonomy.channels.get(&permitted.channel)?;
    let destination = list.destination(channel.kind, &permitted.address, &permitted.country_traits)?;
    let person = permitted.profile.as_deref().map(|profile| CustomerRecipient { id, profile });
    let addresses = list.addresses(channel.kind, Some(destination), person);
    let hasher = list.hasher().ok()?;
    let listed = list.group()?.read_blocking(|records| hasher.listed(records, &addresses)).ok()?.ok()?;
    let contact = permitted.contact();
    let recipient = ContactTarget { channel, person, suppressions: &listed };
    Some(may_contact(&contact, recipient, taxonomy, &mut Vec::new()).is_err())
}

fn to_pb(
    preview: CatchUpPreview,
    sendable: impl Fn(&ChannelId, &OverdueMessages) -> Option<ProviderLimits>,
) -> pb::CatchUpPreview {
    let CatchUpPreview { events, undated_events, skipped_customers, messages } = preview;
    let messages = messages.into_iter().map(|((journey, step, channel), counted)| {
        let sendable = sendable(&channel, &counted);
        let charged = counted.charged.into_iter();
        pb::OverdueMessages {
            journey: journey.to_string(),
            step: step.to_string(),
            channel: channel.to_string(),
            send: counted.send,
            drop: counted.drop,
            attempted: counted.attempted,
            unlimited: if sendable.is_some() { 0 } else { counted.drop },
            sendable: sendable.into_iter().flatten().collect(),
            charged: charged
                .map(|(period, it)| (period, pb::ChargedMessages { count: it.count, cost: it.cost.amount() }))
                .collect(),
            defer: counted.defer,
            first_due_time: counted.first_due.map(instant::to_pb),
            customer_ids: counted.customers.iter().map(ToString::to_string).collect(),
            ..Default::default()
        }
    });
    pb::CatchUpPreview { events, undated_events, skipped_customers, messages: messages.collect(), api_keys: Vec::new() }
}

fn sum(previews: Vec<pb::CatchUpPreview>) -> pb::CatchUpPreview {
    let mut total = pb::CatchUpPreview::default();
    let mut by_step = BTreeMap::new();
    for preview in previews {
        total.events += preview.events;
        total.undated_events += preview.undated_events;
        total.skipped_customers += preview.skipped_customers;
        for more in preview.messages {
            match by_step.entry((more.journey.clone(), more.step.clone(), more.channel.clone())) {
                Entry::Vacant(entry) => drop(entry.insert(more)),
                Entry::Occupied(entry) => add(entry.into_mut(), more),
            }
        }
    }
    pb::CatchUpPreview { messages: by_step.into_values().collect(), ..total }
}

fn add(known: &mut pb::OverdueMessages, more: pb::OverdueMessages) {
    known.send += more.send;
    known.drop += more.drop;
    known.attempted += more.attempted;
    // Each node has the rates of the whole cluster, for the providers of the messages that it drops.
    known.sendable.extend(more.sendable);
    known.unlimited += more.unlimited;
    for (period, more) in more.charged {
        let charged = known.charged.entry(period).or_default();
        charged.count += more.count;
        charged.cost = charged.cost.max(more.cost);
    }
    known.defer += more.defer;
    let times = known.first_due_time.into_iter().chain(more.first_due_time);
    known.first_due_time = times.min_by_key(|time| (time.seconds, time.nanos));
    known.customer_ids.extend(more.customer_ids);
    known.customer_ids.truncate(OverdueMessages::CUSTOMERS_MAX);
}

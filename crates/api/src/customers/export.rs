//! Exports all that is stored about a customer: their state, then pages of messages, of the timeline, of stored events,
//! and of the timelines that their aliases had before they were merged.

use baton_customer::{Customer, MergeClaim, RenderInputs, TrackedEvent};
use baton_journey::library::DefinitionsLibrary;
use baton_model::ids::{SendId, ShardId};
use baton_model::permission::CustomerRecipient;
use baton_model::text_id::CustomerId;
use baton_model::value::{Fields, Value};
use baton_ports::errors::ClusterError;
use baton_ports::record_store::Records;
use baton_rpc::page;
use baton_rpc::status::RpcError;
use baton_storage::records::{
    ReadRowError, backlog, backlog_events, has_customer, load_customer_lazily, render_inputs,
};
use baton_wire::event::CustomerEvent;
use baton_wire::pb::v1 as pb;
use baton_wire::{fields, instant};
use baton_worker::customers::no_customer;

use super::CustomerService;
use super::timeline::read_timeline;
use crate::inboxes;
use crate::messages::list::{MessageFilter, SendView, load_views, matching, parse_filter};

/// The messages, and the timeline entries or events, of one page. Even the largest then fit into a response.
const MESSAGES_AT_ONCE: usize = 25;
const EVENTS_AT_ONCE: u16 = 100;

/// The most aliases that one page reads. Each needs a call to the leader of its shard, so further aliases wait for the
/// next page.
const ALIASES_AT_ONCE: usize = 25;

/// Where a page of the export begins.
#[derive(Clone, Copy)]
enum ExportCursor {
    State,
    /// The messages from this id on.
    Messages(SendId),
    /// The inputs below this number.
    Timeline(u64),
    /// The stored events from this number on.
    Stored(u64),
    /// The timelines of the aliases from this position on, and in the first of them the inputs below this number.
    Aliases(usize, u64),
}

/// A page, and the cursor of the next page if there is one.
type ExportPage = (pb::ExportCustomerResponse, Option<ExportCursor>);

impl CustomerService {
    pub(super) async fn export_here(
        &self,
        request: pb::ExportCustomerRequest,
        customer: CustomerId,
    ) -> Result<pb::ExportCustomerResponse, RpcError> {
        self.refer_to_primary(&customer).await?;
        let list = format!("export {customer}");
        let shard = self.customers.shard_of(&customer);
        let id = customer.clone();
        let cursor = page::decode_token(&list, &request.page_token)?
            .map(|text| ExportCursor::parse(&text).ok_or_else(page::invalid_token));
        let cursor = cursor.transpose()?.unwrap_or(ExportCursor::State);
        let all = parse_filter(pb::ListMessagesRequest::default(), "")?;
        let library = self.customers.environment_snapshot().library;
        let read = move |records: &dyn Records| {
            // During a catch-up, an id may have stored events and no customer yet.
            let known = match load_customer_lazily(records, &id)? {
                None if backlog(records, &id)?.is_empty() => return Ok(None),
                known => known.unwrap_or_else(|| Customer::new(id.clone())),
            };
            let page = match cursor {
                ExportCursor::State => (state(&known), Some(ExportCursor::Messages(SendId(0)))),
                ExportCursor::Messages(first) => messages(records, shard, &known, &all, first)?,
                ExportCursor::Timeline(before) => {
                    let (timeline, next) = read_timeline(records, &id, before, EVENTS_AT_ONCE.into())?;
                    (
                        pb::ExportCustomerResponse { timeline, ..Default::default() },
                        Some(next.map_or(ExportCursor::Stored(0), ExportCursor::Timeline)),
                    )
                }
                ExportCursor::Stored(first) => stored_events(records, &known, first, &library)?,
                // The aliases' timelines are on other shards.
                ExportCursor::Aliases(..) => ExportPage::default(),
            };
            let profile = known.sections().profile.clone();
            let identity = known.sections().identity;
            let aliases: Vec<_> = identity.aliases.iter().chain(&identity.claims).cloned().collect();
            Ok(Some((page, profile, aliases, has_customer(records, &id)?)))
        };
        let ((mut page, mut next), profile, aliases, is_known) =
            self.customers.read(&customer, read).await?.ok_or_else(|| no_customer(&customer))?;
        if let ExportCursor::Aliases(first, before) = cursor {
            (page.alias_timeline, next) = Box::pin(self.alias_timelines(&aliases, first, before)).await?;
        }
        if matches!(cursor, ExportCursor::State) {
            let request = pb::GetCustomerRequest { overview: true, ..Default::default() };
            if is_known {
                page.customer = Some(self.overview(request, customer.clone()).await?);
            }
            page.suppressions = self.suppressions_of(CustomerRecipient { id: &customer, profile: &profile }).await?;
        }
        page.next_page_token = next.map_or_default(|next| page::encode_token(&list, &next.encode()));
        Ok(page)
    }

    /// A customer only gains aliases, at the end of the list, so a position stays valid between pages.
    async fn alias_timelines(
        &self,
        aliases: &[MergeClaim],
        first: usize,
        mut before: u64,
    ) -> Result<(Vec<pb::TimelineEntry>, Option<ExportCursor>), RpcError> {
        let mut entries = Vec::new();
        for (position, alias) in aliases.iter().enumerate().skip(first) {
            let room = usize::from(EVENTS_AT_ONCE).saturating_sub(entries.len());
            if room == 0 || position - first == ALIASES_AT_ONCE {
                return Ok((entries, Some(ExportCursor::Aliases(position, before))));
            }
            let (found, oldest) = self.alias_timeline(&alias.secondary, before, room).await?;
            entries.extend(found);
            if let Some(oldest) = oldest {
                return Ok((entries, Some(ExportCursor::Aliases(position, oldest))));
            }
            before = u64::MAX;
        }
        Ok((entries, None))
    }

    /// Former and linked addresses have only the entries from the person's time, because later ones may be another's.
    async fn suppressions_of(&self, person: CustomerRecipient<'_>) -> Result<Vec<pb::Suppression>, ClusterError> {
        let channels = self.address_channels();
        let addresses =
            channels.iter().map(|channel| self.list.addresses_of(channel, person).without_similar_numbers());
        let addresses = addresses.collect();
        self.list.catch_up().await?;
        let mut records = Vec::new();
        for listed in self.list.listed(addresses).await? {
            for record in listed.own.into_iter().chain(listed.former) {
                if !records.contains(&record) {
                    records.push(record);
                }
            }
        }
        Ok(records.into_iter().flat_map(baton_wire::suppression::to_pb).collect())
    }
}

impl ExportCursor {
    fn encode(self) -> String {
        match self {
            Self::State => String::new(),
            Self::Messages(first) => format!("messages {first}"),
            Self::Timeline(before) => format!("timeline {before}"),
            Self::Stored(first) => format!("stored {first}"),
            Self::Aliases(first, before) => format!("aliases {first} {before}"),
        }
    }

    fn parse(text: &str) -> Option<Self> {
        match text.split_once(' ')? {
            ("messages", first) => first.parse().ok().map(Self::Messages),
            ("timeline", before) => before.parse().ok().map(Self::Timeline),
            ("stored", first) => first.parse().ok().map(Self::Stored),
            ("aliases", numbers) => {
                let (first, before) = numbers.split_once(' ')?;
                Some(Self::Aliases(first.parse().ok()?, before.parse().ok()?))
            }
            _ => None,
        }
    }
}

fn state(customer: &Customer) -> pb::ExportCustomerResponse {
    let enrolments = customer.sections().enrolments;
    let ledger = customer.sections().ledger;
    let entry_counts = enrolments.runs.iter().map(|(journey, key, runs)| pb::EntryCount {
        journey: journey.to_string(),
        key: key.unwrap_or_default().to_owned(),
        run: runs.last.0,
        time: Some(instant::to_pb(runs.last_entry)),
    });
    let variants = enrolments.exposures.iter().map(|(exposure, variant)| pb::Assignment {
        experiment: exposure.experiment.clone(),
        unit: exposure.unit.clone(),
        variant: variant.clone(),
    });
    let hold_outs = enrolments.experiments.holdouts.iter().map(|((journey, _), side)| pb::Assignment {
        experiment: journey.to_string(),
        unit: String::new(),
        variant: if side.held_out { "held_out" } else { "entered" }.to_owned(),
    });
    let captured = enrolments.live.values().map(|enrolment| {
        stored_values(
            enrolment.id.to_string(),
            &enrolment.context.as_ref().unwrap_or(&enrolment.event.properties).to_fields(),
        )
    });
    let remembered = enrolments.expired_matches.0.iter().flat_map(|((name, _), track)| {
        track.matches().iter().map(|TrackedEvent { at, id, value, fields, .. }| {
            let mut values = Fields::from_iter([("occurred_at".to_owned(), at.to_string().as_str().into())]);
            values.extend(id.as_ref().map(|id| ("message_id".to_owned(), id.as_str().into())));
            values.extend(value.clone().map(|value| ("value".to_owned(), value)));
            for (part, fields) in
                fields.iter().flat_map(|it| [("properties", &it.properties), ("context", &it.context)])
            {
                values.insert(part.to_owned(), Value::Map(fields.to_fields()));
            }
            stored_values(name.to_string(), &values)
        })
    });
    pb::ExportCustomerResponse {
        remembered_events: remembered.collect(),
        customer: Some(pb::Customer { customer_id: customer.id().to_string(), ..Default::default() }),
        entry_counts: entry_counts.collect(),
        assignments: variants.chain(hold_outs).collect(),
        enrolment_values: captured.collect(),
        inbox: ledger.inbox().into_iter().map(inboxes::to_pb).collect(),
        ..Default::default()
    }
}

fn messages(
    records: &dyn Records,
    shard: ShardId,
    customer: &Customer,
    all: &MessageFilter,
    first: SendId,
) -> Result<ExportPage, ReadRowError> {
    let mut sends = matching(customer.sections().ledger, all);
    sends.retain(|found| found.send.id >= first);
    sends.sort_by_key(|found| found.send.id);
    let next = sends
        .get(MESSAGES_AT_ONCE)
        .map_or(ExportCursor::Timeline(u64::MAX), |next| ExportCursor::Messages(next.send.id));
    sends.truncate(MESSAGES_AT_ONCE);
    let mut message_values = Vec::new();
    for id in sends.iter().map(|found| found.send.id) {
        if let Some(RenderInputs { address, traits, event, captured, vars, .. }) =
            render_inputs(records, customer.id(), id)?
        {
            let event = event.map_or_default(|event| event.properties.to_fields());
            let maps = [("traits", traits), ("event", event), ("captured", captured), ("vars", vars)];
            let values =
                maps.map(|(name, map)| (name, Value::Map(map))).into_iter().chain([("to", Value::String(address))]);
            message_values
                .push(stored_values(id.to_string(), &values.map(|(name, value)| (name.to_owned(), value)).collect()));
        }
    }
    let messages = load_views(records, shard, customer.id(), sends)?.iter().map(SendView::to_pb).collect();
    Ok((pb::ExportCustomerResponse { messages, message_values, ..Default::default() }, Some(next)))
}

fn stored_events(
    records: &dyn Records,
    known: &Customer,
    first: u64,
    library: &DefinitionsLibrary,
) -> Result<ExportPage, ReadRowError> {
    let customer = known.id();
    let numbers = backlog(records, customer)?;
    let first = first.max(numbers.start);
    let end = first.saturating_add(EVENTS_AT_ONCE.into());
    let events = backlog_events(records, customer, first..end)?.into_iter();
    let events = events.map(|mut stored| {
        library.current().index.extract_sensitive(&mut stored.event);
        CustomerEvent { customer: customer.clone(), event: stored.event.stamped(stored.received_at) }
    });
    let page = pb::ExportCustomerResponse { stored_events: events.map(Into::into).collect(), ..Default::default() };
    let aliases = (!known.sections().identity.aliases.is_empty()).then_some(ExportCursor::Aliases(0, u64::MAX));
    Ok((page, if end < numbers.end { Some(ExportCursor::Stored(end)) } else { aliases }))
}

fn stored_values(id: String, values: &Fields) -> pb::StoredValues {
    pb::StoredValues { id, values: Some(fields::to_pb(values)), values_json: fields::exact_text(values) }
}

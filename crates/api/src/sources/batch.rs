//! Processes a batch of one source's payloads: maps them to draft events, resolves their customers, and tracks the
//! results of ingesting them.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use baton_control::suppression::SuppressionError;
use baton_model::address::LookupAddress;
use baton_model::event::EventWarning;
use baton_model::printable::one_line;
use baton_model::reason::ReasonCode;
use baton_model::source::{
    PartitionWatermark, ResolvedCustomers, SkippedItem, SkippedItemKind, SourceCounts, SourcePayload,
};
use baton_model::suppression::SuppressionStatement;
use baton_model::text_id::CustomerId;
use baton_model::value::Fields;
use baton_ports::events::{EventOutcome, IngestEvent};
use baton_source::{
    CustomerResolver, DraftEvent, ItemPosition, OmittedField, PayloadError, Source, UnmappedItem, renew_opt_outs,
};
use jiff::Timestamp;
use ring::rand::{SystemRandom, generate};
use tokio::time::{Instant, sleep};

use super::strangers;
use crate::customers::CustomerService;
use crate::events::warnings::EventWarnings;
use crate::internal_client::{InternalCallError, InternalClient};

/// A batch ends with the payload that brings it to this many events and skipped items, or to this many bytes.
const EVENTS_MAX: usize = 2_000;
const BYTES_MAX: usize = 4 << 20;

/// How long a lookup of customers is retried. This outlasts an election.
const LOOK_UP_MAX: Duration = Duration::from_secs(3);
const LOOK_UP_EVERY: Duration = Duration::from_millis(100);

/// How much of its payload, and of the reason, is kept with a skipped item.
const EXCERPT_BYTES_MAX: usize = 2_000;
const REASON_CHARS_MAX: usize = 400;

/// Payloads and their progress. The other fields refer to a payload by its index in `payloads`.
pub struct SourceBatch {
    /// The source of the payloads.
    pub source: Arc<Source>,
    payloads: Vec<SourcePayload>,
    /// Events without a customer yet, each with the index of its payload and its number within that payload.
    drafts: Vec<(usize, u32, DraftEvent)>,
    /// The events that have no final result yet.
    pub(crate) events: Vec<ResolvedEvent>,
    pub(crate) skipped: Vec<(usize, UnmappedItem)>,
    /// The entries of the suppression list for each opt-out whose addresses no customer has.
    pub(crate) listed: Vec<Vec<SuppressionStatement>>,
    /// The payloads that name an erased customer. No excerpt of them is kept.
    erased: BTreeSet<usize>,
    /// Why the last payload cannot be read at all, if it cannot.
    pub unreadable: Option<String>,
    /// The bytes of the events, roughly.
    pub bytes: usize,
    durable: u64,
}

/// An event with its customer.
pub(crate) struct ResolvedEvent {
    payload: usize,
    origin: String,
    position: ItemPosition,
    has_id: bool,
    pub(crate) gaps: Vec<OmittedField>,
    pub(crate) event: IngestEvent,
}

/// The customers of a batch cannot be resolved right now.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum LookupFailed {
    /// A shard did not answer.
    #[error("customer lookup failed ({0})")]
    Customers(InternalCallError),
    /// The opt-outs without a customer could not be stored.
    #[error(transparent)]
    List(#[from] SuppressionError),
}

/// Some events of a batch have no final result, and must be sent again.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("not all events have been accepted yet ({reason})")]
pub struct EventsPending {
    /// The stable name of what the first one waits for.
    reason: &'static str,
}

impl SourceBatch {
    /// Takes payloads from the front of `waiting` and maps them, until the batch is full or reaches the offset `until`.
    pub fn map(source: &Arc<Source>, waiting: &mut VecDeque<SourcePayload>, until: u64) -> Self {
        let mut batch = Self {
            source: Arc::clone(source),
            payloads: Vec::new(),
            drafts: Vec::new(),
            events: Vec::new(),
            skipped: Vec::new(),
            listed: Vec::new(),
            erased: BTreeSet::new(),
            unreadable: None,
            bytes: 0,
            durable: 0,
        };
        while batch.drafts.len() + batch.skipped.len() < EVENTS_MAX
            && batch.bytes < BYTES_MAX
            && let Some(payload) = waiting.pop_front_if(|payload| payload.offset < until)
        {
            let index = batch.payloads.len();
            match source.map(&payload) {
                Ok(mapped) => {
                    batch.drafts.extend((0..).zip(mapped.drafts).map(|(number, draft)| (index, number, draft)));
                    batch.skipped.extend(mapped.unmapped.into_iter().map(|left| (index, left)));
                    batch.bytes += mapped.weight;
                }
                Err(PayloadError(reason)) => {
                    batch.unreadable = Some(reason.clone());
                    batch.set_aside(index, ItemPosition::default(), reason);
                }
            }
            batch.payloads.push(payload);
        }
        batch
    }

    /// Returns the offset after the last payload.
    pub fn end(&self) -> u64 {
        self.payloads.last().map_or(0, |last| last.offset + 1)
    }

    /// Returns the partition's watermark after these records.
    pub fn mark(&self, earlier: Option<PartitionWatermark>) -> Option<PartitionWatermark> {
        self.payloads.iter().fold(earlier, |mark, record| Some(PartitionWatermark::after(mark, record.stamp())))
    }

    /// Resolves the customer of each draft. Customers in `resolved` are not looked up again, and new results are added
    /// to it. Opt-outs that have no customer are written to the suppression list.
    pub async fn resolve_customers(
        &mut self,
        calls: &InternalClient,
        resolved: &mut ResolvedCustomers,
    ) -> Result<(), LookupFailed> {
        self.resolve_customers_with(&calls.customers, resolved).await?;
        calls.customers.list.write_for_strangers(self.listed.concat()).await?;
        self.durable += self.listed.len() as u64;
        Ok(())
    }

    pub(super) async fn resolve_customers_with(
        &mut self,
        finder: &CustomerService,
        resolved: &mut ResolvedCustomers,
    ) -> Result<(), LookupFailed> {
        let is_new = |(payload, number, _): &&(usize, u32, DraftEvent)| {
            !resolved.contains_key(&(self.payloads[*payload].offset, *number))
        };
        let wanted: BTreeSet<&LookupAddress> =
            self.drafts.iter().filter(is_new).flat_map(|(.., draft)| draft.addresses()).collect();
        let mut customers = look_up(finder, wanted.into_iter().cloned().collect()).await?;
        for (payload, number, draft) in std::mem::take(&mut self.drafts) {
            let key = (self.payloads[payload].offset, number);
            // `resolved` stores one customer per event, so these are looked up again after a crash. A customer who
            // already has the event treats it as a duplicate.
            if let Some(holders) = customers.sharing_opt_out(&draft).filter(|_| !resolved.contains_key(&key)) {
                for holder in holders {
                    let mut copy = draft.clone();
                    // The traits may describe only one of the customers who share the address.
                    copy.event.traits = Fields::new();
                    self.add(payload, holder.clone(), copy);
                }
                continue;
            }
            if !resolved.contains_key(&key) && customers.is_opt_out_of_stranger(&draft) {
                let statements = strangers::statements(&finder.list, &self.source, &draft);
                if !statements.is_empty() {
                    self.listed.push(statements);
                    continue;
                }
            }
            let whose = match resolved.get(&key) {
                Some(Some(customer)) => Ok(customer.clone()),
                Some(None) => Err(format!(
                    "{}.customer: the address did not match exactly one customer when the record was first read",
                    draft.origin
                )),
                None => customers.resolve(&draft).map_err(|error| error.to_string()),
            };
            if draft.addresses().next().is_some() {
                resolved.insert(key, whose.as_ref().ok().cloned());
            }
            match whose {
                Ok(customer) => {
                    customers.record_addresses(&customer, &draft);
                    self.add(payload, customer, draft);
                }
                Err(reason) => self.set_aside(payload, draft.position, reason),
            }
        }
        Ok(())
    }

    /// Makes sure that opt-outs without an id are applied, even if an equal request came before.
    pub fn renew_opt_outs(&mut self) {
        let nonce = generate(&SystemRandom::new()).expect("the system's random number generator is available").expose();
        let events = self
            .events
            .iter_mut()
            .map(|ResolvedEvent { event, has_id, .. }| (&event.customer, &mut event.event, *has_id));
        renew_opt_outs(events, u64::from_be_bytes(nonce));
    }

    /// Returns the events that have no final result yet.
    pub fn unsent(&self) -> Vec<&IngestEvent> {
        self.events.iter().map(|item| &item.event).collect()
    }

    /// Applies the results of ingesting [`Self::unsent`].
    pub fn apply_results(&mut self, results: Vec<EventOutcome>, warnings: &EventWarnings) -> Result<(), EventsPending> {
        let mut waits_for = None;
        for (item, outcome) in std::mem::take(&mut self.events).into_iter().zip(results) {
            match outcome {
                EventOutcome::Accepted(_) | EventOutcome::Duplicate(_) => {
                    self.durable += 1;
                    self.warn(warnings, &item);
                }
                EventOutcome::Rejected { reason, field } => {
                    self.erased.extend((reason.code == ReasonCode::Erased).then_some(item.payload));
                    let field = field.map_or_default(|field| format!(".{field}"));
                    let reason = format!("{}{field}: {}", item.origin, reason.detail);
                    self.set_aside(item.payload, item.position, reason);
                }
                EventOutcome::Retry { reason, .. } => {
                    waits_for.get_or_insert(reason.as_str());
                    self.events.push(item);
                }
                EventOutcome::Unknown => {
                    waits_for.get_or_insert("unknown");
                    self.events.push(item);
                }
            }
        }
        waits_for.map_or(Ok(()), |reason| Err(EventsPending { reason }))
    }

    /// Counts the outcomes of the payloads.
    pub fn counts(&self) -> SourceCounts {
        let count = |kind| self.skipped.iter().filter(|(_, left)| left.kind == kind).count() as u64;
        let unmatched = count(SkippedItemKind::Unmatched);
        let set_aside = count(SkippedItemKind::SetAside);
        SourceCounts { payloads: self.payloads.len() as u64, events: self.durable, unmatched, set_aside }
    }

    /// Returns the last few items of each kind that did not become events. With `are_records`, they include their
    /// broker offsets.
    pub fn skipped_items(&self, at: Timestamp, are_records: bool) -> Vec<SkippedItem> {
        let mut last = Vec::new();
        for kind in [SkippedItemKind::Unmatched, SkippedItemKind::SetAside] {
            let mut of_kind: Vec<_> = self.skipped.iter().filter(|(_, left)| left.kind == kind).collect();
            of_kind.sort_by_key(|(payload, _)| *payload);
            last.extend(of_kind.split_off(of_kind.len().saturating_sub(SkippedItem::SAMPLES_MAX)));
        }
        let leftover = |(payload, UnmappedItem { kind, position, reason }): &(usize, UnmappedItem)| {
            let is_erased = self.erased.contains(payload);
            let payload = &self.payloads[*payload];
            let item = self.source.later_item_json(payload, position);
            let body = if is_erased { &[] } else { item.as_ref().map_or(&payload.body[..], String::as_bytes) };
            let mut excerpt = String::from_utf8_lossy(&body[..body.len().min(EXCERPT_BYTES_MAX)]).into_owned();
            excerpt.extend((body.len() > EXCERPT_BYTES_MAX).then_some('…'));
            let offset = are_records.then_some(payload.offset);
            let reason = one_line(reason, REASON_CHARS_MAX);
            SkippedItem { kind: *kind, at, offset, reason, excerpt }
        };
        last.into_iter().map(leftover).collect()
    }

    fn add(
        &mut self,
        payload: usize,
        customer: CustomerId,
        DraftEvent { origin, position, event, has_id, omitted_fields: gaps, .. }: DraftEvent,
    ) {
        self.events.push(ResolvedEvent {
            payload,
            origin,
            position,
            has_id,
            gaps,
            event: IngestEvent { customer, event },
        });
    }

    fn set_aside(&mut self, payload: usize, position: ItemPosition, reason: String) {
        self.skipped.push((payload, UnmappedItem { kind: SkippedItemKind::SetAside, position, reason }));
    }

    /// Warns operators about fields that were dropped from an event.
    fn warn(&self, warnings: &EventWarnings, item: &ResolvedEvent) {
        for OmittedField { field, reason, .. } in item.gaps.iter().filter(|gap| gap.is_invalid) {
            let message = format!("source `{}` omitted this field: {reason}", self.source.id);
            warnings.record(&EventWarning::new("unfit", field, message), Some(&item.event.customer));
        }
    }
}

async fn look_up(finder: &CustomerService, addresses: Vec<LookupAddress>) -> Result<CustomerResolver, LookupFailed> {
    let began = Instant::now();
    loop {
        match finder.find_all(addresses.clone()).await {
            Ok(holders) => {
                return Ok(addresses.into_iter().zip(holders.into_iter().map(|holders| holders.0)).collect());
            }
            Err(error) if began.elapsed() >= LOOK_UP_MAX => return Err(LookupFailed::Customers(error)),
            Err(_) => sleep(LOOK_UP_EVERY).await,
        }
    }
}

//! Turns a payload into draft events, by applying each of the source's mappings to each item.

use std::borrow::Cow;
use std::collections::BTreeMap;

use baton_model::source::{SkippedItemKind, SourcePayload};
use baton_model::text_id::MessageId;
use baton_model::value::Value;
use baton_rules::{EvaluationBudget, Formula, FormulaError};

use crate::body::{self, ParsedBody};
use crate::cloud_event::{self, CloudEvents};
use crate::event_mapping::{DraftEvent, MappingInput, shortened};
use crate::source::{BodyFormat, Source};

/// The maximum nesting of `each` lists.
pub(crate) const DEPTH_MAX: usize = 3;

/// The variables of expressions. Without `each`, `item` is the body.
const VARIABLES: [&str; 3 + DEPTH_MAX] = ["body", "headers", "key", "item", "parent", "grandparent"];

/// The evaluation budget of one payload, which lasts about half a second.
const STEPS_MAX: u64 = 2_000_000;

/// The most items of one payload, and the most events.
const ITEMS_MAX: usize = 10_000;

/// The most bytes of the events of one payload: each item may bring a copy of the body.
const WEIGHT_MAX: usize = 8 << 20;

/// How many omitted fields are recorded for one payload. After that, an event records only its first invalid value.
const OMITTED_FIELDS_MAX: usize = 10_000;

/// The index of a body in a batch, if any, and the body or its parse error.
type IndexedBody = (Option<usize>, Result<ParsedBody, String>);

/// Returns the variables that are available inside `depth` nested lists.
pub(crate) fn variables(depth: usize) -> &'static [&'static str] {
    &VARIABLES[..3 + depth.max(1)]
}

/// The result of mapping one payload.
#[derive(Debug, Default)]
pub struct MappedPayload {
    /// The events, ordered by item and then by mapping.
    pub drafts: Vec<DraftEvent>,
    /// The items that produced no event.
    pub unmapped: Vec<UnmappedItem>,
    /// The bytes of the drafts, roughly.
    pub weight: usize,
}

/// An item that produced no event.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UnmappedItem {
    /// Whether the item matched no mapping, or was set aside as invalid.
    pub kind: SkippedItemKind,
    /// The item's position in the payload.
    pub position: ItemPosition,
    /// The reason, prefixed with its location in the payload and in the source document.
    pub reason: String,
}

/// The payload as a whole cannot be mapped.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct PayloadError(pub String);

impl Source {
    /// Maps a payload to draft events.
    pub fn map(&self, payload: &SourcePayload) -> Result<MappedPayload, PayloadError> {
        let (headers, key) = headers_and_key(payload);
        let budget = EvaluationBudget::new(STEPS_MAX);
        let lists = BTreeMap::new();
        let mut mapper = PayloadMapper {
            source: self,
            payload,
            budget,
            items: 0,
            omitted_fields: 0,
            lists,
            mapped: MappedPayload::default(),
        };
        for (in_batch, body) in self.bodies(payload).map_err(PayloadError)? {
            let mut position = ItemPosition { batch_index: in_batch, items: Vec::new() };
            match body {
                Ok(ParsedBody { name, value }) => {
                    mapper.visit_items(&name, &mut position, &[&value, &headers, &key, &value])?;
                }
                Err(reason) => mapper.skip_item(SkippedItemKind::SetAside, &position, &reason)?,
            }
        }
        Ok(mapper.mapped)
    }

    /// Returns the item at `position` as JSON. Returns `None` for the first item, which the start of the payload
    /// already shows.
    pub fn later_item_json(&self, payload: &SourcePayload, position: &ItemPosition) -> Option<String> {
        position.batch_index.iter().chain(&position.items).find(|number| **number > 0)?;
        let body = self.bodies(payload).ok()?.nth(position.batch_index.unwrap_or(0))?.1.ok()?.value;
        let (headers, key) = headers_and_key(payload);
        let mut around = vec![body.clone()];
        for (each, number) in self.each.iter().zip(&position.items) {
            let values: Vec<&Value> = [&body, &headers, &key].into_iter().chain(&around).collect();
            let list = each.evaluate(&values, &mut EvaluationBudget::new(STEPS_MAX)).ok()?;
            let item = items(&list)?.get(*number)?.clone();
            around.insert(0, item);
        }
        around.first().map(ToString::to_string)
    }

    /// Parses the payload's body, or each body of a batch.
    fn bodies(&self, payload: &SourcePayload) -> Result<impl Iterator<Item = IndexedBody>, String> {
        let (one, batch) = if self.format == BodyFormat::Json {
            let value = body::read(&payload.body, &body::media_type(payload.headers.get("content-type")))
                .map_err(|error| error.to_string())?;
            (Some(ParsedBody { name: payload.name.clone(), value }), Vec::new())
        } else {
            match cloud_event::read(payload)? {
                CloudEvents::One(body) => (Some(body), Vec::new()),
                CloudEvents::Batch(events) => (None, events),
            }
        };
        let batch = (0..).map(Some).zip(batch.into_iter().map(cloud_event::structured));
        Ok(one.into_iter().map(|body| (None, Ok(body))).chain(batch))
    }
}

fn headers_and_key(payload: &SourcePayload) -> (Value, Value) {
    let headers = payload.headers.iter().map(|(name, text)| (name.clone(), Value::from(text.as_str())));
    (Value::Map(headers.collect()), payload.key.as_deref().map_or(Value::Null, Value::from))
}

fn items(list: &Value) -> Option<&[Value]> {
    match list {
        Value::List(items) => Some(items),
        // Some senders leave the list out around a single item.
        Value::Map(_) => Some(std::slice::from_ref(list)),
        _ => None,
    }
}

/// The position of an item in a payload.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ItemPosition {
    /// The index in a batch of `CloudEvents`.
    batch_index: Option<usize>,
    /// The index in each `each` list, outermost first.
    items: Vec<usize>,
}

impl ItemPosition {
    /// Formats the list indexes, as in `0.2`.
    pub(crate) fn path(&self) -> String {
        self.items.iter().map(usize::to_string).collect::<Vec<_>>().join(".")
    }

    /// Returns the prefix for a reason, such as `item 0.2: `.
    fn prefix(&self) -> String {
        let event = self.batch_index.map(|position| format!("CloudEvent {position}: "));
        let item = (!self.items.is_empty()).then(|| format!("item {}: ", self.path()));
        event.into_iter().chain(item).collect()
    }
}

/// The state of mapping one payload.
struct PayloadMapper<'a> {
    source: &'a Source,
    payload: &'a SourcePayload,

    budget: EvaluationBudget,
    items: usize,
    omitted_fields: usize,
    /// For each message id without a position, the inner list in which it first appeared.
    lists: BTreeMap<MessageId, Vec<usize>>,
    mapped: MappedPayload,
}

impl PayloadMapper<'_> {
    /// Maps the items nested below `position`. `values` are the values of the variables at that level.
    fn visit_items(&mut self, name: &str, position: &mut ItemPosition, values: &[&Value]) -> Result<(), PayloadError> {
        let source = self.source;
        let depth = position.items.len();
        let Some(each) = source.each.get(depth) else { return self.apply_mappings(name, position, values) };
        let list = match each.evaluate(values, &mut self.budget) {
            Ok(list) => list,
            Err(fault) => return self.skip_item(SkippedItemKind::Unmatched, position, &format!("each: {fault}")),
        };
        let Some(items) = items(&list) else {
            let reason = format!("each: {} is {}, not a list", each.source(), list.kind());
            return self.skip_item(SkippedItemKind::Unmatched, position, &reason);
        };
        for (number, item) in items.iter().enumerate() {
            let (given, outer) = values.split_at(3);
            let inner: Vec<&Value> =
                given.iter().copied().chain([item]).chain(outer.iter().copied().take(depth)).collect();
            position.items.push(number);
            self.visit_items(name, position, &inner)?;
            position.items.pop();
        }
        Ok(())
    }

    fn apply_mappings(&mut self, name: &str, position: &ItemPosition, values: &[&Value]) -> Result<(), PayloadError> {
        let source = self.source;
        let payload = self.payload;
        let mut is_taken = false;
        let mut first_fault = None;
        for (number, mapping) in source.mappings.iter().enumerate() {
            match mapping.when.as_ref().map_or(Ok(true), |when| evaluate_condition(when, values, &mut self.budget)) {
                Ok(true) => is_taken = true,
                Ok(false) => continue,
                Err(fault) => {
                    first_fault.get_or_insert((number, fault));
                    continue;
                }
            }
            let subject = MappingInput {
                id_prefix: format!("{}/{}/", source.id, source.number_of(number)),

                name,
                position: position.clone(),
                at: payload.at,
                origin: format!("{}events[{number}]", position.prefix()),
                values,
            };
            match mapping.draft(subject, &mut self.budget) {
                Ok(mut draft) => {
                    draft.has_id |= source.format == BodyFormat::CloudEvents;
                    self.disambiguate_id(&mut draft);
                    self.omitted_fields += draft.omitted_fields.len();
                    if self.omitted_fields > OMITTED_FIELDS_MAX {
                        draft.omitted_fields =
                            draft.omitted_fields.iter().find(|gap| gap.is_invalid).cloned().into_iter().collect();
                        draft.omitted_fields.shrink_to_fit();
                    }
                    self.mapped.weight += draft.event.weight();
                    self.mapped.drafts.push(draft);
                }
                Err(reason) => {
                    let reason = shortened(reason);
                    self.mapped.unmapped.push(UnmappedItem {
                        kind: SkippedItemKind::SetAside,
                        position: position.clone(),
                        reason,
                    });
                }
            }
            self.check_bounds()?;
        }
        if is_taken {
            self.items += 1;
            return self.check_bounds();
        }
        let first_fault = first_fault.map_or_default(|(number, fault)| format!(" (events[{number}].when: {fault})"));
        self.skip_item(SkippedItemKind::Unmatched, position, &format!("no entry in `events` matches{first_fault}"))
    }

    /// An `id` that another list of the payload has too, such as a line number in two orders, is unique only within its
    /// list. That item keeps its position in its message id.
    fn disambiguate_id(&mut self, DraftEvent { position, event, .. }: &mut DraftEvent) {
        let ([list @ .., _], Some(positioned)) = (&position.items[..], &event.former_message_id) else { return };
        let anywhere = &event.message_id;
        if !list.is_empty() && self.lists.entry(anywhere.clone()).or_insert_with(|| list.to_vec()).as_slice() != list {
            event.message_id = positioned.clone();
            event.former_message_id = None;
        }
    }

    fn skip_item(&mut self, kind: SkippedItemKind, position: &ItemPosition, reason: &str) -> Result<(), PayloadError> {
        self.items += 1;
        let reason = shortened(format!("{}{reason}", position.prefix()));
        self.mapped.unmapped.push(UnmappedItem { kind, position: position.clone(), reason });
        self.check_bounds()
    }

    fn check_bounds(&self) -> Result<(), PayloadError> {
        let MappedPayload { drafts, unmapped: left, weight } = &self.mapped;
        let fault = if self.items.max(drafts.len()).max(left.len()) > ITEMS_MAX {
            format!("has more than {ITEMS_MAX} items or events")
        } else if *weight > WEIGHT_MAX {
            format!("produces more than {} MiB of events", WEIGHT_MAX >> 20)
        } else if self.budget.is_exhausted() {
            format!("needs more than {STEPS_MAX} steps to evaluate the expressions")
        } else {
            return Ok(());
        };
        Err(PayloadError(format!("the payload {fault}: send smaller payloads")))
    }
}

fn evaluate_condition<'a>(
    when: &'a Formula,
    values: &[&'a Value],
    budget: &mut EvaluationBudget,
) -> Result<bool, FormulaError<'a>> {
    match when.evaluate(values, budget)? {
        Cow::Borrowed(&Value::Bool(holds)) | Cow::Owned(Value::Bool(holds)) => Ok(holds),
        other => Err(FormulaError::InvalidOperand(format!("expected true or false, found {}", other.kind()))),
    }
}

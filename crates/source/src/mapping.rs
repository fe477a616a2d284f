//! From a payload to drafts of events: each line is asked about each item.

use std::borrow::Cow;
use std::collections::BTreeMap;

use baton_model::format::DataFormat;
use baton_model::source::{SkippedItemKind, SourcePayload};
use baton_model::text_id::MessageId;
use baton_model::value::Value;
use baton_rules::{EvaluationBudget, Formula, FormulaError};

use crate::body::{self, Body};
use crate::cloud_event::{self, CloudEvents};
use crate::line::{Draft, Subject, shortened};
use crate::source::{BodyFormat, Source};

/// The most lists in each other.
pub(crate) const DEPTH_MAX: usize = 3;

/// The variables of expressions. Without `each`, `item` is the body.
const VARIABLES: [&str; 3 + DEPTH_MAX] = ["body", "headers", "key", "item", "parent", "grandparent"];

/// The steps of one payload: about half a second.
const STEPS_MAX: u64 = 2_000_000;

/// The most items of one payload, and the most events.
const ITEMS_MAX: usize = 10_000;

/// The most bytes of the events of one payload: each item may bring a copy of the body.
const WEIGHT_MAX: usize = 8 << 20;

/// The most gaps that are kept for one payload. After them, an event keeps only its first unfit value.
const GAPS_MAX: usize = 10_000;

/// A body with its place in a batch, or why what stands there is none.
type Placed = (Option<usize>, Result<Body, String>);

/// The variables within so many lists.
pub(crate) fn variables(depth: usize) -> &'static [&'static str] {
    &VARIABLES[..3 + depth.max(1)]
}

/// What a payload comes to.
#[derive(Debug, Default)]
pub struct Mapped {
    /// In the order of items, then of lines.
    pub drafts: Vec<Draft>,
    /// What is no event.
    pub left: Vec<Left>,
    /// The bytes of the drafts, roughly.
    pub weight: usize,
}

/// Something that is no event.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Left {
    /// Which of the two.
    pub kind: SkippedItemKind,
    /// Its item.
    pub place: ItemPlace,
    /// Where in the payload and in the source, and why.
    pub reason: String,
}

/// Nothing of a payload can be taken.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct Unreadable(pub String);

impl Source {
    /// What a payload becomes in a cluster of that format.
    pub fn map(&self, payload: &SourcePayload, format: DataFormat) -> Result<Mapped, Unreadable> {
        let (headers, key) = headers_and_key(payload);
        let budget = EvaluationBudget::new(STEPS_MAX);
        let lists = BTreeMap::new();
        let mut walk =
            Walk { source: self, payload, format, budget, items: 0, gaps: 0, lists, mapped: Mapped::default() };
        for (in_batch, body) in self.bodies(payload).map_err(Unreadable)? {
            let mut place = ItemPlace { in_batch, items: Vec::new() };
            match body {
                Ok(Body { name, value }) => walk.through(&name, &mut place, &[&value, &headers, &key, &value])?,
                Err(reason) => walk.leave(SkippedItemKind::SetAside, &place, &reason)?,
            }
        }
        Ok(walk.mapped)
    }

    /// An item that stands behind others, and so not where its payload begins, as JSON.
    pub fn later_item(&self, payload: &SourcePayload, place: &ItemPlace) -> Option<String> {
        place.in_batch.iter().chain(&place.items).find(|number| **number > 0)?;
        let body = self.bodies(payload).ok()?.nth(place.in_batch.unwrap_or(0))?.1.ok()?.value;
        let (headers, key) = headers_and_key(payload);
        let mut around = vec![body.clone()];
        for (each, number) in self.each.iter().zip(&place.items) {
            let values: Vec<&Value> = [&body, &headers, &key].into_iter().chain(&around).collect();
            let list = each.evaluate(&values, &mut EvaluationBudget::new(STEPS_MAX)).ok()?;
            let item = items(&list)?.get(*number)?.clone();
            around.insert(0, item);
        }
        around.first().map(ToString::to_string)
    }

    /// The body, or those of a batch with their places.
    fn bodies(&self, payload: &SourcePayload) -> Result<impl Iterator<Item = Placed>, String> {
        let (one, batch) = if self.format == BodyFormat::Json {
            let value = body::read(&payload.body, &body::media_type(payload.headers.get("content-type")))?;
            (Some(Body { name: payload.name.clone(), value }), Vec::new())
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

/// Where in a payload an item stands.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ItemPlace {
    /// Among `CloudEvents`.
    in_batch: Option<usize>,
    /// In each list, outermost first.
    items: Vec<usize>,
}

impl ItemPlace {
    /// `0.2`
    pub(crate) fn path(&self) -> String {
        self.items.iter().map(usize::to_string).collect::<Vec<_>>().join(".")
    }

    /// What a reason begins with: `item 0.2: `.
    fn prefix(&self) -> String {
        let event = self.in_batch.map(|place| format!("CloudEvent {place}: "));
        let item = (!self.items.is_empty()).then(|| format!("item {}: ", self.path()));
        event.into_iter().chain(item).collect()
    }
}

/// One payload on its way through a source.
struct Walk<'a> {
    source: &'a Source,
    payload: &'a SourcePayload,
    format: DataFormat,
    budget: EvaluationBudget,
    items: usize,
    gaps: usize,
    /// For each message id without a position, the inner list in which it first appeared.
    lists: BTreeMap<MessageId, Vec<usize>>,
    mapped: Mapped,
}

impl Walk<'_> {
    /// Goes through the lists below a place. `values` are those of the variables there.
    fn through(&mut self, name: &str, place: &mut ItemPlace, values: &[&Value]) -> Result<(), Unreadable> {
        let source = self.source;
        let depth = place.items.len();
        let Some(each) = source.each.get(depth) else { return self.ask_lines(name, place, values) };
        let list = match each.evaluate(values, &mut self.budget) {
            Ok(list) => list,
            Err(fault) => return self.leave(SkippedItemKind::Unmatched, place, &format!("each: {fault}")),
        };
        let Some(items) = items(&list) else {
            let reason = format!("each: {} is {}, not a list", each.source(), list.kind());
            return self.leave(SkippedItemKind::Unmatched, place, &reason);
        };
        for (number, item) in items.iter().enumerate() {
            let (given, outer) = values.split_at(3);
            let inner: Vec<&Value> =
                given.iter().copied().chain([item]).chain(outer.iter().copied().take(depth)).collect();
            place.items.push(number);
            self.through(name, place, &inner)?;
            place.items.pop();
        }
        Ok(())
    }

    fn ask_lines(&mut self, name: &str, place: &ItemPlace, values: &[&Value]) -> Result<(), Unreadable> {
        let source = self.source;
        let payload = self.payload;
        let mut is_taken = false;
        let mut doubt = None;
        for (number, line) in source.lines.iter().enumerate() {
            match line.when.as_ref().map_or(Ok(true), |when| holds(when, values, &mut self.budget)) {
                Ok(true) => is_taken = true,
                Ok(false) => continue,
                Err(fault) => {
                    doubt.get_or_insert((number, fault));
                    continue;
                }
            }
            let subject = Subject {
                id_prefix: format!("{}/{}/", source.id, source.number_of(number)),
                format: self.format,
                name,
                place: place.clone(),
                at: payload.at,
                origin: format!("{}events[{number}]", place.prefix()),
                values,
            };
            match line.draft(subject, &mut self.budget) {
                Ok(mut draft) => {
                    draft.has_id |= source.format == BodyFormat::CloudEvents;
                    self.keep_lists_apart(&mut draft);
                    self.gaps += draft.gaps.len();
                    if self.gaps > GAPS_MAX {
                        draft.gaps = draft.gaps.iter().find(|gap| gap.is_unfit).cloned().into_iter().collect();
                        draft.gaps.shrink_to_fit();
                    }
                    self.mapped.weight += draft.event.weight();
                    self.mapped.drafts.push(draft);
                }
                Err(reason) => {
                    let reason = shortened(reason);
                    self.mapped.left.push(Left { kind: SkippedItemKind::SetAside, place: place.clone(), reason });
                }
            }
            self.check_bounds()?;
        }
        if is_taken {
            self.items += 1;
            return self.check_bounds();
        }
        let doubt = doubt.map(|(number, fault)| format!(" (events[{number}].when: {fault})")).unwrap_or_default();
        self.leave(SkippedItemKind::Unmatched, place, &format!("no entry in `events` matches{doubt}"))
    }

    /// An `id` that another list of the payload has too, such as a line number in two orders, is unique only within its list. That item
    /// keeps its position in its message id.
    fn keep_lists_apart(&mut self, Draft { place, event, .. }: &mut Draft) {
        let ([list @ .., _], Some(former)) = (&place.items[..], &event.former_message_id) else { return };
        let is_positioned = self.format < DataFormat::SOURCE_IDENTITIES;
        let (anywhere, positioned) =
            if is_positioned { (former, &event.message_id) } else { (&event.message_id, former) };
        if !list.is_empty() && self.lists.entry(anywhere.clone()).or_insert_with(|| list.to_vec()).as_slice() != list {
            event.message_id = positioned.clone();
            event.former_message_id = None;
        }
    }

    fn leave(&mut self, kind: SkippedItemKind, place: &ItemPlace, reason: &str) -> Result<(), Unreadable> {
        self.items += 1;
        let reason = shortened(format!("{}{reason}", place.prefix()));
        self.mapped.left.push(Left { kind, place: place.clone(), reason });
        self.check_bounds()
    }

    fn check_bounds(&self) -> Result<(), Unreadable> {
        let Mapped { drafts, left, weight } = &self.mapped;
        let fault = if self.items.max(drafts.len()).max(left.len()) > ITEMS_MAX {
            format!("has more than {ITEMS_MAX} items or events")
        } else if *weight > WEIGHT_MAX {
            format!("produces more than {} MiB of events", WEIGHT_MAX >> 20)
        } else if self.budget.is_exhausted() {
            format!("needs more than {STEPS_MAX} steps to evaluate the expressions")
        } else {
            return Ok(());
        };
        Err(Unreadable(format!("the payload {fault}: send smaller payloads")))
    }
}

fn holds<'a>(when: &'a Formula, values: &[&'a Value], budget: &mut EvaluationBudget) -> Result<bool, FormulaError<'a>> {
    match when.evaluate(values, budget)? {
        Cow::Borrowed(&Value::Bool(holds)) | Cow::Owned(Value::Bool(holds)) => Ok(holds),
        other => Err(FormulaError::InvalidOperand(format!("expected true or false, found {}", other.kind()))),
    }
}

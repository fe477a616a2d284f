//! From a payload to drafts of events: each line is asked about each item.

use std::borrow::Cow;

use baton_model::source::{LeftoverKind, Payload};
use baton_model::value::Value;
use baton_rules::{Budget, Formula, NoValue};

use crate::body;
use crate::cloud_event::{self, CloudEvents};
use crate::line::{Draft, Subject};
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
    pub kind: LeftoverKind,
    /// Where in the payload and in the source, and why.
    pub reason: String,
}

/// Nothing of a payload can be taken.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct Unreadable(pub String);

impl Source {
    /// What a payload becomes.
    pub fn map(&self, payload: &Payload) -> Result<Mapped, Unreadable> {
        let headers = payload.headers.iter().map(|(name, text)| (name.clone(), Value::from(text.as_str())));
        let (headers, key) = (Value::Map(headers.collect()), payload.key.as_deref().map_or(Value::Null, Value::from));
        let mut walk =
            Walk { source: self, payload, budget: Budget::new(STEPS_MAX), items: 0, mapped: Mapped::default() };
        let mut go = |body: Result<(&Value, Option<&str>), &String>, in_batch| match body {
            Ok((body, name)) => {
                walk.through(&mut Place { name, in_batch, items: Vec::new() }, &[body, &headers, &key, body])
            }
            Err(reason) => {
                walk.leave(LeftoverKind::SetAside, &Place { name: None, in_batch, items: Vec::new() }, reason)
            }
        };
        match self.format {
            BodyFormat::Json => {
                let media_type = body::media_type(payload.headers.get("content-type"));
                go(Ok((&body::read(&payload.body, &media_type).map_err(Unreadable)?, None)), None)?;
            }
            BodyFormat::CloudEvents => match cloud_event::read(payload).map_err(Unreadable)? {
                CloudEvents::One(event) => go(Ok((&event.value, Some(&event.name))), None)?,
                CloudEvents::Batch(events) => {
                    for (place, event) in events.iter().enumerate() {
                        go(event.as_ref().map(|event| (&event.value, Some(event.name.as_str()))), Some(place))?;
                    }
                }
            },
        }
        Ok(walk.mapped)
    }
}

/// Where in a payload an item stands.
struct Place<'a> {
    /// Of its `CloudEvent`.
    name: Option<&'a str>,
    in_batch: Option<usize>,
    /// In each list, outermost first.
    items: Vec<usize>,
}

impl Place<'_> {
    /// `0.2`
    fn path(&self) -> String {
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
    payload: &'a Payload,
    budget: Budget,
    items: usize,
    mapped: Mapped,
}

impl Walk<'_> {
    /// Goes through the lists below a place. `values` are those of the variables there.
    fn through(&mut self, place: &mut Place<'_>, values: &[&Value]) -> Result<(), Unreadable> {
        let (source, depth) = (self.source, place.items.len());
        let Some(each) = source.each.get(depth) else { return self.ask_lines(place, values) };
        let list = match each.evaluate(values, &mut self.budget) {
            Ok(list) => list,
            Err(fault) => return self.leave(LeftoverKind::Unmatched, place, &format!("each: {fault}")),
        };
        let items = match &*list {
            Value::List(items) => items.as_slice(),
            // Some senders leave the list out around a single item.
            Value::Map(_) => std::slice::from_ref(&*list),
            other => {
                let reason = format!("each: {} is {}, and no list", each.source(), other.kind());
                return self.leave(LeftoverKind::Unmatched, place, &reason);
            }
        };
        for (number, item) in items.iter().enumerate() {
            let (given, outer) = values.split_at(3);
            let inner: Vec<&Value> =
                given.iter().copied().chain([item]).chain(outer.iter().copied().take(depth)).collect();
            place.items.push(number);
            self.through(place, &inner)?;
            place.items.pop();
        }
        Ok(())
    }

    fn ask_lines(&mut self, place: &Place<'_>, values: &[&Value]) -> Result<(), Unreadable> {
        let (source, payload) = (self.source, self.payload);
        let (mut is_taken, mut doubt) = (false, None);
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
                id_prefix: format!("{}/{number}/{}/", source.id, place.path()),
                name: place.name.unwrap_or(&payload.name),
                at: payload.at,
                origin: format!("{}events[{number}]", place.prefix()),
                values,
            };
            match line.draft(subject, &mut self.budget) {
                Ok(draft) => {
                    self.mapped.weight += draft.event.weight();
                    self.mapped.drafts.push(draft);
                }
                Err(reason) => self.mapped.left.push(Left { kind: LeftoverKind::SetAside, reason }),
            }
            self.check_bounds()?;
        }
        if is_taken {
            self.items += 1;
            return self.check_bounds();
        }
        let doubt = doubt.map(|(number, fault)| format!(" (events[{number}].when: {fault})")).unwrap_or_default();
        self.leave(LeftoverKind::Unmatched, place, &format!("no line takes it{doubt}"))
    }

    fn leave(&mut self, kind: LeftoverKind, place: &Place<'_>, reason: &str) -> Result<(), Unreadable> {
        self.items += 1;
        self.mapped.left.push(Left { kind, reason: format!("{}{reason}", place.prefix()) });
        self.check_bounds()
    }

    fn check_bounds(&self) -> Result<(), Unreadable> {
        let Mapped { drafts, left, weight } = &self.mapped;
        let fault = if self.items.max(drafts.len()).max(left.len()) > ITEMS_MAX {
            format!("has more than {ITEMS_MAX} items or events")
        } else if *weight > WEIGHT_MAX {
            format!("becomes more than {} MiB of events", WEIGHT_MAX >> 20)
        } else if self.budget.is_exhausted() {
            format!("takes more than {STEPS_MAX} steps of expressions")
        } else {
            return Ok(());
        };
        Err(Unreadable(format!("the payload {fault}: send smaller ones")))
    }
}

fn holds<'a>(when: &'a Formula, values: &[&'a Value], budget: &mut Budget) -> Result<bool, NoValue<'a>> {
    match when.evaluate(values, budget)? {
        Cow::Borrowed(&Value::Bool(holds)) | Cow::Owned(Value::Bool(holds)) => Ok(holds),
        other => Err(NoValue::Unfit(format!("{} is neither true nor false", other.kind()))),
    }
}

//! One line of `events`: what it makes of an item that it takes.

use std::borrow::Cow;

use baton_model::address::{AddressKind, LookupAddress};
use baton_model::event::{Event, EventKind};
use baton_model::format::DataFormat;
use baton_model::text_id::{CustomerId, EventName, MessageId};
use baton_model::time::to_millis;
use baton_model::value::{Fields, Value};
use baton_rules::{DateOrInstant, EvaluationBudget, Formula, FormulaError};
use jiff::Timestamp;
use jiff::tz::TimeZone;
use xxhash_rust::xxh3::xxh3_128;

use crate::customers::CustomerLookup;
use crate::mapping::ItemPlace;
use crate::shape::Shape;

/// Why a text that [`is_damaged`] is no id.
pub(crate) const NOT_UTF8: &str = "which contains bytes that are not valid UTF-8: send it in UTF-8";

/// How much of the beginning and of the end of a reason is kept. A reason may quote a whole body, and each item may have one.
const REASON_END_BYTES: usize = 256;

/// How much of a payload is copied into one event at most. An event with more is too large in any case, because a packed value has at
/// least a fifth of its [weight](Value::weight).
const COPIED_WEIGHT_MAX: usize = 5 * Event::WEIGHT_MAX;

/// The bytes of a value that cost one step to read.
const STEP_BYTES: u64 = 64;

/// A compiled line.
#[derive(Debug, Clone)]
pub(crate) struct Line {
    pub when: Option<Formula>,
    pub customer: Vec<LookupFormula>,
    /// Without one it is an `identify`.
    pub name: Option<Name>,
    pub id: Option<Formula>,
    /// `id` reads `item`. Otherwise it names something around the item, and only the position tells items apart.
    pub id_is_of_item: bool,
    pub timestamp: Option<Formula>,
    pub historical: bool,
    pub traits: Option<Shape>,
    pub properties: Option<Shape>,
    pub context: Option<Shape>,
}

/// How to find the customer: the id, or an address of that kind.
#[derive(Debug, Clone)]
pub(crate) struct LookupFormula {
    pub address: Option<AddressKind>,
    pub value: Formula,
}

#[derive(Debug, Clone)]
pub(crate) enum Name {
    Fixed(EventName),
    Computed(Formula),
}

/// A valid event whose customer may have yet to be looked up.
#[derive(Debug, Clone, PartialEq)]
pub struct Draft {
    /// Its item and its line, as `item 2: events[0]`.
    pub origin: String,
    /// Its item.
    pub place: ItemPlace,
    /// In order; at least one, and only the last may be an id.
    pub lookups: Vec<CustomerLookup>,
    /// The event.
    pub event: Event,
    /// The sender gave the item an id, so its message id is more than a hash of the request.
    pub has_id: bool,
    /// The fields that have no value.
    pub gaps: Vec<Gap>,
}

/// A field that is left out.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Gap {
    /// Such as `properties.total`.
    pub field: String,
    /// Why.
    pub reason: String,
    /// The payload has something else than the expression takes. Otherwise it has nothing there, which is usual.
    pub is_unfit: bool,
}

impl Gap {
    pub(crate) fn of(field: &str, fault: &FormulaError<'_>) -> Self {
        let reason = shortened(fault.to_string());
        Self { field: field.to_owned(), reason, is_unfit: matches!(fault, FormulaError::InvalidOperand(_)) }
    }
}

/// A reason, without its middle if it is long.
pub(crate) fn shortened(reason: String) -> String {
    if reason.len() <= 2 * REASON_END_BYTES {
        return reason;
    }
    let end = reason.ceil_char_boundary(reason.len() - REASON_END_BYTES);
    [&reason[..reason.floor_char_boundary(REASON_END_BYTES)], "…", &reason[end..]].concat()
}

/// An item that a line takes.
pub(crate) struct Subject<'a> {
    /// Source and line, with which the message id begins.
    pub id_prefix: String,
    /// The format that all nodes know.
    pub format: DataFormat,
    /// What stands for the `id` where there is none.
    pub name: &'a str,
    /// What stands for the `timestamp`.
    pub at: Option<Timestamp>,
    pub origin: String,
    pub place: ItemPlace,
    /// Those of the variables.
    pub values: &'a [&'a Value],
}

/// The field that keeps an event from being one, and why.
pub(crate) type Fault = (String, String);

/// Evaluates the expressions of one draft.
pub(crate) struct Drafting<'a> {
    pub values: &'a [&'a Value],
    budget: &'a mut EvaluationBudget,
    pub gaps: Vec<Gap>,
    /// The weight of the values that the event is to have.
    copied: usize,
}

impl<'a> Drafting<'a> {
    /// The value of a field that need not have one. Null is none.
    pub(crate) fn value(&mut self, field: &str, formula: &'a Formula) -> Option<Cow<'a, Value>> {
        let value = formula.evaluate(self.values, self.budget);
        let value = value.and_then(|value| {
            if *value == Value::Null { Err(FormulaError::Missing(formula.source())) } else { Ok(value) }
        });
        let value = value.map_err(|fault| self.gaps.push(Gap::of(field, &fault))).ok()?;
        self.charge(value.weight()).then_some(value)
    }

    /// Charges reading so many bytes.
    pub(crate) fn charge(&mut self, bytes: usize) -> bool {
        self.budget.charge(bytes as u64 / STEP_BYTES)
    }

    /// A value for the event, unless the event has become too large.
    pub(crate) fn copy(&mut self, value: Cow<'_, Value>) -> Option<Value> {
        self.copied += value.weight();
        (self.copied <= COPIED_WEIGHT_MAX).then(|| value.into_owned())
    }

    /// Why the last fields have no value; they are no gaps then.
    fn take_reasons(&mut self, since: usize) -> String {
        self.gaps.drain(since..).map(|gap| gap.reason).collect::<Vec<_>>().join("; ")
    }
}

impl Line {
    /// The event, or why the item is set aside.
    pub(crate) fn draft(&self, subject: Subject<'_>, budget: &mut EvaluationBudget) -> Result<Draft, String> {
        let mut drafting = Drafting { values: subject.values, budget, gaps: Vec::new(), copied: 0 };
        // The message id is made from it. The caller notices an exhausted budget.
        drafting.charge(subject.name.len());
        match self.lookups(&mut drafting).and_then(|lookups| Ok((lookups, self.event(&subject, &mut drafting)?))) {
            Ok((lookups, (event, has_id))) => {
                Ok(Draft { origin: subject.origin, place: subject.place, lookups, event, has_id, gaps: drafting.gaps })
            }
            Err((field, reason)) => Err(format!("{}.{field}: {reason}", subject.origin)),
        }
    }

    fn lookups<'a>(&'a self, drafting: &mut Drafting<'a>) -> Result<Vec<CustomerLookup>, Fault> {
        let mut lookups = Vec::new();
        for LookupFormula { address, value: formula } in &self.customer {
            let Some(value) = drafting.value("customer", formula) else { continue };
            if let Some(damaged) = value.as_str().filter(|text| is_damaged(text)) {
                return Err(("customer".to_owned(), format!("{} is `{damaged}`, {NOT_UTF8}", formula.source())));
            }
            let lookup = match (address, text(&value)) {
                (Some(kind), _) => LookupAddress::from_value(*kind, &value).map(CustomerLookup::Address),
                (None, Some(id)) if !id.is_empty() => Some(CustomerLookup::Id(
                    CustomerId::new(&id).map_err(|error| ("customer".to_owned(), error.to_string()))?,
                )),
                (None, _) => None,
            };
            let Some(lookup) = lookup else {
                let unfit = format!(
                    "{} is {value}, which is not a valid {}",
                    formula.source(),
                    address.map_or("id", AddressKind::name)
                );
                drafting.gaps.push(Gap::of("customer", &FormulaError::InvalidOperand(unfit)));
                continue;
            };
            lookups.push(lookup);
            if address.is_none() {
                break;
            }
        }
        let reasons = drafting.take_reasons(0);
        if lookups.is_empty() { Err(("customer".to_owned(), reasons)) } else { Ok(lookups) }
    }

    /// The event, and whether the item has an `id`.
    fn event<'a>(&'a self, subject: &Subject<'_>, drafting: &mut Drafting<'a>) -> Result<(Event, bool), Fault> {
        let (kind, name) = self.name(drafting).map_err(|reason| ("event".to_owned(), reason))?;
        let id = self.id.as_ref().and_then(|id| drafting.value("id", id));
        let id = id.map(|id| text(&id).unwrap_or_else(|| id.to_string())).filter(|id| !id.is_empty());
        let (message_id, former_message_id) = match id.as_deref() {
            Some(id) if is_damaged(id) => {
                drafting
                    .gaps
                    .push(Gap::of("id", &FormulaError::InvalidOperand(format!("the id is `{id}`, {NOT_UTF8}"))));
                self.message_ids(subject, None)
            }
            id => self.message_ids(subject, id),
        };
        let said = self.timestamp.as_ref().and_then(|timestamp| drafting.value("timestamp", timestamp));
        let said = said.and_then(|said| {
            let unfit = || {
                FormulaError::InvalidOperand(format!(
                    "invalid timestamp {said}: expected RFC 3339, or seconds or milliseconds since 1970"
                ))
            };
            instant(&said).ok_or_else(|| drafting.gaps.push(Gap::of("timestamp", &unfit()))).ok()
        });
        let timestamp = said.or(subject.at).map(to_millis);
        let mut object = |field, shape: &'a Option<Shape>| {
            shape.as_ref().map_or_else(|| Ok(Fields::new()), |shape| shape.object(field, drafting))
        };
        let event = Event {
            message_id,
            former_message_id,
            kind,
            name,
            client_timestamp: timestamp.map(|timestamp| timestamp.to_string()),
            timestamp,
            sent_at: None,
            historical: self.historical,
            properties: object("properties", &self.properties)?.into(),
            context: object("context", &self.context)?.into(),
            traits: object("traits", &self.traits)?,
        };
        if drafting.copied > COPIED_WEIGHT_MAX || event.weight() > Event::WEIGHT_MAX {
            let max = Event::WEIGHT_MAX;
            let reason = format!("the event is larger than {max} bytes: map only the fields that your rules read");
            return Err(("properties".to_owned(), reason));
        }
        Ok((event, id.is_some_and(|id| !is_damaged(&id))))
    }

    /// The message id, and the one that the item has under the other format, so that a retry across an upgrade is a duplicate. Before
    /// format 8 every message id has the item's position.
    fn message_ids(&self, subject: &Subject<'_>, id: Option<&str>) -> (MessageId, Option<MessageId>) {
        let at = |position: &str| message_id(&format!("{}{position}/", subject.id_prefix), id.unwrap_or(subject.name));
        let positioned = at(&subject.place.path());
        match id.filter(|_| self.id_is_of_item).map(|_| at("")).filter(|anywhere| *anywhere != positioned) {
            Some(anywhere) if subject.format >= DataFormat::SOURCE_IDENTITIES => (anywhere, Some(positioned)),
            anywhere => (positioned, anywhere),
        }
    }

    fn name<'a>(&'a self, drafting: &mut Drafting<'a>) -> Result<(EventKind, EventName), String> {
        let formula = match &self.name {
            Some(Name::Computed(formula)) => formula,
            Some(Name::Fixed(name)) => return Ok((EventKind::Track, name.clone())),
            None => {
                return Ok((EventKind::Identify, EventName::new(EventKind::Identify.name()).expect("it is a name")));
            }
        };
        let known = drafting.gaps.len();
        let name = drafting.value("event", formula).ok_or_else(|| drafting.take_reasons(known))?;
        let name = text(&name).ok_or_else(|| format!("{} is {}, not a string", formula.source(), name.kind()))?;
        Ok((EventKind::Track, EventName::new(&name).map_err(|error| error.to_string())?))
    }
}

/// Whether bytes of a form, a Kafka key or a Kafka header were replaced when it was decoded. Different ids would then be equal.
pub(crate) fn is_damaged(text: &str) -> bool {
    text.contains(char::REPLACEMENT_CHARACTER)
}

/// A text or a whole number as an id or a name: without the spaces around it, also those that have no width.
fn text(value: &Value) -> Option<String> {
    let is_space = |c: char| c.is_whitespace() || matches!(c, '\u{200b}' | '\u{2060}' | '\u{feff}');
    match value {
        Value::String(text) => Some(text.trim_matches(is_space).to_owned()),
        Value::Int(number) => Some(number.to_string()),
        // Some languages have no other way to write one.
        Value::Double(number) if number.fract() == 0.0 && number.abs() < 1e15 => Some(number.to_string()),
        _ => None,
    }
}

/// An `id` that no message id can hold stands there as its hash.
fn message_id(prefix: &str, id: &str) -> MessageId {
    let hashed = || MessageId::new(&format!("{prefix}#{:032x}", xxh3_128(id.as_bytes()))).ok();
    let is_kept = !id.ends_with(char::is_whitespace);
    let whole = MessageId::new(&format!("{prefix}{id}")).ok().filter(|_| is_kept);
    whole.or_else(hashed).expect("source, line, place and a hash are an id")
}

/// The instant that a value says: a date and time, by default in UTC, or a number since 1970 in the unit in which it lies between 1973 and
/// 2286.
pub fn instant(value: &Value) -> Option<Timestamp> {
    let number = value.as_number().or_else(|| value.as_str()?.trim().parse().ok());
    let millis = match number {
        Some(seconds @ 1e8..1e10) => seconds * 1e3,
        Some(millis @ 1e11..1e13) => millis,
        Some(micros @ 1e14..1e16) => micros / 1e3,
        Some(nanos @ 1e17..1e19) => nanos / 1e6,
        Some(_) => return None,
        None => {
            let instant = value.as_str()?.parse::<DateOrInstant>().ok()?.instant(&TimeZone::UTC);
            // Go and .NET write the year 1 where there is no time.
            return (instant > Timestamp::UNIX_EPOCH).then_some(instant);
        }
    };
    #[expect(clippy::cast_possible_truncation, reason = "it is below 2^53")]
    Timestamp::from_millisecond(millis.round() as i64).ok()
}

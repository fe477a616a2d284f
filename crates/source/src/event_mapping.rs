//! An entry of a source's `events`, which maps a matching item of a payload to an event.

use std::borrow::Cow;

use baton_model::address::{AddressKind, LookupAddress};
use baton_model::event::EventOrigin;
use baton_model::event::{Event, EventKind};
use baton_model::text_id::{CustomerId, EventName, MessageId};
use baton_model::time::to_millis;
use baton_model::value::{Fields, Value};
use baton_rules::{DateOrInstant, EvaluationBudget, Formula, FormulaError};
use jiff::Timestamp;
use jiff::tz::TimeZone;
use xxhash_rust::xxh3::xxh3_128;

use crate::customers::CustomerLookup;
use crate::field_template::FieldTemplate;
use crate::mapping::ItemPosition;

/// The error for an id that [`is_damaged`].
pub(crate) const NOT_UTF8: &str = "which contains bytes that are not valid UTF-8: send it in UTF-8";

/// How much of the beginning and of the end of a reason is kept. A reason may quote a whole body, and each item may
/// have one.
const REASON_END_BYTES: usize = 256;

/// The limit of data copied from a payload into one event. An event with more is too large in any case, because an
/// encoded value takes at least a fifth of its [weight](Value::weight).
const COPIED_WEIGHT_MAX: usize = 5 * Event::WEIGHT_MAX;

/// Reading this many bytes costs one step of the evaluation budget.
const STEP_BYTES: u64 = 64;

/// A compiled entry of `events`.
#[derive(Debug, Clone)]
pub(crate) struct EventMapping {
    pub when: Option<Formula>,
    pub customer: Vec<LookupFormula>,
    /// Without a name, the event is an `identify`.
    pub name: Option<EventNameSpec>,
    pub id: Option<Formula>,
    /// Whether the `id` expression reads `item`. Otherwise it identifies an enclosing object, and only their positions
    /// distinguish the items.
    pub id_reads_item: bool,
    pub timestamp: Option<Formula>,
    pub historical: bool,
    pub traits: Option<FieldTemplate>,
    pub properties: Option<FieldTemplate>,
    pub context: Option<FieldTemplate>,
}

/// An expression for the customer's address of the given kind, or for their id if `address` is `None`.
#[derive(Debug, Clone)]
pub(crate) struct LookupFormula {
    pub address: Option<AddressKind>,
    pub value: Formula,
}

#[derive(Debug, Clone)]
pub(crate) enum EventNameSpec {
    Fixed(EventName),
    Computed(Formula),
}

/// A valid event whose customer may have yet to be looked up.
#[derive(Debug, Clone, PartialEq)]
pub struct DraftEvent {
    /// The item and mapping that produced the event, as `item 2: events[0]`.
    pub origin: String,
    /// The item's position in the payload.
    pub position: ItemPosition,
    /// The customer lookups to try, in order. There is at least one, and only the last may be an id.
    pub lookups: Vec<CustomerLookup>,
    /// The event.
    pub event: Event,
    /// Whether the sender gave the item an id, so that its message id is more than a hash of the request.
    pub has_id: bool,
    /// The fields that have no value.
    pub omitted_fields: Vec<OmittedField>,
}

/// A field that is omitted from an event because its expression has no value.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OmittedField {
    /// The field's path, such as `properties.total`.
    pub field: String,
    /// Why the expression has no value.
    pub reason: String,
    /// Whether the payload has a value that the expression cannot use. Otherwise the value is just absent, which is
    /// normal.
    pub is_invalid: bool,
}

impl OmittedField {
    pub(crate) fn new(field: &str, fault: &FormulaError<'_>) -> Self {
        let reason = shortened(fault.to_string());
        Self { field: field.to_owned(), reason, is_invalid: matches!(fault, FormulaError::InvalidOperand(_)) }
    }
}

/// Removes the middle of a long reason.
pub(crate) fn shortened(reason: String) -> String {
    if reason.len() <= 2 * REASON_END_BYTES {
        return reason;
    }
    let end = reason.ceil_char_boundary(reason.len() - REASON_END_BYTES);
    [&reason[..reason.floor_char_boundary(REASON_END_BYTES)], "…", &reason[end..]].concat()
}

/// An item that matches a mapping, with its context.
pub(crate) struct MappingInput<'a> {
    /// The start of the message id, which identifies the source and the mapping.
    pub id_prefix: String,

    /// The fallback for a missing `id`.
    pub name: &'a str,
    /// The fallback for a missing `timestamp`.
    pub at: Option<Timestamp>,
    pub origin: String,
    pub position: ItemPosition,
    /// The values of the expression variables.
    pub values: &'a [&'a Value],
}

/// The field that makes an event invalid, and the reason.
pub(crate) type InvalidField = (String, String);

/// Evaluates the expressions of one draft.
pub(crate) struct DraftEvaluator<'a> {
    pub values: &'a [&'a Value],
    budget: &'a mut EvaluationBudget,
    pub omitted_fields: Vec<OmittedField>,
    /// The weight of the values copied into the event so far.
    copied: usize,
}

impl<'a> DraftEvaluator<'a> {
    /// Evaluates an optional field. Null counts as no value.
    pub(crate) fn value(&mut self, field: &str, formula: &'a Formula) -> Option<Cow<'a, Value>> {
        let value = formula.evaluate(self.values, self.budget);
        let value = value.and_then(|value| {
            if *value == Value::Null { Err(FormulaError::Missing(formula.source())) } else { Ok(value) }
        });
        let value = value.map_err(|fault| self.omitted_fields.push(OmittedField::new(field, &fault))).ok()?;
        self.charge(value.weight()).then_some(value)
    }

    /// Charges the budget for reading `bytes`. Returns `false` if it is exhausted.
    pub(crate) fn charge(&mut self, bytes: usize) -> bool {
        self.budget.charge(bytes as u64 / STEP_BYTES)
    }

    /// Copies a value for the event, or returns `None` if the event has become too large.
    pub(crate) fn copy(&mut self, value: Cow<'_, Value>) -> Option<Value> {
        self.copied += value.weight();
        (self.copied <= COPIED_WEIGHT_MAX).then(|| value.into_owned())
    }

    /// Removes the omitted fields from index `since` onwards, and joins their reasons.
    fn take_reasons(&mut self, since: usize) -> String {
        self.omitted_fields.drain(since..).map(|omitted| omitted.reason).collect::<Vec<_>>().join("; ")
    }
}

impl EventMapping {
    /// Maps an item to a draft event, or returns the reason for setting the item aside.
    pub(crate) fn draft(&self, input: MappingInput<'_>, budget: &mut EvaluationBudget) -> Result<DraftEvent, String> {
        let mut evaluator = DraftEvaluator { values: input.values, budget, omitted_fields: Vec::new(), copied: 0 };
        // The message id is derived from the name. The caller notices an exhausted budget.
        evaluator.charge(input.name.len());
        match self.lookups(&mut evaluator).and_then(|lookups| Ok((lookups, self.event(&input, &mut evaluator)?))) {
            Ok((lookups, (event, has_id))) => Ok(DraftEvent {
                origin: input.origin,
                position: input.position,
                lookups,
                event,
                has_id,
                omitted_fields: evaluator.omitted_fields,
            }),
            Err((field, reason)) => Err(format!("{}.{field}: {reason}", input.origin)),
        }
    }

    fn lookups<'a>(&'a self, evaluator: &mut DraftEvaluator<'a>) -> Result<Vec<CustomerLookup>, InvalidField> {
        let mut lookups = Vec::new();
        for LookupFormula { address, value: formula } in &self.customer {
            let Some(value) = evaluator.value("customer", formula) else { continue };
            if let Some(damaged) = value.as_str().filter(|text| is_damaged(text)) {
                return Err(("customer".to_owned(), format!("{} is `{damaged}`, {NOT_UTF8}", formula.source())));
            }
            let lookup = match (address, to_identifier(&value)) {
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
                evaluator.omitted_fields.push(OmittedField::new("customer", &FormulaError::InvalidOperand(unfit)));
                continue;
            };
            lookups.push(lookup);
            if address.is_none() {
                break;
            }
        }
        let reasons = evaluator.take_reasons(0);
        if lookups.is_empty() { Err(("customer".to_owned(), reasons)) } else { Ok(lookups) }
    }

    /// The event, and whether the item has an `id`.
    fn event<'a>(
        &'a self,
        input: &MappingInput<'_>,
        evaluator: &mut DraftEvaluator<'a>,
    ) -> Result<(Event, bool), InvalidField> {
        let (kind, name) = self.name(evaluator).map_err(|reason| ("event".to_owned(), reason))?;
        let id = self.id.as_ref().and_then(|id| evaluator.value("id", id));
        let id = id.map(|id| to_identifier(&id).unwrap_or_else(|| id.to_string())).filter(|id| !id.is_empty());
        let (message_id, former_message_id) = match id.as_deref() {
            Some(id) if is_damaged(id) => {
                evaluator.omitted_fields.push(OmittedField::new(
                    "id",
                    &FormulaError::InvalidOperand(format!("the id is `{id}`, {NOT_UTF8}")),
                ));
                self.message_ids(input, None)
            }
            id => self.message_ids(input, id),
        };
        let stated_time = self.timestamp.as_ref().and_then(|timestamp| evaluator.value("timestamp", timestamp));
        let stated_time = stated_time.and_then(|stated_time| {
            let unfit = || {
                FormulaError::InvalidOperand(format!(
                    "invalid timestamp {stated_time}: expected RFC 3339, or seconds or milliseconds since 1970"
                ))
            };
            parse_timestamp(&stated_time)
                .ok_or_else(|| evaluator.omitted_fields.push(OmittedField::new("timestamp", &unfit())))
                .ok()
        });
        let timestamp = stated_time.or(input.at).map(to_millis);
        let mut object = |field, shape: &'a Option<FieldTemplate>| {
            shape.as_ref().map_or_else(|| Ok(Fields::new()), |shape| shape.object(field, evaluator))
        };
        let mut event = Event {
            message_id,
            former_message_id,
            origin: None,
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
        event.origin = Some(EventOrigin::from_service(&event));
        if evaluator.copied > COPIED_WEIGHT_MAX || event.weight() > Event::WEIGHT_MAX {
            let max = Event::WEIGHT_MAX;
            let reason = format!("the event is larger than {max} bytes: map only the fields that your rules read");
            return Err(("properties".to_owned(), reason));
        }
        Ok((event, id.is_some_and(|id| !is_damaged(&id))))
    }

    /// Returns the message id, and the id that an item had if it was stored below format 8, so that a retry of that
    /// item is a duplicate. Those ids all include the item's position.
    fn message_ids(&self, input: &MappingInput<'_>, id: Option<&str>) -> (MessageId, Option<MessageId>) {
        let at = |position: &str| message_id(&format!("{}{position}/", input.id_prefix), id.unwrap_or(input.name));
        let positioned = at(&input.position.path());
        match id.filter(|_| self.id_reads_item).map(|_| at("")).filter(|anywhere| *anywhere != positioned) {
            Some(anywhere) => (anywhere, Some(positioned)),
            None => (positioned, None),
        }
    }

    fn name<'a>(&'a self, evaluator: &mut DraftEvaluator<'a>) -> Result<(EventKind, EventName), String> {
        let formula = match &self.name {
            Some(EventNameSpec::Computed(formula)) => formula,
            Some(EventNameSpec::Fixed(name)) => return Ok((EventKind::Track, name.clone())),
            None => {
                return Ok((
                    EventKind::Identify,
                    EventName::new(EventKind::Identify.name()).expect("the built-in name is valid"),
                ));
            }
        };
        let known = evaluator.omitted_fields.len();
        let name = evaluator.value("event", formula).ok_or_else(|| evaluator.take_reasons(known))?;
        let name =
            to_identifier(&name).ok_or_else(|| format!("{} is {}, not a string", formula.source(), name.kind()))?;
        Ok((EventKind::Track, EventName::new(&name).map_err(|error| error.to_string())?))
    }
}

/// Whether bytes of a form, a Kafka key or a Kafka header were replaced when it was decoded. Different ids would then
/// be equal.
pub(crate) fn is_damaged(text: &str) -> bool {
    text.contains(char::REPLACEMENT_CHARACTER)
}

/// Converts a string or an integer to an id or name, trimming whitespace and zero-width characters.
fn to_identifier(value: &Value) -> Option<String> {
    let is_space = |c: char| c.is_whitespace() || matches!(c, '\u{200b}' | '\u{2060}' | '\u{feff}');
    match value {
        Value::String(text) => Some(text.trim_matches(is_space).to_owned()),
        Value::Int(number) => Some(number.to_string()),
        // Some languages can write integers only as floats.
        Value::Double(number) if number.fract() == 0.0 && number.abs() < 1e15 => Some(number.to_string()),
        _ => None,
    }
}

/// Builds a message id. An `id` that would make it invalid is replaced by its hash.
fn message_id(prefix: &str, id: &str) -> MessageId {
    let hashed = || MessageId::new(&format!("{prefix}#{:032x}", xxh3_128(id.as_bytes()))).ok();
    let is_kept = !id.ends_with(char::is_whitespace);
    let whole = MessageId::new(&format!("{prefix}{id}")).ok().filter(|_| is_kept);
    whole.or_else(hashed).expect("the generated message id is valid")
}

/// Parses a date and time (UTC by default), or a Unix time in whichever unit puts it between 1973 and 2286.
pub fn parse_timestamp(value: &Value) -> Option<Timestamp> {
    let number = value.as_number().or_else(|| value.as_str()?.trim().parse().ok());
    let millis = match number {
        Some(seconds @ 1e8..1e10) => seconds * 1e3,
        Some(millis @ 1e11..1e13) => millis,
        Some(micros @ 1e14..1e16) => micros / 1e3,
        Some(nanos @ 1e17..1e19) => nanos / 1e6,
        Some(_) => return None,
        None => {
            let instant = value.as_str()?.parse::<DateOrInstant>().ok()?.instant(&TimeZone::UTC);
            // Go and .NET write the year 1 for an unset time.
            return (instant > Timestamp::UNIX_EPOCH).then_some(instant);
        }
    };
    #[expect(clippy::cast_possible_truncation, reason = "it is below 2^53")]
    Timestamp::from_millisecond(millis.round() as i64).ok()
}

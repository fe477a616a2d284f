//! The items that a `digest` step has collected. They are stored in `context.digest` of the collecting enrolment.

use baton_journey::step::digest::{DIGEST_FIELD, DigestOrder, DigestStep};
use baton_model::text_id::CorrelationKey;
use baton_model::time::from_millis;
use baton_model::value::{EncodedFields, Fields, Value};

use crate::Enrolment;
use crate::phases::event_order::EventTime;

pub(crate) const KEY: &str = "key";
const COUNT: &str = "count";
const ITEMS: &str = "items";
const SUMS: &str = "sums";
const ORIGINS: &str = "origins";
const SPARE: &str = "spare";

/// The most bytes of items beyond `max_items`, which are kept to take the place of removed ones.
const SPARE_BYTES_MAX: usize = 8 * 1024;

/// The contents of one digest.
#[derive(Debug, Clone, Default)]
pub(crate) struct Digest {
    pub key: String,
    /// How many enrolments it combines, including those whose items were not kept.
    pub count: i64,
    /// The total of each property that the step adds up, including the items that were not kept.
    pub sums: Fields,
    /// The items that a message shows, followed by the spare ones.
    pub items: Vec<Value>,
    /// How many items a message shows at most.
    pub shown_max: usize,
    /// The origin of each item, followed by those of the items that were only counted. `None` in a digest that was
    /// begun below format 10.
    pub origins: Option<Vec<ItemOrigin>>,
}

/// The enrolment that brought an item.
#[derive(Debug, Clone)]
pub(crate) struct ItemOrigin {
    pub key: Option<CorrelationKey>,
    /// The time of its entry event.
    pub time: EventTime,
    /// What it has added to each sum.
    pub amounts: Fields,
}

impl Digest {
    pub fn from_context(context: &EncodedFields) -> Option<Self> {
        let Value::Map(mut fields) = context.get(DIGEST_FIELD)? else { return None };
        let mut list = |name: &str| if let Value::List(values) = fields.remove(name)? { Some(values) } else { None };
        let mut items = list(ITEMS).unwrap_or_default();
        let shown_max = items.len();
        items.extend(list(SPARE).unwrap_or_default());
        let origins = list(ORIGINS).and_then(|origins| origins.iter().map(ItemOrigin::from_value).collect());
        Some(Self {
            key: fields.get(KEY)?.as_str()?.to_owned(),
            count: if let Some(Value::Int(count)) = fields.get(COUNT) { *count } else { 0 },
            sums: if let Some(Value::Map(sums)) = fields.remove(SUMS) { sums } else { Fields::new() },
            origins: origins.filter(|origins: &Vec<_>| origins.len() >= items.len()),
            items,
            shown_max,
        })
    }

    /// Returns the field of the context that holds this digest.
    pub fn into_context(mut self) -> Fields {
        let spare = self.items.split_off(self.shown_max.min(self.items.len()));
        let origins = self.origins.map(|origins| Value::List(origins.iter().map(ItemOrigin::to_value).collect()));
        let fields =
            [(KEY, Value::String(self.key)), (COUNT, Value::Int(self.count)), (ITEMS, Value::List(self.items))];
        let fields = fields.into_iter().chain(origins.map(|origins| (ORIGINS, origins)));
        let fields = fields.chain((!self.sums.is_empty()).then_some((SUMS, Value::Map(self.sums))));
        let fields = fields.chain((!spare.is_empty()).then_some((SPARE, Value::List(spare))));
        let fields = fields.map(|(name, value)| (name.to_owned(), value)).collect();
        Fields::from_iter([(DIGEST_FIELD.to_owned(), Value::Map(fields))])
    }

    /// Returns the total of a property, or `None` if some of the items are neither kept nor in a sum.
    fn total(&self, name: &str) -> Option<f64> {
        let is_complete = usize::try_from(self.count) == Ok(self.items.len());
        let of_items = || is_complete.then(|| self.items.iter().map(|item| amount(item, name)).sum());
        self.sums.get(name).and_then(Value::as_number).or_else(of_items)
    }

    /// Adds the totals of the `brought` items to the sums of the step. A sum that would be incomplete is left out, so
    /// that no message prints a wrong one.
    pub fn add_totals(&mut self, brought: &Self, step: &DigestStep) {
        let sum = |name: &String| Some((name.clone(), to_value(self.total(name)? + brought.total(name)?)));
        self.sums = step.sums.iter().filter_map(sum).collect();
    }

    /// Counts an enrolment, and keeps as much of it as is given and as the step allows.
    pub fn add(&mut self, origin: Option<&ItemOrigin>, item: Option<&Value>, step: &DigestStep) {
        self.count += 1;
        let index = if item.is_some() && step.order == DigestOrder::Newest { 0 } else { self.items.len() };
        if let Some((origins, origin)) = self.origins.as_mut().zip(origin) {
            origins.insert(index, origin.clone());
        }
        if let Some(item) = item {
            self.items.insert(index, item.clone());
            self.shown_max = usize::try_from(step.max_items).unwrap_or(usize::MAX);
            let mut bytes = 0;
            let spare = self.items.iter().skip(self.shown_max).take_while(|item| {
                bytes += item.weight();
                self.origins.is_some() && bytes <= SPARE_BYTES_MAX
            });
            self.items.truncate(self.shown_max.saturating_add(spare.count()));
        }
    }

    /// Forgets the spare items, and the origins of all that a message does not show.
    pub fn keep_only_shown(&mut self) {
        self.items.truncate(self.shown_max);
        if let Some(origins) = &mut self.origins {
            origins.truncate(self.items.len());
        }
    }

    /// Removes the enrolment whose origin has this index.
    pub fn remove(&mut self, index: usize) {
        self.count -= 1;
        let origin = self.origins.as_mut().map(|origins| origins.remove(index));
        let item = (index < self.items.len()).then(|| self.items.remove(index));
        let rest = |(name, sum): (String, Value)| {
            let noted = origin.as_ref().and_then(|origin| origin.amounts.get(&name)?.as_number());
            let removed = item.as_ref().map(|item| amount(item, &name)).or(noted)?;
            Some((name, to_value(sum.as_number()? - removed)))
        };
        self.sums = std::mem::take(&mut self.sums).into_iter().filter_map(rest).collect();
    }
}

/// Returns what an item adds to the sum of a property. Anything but a number, or a string of one, counts as 0.
fn amount(item: &Value, name: &str) -> f64 {
    item.at([name]).and_then(Value::to_amount).and_then(|amount| amount.as_number()).unwrap_or(0.0)
}

/// Rounds a sum to millionths, so that adding and removing prices leaves no binary fraction behind.
#[expect(clippy::cast_possible_truncation, reason = "the number is whole, and within the range")]
fn to_value(sum: f64) -> Value {
    /// Beyond this, a double cannot have millionths.
    const FRACTIONAL_MAX: f64 = 9e9;
    const WHOLE_MAX: f64 = 9e15;
    let sum = if sum.abs() < FRACTIONAL_MAX { (sum * 1e6).round() / 1e6 } else { sum.clamp(f64::MIN, f64::MAX) };
    if sum.fract() == 0.0 && sum.abs() < WHOLE_MAX { Value::Int(sum as i64) } else { Value::Double(sum) }
}

impl ItemOrigin {
    pub fn of(enrolment: &Enrolment) -> Self {
        Self { key: enrolment.key.clone(), time: EventTime::of(&enrolment.event), amounts: Fields::new() }
    }

    /// Returns a copy that remembers the amounts of its item, which may not be kept.
    pub fn with_amounts(&self, item: Option<&Value>, step: &DigestStep) -> Self {
        let Some(item) = item else { return self.clone() };
        let amounts = step.sums.iter().map(|name| (name.clone(), to_value(amount(item, name)))).collect();
        Self { amounts, ..self.clone() }
    }

    fn from_value(value: &Value) -> Option<Self> {
        let Value::List(values) = value else { return None };
        let [key, Value::Int(millis), Value::Bool(is_stated), rest @ ..] = &values[..] else { return None };
        let time = EventTime { at: from_millis(*millis), is_stated: *is_stated };
        let amounts = if let [Value::Map(amounts)] = rest { amounts.clone() } else { Fields::new() };
        Some(Self { key: key.as_str().and_then(|key| CorrelationKey::new(key).ok()), time, amounts })
    }

    fn to_value(&self) -> Value {
        let key = self.key.as_ref().map_or(Value::Null, |key| Value::from(key.as_str()));
        let mut values = vec![key, Value::Int(self.time.at.as_millisecond()), Value::Bool(self.time.is_stated)];
        values.extend((!self.amounts.is_empty()).then(|| Value::Map(self.amounts.clone())));
        Value::List(values)
    }
}

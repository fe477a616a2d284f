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
        let fields = fields.chain((!spare.is_empty()).then_some((SPARE, Value::List(spare))));
        let fields = fields.map(|(name, value)| (name.to_owned(), value)).collect();
        Fields::from_iter([(DIGEST_FIELD.to_owned(), Value::Map(fields))])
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
        if let Some(origins) = &mut self.origins {
            origins.remove(index);
        }
        if index < self.items.len() {
            self.items.remove(index);
        }
    }
}

impl ItemOrigin {
    pub fn of(enrolment: &Enrolment) -> Self {
        Self { key: enrolment.key.clone(), time: EventTime::of(&enrolment.event) }
    }

    fn from_value(value: &Value) -> Option<Self> {
        let Value::List(values) = value else { return None };
        let [key, Value::Int(millis), Value::Bool(is_stated)] = &values[..] else { return None };
        let time = EventTime { at: from_millis(*millis), is_stated: *is_stated };
        Some(Self { key: key.as_str().and_then(|key| CorrelationKey::new(key).ok()), time })
    }

    fn to_value(&self) -> Value {
        let key = self.key.as_ref().map_or(Value::Null, |key| Value::from(key.as_str()));
        Value::List(vec![key, Value::Int(self.time.at.as_millisecond()), Value::Bool(self.time.is_stated)])
    }
}

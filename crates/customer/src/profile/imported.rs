//! The consent of an imported contact. It is in the context of the `identify` event that has their traits, so that a
//! contact takes one decision.

use baton_model::event::{Event, EventKind, IMPORTED};
use baton_model::identity::is_from_visitor;
use baton_model::permission::{Preference, PreferenceStatement, StatementBasis};
use baton_model::profile::{Consent, Subscription};
use baton_model::suppression::ImportId;
use baton_model::text_id::{PurposeId, TopicId};
use baton_model::time::to_millis;
use baton_model::value::{EncodedFields, Value};
use jiff::Timestamp;

use crate::unsigned::is_unsigned;

const FIELD: &str = "imported_consent";

/// The field of the context that names an import whose consent the event removes.
pub const UNDONE_IMPORT: &str = "undone_import";

/// What a contact has agreed to in another product.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ImportedConsent {
    /// The purposes that they consented to.
    pub purposes: Vec<PurposeId>,
    /// The topics that they subscribed to.
    pub topics: Vec<TopicId>,
    /// Where they agreed.
    pub source: String,
    /// When they agreed, if that is known.
    pub time: Option<Timestamp>,
    /// The import. Events that were stored below format 10 may name none.
    pub import: Option<ImportId>,
}

impl ImportedConsent {
    /// Whether they have agreed to nothing.
    pub fn is_empty(&self) -> bool {
        self.purposes.is_empty() && self.topics.is_empty()
    }

    /// Encodes the consent as the context of an `identify` event.
    pub fn to_context(&self) -> EncodedFields {
        let fields = [
            ("purposes", Value::List(self.purposes.iter().map(|id| id.as_str().into()).collect())),
            ("topics", Value::List(self.topics.iter().map(|id| id.as_str().into()).collect())),
            ("source", self.source.as_str().into()),
            ("time", self.time.map_or(Value::Null, |time| Value::String(time.to_string()))),
            ("import", self.import.map_or(Value::Null, |import| Value::Int(import.0.cast_signed()))),
        ];
        let consent = Value::Map(fields.into_iter().map(|(name, value)| (name.to_owned(), value)).collect());
        [(IMPORTED.to_owned(), Value::Bool(true))]
            .into_iter()
            .chain((!self.is_empty()).then(|| (FIELD.to_owned(), consent)))
            .collect()
    }

    /// Returns the opt-ins. They keep their date as proof, but reverse no opt-out, because another product's date may
    /// be that of a migration.
    pub fn statements(&self, now: Timestamp) -> impl Iterator<Item = PreferenceStatement> {
        let at = self.time.map_or(now, |time| to_millis(time).min(now));
        let consents = self.purposes.iter().map(|id| Preference::Consent(id.clone(), Consent::Granted));
        let subscriptions = self.topics.iter().map(|id| Preference::Subscription(id.clone(), Subscription::Subscribed));
        consents.chain(subscriptions).map(move |value| PreferenceStatement {
            value,
            at,
            source: self.source.clone(),
            confirmed_on: None,
            authority: self.import.map_or(StatementBasis::Undated, |import| StatementBasis::Imported(import.0)),
        })
    }

    pub(super) fn from_event(event: &Event) -> Option<Self> {
        if !is_import(event) {
            return None;
        }
        let Value::Map(fields) = event.context.get(FIELD)? else { return None };
        Some(Self {
            purposes: ids(fields.get("purposes")?)?,
            topics: ids(fields.get("topics")?)?,
            source: fields.get("source")?.as_str()?.to_owned(),
            time: fields.get("time").and_then(|time| time.as_str()?.parse().ok()),
            import: match fields.get("import") {
                Some(Value::Int(id)) => Some(ImportId(id.cast_unsigned())),
                _ => None,
            },
        })
    }
}

/// The name of the import whose consent the event removes.
pub(super) fn undone_by(event: &Event) -> Option<&str> {
    is_import(event).then(|| event.context.text(UNDONE_IMPORT))?
}

fn is_import(event: &Event) -> bool {
    event.historical && event.kind == EventKind::Identify && !is_unsigned(event) && !is_from_visitor(&event.context)
}

fn ids<Id: std::str::FromStr>(list: &Value) -> Option<Vec<Id>> {
    let Value::List(items) = list else { return None };
    items.iter().map(|item| item.as_str()?.parse().ok()).collect()
}

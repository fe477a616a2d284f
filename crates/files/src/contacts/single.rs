//! A contact who is added by hand. It is an import of one row, so the same rules of permission apply.

use baton_model::tags::TAGS_TRAIT;
use baton_wire::pb::v1 as pb;
use serde_json::{Map, Value};

/// What a person has typed about a new contact.
#[derive(Debug, Clone, Default)]
pub struct NewContact {
    /// The email address.
    pub email: String,
    /// The other traits.
    pub traits: Map<String, Value>,
    /// The tags.
    pub tags: Vec<String>,
    /// Whether the contact has agreed to marketing email.
    pub is_subscribed: bool,
    /// The purposes that they agreed to. Empty if only one is published.
    pub purposes: Vec<String>,
    /// The topics that they agreed to. Empty if only one needs an opt-in.
    pub topics: Vec<String>,
    /// Where they agreed.
    pub source: String,
}

impl NewContact {
    /// Returns the request that adds the contact, unless a customer has the address. `request_id` names the import, so
    /// each contact has an entry in the audit log and can be undone alone.
    pub fn into_request(mut self, by: &str, request_id: &str) -> pb::ImportContactsRequest {
        if !self.tags.is_empty() {
            self.traits.insert(TAGS_TRAIT.to_owned(), self.tags.into());
        }
        let contact = pb::Contact {
            email: self.email,
            traits_json: Value::Object(self.traits).to_string(),
            subscribed: self.is_subscribed,
            create_only: true,
            ..Default::default()
        };
        pb::ImportContactsRequest {
            contacts: vec![contact],
            purposes: self.purposes,
            topics: self.topics,
            source: if self.source.trim().is_empty() { format!("added by {by}") } else { self.source },
            name: format!("by hand {request_id}"),
            by: by.to_owned(),
            ..Default::default()
        }
    }
}

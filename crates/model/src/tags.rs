//! A customer's tags, which are the list in the trait `tags`.
//!
//! Two people may tag a customer at the same time. An event therefore carries [`TagChanges`], and the customer's
//! decision applies them to the list as it is then.

use std::collections::BTreeSet;

use crate::value::{EncodedFields, Fields, Value};

/// The name of the trait.
pub const TAGS_TRAIT: &str = "tags";

/// The field of an event's context that has its [`TagChanges`].
const CHANGES_FIELD: &str = "tag_changes";

/// Returns the tags among a customer's traits. A value that is not a list counts as one tag.
pub fn tags(traits: &Fields) -> &[Value] {
    match traits.get(TAGS_TRAIT) {
        Some(Value::List(tags)) => tags,
        None | Some(Value::Null) => &[],
        Some(single) => std::slice::from_ref(single),
    }
}

/// Returns a tag as people read and type it. Services may have sent numbers as tags.
pub fn tag_text(tag: &Value) -> String {
    tag.as_str().map_or_else(|| tag.to_string(), str::to_owned)
}

/// Tags to add and to remove.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct TagChanges {
    /// Appended in this order, unless the customer has them.
    pub add: Vec<Value>,
    /// Removed if the customer has them.
    pub remove: Vec<Value>,
}

impl TagChanges {
    /// Reads the changes in an event's context.
    pub fn from_context(context: &EncodedFields) -> Option<Self> {
        let Value::Map(mut fields) = context.get(CHANGES_FIELD)? else { return None };
        let mut list = |name: &str| match fields.remove(name) {
            Some(Value::List(tags)) => tags,
            _ => Vec::new(),
        };
        Some(Self { add: list("add"), remove: list("remove") })
    }

    /// Returns an event's context with these changes, if there are any.
    pub fn add_to_context(self, context: EncodedFields) -> EncodedFields {
        if self.is_empty() {
            return context;
        }
        let fields = [("add".to_owned(), Value::List(self.add)), ("remove".to_owned(), Value::List(self.remove))];
        context.with(CHANGES_FIELD, Value::Map(fields.into_iter().collect()))
    }

    /// Whether nothing is added or removed.
    pub fn is_empty(&self) -> bool {
        self.add.is_empty() && self.remove.is_empty()
    }

    /// Returns the new value of the trait. Without tags it is an empty list, so that rules can still search it.
    pub fn apply(&self, traits: &Fields) -> Value {
        let mut seen: BTreeSet<String> = self.remove.iter().map(tag_text).collect();
        Value::List(tags(traits).iter().chain(&self.add).filter(|tag| seen.insert(tag_text(tag))).cloned().collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn changes_keep_other_tags_and_their_order() {
        let list = |tags: &[&str]| tags.iter().map(|tag| Value::from(*tag)).collect::<Vec<_>>();
        let changes = TagChanges { add: list(&["new", "VIP", "new"]), remove: list(&["old", "2024"]) };
        for (before, after) in [
            (Value::Null, list(&["new", "VIP"])),
            (Value::from("green"), list(&["green", "new", "VIP"])),
            (Value::List(list(&["VIP", "old", "green"])), list(&["VIP", "green", "new"])),
            (Value::List(vec![Value::Int(2024)]), list(&["new", "VIP"])),
        ] {
            assert_eq!(changes.apply(&Fields::from_iter([(TAGS_TRAIT.to_owned(), before)])), Value::List(after));
        }
    }

    #[test]
    fn the_stored_form_of_changes_is_stable() {
        let changes = TagChanges { add: vec!["VIP".into()], remove: vec!["old".into()] };
        let context = changes.clone().add_to_context(EncodedFields::default());
        assert_eq!(context.to_json(), r#"{"tag_changes":{"add":["VIP"],"remove":["old"]}}"#);
        assert_eq!(TagChanges::from_context(&context), Some(changes));
    }
}

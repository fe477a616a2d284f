//! A request of a *sync*, which mirrors a segment of customers to a list in an external tool.

use std::fmt;

use baton_model::value::Fields;

/// Members to add to a list, or to remove from it.
#[derive(Clone, PartialEq)]
pub struct ExternalListChange {
    /// The provider's id of the list.
    pub list: String,
    /// The name of the field that identifies members.
    pub key: String,
    /// Whether the members are removed. Otherwise they are added or updated.
    pub is_removal: bool,
    /// The key and the fields of each member. A removal has no fields. A field that has lost its value is null.
    pub members: Vec<(String, Fields)>,
}

impl ExternalListChange {
    /// Returns `add` or `remove`.
    pub fn action(&self) -> &'static str {
        if self.is_removal { "remove" } else { "add" }
    }
}

impl fmt::Debug for ExternalListChange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ExternalListChange")
            .field("list", &self.list)
            .field("members", &self.members.len())
            .finish_non_exhaustive()
    }
}

//! Lists and groups, whose members can all be given one event. A customer's traits say which ones they belong to.

use std::collections::BTreeSet;
use std::fmt;

use crate::profile::Profile;
use crate::taxonomy::text_or_number;
use crate::value::Value;

/// The trait that names the lists a customer is on.
pub const LISTS_TRAIT: &str = "lists";

/// The trait that describes the customer's group, with its `id`.
pub const GROUP_TRAIT: &str = "group";

/// A list by its name, or a group by its id.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum CustomerSet {
    /// The customers whose trait `lists` contains this name.
    List(String),
    /// The customers whose trait `group` has this id.
    Group(String),
}

impl CustomerSet {
    /// The longest name. It is part of storage keys.
    pub const NAME_BYTES_MAX: usize = 256;

    /// Returns the sets that a customer belongs to. Anyone can send an unsigned event, so its traits do not count.
    pub fn all_of(profile: &Profile) -> BTreeSet<Self> {
        let name = |value: &Value| {
            text_or_number(value).map(|name| name.trim().to_owned()).filter(|name| Self::is_valid_name(name))
        };
        let lists = match profile.trusted_trait(LISTS_TRAIT) {
            Some(Value::List(names)) => &names[..],
            single => single.map_or_default(std::slice::from_ref),
        };
        let group = profile.trusted_trait(GROUP_TRAIT).and_then(|group| name(group.at(["id"])?));
        lists.iter().filter_map(name).map(Self::List).chain(group.map(Self::Group)).collect()
    }

    /// Whether a list or a group can have this name.
    pub fn is_valid_name(name: &str) -> bool {
        (1..=Self::NAME_BYTES_MAX).contains(&name.len()) && !name.contains(char::is_control)
    }
}

impl fmt::Display for CustomerSet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::List(name) => write!(f, "list {name}"),
            Self::Group(id) => write!(f, "group {id}"),
        }
    }
}

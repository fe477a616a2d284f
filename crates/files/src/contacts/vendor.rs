//! The mappings of other products' exports. Names and values are compared by their letters and digits, in lower case.
//! A name that ends with `*` stands for all that begin with it.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use super::{ContactField, ContactStatus};
use crate::names::fold;

/// Applies to every file, after the mapping of its vendor.
pub(super) static GENERIC: LazyLock<Vendor> = LazyLock::new(|| Vendor::parse(include_str!("mappings/generic.toml")));

static VENDORS: LazyLock<[Vendor; 14]> = LazyLock::new(|| {
    [
        include_str!("mappings/customer-io.toml"),
        include_str!("mappings/braze.toml"),
        include_str!("mappings/constant-contact.toml"),
        include_str!("mappings/mailchimp.toml"),
        include_str!("mappings/klaviyo.toml"),
        include_str!("mappings/brevo.toml"),
        include_str!("mappings/listmonk.toml"),
        include_str!("mappings/shopify.toml"),
        include_str!("mappings/ghost.toml"),
        include_str!("mappings/substack.toml"),
        include_str!("mappings/mailerlite.toml"),
        include_str!("mappings/beehiiv.toml"),
        include_str!("mappings/hubspot.toml"),
        include_str!("mappings/kit.toml"),
    ]
    .map(Vendor::parse)
});

#[derive(Debug, Default, serde::Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct Vendor {
    pub(super) name: String,
    /// What the user must know about the export.
    pub(super) note: String,
    /// An ambiguous date begins with its day.
    pub(super) day_first: bool,
    /// A row has agreed only if its column of consent times has one, whatever status the user gives the file.
    pub(super) consent_needs_time: bool,
    /// A file is this vendor's if it has all columns of one of these lists.
    recognised_by: Vec<Vec<String>>,
    /// The status of every row, by the first of these words that is in the file's name.
    status_by_file_name: Vec<(String, ContactStatus)>,
    /// The status of rows without one, by the first of these columns that the file has.
    status_by_column: Vec<(String, ContactStatus)>,
    /// Values of status columns that are about SMS, and say nothing about email.
    pub(super) sms_values: Vec<String>,
    /// A column of yes and no is an opt-out if its name ends with one of these.
    opt_out_endings: Vec<String>,
    pub(super) columns: BTreeMap<ContactField, Vec<String>>,
    /// The headers that give a field, best first, if no other column does.
    pub(super) other_spellings: BTreeMap<ContactField, Vec<String>>,
    values: BTreeMap<ContactStatus, Vec<String>>,
}

impl Vendor {
    pub(super) fn recognise(columns: &[String]) -> &'static Self {
        let is_match = |vendor: &&Self| {
            vendor
                .recognised_by
                .iter()
                .any(|names| names.iter().all(|name| columns.iter().any(|column| is_named(column, name))))
        };
        VENDORS.iter().find(is_match).unwrap_or(&GENERIC)
    }

    pub(super) fn field(&self, column: &str) -> Option<ContactField> {
        self.columns.iter().find(|(_, names)| contains(names, column)).map(|(field, _)| field.clone())
    }

    /// The status of each folded value.
    pub(super) fn meanings(&self) -> impl Iterator<Item = (String, ContactStatus)> {
        GENERIC
            .values
            .iter()
            .chain(&self.values)
            .flat_map(|(status, words)| words.iter().map(|word| (fold(word), *status)))
    }

    pub(super) fn names_opt_out(&self, column: &str) -> bool {
        let column = fold(column);
        !column.contains("soft") && self.opt_out_endings.iter().any(|ending| column.ends_with(&fold(ending)))
    }

    pub(super) fn status_of_file(&self, name: &str) -> Option<ContactStatus> {
        self.status_by_file_name.iter().find(|(word, _)| fold(name).contains(&fold(word))).map(|(_, status)| *status)
    }

    pub(super) fn default_status(&self, columns: &[String]) -> Option<ContactStatus> {
        self.status_by_column.iter().find(|(name, _)| contains(columns, name)).map(|(_, status)| *status)
    }

    fn parse(text: &str) -> Self {
        toml::from_str(text).expect("a test reads every mapping")
    }
}

pub(super) fn contains(names: &[String], wanted: &str) -> bool {
    names.iter().any(|name| is_named(wanted, name))
}

fn is_named(column: &str, name: &str) -> bool {
    match name.strip_suffix('*') {
        Some(start) => column.to_lowercase().starts_with(&start.to_lowercase()),
        None => fold(column) == fold(name),
    }
}

//! The fields of an `EventAliases` document, as its author writes them.

use std::collections::BTreeMap;

use baton_model::text_id::EventName;

/// The most aliases of a cluster.
pub(crate) const ALIASES_MAX: usize = 1_000;

/// The new names of renamed events. Baton stores such an event under its earlier name, so history, rules and running
/// enrolments are unaffected. Senders and documents can use either name.
#[derive(Debug, Clone, serde::Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "EventAliases")]
pub struct EventAliasesDocument {
    /// Always `default`, because a cluster has one such document.
    pub id: String,
    /// The renamed events by their new names, such as `Order Placed: {was: Order Completed}`.
    pub aliases: BTreeMap<EventName, AliasDocument>,
}

/// The earlier name of a renamed event.
#[derive(Debug, Clone, serde::Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Alias")]
pub struct AliasDocument {
    /// The name that the event had before.
    pub was: EventName,
}

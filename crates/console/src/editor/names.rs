//! The names of the events, properties and traits that the cluster has received, as suggestions for inputs.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::time::Duration;

use baton_wire::pb::v1 as pb;
use maud::{Html, html};

use crate::api::{ConsoleApi, with_timeout};
use crate::components::text::count_with_noun;

/// Forms are shown without suggestions if the shards take longer than this.
const WAIT_MAX: Duration = Duration::from_secs(3);

/// Each list suggests only this many names.
const SUGGESTIONS_MAX: usize = 300;

/// Suggests the pools of single-use codes.
pub(super) async fn pools(api: &ConsoleApi) -> Html {
    let listed = api.codes().list(with_timeout(WAIT_MAX, pb::ListPoolsRequest::default())).await;
    let pools = listed.map_or_default(|listed| listed.into_inner().pools);
    html! { datalist #pools { @for pool in pools { option value=(pool.id) { (count_with_noun(pool.available, "code")) } } } }
}

/// The received names, most frequent first.
#[derive(Default)]
pub(super) struct NameSuggestions(pub(super) Vec<pb::CountedName>);

impl NameSuggestions {
    pub(super) async fn load(api: &ConsoleApi) -> Self {
        let listed =
            api.insights().list_event_names(with_timeout(WAIT_MAX, pb::ListEventNamesRequest::default())).await;
        let mut names = listed.map_or_default(|listed| listed.into_inner().names);
        names.sort_by_key(|name| Reverse(name.count));
        Self(names)
    }

    /// The distinct names of `events`, `traits` or `properties`.
    pub(super) fn list(&self, list: &'static str) -> impl Iterator<Item = (&str, &pb::CountedName)> {
        let mut seen = BTreeSet::new();
        self.all(list).filter(move |(name, _)| seen.insert(*name))
    }

    /// The JSON types other than `null` in which a trait or property has arrived.
    pub(super) fn types(&self, list: &'static str, name: &str) -> BTreeSet<&str> {
        let types = self.all(list).filter(|(known, _)| *known == name).flat_map(|(_, counted)| &counted.types);
        types.map(String::as_str).filter(|kind| *kind != "null").collect()
    }

    /// Whether the field has only been received as a string, as postcodes are.
    pub(super) fn is_string(&self, list: &'static str, name: &str) -> bool {
        self.types(list, name).into_iter().eq(["string"])
    }

    /// Returns the names in a list, with duplicates: a property appears once for each event that has it.
    fn all(&self, list: &'static str) -> impl Iterator<Item = (&str, &pb::CountedName)> {
        self.0.iter().filter_map(move |counted| {
            let (of, name) = match (counted.event.as_str(), counted.field.as_str()) {
                ("", name) => ("traits", name),
                (name, "") => ("events", name),
                (_, name) => ("properties", name),
            };
            (of == list).then_some((name, counted))
        })
    }

    pub(super) fn suggestions(&self) -> Html {
        html! { @for list in ["events", "traits", "properties"] { datalist id=(list) {
            @for (name, seen) in self.list(list).take(SUGGESTIONS_MAX) {
                option value=(name) { @for kind in &seen.types { (kind) " · " } "seen " (count_with_noun(seen.count, "time")) }
            }
        } } }
    }
}

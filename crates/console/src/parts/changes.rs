//! What was changed in the cluster, as its audit log has it.

use baton_wire::pb::admin::v1 as admin;
use maud::{Markup, html};

use super::clock::Clock;
use super::text::prose;
use crate::address::Address;

/// The method that reads it.
pub(crate) const AUDIT: &str = "/baton.admin.v1.ClusterService/GetAuditLog";

/// The most changes that a short entry names.
const NAMED_MAX: usize = 3;

/// Who did what, and when. Unless it is `whole`, only some of what changed is named.
pub(crate) fn entry(entry: &admin::AuditEntry, whole: bool) -> Markup {
    let shown = if whole { entry.changes.len() } else { NAMED_MAX };
    html! { li.item {
        p.apart { span { bdi { (entry.by) } " " code { bdi { (entry.action) } } } span.soft { (Clock::UTC.full(entry.at)) } }
        @if !entry.refused.is_empty() { p { span.pill.bad { "refused" } " " (prose(&entry.refused)) } }
        @for change in entry.changes.iter().take(shown) {
            p.soft {
                @if let Some(journey) = change.what.strip_prefix("Journey/") { a href=(Address::of("versions").with("id", journey)) { bdi { (change.what) } } }
                @else { bdi { (change.what) } }
                ": " @if !change.before.is_empty() { bdi { (change.before) } " → " } bdi { (if change.after.is_empty() { "removed" } else { &change.after }) }
            }
        }
        @if entry.changes.len() > shown { p.soft { "and " (entry.changes.len() - shown) " more" } }
    } }
}

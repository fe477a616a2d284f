//! Renders entries of the cluster's audit log.

use baton_wire::pb::admin::v1 as admin;
use maud::{Html, html};

use super::clock::TimeFormatter;
use super::text::prose;
use crate::page_url::PageUrl;

/// The most changes that a short entry names.
const NAMED_MAX: usize = 3;

/// Renders who did what, and when. Without `is_detailed`, only some of the changes are named.
pub(crate) fn entry(entry: &admin::AuditEntry, is_detailed: bool) -> Html {
    let shown = if is_detailed { entry.changes.len() } else { NAMED_MAX };
    html! { li.item {
        p.apart { span { bdi { (entry.by) } " " code { bdi { (entry.action) } } } span.soft { (TimeFormatter::UTC.full(entry.at)) } }
        @if !entry.refused.is_empty() { p { span.pill.bad { "refused" } " " (prose(&entry.refused)) } }
        @for change in entry.changes.iter().take(shown) {
            p.soft {
                @if let Some(journey) = change.what.strip_prefix("Journey/") {
                    a href=(PageUrl::new("versions").with("id", journey)) { bdi { (change.what) } }
                }
                @else { bdi { (change.what) } }
                ": "
                @if !change.before.is_empty() { bdi { (change.before) } " → " }
                bdi { (if change.after.is_empty() { "removed" } else { &change.after }) }
            }
        }
        @if entry.changes.len() > shown { p.soft { "and " (entry.changes.len() - shown) " more" } }
    } }
}

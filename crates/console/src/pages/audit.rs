//! The audit log up to a chosen time, which shows the changes that preceded an alarm from any source.

use axum::http::StatusCode;
use baton_wire::pb::admin::v1 as admin;
use jiff::civil::DateTime;
use jiff::tz::TimeZone;
use maud::html;

use super::{ConsolePage, NavSection};
use crate::components::changes::{self, AUDIT_METHOD};
use crate::components::forms::PageContext;
use crate::error::ConsoleError;
use crate::page_url::PageUrl;

const PAGE_SIZE: i32 = 100;
/// The most pages of newer entries that one request skips before it responds anyway.
const SKIPPED_PAGES_MAX: usize = 20;

pub(super) async fn show(PageContext { visitor, page }: PageContext<'_>) -> Result<ConsolePage, ConsoleError> {
    let framed = |body| {
        ConsolePage::new(NavSection::Cluster, "Audit log", body)
            .subtitle("Changes made by users and the balancer, and requests that were refused. Newest first.")
    };
    if !visitor.may_call(AUDIT_METHOD) {
        return Ok(framed(html! { p.note.now { "You need the operator role to view the audit log." } }));
    }
    let end = end_of_minute(page.get("until")).ok_or_else(|| {
        ConsoleError::new(StatusCode::BAD_REQUEST, "invalid `until`: expected a time such as `2024-03-31T09:30`")
    })?;
    let mut log = admin::AuditLog { entries: Vec::new(), next_page_token: page.get_owned("from") };
    for _ in 0..SKIPPED_PAGES_MAX {
        let request = admin::GetAuditLogRequest { page_size: PAGE_SIZE, page_token: log.next_page_token };
        log = visitor.api.cluster().get_audit_log(request).await?.into_inner();
        log.entries.retain(|entry| entry.at.unwrap_or_default().seconds < end);
        if !log.entries.is_empty() || log.next_page_token.is_empty() {
            break;
        }
    }
    Ok(framed(html! {
        form.filters action=(PageUrl::new("audit")) {
            label { "Changes up to (UTC)" input type="datetime-local" name="until" value=(page.get("until")); }
            button { "Show" }
        }
        div.sheet {
            @if log.entries.is_empty() && log.next_page_token.is_empty() {
                div.empty { h2 { "No changes up to that time" } p { "Choose a later time." } }
            }
            ul { @for entry in &log.entries { (changes::entry(entry, true)) } }
            @if !log.next_page_token.is_empty() { p.onward { a.button href=(page.clone().with("from", &log.next_page_token)) { "Earlier" } } }
        }
    }))
}

/// Returns the first Unix second after a UTC minute: `i64::MAX` if `minute` is empty, and `None` if it is invalid.
fn end_of_minute(minute: &str) -> Option<i64> {
    if minute.is_empty() {
        return Some(i64::MAX);
    }
    Some(TimeZone::UTC.to_timestamp(minute.parse::<DateTime>().ok()?).ok()?.as_second() + 60)
}

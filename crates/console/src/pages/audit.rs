//! The audit log from some time back: what changed before an alarm, whoever raised it.

use axum::http::StatusCode;
use baton_wire::pb::admin::v1 as admin;
use jiff::civil::DateTime;
use jiff::tz::TimeZone;
use maud::html;

use super::{Page, Section};
use crate::address::Address;
use crate::parts::changes::{self, AUDIT};
use crate::parts::forms::Forms;
use crate::problem::Problem;

/// The entries of a page, and how many pages of later ones are passed before one is shown all the same.
const ENTRIES: i32 = 100;
const PASSED_MAX: usize = 20;

pub(super) async fn show(Forms { visitor, page }: Forms<'_>) -> Result<Page, Problem> {
    let framed = |body| {
        Page::new(Section::Cluster, "Audit log", body)
            .about("Changes made by users and the balancer, and requests that were refused. Newest first.")
    };
    if !visitor.may(AUDIT) {
        return Ok(framed(html! { p.note.now { "You need the operator role to view the audit log." } }));
    }
    let end = end_of(page.get("until")).ok_or_else(|| {
        Problem::new(StatusCode::BAD_REQUEST, "invalid `until`: expected a time such as `2024-03-31T09:30`")
    })?;
    let mut log = admin::AuditLog { entries: Vec::new(), next_page_token: page.owned("from") };
    for _ in 0..PASSED_MAX {
        let request = admin::GetAuditLogRequest { page_size: ENTRIES, page_token: log.next_page_token };
        log = visitor.api.cluster().get_audit_log(request).await?.into_inner();
        log.entries.retain(|entry| entry.at.unwrap_or_default().seconds < end);
        if !log.entries.is_empty() || log.next_page_token.is_empty() {
            break;
        }
    }
    Ok(framed(html! {
        form.filters action=(Address::of("audit")) {
            label { "Changes up to (UTC)" input type="datetime-local" name="until" value=(page.get("until")); }
            button { "Show" }
        }
        div.sheet {
            @if log.entries.is_empty() && log.next_page_token.is_empty() { div.empty { h2 { "No changes up to that time" } p { "Choose a later time." } } }
            ul { @for entry in &log.entries { (changes::entry(entry, true)) } }
            @if !log.next_page_token.is_empty() { p.onward { a.button href=(page.clone().with("from", &log.next_page_token)) { "Earlier" } } }
        }
    }))
}

/// The second behind that minute.
fn end_of(minute: &str) -> Option<i64> {
    if minute.is_empty() {
        return Some(i64::MAX);
    }
    Some(TimeZone::UTC.to_timestamp(minute.parse::<DateTime>().ok()?).ok()?.as_second() + 60)
}

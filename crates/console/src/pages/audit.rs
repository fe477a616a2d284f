//! The audit log, filtered by time and person.

use axum::http::StatusCode;
use baton_model::time::saturating_add;
use baton_wire::instant;
use baton_wire::pb::admin::v1 as admin;
use jiff::civil::DateTime;
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp};
use maud::html;

use super::{ConsolePage, NavSection};
use crate::components::changes;
use crate::components::forms::PageContext;
use crate::error::ConsoleError;
use crate::page_url::PageUrl;

const PAGE_SIZE: i32 = 100;
const MINUTE: SignedDuration = SignedDuration::from_mins(1);

pub(super) async fn show(PageContext { visitor, page }: PageContext<'_>) -> Result<ConsolePage, ConsoleError> {
    let framed = |body| {
        ConsolePage::new(NavSection::Cluster, "Audit log", body)
            .subtitle("Changes made by users and the balancer, and requests that were refused. Newest first.")
    };
    let request = admin::GetAuditLogRequest {
        page_size: PAGE_SIZE,
        page_token: page.get_owned("from"),
        since_time: minute(page, "since")?.map(instant::to_pb),
        until_time: minute(page, "until")?.map(|start| instant::to_pb(saturating_add(start, MINUTE))),
        person: page.get_owned("person"),
    };
    let log = visitor.api.cluster().get_audit_log(request).await?.into_inner();
    Ok(framed(html! {
        form.filters action=(PageUrl::new("audit")) {
            label { "Person or API key" input name="person" value=(page.get("person")); }
            label { "Changes from (UTC)" input type="datetime-local" name="since" value=(page.get("since")); }
            label { "Changes up to (UTC)" input type="datetime-local" name="until" value=(page.get("until")); }
            button { "Show" }
        }
        div.sheet {
            @if log.entries.is_empty() {
                div.empty { h2 { "No such changes" } p { "Choose another person or a longer time." } }
            }
            ul { @for entry in &log.entries { (changes::entry(entry, true)) } }
            @if !log.next_page_token.is_empty() { p.onward { a.button href=(page.clone().with("from", &log.next_page_token)) { "Earlier" } } }
        }
    }))
}

/// Parses the start of the UTC minute in a parameter, if that is set.
fn minute(page: &PageUrl, name: &str) -> Result<Option<Timestamp>, ConsoleError> {
    let invalid = |_| {
        let reason = format!("invalid `{name}`: expected a time such as `2024-03-31T09:30`");
        ConsoleError::new(StatusCode::BAD_REQUEST, &reason)
    };
    let parse = |text: &str| TimeZone::UTC.to_timestamp(text.parse::<DateTime>()?);
    Some(page.get(name)).filter(|text| !text.is_empty()).map(parse).transpose().map_err(invalid)
}

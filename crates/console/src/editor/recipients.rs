//! The panel that says who would get a message, who is left out and why, and when it reaches each time zone.

use baton_journey::text::edit;
use baton_model::reason::ReasonCode;
use baton_model::time::zone;
use baton_wire::pb::v1 as pb;
use jiff::Timestamp;
use jiff::civil::DateTime;
use maud::{Html, html};
use serde_json::Value;
use tonic::Status;

use super::draft::{EditorDraft, path};
use super::panels::AudienceEstimate;
use super::{broadcast, split_name};
use crate::api::ConsoleApi;
use crate::components::scan::{customer_link, table_with_numbers};
use crate::components::stats::{reason, total};
use crate::components::text::{count_with_noun, number};
use crate::components::time_zones::{city, zone_link};
use crate::page_url::PageUrl;
use crate::pages::audience;

/// The time zones that get a row of their own. The others share one.
const ZONES_SHOWN: usize = 3;

/// When a broadcast goes out.
enum SendTime {
    /// At this time in each recipient's zone.
    Local(DateTime),
    Instant(Timestamp),
}

/// What only the audience of a broadcast reveals.
#[derive(Default)]
pub(super) struct AudienceWarnings {
    pub(super) audience: Option<String>,
    pub(super) content: Option<String>,
}

/// Checks the draft's broadcast against as many customers as one page of the panel counts.
pub(super) async fn warnings(api: &ConsoleApi, draft: &EditorDraft) -> Result<AudienceWarnings, Status> {
    let journey = split_name(&draft.main).1.to_owned();
    let request = pb::GetAudienceRequest { journey, files: draft.stored.files.clone(), ..Default::default() };
    let pb::Audience { sent, held, not_sent, next_page_token, .. } =
        audience::count(api, &PageUrl::new("edit"), request).await?;
    let is_complete = next_page_token.is_empty();
    let unrendered = not_sent.iter().find(|count| count.name == ReasonCode::Render.as_str());
    Ok(AudienceWarnings {
        audience: (is_complete && total(&sent) + total(&held) == 0).then(|| "No one would get it now.".to_owned()),
        content: unrendered.map(|count| {
            format!(
                "It uses a value that is missing for {}{}, who would not get it. Give the value a fallback.",
                if is_complete { "" } else { "at least " },
                count_with_noun(count.count, "customer")
            )
        }),
    })
}

pub(super) async fn show(api: &ConsoleApi, draft: &EditorDraft, page: &PageUrl) -> Result<Html, Status> {
    let id = Some(page.get("journey")).filter(|id| !id.is_empty()).unwrap_or(split_name(&draft.main).1);
    let request = pb::GetAudienceRequest {
        journey: id.to_owned(),
        step: page.get_owned("step"),
        files: draft.stored.files.clone(),
        ..Default::default()
    };
    let estimate = AudienceEstimate::load(api, page, request).await?;
    let text = match draft.text(&format!("Journey/{id}")) {
        Some(text) => text.to_owned(),
        None => api.document("Journey", id, 0).await?.text,
    };
    let journey = edit::get(&text, &path("")).unwrap_or_default();
    let is_broadcast = broadcast::time(&text).is_some();
    let outcome = if is_broadcast { "will get it" } else { "could get it" };

    let pb::Audience { sent, held, not_sent, kept_out, next_page_token, .. } = &estimate.audience;
    let left_out: Vec<_> =
        kept_out.iter().filter(|count| count.name != "entry_where").chain(not_sent).cloned().collect();
    let reached = total(sent) + total(held);
    let all = reached + total(&left_out);
    let people = if reached == 1 { "1 person".to_owned() } else { format!("{} people", number(reached)) };
    Ok(html! {
        p data-recipients=[(is_broadcast && next_page_token.is_empty()).then_some(people)] {
            b.large { (estimate.number(reached)) } " " span.soft { "of " (estimate.number(all)) " " (outcome) }
        }
        (estimate.progress(page))
        (audience::warnings(&estimate.audience, |count| estimate.number(count)))
        p.count { span { (if is_broadcast { "In the audience" } else { "Customers" }) } b.num { (estimate.number(all)) } }
        @for count in &left_out {
            details {
                summary.count {
                    span { (reason(&count.name)) }
                    span.num { (format!("−{}", estimate.number(count.count)).replace("−≈\u{a0}", "≈\u{a0}−")) }
                }
                ul.some { @for id in &count.customer_ids { li { (customer_link(id, "")) } } }
            }
        }
        @for count in held { p.count.soft { span { "would wait: " (reason(&count.name)) } span.num { (estimate.number(count.count)) } } }
        p.hint.onward {
            @if is_broadcast { "Later events can change the result." }
            @else { "Customers get it only if they enter the journey and reach this step. This checks all as if they had." }
        }
        @if journey["entry"].get("schedule").is_some() {
            (time_zones(&estimate, &journey, &draft.defaults.zone, send_time(api, &journey).await?.as_ref()))
        }
    })
}

/// `None` unless the schedule is a plain date and time.
async fn send_time(api: &ConsoleApi, journey: &Value) -> Result<Option<SendTime>, Status> {
    let schedule = &journey["entry"]["schedule"];
    let is_plain = ["every", "offset", "local_time"].iter().all(|field| schedule.get(field).is_none());
    Ok(match schedule["at"].as_str().filter(|_| is_plain) {
        None => None,
        Some("now") => Some(SendTime::Instant(api.now().await?)),
        Some(at) => at.parse().map(SendTime::Instant).or_else(|_| at.parse().map(SendTime::Local)).ok(),
    })
}

/// Renders the recipients by time zone, and says which zone applies to those without one.
fn time_zones(estimate: &AudienceEstimate, journey: &Value, company_zone: &str, time: Option<&SendTime>) -> Html {
    let fallback = journey["timezone"].as_str().unwrap_or(company_zone);
    let zones = &estimate.audience.time_zones;
    let unknown = zones.iter().find(|count| count.name.is_empty()).map_or(0, |count| count.count);
    let shown: Vec<_> = zones.iter().filter(|count| zone(&count.name).is_some()).take(ZONES_SHOWN).collect();
    let others = total(zones) - unknown - shown.iter().map(|count| count.count).sum::<u64>();
    let arrival = |name: &str| {
        let arrival = match time? {
            SendTime::Local(at) => at.to_zoned_datetime(zone(name)?).ok()?.with_time_zone(zone(company_zone)?),
            SendTime::Instant(at) => at.to_zoned_datetime(zone(name)?),
        };
        Some(arrival.strftime("%a %H:%M").to_string())
    };
    let row = |label: &str, count, name: &str| {
        html! {
            @if count > 0 { tr { td { (label) } td.num { (estimate.number(count)) } td.num { (arrival(name).unwrap_or_default()) } } }
        }
    };
    let rows = html! {
        @for count in &shown { (row(&city(&count.name), count.count, &count.name)) }
        (row("Others", others, ""))
        (row("Not known", unknown, fallback))
    };
    let heading = match time {
        Some(SendTime::Local(_)) => format!("{} time", city(company_zone)),
        _ => "Their time".to_owned(),
    };
    html! {
        @if time.is_some() && !zones.is_empty() {
            h3.parted { "When" }
            div.arrival { (table_with_numbers(&["Their zone", "People", &heading], 1..3, &rows)) }
        }
        @if unknown > 0 { p.hint.onward {
            "For " (estimate.number(unknown)) " without a time zone, Baton uses "
            @if fallback == company_zone { "yours: " (zone_link(company_zone)) } @else { "the campaign’s: " (city(fallback)) } "."
        } }
    }
}

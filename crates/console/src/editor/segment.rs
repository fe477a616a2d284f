//! The tabs of a segment: its rule with its size and trend, and its members.

use baton_wire::pb::v1 as pb;
use maud::{Html, html};
use tonic::Status;

use super::form::DocumentForm;
use super::rules::{self, RuleSubject};
use crate::api::ConsoleApi;
use crate::components::chart::columns;
use crate::components::scan::{customer_link, table};
use crate::components::text::{number, object, prose};
use crate::page_url::PageUrl;
use crate::pages::library::used_by;

const TREND_DAYS: u32 = 90;

pub(super) async fn show(api: &ConsoleApi, form: &DocumentForm<'_>) -> Result<Html, Status> {
    let mut insights = api.insights();
    let request = pb::GetSegmentHistoryRequest { workspace: 0, segment: form.id().to_owned(), days: TREND_DAYS };
    let (history, users) = futures::join!(insights.get_segment_history(request), used_by(api, &form.file));
    // A segment that is not published has no history.
    let days = history.map_or_default(|history| history.into_inner().days);
    let sizes: Vec<_> = days.iter().map(|day| (&day.day, day.members)).collect();
    Ok(html! { div.with-side {
        section.sheet {
            h2 { "Customers in this segment" }
            (rules::builder(form, "rule", RuleSubject::Customer))
            @for finding in form.editor.check.at(&form.file, "").filter(|finding| finding.path.is_empty()) {
                p class={ "note onward " (finding.tone()) } { (prose(&finding.message)) }
            }
        }
        aside aria-label="Size and use" {
            (form.editor.panel("size", &form.file))
            @if let [first, .., today] = &days[..] { section.sheet.chart {
                div.apart { h2 { "Trend" } span.soft { "Published: " (number(today.members)) " today" } }
                (columns(&format!("From {} members on {} to {} today", first.members, first.day, today.members), &sizes))
                p.apart.soft aria-hidden="true" { span { (first.day) } span { "Today" } }
            } }
            (users?)
        }
    } })
}

pub(super) async fn members(api: &ConsoleApi, form: &DocumentForm<'_>) -> Result<Html, Status> {
    let page = &form.editor.page;
    let trait_names = ["name", "first_name", "last_name", "email"].map(str::to_owned).to_vec();
    let request = pb::ListMembersRequest {
        segment: form.id().to_owned(),
        page_token: page.get_owned("from"),
        trait_names,
        ..Default::default()
    };
    let pb::ListMembersResponse { members, next_page_token } =
        api.customers().list_members(request).await?.into_inner();
    let rows = html! { @for member in &members {
        @let traits = object(member.traits.as_ref(), &member.traits_json);
        @let of = |name: &str| traits.get(name).and_then(serde_json::Value::as_str).unwrap_or_default();
        @let name = if of("name").is_empty() { [of("first_name"), of("last_name")].join(" ") } else { of("name").to_owned() };
        tr {
            td { (customer_link(&member.customer_id, name.trim())) }
            td { bdi { (of("email")) } }
            td { a href=(PageUrl::new("why").with("customer", &member.customer_id).with("segment", form.id())) { "Why?" } }
        }
    } };
    Ok(html! { div.with-side {
        section.sheet {
            h2 { "Members of the published segment" }
            @if members.is_empty() { p.soft { "No customer is in this segment." } } @else { (table(&["Customer", "Email", "Explanation"], &rows)) }
            @if !next_page_token.is_empty() { p.onward { a.button href=(page.clone().with("from", &next_page_token)) { "More members" } } }
        }
        aside.sheet.fields aria-label="Export" {
            h2 { "Export" }
            input form="export" type="hidden" name="segment" value=(form.id());
            label { "Traits, separated by commas" input form="export" name="traits" value="email, first_name, last_name"; }
            p { button form="export" { "Export CSV" } }
            p.hint { "The file includes customers who have unsubscribed, and a later erasure does not reach it." }
        }
    } })
}

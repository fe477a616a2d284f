//! Shows which customers would get a message. Each request evaluates more customers, and the browser script requests
//! the next page.

use baton_wire::pb::v1 as pb;
use maud::{Html, html};
use tonic::Status;

use super::{ConsolePage, NavSection};
use crate::api::ConsoleApi;
use crate::components::forms::PageContext;
use crate::components::scan::{TIME_BUDGET, customer_link, no_customers_notice, page_budget, table_with_numbers};
use crate::components::stats::{headline_row, reason, total};
use crate::components::text::{count_with_noun, number, percent};
use crate::error::ConsoleError;
use crate::page_url::PageUrl;

pub(super) async fn show(PageContext { visitor, page }: PageContext<'_>) -> Result<ConsolePage, ConsoleError> {
    let journey = page.get("journey");
    let step = page.get("step");
    let request = pb::GetAudienceRequest { journey: journey.to_owned(), step: step.to_owned(), ..Default::default() };
    let audience = count(&visitor.api, page, request).await?;
    let body = html! { div.scan data-rows="Infinity" { div #progress { (render_counts(page, &audience)) } } };
    let about = html! { p.soft {
        "What would happen at "
        a href=(PageUrl::journey(journey).with("step", step)) { bdi { (step) } " in " bdi { (journey) } }
        ": at its send time if it is scheduled, and otherwise if every customer reached it now. Nothing is sent."
    } };
    Ok(ConsolePage { subtitle: about, ..ConsolePage::new(NavSection::Journeys, "Who would get this", body) })
}

/// Continues a count from the page token in the URL, within the time budget of one page.
pub(crate) async fn count(
    api: &ConsoleApi,
    page: &PageUrl,
    mut request: pb::GetAudienceRequest,
) -> Result<pb::Audience, Status> {
    // One call takes half of the budget, or more if it reads several shards of one node.
    let mut is_spent = page_budget(TIME_BUDGET / 2);
    request.page_token = page.get_owned("from");
    loop {
        let audience = api.journeys().get_audience(request.clone()).await?.into_inner();
        if audience.next_page_token.is_empty() || is_spent() {
            return Ok(audience);
        }
        request.page_token = audience.next_page_token;
    }
}

fn render_counts(page: &PageUrl, audience: &pb::Audience) -> Html {
    let pb::Audience { sent, held, not_sent, kept_out, next_page_token, searched_shards, shard_count, .. } = audience;
    let outcomes = [
        (sent, "would get it now", "good"),
        (held, "would get it later", "wait"),
        (not_sent, "would not get it", "bad"),
        (kept_out, "would not enter", "off"),
    ];
    let all = outcomes.iter().map(|(counts, ..)| total(counts)).sum();
    let rows = html! { @for (counts, outcome, tone) in outcomes { @for one in counts { tr {
        td { span class={ "pill " (tone) } { (outcome) } " " (reason(&one.name)) }
        td.num { (number(one.count)) }
        td.num { (percent(one.count, all)) }
        td { ul.some { @for id in &one.customer_ids { li { a href=(PageUrl::customer(id)) { bdi { (id) } } } } } }
    } } } };
    html! {
        (headline_row(&outcomes.map(|(counts, outcome, _)| (number(total(counts)), outcome))))
        (warnings(audience, number))
        div.sheet {
            @if all > 0 { (table_with_numbers(&["Outcome", "Customers", "Share", "Examples"], 1..3, &rows)) }
            @else if next_page_token.is_empty() { div.empty { (no_customers_notice()) } }
            div.progress {
                @if next_page_token.is_empty() {
                    p.soft role="status" { "Count complete: " (count_with_noun(all, "customer")) " checked." }
                } @else {
                    progress value=(searched_shards) max=(shard_count) aria-label="Customers checked" {}
                    p.soft role="status" {
                        "Checked so far: " (count_with_noun(all, "customer")) ", "
                        "at least " (searched_shards * 100 / (*shard_count).max(1)) "\u{a0}% of all."
                    }
                    a.button rel="next" href=(page.clone().with("from", next_page_token)) { "Continue counting" }
                }
            }
        }
    }
}

/// Warns about values that customers lack, shared addresses and too few codes. `number` formats a count.
pub(crate) fn warnings(audience: &pb::Audience, number: impl Fn(u64) -> String) -> Html {
    let examples =
        |count: &pb::Count| html! { ul.some { @for id in &count.customer_ids { li { (customer_link(id, "")) } } } };
    html! {
        @for missing in &audience.missing_values { div.note.wait {
            p {
                code { bdi { (missing.name) } } " has no valid value for " (number(missing.count)) " of them. Add "
                code { "| default:" } " or a condition, or their message is not sent."
            }
            (examples(missing))
        } }
        @for shared in &audience.duplicate_addresses { div.note.wait {
            p {
                (number(shared.count)) " of them would get two copies or more, because another customer has the same "
                (shared.name) ". Merge those who are one person."
            }
            (examples(shared))
        } }
        @for pool in &audience.short_pools { p.note.wait {
            "The pool " bdi { (pool.name) } " has " (count_with_noun(pool.count, "code")) " left. Further messages wait until you "
            a href=(PageUrl::new("codes")) { "upload more" } "."
        } }
    }
}

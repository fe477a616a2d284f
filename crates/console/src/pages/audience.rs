//! Who would get a message. Each page has looked at further customers, and the script asks for the next.

use baton_wire::pb::v1 as pb;
use maud::{Markup, html};
use tokio::time::Instant;
use tonic::Status;

use super::{Page, Section};
use crate::address::Address;
use crate::api::Api;
use crate::parts::figures::{reason, strip, total};
use crate::parts::forms::Forms;
use crate::parts::scan::{BUDGET, nobody, table_with_numbers, who};
use crate::parts::text::{counted, number, percent};
use crate::problem::Problem;

pub(super) async fn show(Forms { visitor, page }: Forms<'_>) -> Result<Page, Problem> {
    let journey = page.get("journey");
    let step = page.get("step");
    let request = pb::GetAudienceRequest { journey: journey.to_owned(), step: step.to_owned(), ..Default::default() };
    let audience = count(&visitor.api, page, request).await?;
    let body = html! { div.scan data-rows="Infinity" { div #progress { (found(page, &audience)) } } };
    let about = html! { p.soft {
        "What would happen at "
        a href=(Address::journey(journey).with("step", step)) { bdi { (step) } " in " bdi { (journey) } }
        ": at its send time if it is scheduled, and otherwise if every customer reached it now. Nothing is sent."
    } };
    Ok(Page { about, ..Page::new(Section::Journeys, "Who would get this", body) })
}

/// Continues a count from where the page says, for as long as one page may take.
pub(crate) async fn count(
    api: &Api,
    page: &Address,
    mut request: pb::GetAudienceRequest,
) -> Result<pb::Audience, Status> {
    let began = Instant::now();
    request.page_token = page.owned("from");
    loop {
        let audience = api.journeys().get_audience(request.clone()).await?.into_inner();
        // A call takes half of it, or more if it reads several shards of one node.
        if audience.next_page_token.is_empty() || began.elapsed() > BUDGET / 2 {
            return Ok(audience);
        }
        request.page_token = audience.next_page_token;
    }
}

fn found(page: &Address, audience: &pb::Audience) -> Markup {
    let pb::Audience { sent, held, not_sent, kept_out, next_page_token, searched_shards, shard_count, .. } = audience;
    let fates = [
        (sent, "would get it now", "good"),
        (held, "would get it later", "wait"),
        (not_sent, "would not get it", "bad"),
        (kept_out, "would not enter", "off"),
    ];
    let all = fates.iter().map(|(counts, ..)| total(counts)).sum();
    let rows = html! { @for (counts, fate, tone) in fates { @for one in counts { tr {
        td { span class={ "pill " (tone) } { (fate) } " " (reason(&one.name)) }
        td.num { (number(one.count)) }
        td.num { (percent(one.count, all)) }
        td { ul.some { @for id in &one.customer_ids { li { a href=(Address::customer(id)) { bdi { (id) } } } } } }
    } } } };
    html! {
        (strip(&fates.map(|(counts, fate, _)| (number(total(counts)), fate))))
        (missing_values(audience, number))
        div.sheet {
            @if all > 0 { (table_with_numbers(&["Outcome", "Customers", "Share", "Examples"], 1..3, &rows)) }
            @else if next_page_token.is_empty() { div.empty { (nobody()) } }
            div.progress {
                @if next_page_token.is_empty() {
                    p.soft role="status" { "Count complete: " (counted(all, "customer")) " checked." }
                } @else {
                    progress value=(searched_shards) max=(shard_count) aria-label="Customers checked" {}
                    p.soft role="status" {
                        "Checked so far: " (counted(all, "customer")) ", "
                        "at least " (searched_shards * 100 / (*shard_count).max(1)) "\u{a0}% of all."
                    }
                    a.button rel="next" href=(page.clone().with("from", next_page_token)) { "Continue counting" }
                }
            }
        }
    }
}

/// A warning for each value that customers lack. `number` formats a count.
pub(crate) fn missing_values(audience: &pb::Audience, number: impl Fn(u64) -> String) -> Markup {
    html! { @for missing in &audience.missing_values { div.note.wait {
        p {
            code { bdi { (missing.name) } } " has no valid value for " (number(missing.count)) " of them. Add "
            code { "| default:" } " or a condition, or their message is not sent."
        }
        ul.some { @for id in &missing.customer_ids { li { (who(id, "")) } } }
    } } }
}

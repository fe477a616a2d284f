//! A search through all customers, as far as one page gets; and how far that is. The script asks for the next page by itself.

use std::time::Duration;

use baton_wire::pb::v1 as pb;
use maud::{Markup, html};
use tokio::time::Instant;
use tonic::Status;

use super::text::counted;
use crate::address::Address;
use crate::api::Api;

/// No further call begins after this, so that a page comes in time however many customers there are.
pub(crate) const BUDGET: Duration = Duration::from_millis(50);

/// The rows at which a search waits for somebody to want more.
pub(crate) const ROWS: usize = 50;

pub(crate) struct Scan {
    pub(crate) found: Vec<pb::FoundCustomer>,
    last: pb::SearchCustomersResponse,
    /// An index leads to those who are looked at.
    is_indexed: bool,
}

impl Scan {
    /// From where the page says.
    pub(crate) async fn of(api: &Api, page: &Address, mut request: pb::SearchCustomersRequest) -> Result<Self, Status> {
        let began = Instant::now();
        let mut found = Vec::new();
        let mut rows = 0;
        request.page_token = page.owned("from");
        let is_indexed = request.parked || request.messages.as_ref().is_some_and(|messages| messages.state == "dead");
        loop {
            request.page_size = i32::try_from(ROWS - rows).unwrap_or(1);
            let mut last = api.customers().search(request.clone()).await?.into_inner();
            // Any later customer may have newer messages.
            if request.messages.as_ref().is_none_or(|messages| !messages.newest) {
                rows += last.customers.iter().map(|customer| customer.messages.len().max(1)).sum::<usize>();
            }
            found.append(&mut last.customers);
            if rows >= ROWS || last.next_page_token.is_empty() || began.elapsed() > BUDGET {
                return Ok(Self { found, last, is_indexed });
            }
            request.page_token = last.next_page_token;
        }
    }

    /// The rows under their heading, and how far the search is. `nothing` shows if it has ended without a row, `nobody` if there was
    /// no customer to look at.
    pub(crate) fn table(&self, page: &Address, heading: &[&str], rows: &Markup, nothing: &Markup) -> Markup {
        let pb::SearchCustomersResponse { next_page_token, searched_count, searched_shards, shard_count, .. } =
            &self.last;
        let searched = counted(*searched_count, "customer");
        html! {
            div.sheet.scan data-rows=(ROWS) {
                (table(heading, rows))
                div #progress.progress {
                    @if next_page_token.is_empty() {
                        div.empty { @if *searched_count == 0 && !self.is_indexed { (nobody()) } @else { (nothing) } }
                        @if !self.is_indexed { p.soft role="status" { "Search complete: " (searched) " checked." } }
                    } @else {
                        progress value=(searched_shards) max=(shard_count) aria-label="Customers searched" {}
                        p.soft role="status" {
                            "Checked so far: " @if !self.is_indexed { (searched) ", " }
                            "at least " (searched_shards * 100 / (*shard_count).max(1)) "\u{a0}% of all."
                        }
                        a.button rel="next" href=(page.clone().with("done", "").with("from", next_page_token)) { "Continue searching" }
                    }
                }
            }
        }
    }
}

pub(crate) fn table(heading: &[&str], rows: &Markup) -> Markup {
    table_with_numbers(heading, heading.len()..heading.len(), rows)
}

/// Those columns have numbers.
pub(crate) fn table_with_numbers(heading: &[&str], numbers: std::ops::Range<usize>, rows: &Markup) -> Markup {
    let head = html! { @for (column, name) in heading.iter().enumerate() { th.num[numbers.contains(&column)] scope="col" { (name) } } };
    // The keyboard reaches what scrolls.
    html! { div.wide tabindex="0" { table { thead { tr { (head) } } tbody { (rows) } } } }
}

pub(crate) fn nobody() -> Markup {
    html! {
        h2 { "No customers yet" }
        p { a href=(Address::of("import")) { "Import your contacts" } ", or send an event: " code { "baton event send ada --trait email=ada@example.com" } }
    }
}

/// A link to the customer, by name and id.
pub(crate) fn who(id: &str, name: &str) -> Markup {
    html! {
        a href=(Address::customer(id)) { bdi { (if name.is_empty() { id } else { name }) } }
        @if !name.is_empty() { " " code.soft { bdi { (id) } } }
    }
}

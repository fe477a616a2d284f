//! One page of a search through all customers, with its progress. The browser script requests the next page
//! automatically.

use std::time::Duration;

use baton_wire::pb::v1 as pb;
use maud::{Html, html};
use tokio::time::Instant;
use tonic::Status;

use super::text::{count_with_noun, number};
use crate::api::ConsoleApi;
use crate::page_url::PageUrl;

/// No further call begins after this, so that a page comes in time however many customers there are.
pub(crate) const TIME_BUDGET: Duration = Duration::from_millis(50);

/// How many calls a page makes in a debug build, so that what a test sees does not depend on the machine's speed.
const DEBUG_CALLS_MAX: usize = 16;

/// The search pauses at this many rows, until the user continues it.
pub(crate) const ROWS_MAX: usize = 50;

/// Starts the budget of one page. The returned function is called after each API call, and is true once the budget is
/// used up.
pub(crate) fn page_budget(time_max: Duration) -> impl FnMut() -> bool {
    let began = Instant::now();
    let mut calls = 0;
    move || {
        calls += 1;
        if cfg!(debug_assertions) { calls >= DEBUG_CALLS_MAX } else { began.elapsed() > time_max }
    }
}

pub(crate) struct CustomerSearchPage {
    pub(crate) found: Vec<pb::FoundCustomer>,
    last: pb::SearchCustomersResponse,
    /// Whether the search uses an index instead of examining every customer.
    is_indexed: bool,
}

impl CustomerSearchPage {
    /// Continues the search from the page token in the URL.
    pub(crate) async fn run(
        api: &ConsoleApi,
        page: &PageUrl,
        mut request: pb::SearchCustomersRequest,
    ) -> Result<Self, Status> {
        let mut is_spent = page_budget(TIME_BUDGET);
        let mut found = Vec::new();
        let mut rows = 0;
        request.page_token = page.get_owned("from");
        let is_indexed = request.parked || request.messages.as_ref().is_some_and(|messages| messages.state == "dead");
        loop {
            request.page_size = i32::try_from(ROWS_MAX - rows).unwrap_or(1);
            let mut last = api.customers().search(request.clone()).await?.into_inner();
            // Any later customer may have newer messages.
            if request.messages.as_ref().is_none_or(|messages| !messages.newest) {
                rows += last.customers.iter().map(|customer| customer.messages.len().max(1)).sum::<usize>();
            }
            found.append(&mut last.customers);
            if rows >= ROWS_MAX || last.next_page_token.is_empty() || is_spent() {
                return Ok(Self { found, last, is_indexed });
            }
            request.page_token = last.next_page_token;
        }
    }

    /// Renders the rows and the search's progress. `no_results` is shown if the search ends without a row, unless the
    /// cluster has no customers at all.
    pub(crate) fn table(&self, page: &PageUrl, heading: &[&str], rows: &Html, no_results: &Html) -> Html {
        html! { div.sheet.scan data-rows=(ROWS_MAX) { (table(heading, rows)) (self.progress(page, no_results, None)) } }
    }

    /// Renders how far the search has come, with the link that continues it. A list of all customers has a `total`.
    pub(crate) fn progress(&self, page: &PageUrl, no_results: &Html, total: Option<u64>) -> Html {
        let pb::SearchCustomersResponse { next_page_token, searched_count, searched_shards, shard_count, .. } =
            &self.last;
        let searched = count_with_noun(*searched_count, "customer");
        let next = page.clone().with("done", "").with("from", next_page_token);
        html! {
            div #progress.progress {
                @if next_page_token.is_empty() {
                    div.empty { @if *searched_count == 0 && !self.is_indexed { (no_customers_notice()) } @else { (no_results) } }
                    @if total.is_some() { p.soft role="status" { (searched) } }
                    @else if !self.is_indexed { p.soft role="status" { "Search complete: " (searched) " checked." } }
                } @else if let Some(total) = total {
                    p.soft role="status" { (number(*searched_count)) " of " (number(total.max(*searched_count))) }
                    a.button rel="next" href=(next) { "Show more" }
                } @else {
                    progress value=(searched_shards) max=(shard_count) aria-label="Customers searched" {}
                    p.soft role="status" {
                        "Checked so far: " @if !self.is_indexed { (searched) ", " }
                        "at least " (searched_shards * 100 / (*shard_count).max(1)) "\u{a0}% of all."
                    }
                    a.button rel="next" href=(next) { "Continue searching" }
                }
            }
        }
    }
}

pub(crate) fn table(heading: &[&str], rows: &Html) -> Html {
    table_with_numbers(heading, heading.len()..heading.len(), rows)
}

/// Renders a table whose columns in the range `numbers` are numeric.
pub(crate) fn table_with_numbers(heading: &[&str], numbers: std::ops::Range<usize>, rows: &Html) -> Html {
    let head = html! { @for (column, name) in heading.iter().enumerate() { th.num[numbers.contains(&column)] scope="col" { (name) } } };
    // `tabindex` lets keyboard users scroll the table.
    html! { div.wide tabindex="0" { table { thead { tr { (head) } } tbody { (rows) } } } }
}

pub(crate) fn no_customers_notice() -> Html {
    html! {
        h2 { "No customers yet" }
        p {
            a href=(PageUrl::new("import")) { "Import your contacts" }
            ", " a href=(PageUrl::new("customers").with("add", "1")) { "add one by hand" }
            ", or send an event: " code { "baton event send ada --trait email=ada@example.com" }
        }
    }
}

/// A link to the customer, by name and id.
pub(crate) fn customer_link(id: &str, name: &str) -> Html {
    html! {
        a href=(PageUrl::customer(id)) { bdi { (if name.is_empty() { id } else { name }) } }
        @if !name.is_empty() { " " code.soft { bdi { (id) } } }
    }
}

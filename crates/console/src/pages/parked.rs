//! Lists the parked customers, whose processing is suspended because several of their decisions failed.

use baton_wire::pb::v1 as pb;
use maud::{Html, html};

use super::{ConsolePage, NavSection};
use crate::actions::FormAction;
use crate::components::clock::TimeFormatter;
use crate::components::forms::PageContext;
use crate::components::scan::{CustomerSearchPage, customer_link};
use crate::error::ConsoleError;
use crate::frame;
use crate::page_url::PageUrl;

pub(super) async fn show(context: PageContext<'_>) -> Result<ConsolePage, ConsoleError> {
    let scan = CustomerSearchPage::run(
        &context.visitor.api,
        context.page,
        pb::SearchCustomersRequest { parked: true, ..Default::default() },
    )
    .await?;
    let rows = html! {
        @for found in &scan.found { @if let Some(parking) = &found.parking {
            tr {
                td { (customer_link(&found.customer_id, &found.name)) }
                td { code { (parking.dead_letter) } (context.button(FormAction::Resume, &[("customer", &found.customer_id)], "Try again")) }
                td.soft { (TimeFormatter::UTC.full(parking.since)) ", documents version " (parking.definitions_version) }
            }
        } }
    };
    let nothing = html! {
        h2 { "No parked customers" }
        p { "A customer is parked when processing fails for them three times within a minute." }
    };
    let body = html! {
        (context.unless_allowed(FormAction::Resume, "You need the approver or operator role to try again."))
        (scan.table(context.page, &["Customer", "Failure id in the logs", "Since"], &rows, &nothing))
    };
    let about = "Processing failed for these customers and has stopped. Publishing fixed documents retries them all.";
    Ok(failures(context.page, body).subtitle(about))
}

/// Wraps `body` as one of the tabs of the "Failures" section.
pub(super) fn failures(page: &PageUrl, body: Html) -> ConsolePage {
    let tabs = [("Failed deliveries", "dead"), ("Render errors", "unrendered"), ("Parked customers", "parked")]
        .map(|(label, name)| (label, PageUrl::new(name), page.page == name));
    ConsolePage { tabs: frame::tabs(tabs), ..ConsolePage::new(NavSection::Failures, "Failures", body) }
}

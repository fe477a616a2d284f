//! Why a customer is in a journey or a segment, or is not.

use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::explain_request::Subject;
use maud::{Html, html};

use super::customer::describe_decision;
use super::{ConsolePage, NavSection};
use crate::api::display_name;
use crate::components::checks;
use crate::components::clock::TimeFormatter;
use crate::components::forms::PageContext;
use crate::components::scan::customer_link;
use crate::components::text::{count_with_noun, prose};
use crate::error::ConsoleError;
use crate::page_url::PageUrl;

/// The most decisions to show. The customer's timeline also has the older ones.
const RECORDS_MAX: usize = 100;

pub(super) async fn show(PageContext { visitor, page }: PageContext<'_>) -> Result<ConsolePage, ConsoleError> {
    let id = page.get("customer");
    let mut customers = visitor.api.customers();
    let (kind, name, subject) = match (page.get("journey"), page.get("segment")) {
        ("", segment) => ("Segment", segment, Subject::Segment(segment.to_owned())),
        (journey, _) => ("Journey", journey, Subject::Journey(journey.to_owned())),
    };
    let request = pb::ExplainRequest { customer_id: id.to_owned(), subject: Some(subject), ..Default::default() };
    let (customer, explained, documents) =
        futures::try_join!(visitor.api.customer(id), customers.explain(request), visitor.api.documents(""))?;
    let explained = explained.into_inner();
    let body = html! {
        div #why data-region {
            p.lead { (prose(&explained.sentence)) }
            (checks::list(&explained.checks))
            (decisions(id, &explained.records, &documents, &TimeFormatter::for_customer(&customer)))
        }
    };
    let about = html! { p.soft { (kind) " · " (customer_link(id, &customer.name)) " · times in " (customer.zone) } };
    Ok(ConsolePage {
        subtitle: about,
        is_live: true,
        ..ConsolePage::new(NavSection::Customers, display_name(&documents, kind, name), body)
    })
}

/// Renders decisions, oldest first. Refusals are expanded.
pub(crate) fn decisions(
    customer: &str,
    records: &[pb::DecisionRecord],
    documents: &[pb::Definition],
    clock: &TimeFormatter,
) -> Html {
    let (older, shown) = records.split_at(records.len().saturating_sub(RECORDS_MAX));
    html! {
        @if !shown.is_empty() {
            section.sheet {
                h2 { "Decisions" }
                @if !older.is_empty() { p.soft {
                    "See " a href=(PageUrl::customer(customer).with("all", "1")) { "the customer’s timeline" }
                    " for " (count_with_noun(older.len() as u64, "earlier decision")) "."
                } }
                ol.decisions { @for record in shown {
                    li {
                        (clock.full(record.at))
                        div {
                            p { (describe_decision(customer, record, documents, clock)) }
                            @if !record.checks.is_empty() {
                                details id={ "decision-" (record.number) } open[record.checks.iter().any(|check| !check.passed)] {
                                    summary.soft { "Checks (documents version " (record.definitions_version) ")" }
                                    (checks::list(&record.checks))
                                }
                            }
                        }
                    }
                } }
            }
        }
    }
}

//! Why a customer is in a journey or a segment, or is not.

use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::explain_request::Subject;
use maud::{Markup, html};

use super::customer::sentence;
use super::{Page, Section};
use crate::address::Address;
use crate::parts::checks;
use crate::parts::clock::Clock;
use crate::parts::forms::Forms;
use crate::parts::scan::who;
use crate::parts::text::{counted, prose};
use crate::problem::Problem;

/// The newest decisions that are shown; the customer's life has all.
const RECORDS_MAX: usize = 100;

pub(super) async fn show(Forms { visitor, page }: Forms<'_>) -> Result<Page, Problem> {
    let id = page.get("customer");
    let mut customers = visitor.api.customers();
    let (kind, name, subject) = match (page.get("journey"), page.get("segment")) {
        ("", segment) => ("Segment", segment, Subject::Segment(segment.to_owned())),
        (journey, _) => ("Journey", journey, Subject::Journey(journey.to_owned())),
    };
    let request = pb::ExplainRequest { customer_id: id.to_owned(), subject: Some(subject), ..Default::default() };
    let (customer, explained) = futures::try_join!(visitor.api.customer(id), customers.explain(request))?;
    let explained = explained.into_inner();
    let body = html! {
        div #why data-region {
            p.lead { (prose(&explained.sentence)) }
            (checks::list(&explained.checks))
            (decisions(id, &explained.records, &Clock::of(&customer)))
        }
    };
    let about = html! { p.soft { (kind) " · " (who(id, &customer.name)) " · times in " (customer.zone) } };
    Ok(Page { about, is_live: true, ..Page::new(Section::Customers, name, body) })
}

/// Decisions, the oldest first. Those that refused something are open.
pub(crate) fn decisions(customer: &str, records: &[pb::DecisionRecord], clock: &Clock) -> Markup {
    let (older, shown) = records.split_at(records.len().saturating_sub(RECORDS_MAX));
    html! {
        @if !shown.is_empty() {
            section.sheet {
                h2 { "Decisions" }
                @if !older.is_empty() { p.soft {
                    "See " a href=(Address::customer(customer).with("all", "1")) { "the customer’s timeline" }
                    " for " (counted(older.len() as u64, "earlier decision")) "."
                } }
                ol.decisions { @for record in shown {
                    li {
                        (clock.full(record.at))
                        div {
                            p { (sentence(customer, record, clock)) }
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

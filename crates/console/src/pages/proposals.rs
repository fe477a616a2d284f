//! All proposals, the open ones first.

use baton_wire::pb::v1 as pb;
use baton_wire::proposal::{APPROVED, OPEN, OUTDATED};
use maud::{Html, html};

use super::{ConsolePage, NavSection};
use crate::actions::FormAction;
use crate::components::clock::TimeFormatter;
use crate::components::earnings::money;
use crate::components::forms::PageContext;
use crate::error::ConsoleError;
use crate::page_url::PageUrl;

pub(super) async fn show(context: PageContext<'_>) -> Result<ConsolePage, ConsoleError> {
    let all = context.visitor.api.proposals().list(pb::ListProposalsRequest::default()).await?.into_inner().proposals;
    let (open, closed): (Vec<_>, Vec<_>) = all.iter().partition(|proposal| proposal.state == OPEN);
    let body = html! {
        div.filters { (context.button(FormAction::Review, &[], "Run the review now")) }
        section.sheet {
            @if open.is_empty() {
                div.empty {
                    h2 { "No proposal needs a review" }
                    p { "Proposals come from the editors, from the daily review, from " code { "baton proposal create" } " and from AI assistants." }
                }
            } @else { h2 { "Open" } @for proposal in open { (summary(proposal)) } }
        }
        @if !closed.is_empty() { section.sheet { h2 { "Closed" } @for proposal in closed { (summary(proposal)) } } }
    };
    Ok(ConsolePage::new(NavSection::Proposals, "Proposals", body)
        .subtitle("Changes that wait for another person's approval."))
}

pub(super) fn address(number: u64) -> PageUrl {
    PageUrl::new("proposal").with("id", &number.to_string())
}

/// A proposal in a list.
pub(super) fn summary(proposal: &pb::Proposal) -> Html {
    let gain = proposal.finding.as_ref().and_then(|finding| finding.monthly_gain).filter(|_| proposal.state == OPEN);
    html! { div.item.apart {
        p {
            a href=(address(proposal.number)) { b { bdi { (proposal.title) } } } br;
            span.soft { "Proposal " (proposal.number) " · " bdi { (proposal.author) } " · " (TimeFormatter::UTC.full(proposal.create_time)) }
        }
        @if let Some(gain) = gain { span.pill.good { "+" (money(gain.estimate)) " a month" } } @else { (state(proposal)) }
    } }
}

pub(super) fn state(proposal: &pb::Proposal) -> Html {
    let (tone, words) = match proposal.state.as_str() {
        OPEN if proposal.is_note => ("now", "Note"),
        OPEN => ("wait", "Needs review"),
        OUTDATED => ("off", "Outdated"),
        APPROVED => ("good", "Approved"),
        _ if proposal.is_note => ("off", "Dismissed"),
        _ => ("bad", "Rejected"),
    };
    html! { span class={ "pill " (tone) } { (words) } }
}

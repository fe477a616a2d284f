//! One proposal: its reason, changes, evidence and effect, with the form that approves or rejects it.

use baton_model::diagnostic::DiagnosticCode;
use baton_wire::pb::v1 as pb;
use baton_wire::proposal::{APPROVED, OPEN, OUTDATED, is_fit};
use maud::{Html, html};

use super::journey::experiments;
use super::proposals::{address, state};
use super::publish::review::effect_on_customers;
use super::{ConsolePage, NavSection};
use crate::actions::FormAction;
use crate::components::clock::TimeFormatter;
use crate::components::diff::side_by_side;
use crate::components::earnings::{by_journey, interval, money, tiles};
use crate::components::forms::PageContext;
use crate::components::text::{decimal, number, prose};
use crate::editor::{broadcast, panels, proposed};
use crate::error::ConsoleError;
use crate::page_url::PageUrl;

pub(super) async fn show(context: PageContext<'_>) -> Result<ConsolePage, ConsoleError> {
    let mut proposal = context.visitor.api.proposal(context.page.number("id")).await?;
    let details = proposal.details.take().unwrap_or_default();
    let is_pending = proposal.state == OPEN && details.errors.is_empty();
    let api = &context.visitor.api;
    let pending = if is_pending { proposed::with_broadcasts(api, &details).await? } else { Vec::new() };
    let campaigns = proposed::campaigns(api, context.page, &pending).await;
    let has_broadcast = pending.iter().any(|change| broadcast::time(&change.text).is_some());
    let documents = api.documents("Journey").await?;
    let body = html! { div.with-side {
        div {
            section.sheet {
                h2 { @if proposal.finding.is_some() { "Suggested by Baton’s " (proposal.author) } @else { "Proposed by " bdi { (proposal.author) } } }
                p.lead.typed { bdi { (details.reason) } }
                p.soft {
                    "For " @for name in &proposal.documents {
                        @let is_new = details.changes.iter().any(|change| change.name == *name && change.published.is_none());
                        @if is_new && proposal.state != APPROVED && !is_fit(&proposal) { bdi { (name) } } @else { (document(name)) } ", "
                    }
                    "as of version " (proposal.base_version)
                }
            }
            @if !has_broadcast { (headline_stats(&proposal, &details)) }
            (campaigns)
            (panels::recipient_panels("recipients", &PageUrl::new("panel").with("proposal", context.page.get("id")), &details.messages, &documents))
            @if proposal.state == APPROVED && !details.insights_since.is_empty() { section.sheet {
                h2 { "Since its approval" }
                (results(&details.insights_since, &details.experiments_since, &documents))
                p.soft.onward { "Only a difference from a control group is an effect. The other figures merely followed the change." }
            } }
            @for change in &details.changes { section.sheet {
                h2 { "What changes in " bdi { (change.name) } }
                (side_by_side("Published", change.published.as_ref().map_or("", |it| &it.text), "Proposed", &change.text))
                details.before.onward { summary { "The complete YAML" } p.letter.typed { code { (change.text) } } }
            } }
            @if !proposal.is_note || !details.insights.is_empty() { section.sheet {
                h2 { "Evidence" }
                p.typed { bdi { (details.evidence) } }
                (results(&details.insights, &details.experiments, &documents))
                @if details.evidence.is_empty() && details.insights.is_empty() { p.soft { "None was given, and there are no statistics yet." } }
            } }
            @if is_editable(&proposal) { section.sheet {
                div.apart { h2 { "Who is affected at once" } span.soft { "counted on " (TimeFormatter::UTC.full(proposal.create_time)) } }
                @if let Some(preview) = &details.preview { (effect_on_customers(Ok(preview), &details.changes)) }
                @else { p.soft { "The customers could not be counted in time." } }
            } }
        }
        aside aria-label="Review" {
            @if [OPEN, OUTDATED].contains(&proposal.state.as_str()) { section.sheet { h2 { "Your review" } (review(context, &proposal, &details)) } }
            section.sheet { h2 { "Activity" } (activity(&proposal)) }
        }
    } };
    let about = html! { p.soft {
        (state(&proposal)) " Proposal " (proposal.number)
        @if is_editable(&proposal) { " · " a href=(PageUrl::new("patch").with("id", &proposal.number.to_string())) download { "Download patch" } }
    } };
    Ok(ConsolePage { subtitle: about, ..ConsolePage::new(NavSection::Proposals, &proposal.title, body) })
}

/// Whether the time of one of its broadcasts has passed in any time zone. The API only warns of that.
pub(crate) fn is_late(details: &pb::ProposalDetails) -> bool {
    details.warning_details.iter().any(|warning| warning.code == DiagnosticCode::BroadcastLate.as_str())
}

/// Whether the proposal changes documents that users write, unlike a note or a learned fit.
fn is_editable(proposal: &pb::Proposal) -> bool {
    !proposal.is_note && !is_fit(proposal)
}

fn document(name: &str) -> Html {
    let (kind, id) = name.split_once('/').unwrap_or_default();
    let target = match kind {
        "Journey" => PageUrl::journey(id),
        "Fit" => PageUrl::new("learning"),
        _ => PageUrl::new("publish").with("kind", kind).with("id", id),
    };
    html! { a href=(target) { bdi { (name) } } }
}

fn headline_stats(proposal: &pb::Proposal, details: &pb::ProposalDetails) -> Html {
    let gain = proposal.finding.as_ref().and_then(|finding| finding.monthly_gain);
    let mut all = Vec::new();
    all.extend(gain.map(|it| {
        ("Expected gain, after costs", format!("+{}", money(it.estimate)), format!("a month; likely {}", interval(it)))
    }));
    if let Some(pb::PreviewResponse { journeys, .. }) = &details.preview {
        let sum = |of: fn(&pb::JourneyPreview) -> u64| number(journeys.iter().map(of).sum());
        let at_once = || "when this is published".to_owned();
        all.push(("Customers who enter or leave", sum(|it| it.enter + it.exit), at_once()));
        all.push(("Messages due at once, before budgets", sum(|it| it.send), at_once()));
    }
    html! { @if !all.is_empty() { (tiles(&all)) } }
}

fn results(
    insights: &[pb::JourneyInsight],
    of_journeys: &[pb::JourneyExperiment],
    documents: &[pb::Definition],
) -> Html {
    html! {
        @for (journey, experiment) in of_journeys.iter().filter_map(|it| Some((&it.journey, it.experiment.as_ref()?))) { div.item {
            p { b { bdi { (journey) } " · " (experiments::title(experiment)) } }
            @for arm in &experiment.arms { (lift(experiment, arm)) }
            (experiments::results(experiment))
        } }
        @if !insights.is_empty() { div.item { (by_journey(insights, documents)) } }
    }
}

/// The interval of an arm's lift on a line that includes "no effect". The table below it has the same numbers.
fn lift(experiment: &pb::Experiment, arm: &pb::ExperimentArm) -> Html {
    let by_value = experiment.outcome == "value";
    let lift = match &arm.verdict {
        Some(verdict) => verdict.net_lift.zip(verdict.net_margin).or(verdict.lift.zip(verdict.margin)),
        None if by_value => arm.value_lift.zip(arm.value_margin),
        None => arm.lift.zip(arm.margin),
    };
    let Some((lift, margin)) = lift.filter(|(_, margin)| *margin > 0.0) else { return html! {} };
    let least = (lift - margin).min(0.0);
    let most = (lift + margin).max(0.0);
    let x = |amount: f64| format!("{}%", decimal(15.0 + 70.0 * (amount - least) / (most - least), 1));
    let tone = match baton_wire::summary::verdict_name(arm) {
        "better" => "lift good",
        "worse" => "lift bad",
        _ => "lift",
    };
    let has_value = arm.verdict.as_ref().map_or(by_value, |verdict| verdict.net_lift.is_some());
    let amount = if has_value { format!("{lift:+.2} each") } else { format!("{:+.1} points", lift * 100.0) };
    html! { svg class=(tone) aria-hidden="true" {
        line.range x1=(x(lift - margin)) x2=(x(lift + margin)) y1="36" y2="36" {}
        line.zero x1=(x(0.0)) x2=(x(0.0)) y1="20" y2="54" {}
        circle cx=(x(lift)) cy="36" r="6" {}
        text.amount x=(x(lift)) y="14" { (amount) }
        text x=(x(0.0)) y="68" { "no effect" }
    } }
}

fn review(context: PageContext<'_>, proposal: &pb::Proposal, details: &pb::ProposalDetails) -> Html {
    let id = proposal.number.to_string();
    let is_open = proposal.state == OPEN;
    let can_approve = is_open && !proposal.is_note && details.errors.is_empty();
    let inputs = html! { div.stacked {
        label { "Comment" textarea name="comment" rows="3" maxlength="1000" placeholder=[(!proposal.is_note).then_some("Needed if you reject")] {} }
        @if can_approve && is_late(details) { label.tick { input type="checkbox" name="late" value="1"; "Approve although its time has passed" } }
        @if can_approve { button.primary formaction=(PageUrl::new(FormAction::ApproveProposal.name())) { "Approve and publish" } }
        div.acts {
            @if is_editable(proposal) {
                button formaction=(PageUrl::new(FormAction::CreateDraft.name())) name="proposal" value=(id) {
                    "Edit as a draft"
                }
            }
            button { @if proposal.is_note { "Dismiss" } @else { "Reject" } }
        }
        @if can_approve { p.soft { "Publishes exactly what you see." } }
    } };
    html! {
        @if !is_open { p.note.wait { "Its documents have changed since version " (proposal.base_version) ", so it cannot be approved." } }
        @else if can_approve { ul.plain.verified { li { "No errors in the documents" } li { "They have not changed since" } } }
        @for error in &details.errors { p.note.bad { code { (error.path) } " " (prose(&error.message)) } }
        @for warning in &details.warning_details { p.note.wait { (prose(&warning.message)) } }
        @for warning in details.warnings.iter().skip(details.warning_details.len()) { p.note.wait { (prose(warning)) } }
        @for other in &details.competing {
            p.note.wait {
                a href=(address(*other)) { "Proposal " (other) }
                " changes the same document, and would be outdated."
            }
        }
        (context.form(FormAction::RejectProposal, &[("id", &id)], &inputs))
        (context.unless_allowed(FormAction::ApproveProposal, "You need the author role to approve or reject a proposal."))
    }
}

fn activity(proposal: &pb::Proposal) -> Html {
    html! {
        p.item { b { bdi { (proposal.author) } } " made it" br; span.soft { (TimeFormatter::UTC.full(proposal.create_time)) } }
        @if !proposal.reviewer.is_empty() { p.item {
            b { bdi { (proposal.reviewer) } } " " (proposal.state) " it"
            @if proposal.published_version > 0 { ", as version " (proposal.published_version) }
            @if !proposal.comment.is_empty() { ": “" bdi.typed { (proposal.comment) } "”" }
            br; span.soft { (TimeFormatter::UTC.full(proposal.review_time)) }
        } }
    }
}

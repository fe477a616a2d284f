//! What Baton has learned, each fit's quality beside a trivial baseline, and the trials of policies.

use axum::http::StatusCode;
use baton_wire::pb::v1 as pb;
use baton_wire::summary::model_state;
use maud::{Html, html};

use super::journey::experiments;
use super::publish::PUBLISH_TIMEOUT;
use super::{ConsolePage, NavSection, proposals};
use crate::actions::FormAction;
use crate::api::with_timeout;
use crate::components::clock::TimeFormatter;
use crate::components::forms::PageContext;
use crate::components::scan::table_with_numbers;
use crate::components::text::{decimal, number, prose};
use crate::error::ConsoleError;
use crate::page_url::PageUrl;
use crate::visitor::ConsoleVisitor;

pub(super) async fn show(context: PageContext<'_>) -> Result<ConsolePage, ConsoleError> {
    let api = &context.visitor.api;
    let models = api.models().list(pb::ListModelsRequest::default()).await?.into_inner().models;
    let trials = api.insights().get_trials(pb::GetTrialsRequest::default()).await?.into_inner().trials;
    let body = html! {
        @for model in &models { section.sheet { (describe(context, model)) } }
        @for trial in &trials { section.sheet { h2 { (experiments::title(trial)) } (experiments::results(trial)) } }
        @if models.is_empty() && trials.is_empty() { section.sheet { div.empty {
            h2 { "Nothing is being learned" }
            p {
                "Add " code { "learn" } " to a split, " code { "send_time" } " to a message, " code { "predicts" }
                " to a score, or " code { "trial" } " to a policy."
            }
        } } }
    };
    Ok(ConsolePage::new(NavSection::Learning, "Learning", body)
        .subtitle("What Baton has learned, and whether that beats doing without."))
}

/// Fits a model, or restores a fit.
pub(crate) async fn perform(visitor: &ConsoleVisitor, form: &PageUrl, action: FormAction) -> Result<(), ConsoleError> {
    let mut models = visitor.api.models();
    let id = form.get_owned("id");
    let response = if action == FormAction::Fit {
        models.fit(with_timeout(PUBLISH_TIMEOUT, pb::FitModelRequest { workspace: 0, id })).await?
    } else {
        let request =
            pb::RestoreFitRequest { workspace: 0, id, number: form.number("number"), by: visitor.name.clone() };
        models.restore(with_timeout(PUBLISH_TIMEOUT, request)).await?
    };
    let pb::FitModelResponse { result, detail, .. } = response.into_inner();
    if result == "too_little_data" { Err(ConsoleError::new(StatusCode::CONFLICT, &detail)) } else { Ok(()) }
}

fn describe(context: PageContext<'_>, model: &pb::Model) -> Html {
    html! {
        div.apart {
            h2 {
                @match model.kind.as_str() {
                    "engagement" => "Send times and channels",
                    "split" => { "Split " a href=(PageUrl::journey(&model.journey)) { bdi { (model.id) } } },
                    "score" => { "Score " bdi { (model.id) } },
                    "classifier" => { "Classifier " bdi { (model.id) } },
                    _ => { "Recommender " bdi { (model.id) } },
                }
            }
            @if model.kind == "classifier" { code { "baton model upload " (model.id) " FILE" } }
            @else { (context.button(FormAction::Fit, &[("id", &model.id)], "Fit now")) }
        }
        p {
            (prose(&model_state(model)))
            @if model.proposal > 0 { " " a href=(proposals::address(model.proposal)) { "Review it" } }
        }
        @if !model.weights.is_empty() { (weights(&model.weights)) }
        @if !model.hours.is_empty() { (engagement(model)) }
        @if !model.signals.is_empty() { (signals(&model.signals)) }
        @if let Some(fit) = model.fits.first() {
            div.item { (quality(&fit.quality)) }
            details.before.onward { summary { "Latest fits" } (history(context, model)) }
        }
    }
}

fn percent(share: f64) -> String {
    format!("{} %", decimal(100.0 * share, 1))
}

fn weights(all: &[pb::VariantWeight]) -> Html {
    let others = if all.iter().any(|it| !it.segment.is_empty()) { "Other customers" } else { "All" };
    let rows = html! { @for it in all { tr {
        td { bdi { (if it.segment.is_empty() { others } else { &it.segment }) } }
        td { b { bdi { (it.variant) } } }
        td.num { @if it.stopped.is_empty() { (percent(it.weight)) } @else { span.pill.bad { "Stopped" } } }
        @if let Some((outcome, chance)) = it.outcome.zip(it.chance_best) {
            td.num { (number(it.units)) } td.num { (decimal(outcome, 3)) } td.num { (percent(chance)) }
        } @else { td.num.soft colspan="3" { "Not learned" } }
    } } };
    html! {
        (table_with_numbers(&["Customers", "Variant", "Weight", "Participants", "Outcome after costs", "Chance of being best"], 2..6, &rows))
        @for it in all.iter().filter(|it| it.segment.is_empty() && !it.stopped.is_empty()) {
            p.note.bad { "A guardrail has stopped " bdi { (it.variant) } ": " (it.stopped) "." }
        }
    }
}

fn engagement(model: &pb::Model) -> Html {
    let (busiest, most) =
        model.hours.iter().copied().enumerate().max_by(|one, other| one.1.total_cmp(&other.1)).unwrap_or_default();
    let mut channels: Vec<_> = model.channels.iter().collect();
    channels.sort_by_key(|(channel, _)| *channel);
    html! {
        svg.hours viewBox="0 0 720 110" role="img" aria-label={ "Interactions by hour of the day. Most are at " (busiest) ":00." } {
            @for (hour, share) in model.hours.iter().enumerate() {
                @let height = (90.0 * share / most.max(f64::EPSILON)).round();
                rect x=(30 * hour + 2) y=(90.0 - height) width="26" height=(height) rx="2" { title { (hour) ":00 · " (percent(*share)) } }
                text x=(30 * hour + 15) y="106" { (hour) }
            }
        }
        p.soft {
            "Interactions by the customer’s hour."
            @for (channel, rate) in channels { " " bdi { (channel) } ": " (percent(*rate)) " of messages." }
        }
    }
}

fn signals(all: &[pb::SignalPoints]) -> Html {
    let rows = html! { @for it in all { tr { td { bdi { (it.name) } } td.num { (format!("{:+}", it.points)) } } } };
    html! {
        (table_with_numbers(&["Signal", "Points"], 1..2, &rows))
        p.soft { "Every 100 points double the odds." }
    }
}

fn quality(all: &[pb::FitQuality]) -> Html {
    let rows = html! { @for it in all { tr {
        td { (it.metric) }
        td.num { b { (decimal(it.fit, 3)) } }
        td.num { (decimal(it.baseline, 3)) br; span.soft { (it.baseline_method) } }
        td.num { (number(it.cases)) }
    } } };
    html! {
        @if all.is_empty() { p.soft { "There is no unseen data yet on which to measure the quality." } }
        @else { (table_with_numbers(&["Quality on unseen data", "Learned", "Baseline", "Cases"], 1..4, &rows)) }
    }
}

fn history(context: PageContext<'_>, model: &pb::Model) -> Html {
    let rows = html! { @for (index, fit) in model.fits.iter().enumerate() { tr {
        td { "Fit " (fit.number) }
        td { (TimeFormatter::UTC.full(fit.publish_time)) }
        td.num { (number(fit.observations)) }
        td { @if index > 0 { (context.button(FormAction::RestoreFit, &[("id", &model.id), ("number", &fit.number.to_string())], "Restore")) } }
    } } };
    table_with_numbers(&["Fit", "Published", "Observations", "Action"], 2..3, &rows)
}

//! Replica moves and shard splits with their progress, and the balancer, which starts most operations.

use baton_model::number::format_duration;
use baton_wire::pb::admin::v1 as admin;
use maud::{Html, html};
use tonic::Status;

use crate::actions::FormAction;
use crate::components::clock::TimeFormatter;
use crate::components::forms::PageContext;
use crate::components::text::{bytes, prose, spaced};
use crate::page_url::PageUrl;

/// The states of a successful move, in order.
const MOVE_STATES: [&str; 8] =
    ["pending", "learner_added", "catching_up", "transferring", "joint", "leaving_joint", "removing", "deleting"];

/// The index of the state from which the shard's membership changes, so that the move cannot be cancelled.
const JOINT: usize = 4;

/// The states of a successful split, in order.
const SPLIT_STATES: [&str; 3] = ["pending", "copying", "sealing"];
/// The index of the state from which a split cannot be cancelled.
const SEALING: usize = 2;

const FINISHED_SHOWN_MAX: usize = 5;

pub(super) fn is_finished(operation: &admin::Operation) -> bool {
    matches!(operation.state.as_str(), "done" | "failed" | "cancelled")
}

pub(super) fn render(
    context: PageContext<'_>,
    cluster: &admin::Cluster,
    listed: &Result<Vec<admin::Operation>, Status>,
) -> Html {
    let all = || listed.iter().flatten();
    html! {
        h2 { "Operations" }
        @match listed {
            Err(status) => p.note.wait { (prose(status.message())) },
            Ok(operations) if operations.is_empty() => p.soft {
                "No replicas have been moved yet. When a node joins, the balancer moves replicas to it."
            },
            Ok(_) => ul {
                @for operation in all().filter(|one| !is_finished(one)).chain(all().rev().filter(|one| is_finished(one)).take(FINISHED_SHOWN_MAX)) {
                    (line(context, operation))
                }
            },
        }
        @if let Some(pause) = cluster.balancer.as_ref().and_then(|balancer| balancer.paused.as_ref()) {
            div.note.wait.onward {
                p { "The balancer is paused until " (TimeFormatter::UTC.full(pause.until)) " by " bdi { (pause.by) } ": " bdi { (pause.reason) } }
                (context.button(FormAction::ResumeBalancer, &[], "Resume the balancer"))
            }
        }
        div.acts.onward {
            @if context.visitor.may_call(FormAction::ApplyPlan.method()) {
                a.button href=(PageUrl::new("plan")) { "Plan a rebalance" }
            }
            @if cluster.balancer.as_ref().is_none_or(|balancer| balancer.paused.is_none()) {
                @let terms = "The balancer will not start new moves. Moves in progress continue.";
                (context.with_duration(FormAction::PauseBalancer, &[], "Pause the balancer", terms))
            }
        }
    }
}

fn line(context: PageContext<'_>, operation: &admin::Operation) -> Html {
    let admin::Operation { id, shard, from, to, state, cancelling, waits_for, by, transfer, .. } = operation;
    let (states, commit_stage) =
        if operation.children.is_empty() { (&MOVE_STATES[..], JOINT) } else { (&SPLIT_STATES[..], SEALING) };
    let stage = states.iter().position(|known| known == state);
    html! { li.item {
        p.apart {
            @if let [first, second] = operation.children[..] { span { "Shard " (shard) " split into shards " (first) " and " (second) } }
            @else { span { "Shard " (shard) @if *from != 0 { " from node " (from) } " to node " (to) } }
            span class={ "pill " (match state.as_str() { "done" => "good", "failed" => "bad", "cancelled" => "off", _ => "now" }) } {
                (spaced(state)) @if *cancelling && stage.is_some() { ", being cancelled" }
            }
        }
        @if let Some(admin::Transfer { sent_bytes, total_bytes, bytes_per_second }) = transfer {
            progress value=(sent_bytes) max=(total_bytes.max(&1)) aria-label="Data transferred" {}
            p.soft {
                (bytes(*sent_bytes)) " of " (bytes(*total_bytes))
                @if let Some(left) = total_bytes.saturating_sub(*sent_bytes).checked_div(*bytes_per_second) {
                    " · " (bytes(*bytes_per_second)) "/s · " (format_duration(left)) " left"
                }
            }
        } @else if let Some(stage) = stage { progress value=(stage) max=(states.len()) aria-label="Stages completed" {} }
        @if !waits_for.is_empty() { p { (if stage.is_some() { "Waiting for: " } else { "" }) (prose(waits_for)) } }
        div.apart {
            p.soft { "Started by " bdi { (by) } " on " (TimeFormatter::UTC.full(operation.begun_at)) }
            @if !cancelling && stage.is_some_and(|stage| stage < commit_stage) {
                (context.button(FormAction::CancelOperation, &[("id", &id.to_string())], "Cancel"))
            }
        }
    } }
}

//! The plan of replica moves that would make the cluster safe and balanced. It is applied exactly as shown, or not at
//! all.

use baton_model::number::format_duration;
use baton_wire::pb::admin::v1 as admin;
use maud::{Html, html};

use super::{ConsolePage, NavSection};
use crate::actions::FormAction;
use crate::components::forms::PageContext;
use crate::components::scan::table_with_numbers;
use crate::components::text::bytes;
use crate::error::ConsoleError;

pub(super) async fn show(context: PageContext<'_>) -> Result<ConsolePage, ConsoleError> {
    let body = if context.visitor.may_call(FormAction::ApplyPlan.method()) {
        render_plan(
            context,
            context.visitor.api.cluster().plan_rebalance(admin::PlanRebalanceRequest::default()).await?.get_ref(),
        )
    } else {
        html! { p.note.now { "You need the operator role to plan a rebalance." } }
    };
    Ok(ConsolePage::new(NavSection::Cluster, "Rebalance plan", body).subtitle(
        "The steps that would fully replicate and balance the cluster. Nothing moves until you apply the plan.",
    ))
}

fn render_plan(context: PageContext<'_>, plan: &admin::Plan) -> Html {
    let change = |[now, after]: [String; 2]| html! { td.num { (now) @if after != now { " → " b { (after) } } } };
    let rows = html! {
        @for node in &plan.nodes {
            tr { td { "Node " (node.node) } @for values in baton_wire::plan::figures(node) { (change(values)) } }
        }
    };
    html! {
        @for stuck in &plan.stuck { p.note.bad {
            "Shard " (stuck.shard) " cannot leave node " (stuck.node) " because no other node can host it. Add a node."
        } }
        div.with-side {
            section.sheet {
                @if plan.moves.is_empty() && plan.leads.is_empty() && plan.split.is_none() {
                    div.empty {
                        h2 { "Nothing to do" }
                        p { "Replicas and leaders are already as balanced as possible." }
                    }
                } @else {
                    h2 { "Steps" }
                    ul.plain {
                        @for one in &plan.moves {
                            li.apart {
                                span {
                                    "Shard " (one.shard)
                                    @if one.from == 0 {
                                        " gets a replica on"
                                    } @else {
                                        " moves from node " (one.from) " to"
                                    }
                                    " node " (one.to)
                                }
                                span.soft { (one.reason) " · " (bytes(one.bytes)) }
                            }
                        }
                        @if let Some(split) = &plan.split {
                            li.apart {
                                span { "Shard " (split.shard) " is split" }
                                span.soft { (split.reason) " · " (bytes(split.bytes)) }
                            }
                        }
                        @for one in &plan.leads {
                            li.apart {
                                span { "Node " (one.node) " becomes leader of shard " (one.shard) }
                                span.soft { (one.reason) }
                            }
                        }
                    }
                    @if plan.duration_seconds > 0 {
                        p.soft { "The moves take at least " (format_duration(plan.duration_seconds)) "." }
                    }
                    div.onward {
                        (context.form(
                            FormAction::ApplyPlan,
                            &[("id", &plan.version.to_string())],
                            &html! { button.primary { "Apply" } },
                        ))
                    }
                }
            }
            aside.sheet aria-label="Nodes" { (table_with_numbers(&["Node", "Replicas", "Leaders", "GiB", "Disk %", "Load %"], 1..6, &rows)) }
        }
    }
}

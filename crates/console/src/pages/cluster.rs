//! The nodes, their shard replicas, the operations in progress, and the throughput.

mod activity;
mod operations;

use baton_model::number::format_duration;
use baton_wire::pb::admin::v1 as admin;
use maud::{Html, html};

use super::{ConsolePage, NavSection};
use crate::api::with_timeout;
use crate::components::changes;
use crate::components::forms::PageContext;
use crate::components::health::{HEALTH_TIMEOUT, HealthPanel};
use crate::components::stats::headline_row;
use crate::components::text::{bytes, count_with_noun, number, prose};
use crate::error::ConsoleError;
use crate::page_url::PageUrl;

const AUDIT_ENTRIES_SHOWN: usize = 5;

/// The CSS class and the label of each state of a replica.
const LEADER: (&str, &str) = ("leads", "leader");
const FOLLOWER: (&str, &str) = ("follows", "follower");
const JOINING: (&str, &str) = ("comes", "being added");
const NOT_READY: (&str, &str) = ("away", "not ready");

pub(super) async fn show(context: PageContext<'_>) -> Result<ConsolePage, ConsoleError> {
    let mut client = context.visitor.api.cluster();
    let (health, listed, activity) = futures::join!(
        HealthPanel::load(context.visitor),
        client.list_operations(with_timeout(HEALTH_TIMEOUT, admin::ListOperationsRequest {})),
        activity::render(context)
    );
    let health = health?;
    let listed = listed.map(|listed| listed.into_inner().operations);
    let cluster = &health.cluster;
    let moving = listed.iter().flatten().filter(|operation| !operations::is_finished(operation)).collect::<Vec<_>>();
    let all = |of: fn(&admin::Shard) -> u64| cluster.shards.iter().map(of).sum();
    let more = [
        (number(all(|shard| shard.outbox)), "messages waiting for providers"),
        (number(all(|shard| shard.active_customers)), "customers in memory"),
    ];
    let body = html! {
        div #alarms data-region { (health.alarms(context)) }
        div #figures data-region { (headline_row(&[health.rates().as_slice(), &more].concat())) }
        section #nodes.sheet data-region {
            h2 { "Shards by node" }
            ul { @for one in &cluster.nodes { (node(one, &cluster.shards, &moving)) } }
            p.soft.legend { @for (class, word) in [LEADER, FOLLOWER, JOINING, NOT_READY] { span { i class={ "shard " (class) } {} " " (word) } } }
        }
        div.with-side {
            section #operations.sheet data-region { (operations::render(context, cluster, &listed)) }
            aside #audit.sheet data-region aria-label="Audit log" {
                h2 { "Audit log" }
                @match &health.audit {
                    Ok(entries) => {
                        ul { @for entry in entries.iter().take(AUDIT_ENTRIES_SHOWN) { (changes::entry(entry, false)) } }
                        p.onward { a href=(PageUrl::new("audit")) { "View the full audit log" } }
                    },
                    Err(status) => p.soft { (prose(status.message())) },
                }
            }
        }
        (activity)
    };
    let about = html! { p.soft {
        (health.pill()) " " @if !moving.is_empty() { span.pill.now { (count_with_noun(moving.len() as u64, "operation")) " in progress" } " " }
        (count_with_noun(cluster.nodes.len() as u64, "node")) " · data format " (cluster.format) " · "
        (if cluster.closed { "secured" } else { "unsecured" })
    } };
    Ok(ConsolePage { subtitle: about, ..ConsolePage::new(NavSection::Cluster, "Cluster", body).live() })
}

fn node(node: &admin::Node, shards: &[admin::Shard], moving: &[&admin::Operation]) -> Html {
    let role = |shard: &admin::Shard| match shard.replicas.contains(&node.id) {
        _ if shard.leader == node.id => Some(LEADER),
        _ if moving.iter().any(|operation| (operation.shard, operation.to) == (shard.id, node.id)) => Some(JOINING),
        true => Some(if node.ready { FOLLOWER } else { NOT_READY }),
        false => None,
    };
    let led = shards.iter().filter(|shard| shard.leader == node.id).count();
    let facts = [
        Some(node.address.clone()),
        (!node.zone.is_empty()).then(|| format!("failure zone {}", node.zone)),
        (!node.version.is_empty())
            .then(|| format!("version {}, up for {}", node.version, format_duration(node.uptime_seconds))),
        (node.disk_size_bytes > 0).then(|| format!("{} free", bytes(node.disk_free_bytes))),
        (node.lag_entries > 0).then(|| format!("{} behind", count_with_noun(node.lag_entries, "log entry"))),
    ];
    html! { li.item.node {
        div {
            p {
                b { "Node " (node.id) } " "
                @if node.ready { span.pill.good { "ready" } } @else { span.pill.bad { "not ready" } } " "
                span.soft { "leads " (count_with_noun(led as u64, "shard")) @if node.voter { " · voter" } }
            }
            p.soft { bdi { (facts.into_iter().flatten().collect::<Vec<_>>().join(" · ")) } }
            @if !node.duty.is_empty() { p { bdi { (node.duty) } } }
        }
        ul.shards { @for shard in shards {
            @if let Some((class, word)) = role(shard) {
                li class={ "shard " (class) } title={ "shard " (shard.id) ": " (word) ", " (bytes(shard.bytes)) } {
                    (shard.id)
                    span.unseen { " " (word) }
                }
            }
            @else { li.shard aria-hidden="true" {} }
        } }
    } }
}

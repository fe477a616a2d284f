//! Nodes, the shards on them, and what is on its way.

mod operations;

use baton_wire::pb::admin::v1 as admin;
use maud::{Markup, html};

use super::{Page, Section};
use crate::address::Address;
use crate::api::within;
use crate::parts::changes;
use crate::parts::figures::strip;
use crate::parts::forms::Forms;
use crate::parts::health::{Health, PATIENCE};
use crate::parts::text::{bytes, counted, length, number, prose};
use crate::problem::Problem;

/// The entries of the audit log that stand here.
const ENTRIES: usize = 5;

/// How a shard is on a node: its class, and its word.
const LEADS: (&str, &str) = ("leads", "leader");
const FOLLOWS: (&str, &str) = ("follows", "follower");
const COMES: (&str, &str) = ("comes", "being added");
const AWAY: (&str, &str) = ("away", "not ready");

pub(super) async fn show(forms: Forms<'_>) -> Result<Page, Problem> {
    let mut client = forms.visitor.api.cluster();
    let (health, listed) = futures::join!(
        Health::of(forms.visitor),
        client.list_operations(within(PATIENCE, admin::ListOperationsRequest {}))
    );
    let health = health?;
    let listed = listed.map(|listed| listed.into_inner().operations);
    let cluster = &health.cluster;
    let moving = listed.iter().flatten().filter(|operation| !operations::is_over(operation)).collect::<Vec<_>>();
    let all = |of: fn(&admin::Shard) -> u64| cluster.shards.iter().map(of).sum();
    let more = [
        (number(all(|shard| shard.outbox)), "messages waiting for providers"),
        (number(all(|shard| shard.active_customers)), "customers in memory"),
    ];
    let body = html! {
        div #alarms data-region { (health.alarms(forms)) }
        div #figures data-region { (strip(&[health.rates().as_slice(), &more].concat())) }
        section #nodes.sheet data-region {
            h2 { "Shards by node" }
            ul { @for one in &cluster.nodes { (node(one, &cluster.shards, &moving)) } }
            p.soft.legend { @for (class, word) in [LEADS, FOLLOWS, COMES, AWAY] { span { i class={ "shard " (class) } {} " " (word) } } }
        }
        div.with-side {
            section #operations.sheet data-region { (operations::of(forms, cluster, &listed)) }
            aside #audit.sheet data-region aria-label="Audit log" {
                h2 { "Audit log" }
                @match &health.audit {
                    Ok(entries) => {
                        ul { @for entry in entries.iter().take(ENTRIES) { (changes::entry(entry, false)) } }
                        p.onward { a href=(Address::of("audit")) { "View the full audit log" } }
                    },
                    Err(status) => p.soft { (prose(status.message())) },
                }
            }
        }
    };
    let about = html! { p.soft {
        (health.pill()) " " @if !moving.is_empty() { span.pill.now { (counted(moving.len() as u64, "operation")) " in progress" } " " }
        (counted(cluster.nodes.len() as u64, "node")) " · data format " (cluster.format) " · "
        (if cluster.closed { "secured" } else { "unsecured" })
    } };
    Ok(Page { about, ..Page::new(Section::Cluster, "Cluster", body).live() })
}

fn node(node: &admin::Node, shards: &[admin::Shard], moving: &[&admin::Operation]) -> Markup {
    let role = |shard: &admin::Shard| match shard.replicas.contains(&node.id) {
        _ if shard.leader == node.id => Some(LEADS),
        _ if moving.iter().any(|operation| (operation.shard, operation.to) == (shard.id, node.id)) => Some(COMES),
        true => Some(if node.ready { FOLLOWS } else { AWAY }),
        false => None,
    };
    let led = shards.iter().filter(|shard| shard.leader == node.id).count();
    let facts = [
        Some(node.address.clone()),
        (!node.zone.is_empty()).then(|| format!("failure zone {}", node.zone)),
        (!node.version.is_empty()).then(|| format!("version {}, up for {}", node.version, length(node.uptime_seconds))),
        (node.disk_size_bytes > 0).then(|| format!("{} free", bytes(node.disk_free_bytes))),
        (node.lag_entries > 0).then(|| format!("{} behind", counted(node.lag_entries, "log entry"))),
    ];
    html! { li.item.node {
        div {
            p {
                b { "Node " (node.id) } " "
                @if node.ready { span.pill.good { "ready" } } @else { span.pill.bad { "not ready" } } " "
                span.soft { "leads " (counted(led as u64, "shard")) }
            }
            p.soft { bdi { (facts.into_iter().flatten().collect::<Vec<_>>().join(" · ")) } }
            @if !node.duty.is_empty() { p { bdi { (node.duty) } } }
        }
        ul.shards { @for shard in shards {
            @if let Some((class, word)) = role(shard) { li class={ "shard " (class) } title={ "shard " (shard.id) ": " (word) ", " (bytes(shard.bytes)) } { (shard.id) span.unseen { " " (word) } } }
            @else { li.shard aria-hidden="true" {} }
        } }
    } }
}

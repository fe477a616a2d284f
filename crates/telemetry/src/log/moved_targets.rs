//! Keeps filters working that name the log targets of earlier releases, in which `baton_node` held code that has since
//! moved.

/// A module of `baton_node` in those releases, and where it is now.
const MOVED: &[(&str, &str)] = &[
    ("access", "baton_control::access"),
    ("access::certificates", "baton_node::certificates"),
    ("balancer", "baton_control::controller::balancer"),
    ("birth", "baton_control::membership::bootstrap"),
    ("callbacks", "baton_ingress::callbacks"),
    ("clock::agreement", "baton_worker::health::clock_agreement"),
    ("config::source", "baton_config::loading"),
    ("courier", "baton_delivery::courier"),
    ("definitions", "baton_control::definitions"),
    ("gateway::access", "baton_api::access::keys"),
    ("gateway::check", "baton_api::cluster::check"),
    ("gateway::cluster", "baton_api::cluster::test_clock"),
    ("gateway::replicas", "baton_api::cluster::replicas"),
    ("incarnations", "baton_control::membership::incarnations"),
    ("leadership", "baton_worker::leadership"),
    ("observer", "baton_worker::observer"),
    ("peer_watch", "baton_control::peer_watch"),
    ("places", "baton_control::controller::places"),
    ("preferences", "baton_ingress::preferences"),
    ("provider_health", "baton_delivery::provider_health"),
    ("readiness", "baton_worker::health::readiness"),
    ("reputation", "baton_delivery::reputation"),
    ("rule_health", "baton_control::rule_health"),
    ("settings", "baton_control::settings"),
    ("shards", "baton_worker::shards"),
    ("sickness", "baton_worker::health::sickness"),
    ("sole_writer", "baton_control::sole_writer"),
    ("sources", "baton_ingress::sources"),
    ("suppression", "baton_control::suppression"),
    ("suppression::holders", "baton_control::suppression::notices"),
    ("system", "baton_control::system"),
    ("tracking", "baton_ingress::tracking"),
    ("upgrade", "baton_control::controller::upgrade"),
];

/// Adds to a filter the directives that select the same messages under their new targets.
///
/// A target selects every module whose path starts with it, the longest target wins, and a later directive replaces an
/// earlier one with the same target. A directive that names only the new location of a module takes precedence over
/// those that name the old one.
pub(super) fn with_moved_targets(filter: &str) -> String {
    let mut directives: Vec<(&str, &str)> = filter
        .split(',')
        .map(|directive| directive.split_at(directive.find(['[', '=']).unwrap_or(directive.len())))
        .collect();
    directives.sort_by_key(|(target, _)| target.len());
    let mut added = String::new();
    for (target, rest) in directives.iter().filter(|(target, _)| target.starts_with("baton_n")) {
        for (module, new) in MOVED {
            let old = format!("baton_node::{module}");
            let Some(below) = target.strip_prefix(&old).or(old.starts_with(target).then_some("")) else { continue };
            let new = format!("{new}{below}");
            if !directives.iter().any(|(other, _)| new.starts_with(other) && !old.starts_with(other)) {
                added.extend([&new, *rest, ","]);
            }
        }
    }
    added + filter
}

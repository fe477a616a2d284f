//! A new method, kind of document or type of channel fails this check until the company uses it.

use baton_model::document_kind::DocumentKind;
use prost_reflect::prost_types::method_options::IdempotencyLevel;
use prost_reflect::{DescriptorPool, MethodDescriptor};
use serde_json::{Value, json};

use crate::company::{CallCounts, Company};

/// The methods that cannot take part, by reason.
const ABSENT: [(&str, &[&str]); 4] = [
    ("it is served before the node has metrics", &["ClusterService/Init"]),
    (
        "it follows the loss of two of the three nodes, and the company restores its archive instead",
        &["ClusterService/RebuildShard", "ClusterService/RebuildSystem", "ClusterService/ReleaseShard"],
    ),
    (
        "it moves replicas, and each of the three nodes already has all of them",
        &[
            "ClusterService/CancelOperation",
            "ClusterService/Decommission",
            "ClusterService/MoveReplica",
            "ClusterService/Recommission",
            "ClusterService/RemoveNode",
        ],
    ),
    (
        "it is for TLS and API keys, which the company's callers do not use",
        &["AccessService/CloseCluster", "AccessService/CreateLoginLink", "AccessService/GetAuthority"],
    ),
];

/// A reading method counts only if it has succeeded after the story, which made `calls_of_the_story`.
pub(crate) async fn everything_took_part(company: &Company, calls_of_the_story: &CallCounts) {
    let calls = company.successful_calls().await;
    let mut problems = Vec::new();
    let pool = DescriptorPool::decode(baton_wire::pb::FILE_DESCRIPTOR_SET).unwrap();
    for service in pool.services().filter(|service| service.package_name() != "baton.peer.v1") {
        for method in service.methods() {
            let name = format!("{}/{}", service.name(), method.name());
            let took_part = calls.get(&name) > calls_of_the_story.get(&name).filter(|_| only_reads(&method));
            match ABSENT.iter().find(|(_, names)| names.contains(&name.as_str())) {
                Some((reason, _)) if took_part => problems.push(format!("{name} took part, although {reason}")),
                None if !took_part => problems.push(format!("call {name}, or list it in ABSENT with its reason")),
                _ => {}
            }
        }
    }
    for kind in DocumentKind::ALL {
        if company.call("DefinitionService/List", json!({"kind": kind.name()})).await["definitions"][0].is_null() {
            problems.push(format!("publish a document of the kind {kind}"));
        }
    }
    let deliveries = company.providers.deliveries();
    let schema: Value = company.cli.run("schema").await.parse().unwrap();
    for channel_type in
        schema["definitions"]["ChannelType"]["oneOf"].as_array().unwrap().iter().map(|one| &one["const"])
    {
        if deliveries.iter().all(|delivery| delivery.channel != *channel_type) {
            problems.push(format!("send a message on a channel with the id and type {channel_type}"));
        }
    }
    assert!(problems.is_empty(), "{problems:#?}");
}

fn only_reads(method: &MethodDescriptor) -> bool {
    let options = method.method_descriptor_proto().options.as_ref();
    options.is_some_and(|options| options.idempotency_level() == IdempotencyLevel::NoSideEffects)
}

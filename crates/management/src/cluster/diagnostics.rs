//! Collects diagnostics of this node that are safe to share with outsiders: without secrets or customer identities.
//!
//! Each customer gets a random name that is stable within one response, so that lines about different customers can be
//! told apart. The log's own pseudonym is not shared, because guessed ids could be tested against it.

use std::hash::{BuildHasher, RandomState};

use baton_config::Config;
use baton_model::ids::NodeId;
use baton_model::redaction::{Pseudonym, redacted, replace_word};
use baton_ports::clock::Clock;
use baton_ports::routing::PeerNode;
use baton_rpc::forward::Forwarder;
use baton_rpc::request::{RequestError, invalid_field};
use baton_telemetry::{Metrics, log};
use baton_wire::pb::admin::v1 as pb;
use serde_json::{Map, Value, json};

/// The field of a log line that names a customer.
const CUSTOMER: &str = "customer";

/// Returns the requested node, or `None` if it is this one.
pub(super) fn remote_node(forwarder: &Forwarder, node: u64) -> Result<Option<PeerNode>, RequestError> {
    if !forwarder.may_forward() || node == 0 || forwarder.routing.local_node().node == NodeId(node) {
        return Ok(None);
    }
    let mut peers = forwarder.routing.peers().into_iter();
    let found = peers.find(|peer| peer.node == NodeId(node));
    found.map(Some).ok_or_else(|| invalid_field("node", format!("node {node} does not exist")))
}

/// Collects the diagnostics of this node.
pub(super) fn collect_local(config: &Config, metrics: &Metrics, clock: &dyn Clock) -> pb::Diagnostics {
    let names = RandomState::new();
    let lines: Vec<String> = log::recent().iter().map(|line| redact_line(line, &names)).collect();
    let mut settings = serde_json::to_value(config).unwrap_or_default();
    redact(&mut settings);
    let files = [
        ("log.jsonl", lines.join("\n")),
        ("metrics.txt", metrics.encode_plain()),
        ("configuration.json", format!("{settings:#}")),
        ("machine.json", format!("{:#}", describe_machine(clock))),
    ];
    pb::Diagnostics { files: files.map(|(name, text)| pb::DiagnosticFile { name: name.to_owned(), text }).into() }
}

fn describe_machine(clock: &dyn Clock) -> Value {
    let kernel = std::fs::read_to_string("/proc/sys/kernel/osrelease").unwrap_or_default();
    json!({
        "version": env!("CARGO_PKG_VERSION"),
        "system": std::env::consts::OS,
        "architecture": std::env::consts::ARCH,
        "kernel": kernel.trim(),
        "processors": std::thread::available_parallelism().map_or(0, std::num::NonZero::get),
        "time": clock.wall_now().to_string(),
    })
}

/// Removes from a log line everything that identifies a person.
pub fn redact_line(line: &str, names: &RandomState) -> String {
    let Ok(mut fields) = serde_json::from_str::<Map<String, Value>>(line) else { return redacted(line) };
    let customer = match fields.remove(CUSTOMER) {
        Some(Value::String(id)) => Some(id),
        other => other.map(|id| id.to_string()),
    };
    let other_name = |name: &str| format!("customer-{:08x}", names.hash_one(name) >> 32);
    for value in fields.values_mut() {
        if let Value::String(text) = value {
            for name in Pseudonym::all_in(line).chain(customer.as_deref()) {
                *text = replace_word(text, name, &other_name(name));
            }
        }
        redact(value);
    }
    fields.extend(customer.map(|name| (CUSTOMER.to_owned(), other_name(&name).into())));
    Value::Object(fields).to_string()
}

/// Redacts every string in a JSON value.
fn redact(value: &mut Value) {
    match value {
        Value::String(text) => *text = redacted(text),
        Value::Array(values) => values.iter_mut().for_each(redact),
        Value::Object(fields) => fields.values_mut().for_each(redact),
        Value::Null | Value::Bool(_) | Value::Number(_) => {}
    }
}

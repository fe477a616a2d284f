//! The balancer, kill switches and the audit log as messages.

use std::ops::RangeInclusive;

use baton_model::audit::{AuditRecord, Change};
use baton_model::kill_switch::{KillSwitch, Scope};
use baton_model::profile;
use baton_model::text_id::{ChannelId, JourneyId};
use baton_placement::balancer::{Balancer, Pause};
use baton_ports::gateway::{BalancerRequest, KillSwitchRequest};
use baton_wire::instant;
use baton_wire::pb::admin::v1 as pb;
use jiff::SignedDuration;

use crate::page;
use crate::request::{RequestError, owner, wrong};

/// The longest pause. Milliseconds.
const PAUSE_MAX_MS: i64 = 30 * 24 * 3_600_000;
/// What the balancer may wait for. Milliseconds.
const PATIENCE_MS: RangeInclusive<u32> = 1_000..=7 * 24 * 3_600_000;
/// What may change at a time, in the cluster or on a node.
const MOVES_AT_ONCE: RangeInclusive<u32> = 1..=1_000;
/// What a snapshot may take of the network. MiB a second.
const SNAPSHOT_RATE: RangeInclusive<u32> = 0..=100_000;

/// The name of the list in its page tokens.
const AUDIT: &str = "audit";

pub(super) fn pause(reason: String, duration_ms: i64) -> Result<BalancerRequest, RequestError> {
    let (reason, duration) = because(reason, duration_ms)?;
    Ok(BalancerRequest::Pause { reason, duration })
}

pub(super) fn kill_switch(request: pb::SetKillSwitchRequest) -> Result<KillSwitchRequest, RequestError> {
    let pb::SetKillSwitchRequest { by, scope, off, reason, duration_ms, drop_before } = request;
    let scope = match scope {
        Some(pb::set_kill_switch_request::Scope::Journey(id)) => {
            Scope::Journey(JourneyId::new(&id).map_err(|error| wrong("journey", error))?)
        }
        Some(pb::set_kill_switch_request::Scope::Channel(id)) => {
            Scope::Channel(ChannelId::new(&id).map_err(|error| wrong("channel", error))?)
        }
        Some(pb::set_kill_switch_request::Scope::Everything(true)) => Scope::Everything,
        _ => return Err(wrong("scope", "is missing: name a journey or a channel, or write `everything`")),
    };
    let on = if off { None } else { Some(because(reason, duration_ms)?) };
    let drop_before = crate::request::instant("drop_before", drop_before)?;
    Ok(KillSwitchRequest { scope, on, drop_before, by: owner(&by)? })
}

pub(super) fn kill_switch_to_pb(switch: &KillSwitch) -> pb::KillSwitch {
    let profile::Pause { by, reason, since, until } = &switch.hold;
    pb::KillSwitch {
        scope: switch.scope.to_string(),
        by: by.to_string(),
        reason: reason.clone(),
        since: Some(instant::to_pb(*since)),
        until: until.map(instant::to_pb),
    }
}

/// Why something is held, and for how long.
fn because(reason: String, duration_ms: i64) -> Result<(String, SignedDuration), RequestError> {
    if reason.is_empty() {
        return Err(wrong("reason", "is missing: write why, for whoever wonders"));
    }
    if !(1..=PAUSE_MAX_MS).contains(&duration_ms) {
        return Err(wrong("duration_ms", format!("{duration_ms} is not 1 to {PAUSE_MAX_MS}, which is 30 days")));
    }
    Ok((reason, SignedDuration::from_millis(duration_ms)))
}

pub(super) fn throttle(request: &pb::SetThrottlesRequest) -> Result<BalancerRequest, RequestError> {
    let pb::SetThrottlesRequest { by: _, patience_ms, moves_at_once, moves_per_node, snapshot_mib_per_second } =
        *request;
    let within = |field, value: Option<u32>, range: RangeInclusive<u32>| match value {
        Some(value) if !range.contains(&value) => {
            Err(wrong(field, format!("{value} is not {} to {}", range.start(), range.end())))
        }
        value => Ok(value),
    };
    Ok(BalancerRequest::Throttle {
        patience_ms: within("patience_ms", patience_ms, PATIENCE_MS)?,
        moves_at_once: within("moves_at_once", moves_at_once, MOVES_AT_ONCE)?,
        moves_per_node: within("moves_per_node", moves_per_node, MOVES_AT_ONCE)?,
        snapshot_mib_per_second: within("snapshot_mib_per_second", snapshot_mib_per_second, SNAPSHOT_RATE)?,
    })
}

pub(super) fn to_pb(balancer: Balancer) -> pb::Balancer {
    let Balancer { paused, patience_ms, moves_at_once, moves_per_node, snapshot_mib_per_second } = balancer;
    let pause = |Pause { by, reason, until }| pb::BalancerPause { by, reason, until: Some(instant::to_pb(until)) };
    let snapshot_mib_per_second = snapshot_mib_per_second.unwrap_or(0);
    pb::Balancer { paused: paused.map(pause), patience_ms, moves_at_once, moves_per_node, snapshot_mib_per_second }
}

/// The number that all entries of a page are below, and the size of the page.
pub(super) fn audit_page(request: &pb::GetAuditLogRequest) -> Result<(Option<u64>, usize), RequestError> {
    let place = page::place(AUDIT, &request.page_token)?;
    let before = place.map(|place| place.parse().map_err(|_| page::invalid())).transpose()?;
    Ok((before, page::size(request.page_size)?))
}

/// A page of so many entries; one more says that there is another page.
pub(super) fn audit_to_pb(mut entries: Vec<AuditRecord>, size: usize) -> pb::AuditLog {
    let more = entries.len() > size;
    entries.truncate(size);
    let last = entries.last().filter(|_| more);
    let next_page_token = last.map(|entry| page::token(AUDIT, &entry.number.to_string())).unwrap_or_default();
    pb::AuditLog { entries: entries.into_iter().map(entry_to_pb).collect(), next_page_token }
}

fn entry_to_pb(entry: AuditRecord) -> pb::AuditEntry {
    let AuditRecord { number, at, by, action, changes, refused } = entry;
    let change = |Change { what, before, after }| pb::AuditChange { what, before, after };
    pb::AuditEntry {
        number,
        at: Some(instant::to_pb(at)),
        by,
        action,
        changes: changes.into_iter().map(change).collect(),
        refused: refused.unwrap_or_default(),
    }
}

//! Pausing and throttling the balancer.

use std::ops::RangeInclusive;

use baton_control::system::audit::AuditedCall;
use baton_control::system::update::requests::BalancerRequest;
use baton_placement::balancer::{BalancerPause, BalancerSettings};
use baton_rpc::audit_actor::AuditActor;
use baton_rpc::request::{RequestError, invalid_field};
use baton_rpc::status::RpcError;
use baton_wire::instant;
use baton_wire::pb::admin::v1 as pb;
use jiff::SignedDuration;

use super::ClusterService;

/// The longest pause.
const PAUSE_MAX_MS: i64 = 30 * 24 * 3_600_000;
/// The allowed range of the time that the balancer waits before it acts.
const PATIENCE_MS: RangeInclusive<u32> = 1_000..=7 * 24 * 3_600_000;
/// The allowed range of concurrent moves, in the cluster or on one node.
const MOVES_AT_ONCE: RangeInclusive<u32> = 1..=1_000;
/// The allowed range of a snapshot's bandwidth, in MiB per second.
const SNAPSHOT_RATE: RangeInclusive<u32> = 0..=100_000;
/// The allowed range of the time that a lost node has to return.
const REMOVAL_GRACE_MS: RangeInclusive<u32> = 1_000..=30 * 24 * 3_600_000;
/// The allowed range of the size above which a shard is split.
const SPLIT_MIB: RangeInclusive<u32> = 1..=1 << 20;

impl ClusterService {
    pub(super) async fn set_balancer(
        &self,
        by: &AuditActor,
        request: BalancerRequest,
    ) -> Result<pb::Balancer, RpcError> {
        let action = match request {
            BalancerRequest::Pause { .. } => "pause-balancer",
            BalancerRequest::Resume => "resume-balancer",
            BalancerRequest::Throttle { .. } => "throttle",
        };
        let call = AuditedCall::new(action, by);
        Ok(to_pb(self.system.administer(call, |placing| Ok(placing.set_balancer(by.to_string(), request))).await?))
    }
}

pub(super) fn parse_pause(reason: String, duration_ms: i64) -> Result<BalancerRequest, RequestError> {
    let reason = parse_reason(reason)?;
    let duration = parse_duration(duration_ms)?;
    Ok(BalancerRequest::Pause { reason, duration })
}

/// Validates the reason and the duration of a pause.
pub(super) fn parse_reason(reason: String) -> Result<String, RequestError> {
    if reason.is_empty() {
        return Err(invalid_field("reason", "is required: explain why you are making this change"));
    }
    Ok(reason)
}

pub(super) fn parse_duration(duration_ms: i64) -> Result<SignedDuration, RequestError> {
    if !(1..=PAUSE_MAX_MS).contains(&duration_ms) {
        return Err(invalid_field(
            "duration_ms",
            format!("{duration_ms} is out of range: expected 1 to {PAUSE_MAX_MS} (30 days)"),
        ));
    }
    Ok(SignedDuration::from_millis(duration_ms))
}

pub(super) fn parse_throttles(request: &pb::SetThrottlesRequest) -> Result<BalancerRequest, RequestError> {
    let pb::SetThrottlesRequest {
        by: _,
        patience_ms,
        moves_at_once,
        moves_per_node,
        snapshot_mib_per_second,
        removal_grace_ms,
        split_above_mib,
    } = *request;
    let within = |field, value: Option<u32>, range: RangeInclusive<u32>| match value {
        Some(value) if !range.contains(&value) => {
            Err(invalid_field(field, format!("{value} is out of range: expected {} to {}", range.start(), range.end())))
        }
        value => Ok(value),
    };
    Ok(BalancerRequest::Throttle {
        patience_ms: within("patience_ms", patience_ms, PATIENCE_MS)?,
        moves_at_once: within("moves_at_once", moves_at_once, MOVES_AT_ONCE)?,
        moves_per_node: within("moves_per_node", moves_per_node, MOVES_AT_ONCE)?,
        snapshot_mib_per_second: within("snapshot_mib_per_second", snapshot_mib_per_second, SNAPSHOT_RATE)?,
        removal_grace_ms: within("removal_grace_ms", removal_grace_ms, REMOVAL_GRACE_MS)?,
        split_above_mib: within("split_above_mib", split_above_mib, SPLIT_MIB)?,
    })
}

pub(super) fn to_pb(balancer: BalancerSettings) -> pb::Balancer {
    let removal_grace_ms = balancer.removal_grace_ms();
    let split_above_mib = balancer.split_above_mib();
    let BalancerSettings { paused, patience_ms, moves_at_once, moves_per_node, snapshot_mib_per_second, .. } = balancer;
    let pause =
        |BalancerPause { by, reason, until }| pb::BalancerPause { by, reason, until: Some(instant::to_pb(until)) };
    let snapshot_mib_per_second = snapshot_mib_per_second.unwrap_or(0);
    pb::Balancer {
        paused: paused.map(pause),
        patience_ms,
        moves_at_once,
        moves_per_node,
        snapshot_mib_per_second,
        removal_grace_ms,
        split_above_mib,
    }
}

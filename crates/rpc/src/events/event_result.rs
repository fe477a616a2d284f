//! Converts the result of ingesting one event to and from protobuf, and counts results in the metrics.

use std::collections::BTreeMap;
use std::time::Duration;

use baton_model::ids::{Epoch, Seq, ShardId};
use baton_model::reason::{Reason, ReasonCode};
use baton_ports::events::{DecisionPosition, EventAcceptance, EventOutcome, RetryReason};
use baton_wire::event::EventError;
use baton_wire::pb::google;
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::event_result::Result as Kind;
use baton_wire::warning;

use crate::observer::RpcObserver;

pub(super) fn to_pb(outcome: &EventOutcome) -> pb::EventResult {
    let result = match outcome {
        EventOutcome::Accepted(EventAcceptance { position, warnings }) => Kind::Accepted(pb::Accepted {
            position: Some(position_to_pb(*position)),
            warnings: warnings.iter().map(warning::to_pb).collect(),
        }),
        EventOutcome::Duplicate(reused) => {
            Kind::Duplicate(pb::Duplicate { warnings: reused.iter().map(warning::to_pb).collect() })
        }
        EventOutcome::Rejected { reason, field } => Kind::Rejected(pb::Rejected {
            reason: reason.code.as_str().to_owned(),
            field: field.clone().unwrap_or_default(),
            message: reason.detail.clone(),
        }),
        EventOutcome::Retry { reason, after } => {
            Kind::Retry(pb::Retry { reason: reason.as_str().to_owned(), after: Some(duration_to_pb(*after)) })
        }
        EventOutcome::Unknown => Kind::Unknown(pb::Unknown {}),
    };
    pb::EventResult { result: Some(result) }
}

/// Decodes a result from another node, which may run another release. A rejection or retry with an unrecognised reason
/// remains a rejection or retry. Any other unrecognised result becomes `Unknown`.
pub(super) fn from_pb(result: pb::EventResult) -> EventOutcome {
    match result.result {
        Some(Kind::Accepted(pb::Accepted { position: Some(position), warnings })) => {
            EventOutcome::Accepted(EventAcceptance {
                position: position_from_pb(position),
                warnings: warnings.into_iter().map(warning::from_pb).collect(),
            })
        }
        Some(Kind::Duplicate(mut duplicate)) => EventOutcome::Duplicate(duplicate.warnings.pop().map(warning::from_pb)),
        Some(Kind::Rejected(pb::Rejected { reason, field, message })) => {
            let code = reason.parse().unwrap_or(ReasonCode::InvalidEvent);
            EventOutcome::Rejected { reason: Reason::new(code, message), field: (!field.is_empty()).then_some(field) }
        }
        Some(Kind::Retry(pb::Retry { reason, after })) => {
            let known = RetryReason::ALL.into_iter().find(|known| known.as_str() == reason);
            EventOutcome::Retry {
                reason: known.unwrap_or(RetryReason::NoLeader),
                after: after.and_then(|after| after.try_into().ok()).unwrap_or_default(),
            }
        }
        Some(Kind::Accepted(pb::Accepted { position: None, .. }) | Kind::Unknown(_)) | None => EventOutcome::Unknown,
    }
}

/// Returns the result for an event that failed to parse.
pub(super) fn rejected(error: EventError) -> EventOutcome {
    let reason = Reason::new(ReasonCode::InvalidEvent, error.message);
    EventOutcome::Rejected { reason, field: Some(error.field) }
}

/// Reports the number of results of each kind to `observer`.
pub fn record_metrics(observer: &dyn RpcObserver, results: &[EventOutcome]) {
    let mut counts = BTreeMap::<_, u64>::new();
    for outcome in results {
        *counts.entry(metric_label(outcome)).or_default() += 1;
    }
    for (result, count) in counts {
        observer.record_events(result, count);
    }
}

fn metric_label(outcome: &EventOutcome) -> &'static str {
    match outcome {
        EventOutcome::Accepted(_) => "accepted",
        EventOutcome::Duplicate(_) => "duplicate",
        EventOutcome::Rejected { .. } => "rejected",
        EventOutcome::Retry { .. } => "retry",
        EventOutcome::Unknown => "unknown",
    }
}

fn position_to_pb(position: DecisionPosition) -> pb::ShardPosition {
    pb::ShardPosition { shard: position.shard.0, epoch: position.epoch.0, seq: position.seq.0 }
}

fn position_from_pb(position: pb::ShardPosition) -> DecisionPosition {
    let pb::ShardPosition { shard, epoch, seq } = position;
    DecisionPosition { shard: ShardId(shard), epoch: Epoch(epoch), seq: Seq(seq) }
}

fn duration_to_pb(duration: Duration) -> google::Duration {
    google::Duration {
        seconds: i64::try_from(duration.as_secs()).unwrap_or(i64::MAX),
        nanos: i32::try_from(duration.subsec_nanos()).unwrap_or(0),
    }
}

#[cfg(test)]
mod tests {
    use baton_model::event::EventWarning;

    use super::*;

    #[test]
    fn every_result_round_trips_through_protobuf() {
        let position = DecisionPosition { shard: ShardId(3), epoch: Epoch(9), seq: Seq(27) };
        let retries =
            RetryReason::ALL.map(|reason| EventOutcome::Retry { reason, after: Duration::from_millis(1_250) });
        let rejections = ReasonCode::ALL.iter().flat_map(|&code| {
            [None, Some("timestamp".to_owned())]
                .map(|field| EventOutcome::Rejected { reason: Reason::new(code, "why"), field })
        });
        let warnings = vec![EventWarning::new("not_published", "properties.topic", "there is no topic `x`".to_owned())];
        let accepted =
            [EventOutcome::Accepted(position.into()), EventOutcome::Accepted(EventAcceptance { position, warnings })];
        let others = [EventOutcome::Duplicate(None), EventOutcome::Unknown].into_iter().chain(accepted);
        for outcome in others.chain(retries).chain(rejections) {
            assert_eq!(from_pb(to_pb(&outcome)), outcome);
        }
    }

    #[test]
    fn unrecognised_results_are_decoded_conservatively() {
        let empty = pb::EventResult { result: None };
        let without_position = pb::EventResult { result: Some(Kind::Accepted(pb::Accepted::default())) };
        for result in [empty, without_position] {
            assert_eq!(from_pb(result), EventOutcome::Unknown);
        }
        let retry = pb::Retry { reason: "moon_phase".to_owned(), after: None };
        let retry = from_pb(pb::EventResult { result: Some(Kind::Retry(retry)) });
        assert_eq!(retry, EventOutcome::Retry { reason: RetryReason::NoLeader, after: Duration::ZERO });
    }
}

//! What data format 11 adds to a customer's enrolments: the log of conversions, the observations of experiments, the
//! timelines of measures, and the matches that outlive the history. They follow the other fields, both in the
//! enrolments section and in the handover of a merge.

use std::sync::Arc;

use baton_customer::{
    Conversion, ConversionLog, ConversionValue, Enrolments, EventStamp, ExpiredMatches, GoalRole, MeasureTimeline,
    MeasuredEvent, Observation, Order, ReachedGoal, Refund, Refunded,
};

use super::layout::{ByteReader, Layout, MalformedDataError, layout_enum, layout_struct};
use super::rules::{put_track, take_track};

layout_struct!(ConversionLog { revenue, final_before, conversions, refunds });
layout_struct!(EventStamp { at, hash });
layout_struct!(Conversion { event, received_at, version, order, goals, refunded } without { is_repeated });
layout_struct!(Order { key, refund_key, amount, value });
layout_struct!(Refund { event, key, amount });
layout_struct!(Refunded { share, unvalued });
layout_enum!(ConversionValue { 1 => Undefined, 2 => Known(amount), 3 => Unknown(reason) });
layout_struct!(ReachedGoal { enrolled, since, key, is_revenue, value, may_be_first, touches, role });
layout_enum!(GoalRole { 1 => Uncounted, 2 => First, 3 => Further });
layout_struct!(Observation { event, value, is_revenue, counted });
layout_struct!(MeasureTimeline { edition, events });
layout_struct!(MeasuredEvent { event, is_start, observed });

/// Whether there is anything to store. An experiment has observations only while the log has their conversions.
pub(super) fn are_present(Enrolments { analytics, expired_matches, .. }: &Enrolments) -> bool {
    *analytics.conversions != ConversionLog::default()
        || !analytics.timelines.is_empty()
        || !expired_matches.0.is_empty()
}

pub(super) fn put(Enrolments { analytics, experiments, expired_matches, .. }: &Enrolments, out: &mut Vec<u8>) {
    analytics.conversions.put(out);
    analytics.timelines.put(out);
    for (_, trial) in experiments.trials() {
        trial.observations.put(out);
    }
    for participant in &experiments.participants {
        participant.first_window.put(out);
        participant.continuous.put(out);
    }
    (expired_matches.0.len() as u64).put(out);
    for (key, track) in &expired_matches.0 {
        key.put(out);
        put_track(track, out);
    }
}

/// Completes enrolments whose other fields have been read.
pub(super) fn take(enrolments: &mut Enrolments, input: &mut ByteReader<'_>) -> Result<(), MalformedDataError> {
    let Enrolments { analytics, experiments, expired_matches, .. } = enrolments;
    (analytics.conversions, analytics.timelines) = Layout::take(input)?;
    for trial in experiments.trials_mut() {
        trial.observations = Layout::take(input)?;
    }
    for participant in &mut experiments.participants {
        (participant.first_window, participant.continuous) = Layout::take(input)?;
    }
    let tracks = (0..input.count()?).map(|_| Ok((Layout::take(input)?, Arc::new(take_track(input)?))));
    *expired_matches = Arc::new(ExpiredMatches(tracks.collect::<Result<_, MalformedDataError>>()?));
    Ok(())
}

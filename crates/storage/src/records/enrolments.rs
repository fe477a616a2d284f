//! The enrolments section (number 4) of a customer's state: their active runs through journeys, and the counts of past
//! runs.
//!
//! A *goal* stays *open* while a conversion can still count, and a *trial* tracks the customer's conversion in one
//! experiment. The oldest layout version that can represent the data is written:
//!
//! * Version 2 adds how far schedules have enrolled the customer, and whether rules have changes left to process.
//! * Version 3 adds experiments. It is only read.
//! * Version 4 changes the layout of experiments, and adds the contexts of open goals and the customer's state for
//!   statistics.
//! * Version 5 adds experiment participants, trials absorbed in merges, and the remaining fields of open goals.
//! * Version 6 adds the conversation.
//! * Version 7 adds counted orders, and participants in the trials of policies.
//! * Version 8 adds [conversions, timelines and expired matches](super::contributions).

use baton_customer::{
    AnalyticsState, Enrolment, Enrolments, ExperimentState, ExposureKey, LastRun, OpenGoal, ParticipantOwner,
    RunCounts, RunKey, StepDeparture, StepPosition, WaitState,
};
use baton_model::encoding::{put_text, put_u64};
use baton_model::small_map::SmallMap;
use bytes::Bytes;
use jiff::Timestamp;
use jiff::civil::DateTime;
use jiff::tz::TimeZone;

use super::contributions;
use super::experiments::ExperimentsV3;
use super::layout::{
    ByteReader, Layout, MalformedDataError, decode_row, decode_row_with, encode_row, encode_row_with, layout_enum,
    layout_struct,
};

/// The section's number in a customer's state.
pub(crate) const SECTION: u8 = 4;
/// The newest layout version.
pub(crate) const VERSION: u8 = 8;

/// Encodes the section in the oldest layout that fits, other than version 3.
pub(crate) fn write(enrolments: &Enrolments) -> Bytes {
    if contributions::are_present(enrolments) {
        return encode_row_with(VERSION, |out| {
            put_version_7(enrolments, out);
            contributions::put(enrolments, out);
        });
    }
    if needs_version_7(enrolments) {
        return encode_row_with(7, |out| put_version_7(enrolments, out));
    }
    if let Some(conversation) = enrolments.conversation.as_deref() {
        return encode_row_with(6, |out| {
            put_version_5(enrolments, out);
            conversation.put(out);
        });
    }
    if needs_version_5(enrolments) {
        return encode_row_with(5, |out| put_version_5(enrolments, out));
    }
    let has_experiments = enrolments.experiments != ExperimentState::default();
    let has_contexts = enrolments.open_goals.iter().any(|goal| goal.context.is_some());
    if has_experiments || has_contexts || enrolments.analytics != AnalyticsState::default() {
        return encode_row(4, enrolments);
    }
    if !enrolments.served.is_empty() || enrolments.has_stale_rules {
        return encode_row_with(2, |out| put_version_2(enrolments, out));
    }
    encode_row_with(1, |out| put_version_1(enrolments, out))
}

/// Decodes the section from any layout version.
pub(crate) fn read(row: &[u8]) -> Result<Enrolments, MalformedDataError> {
    match row.first() {
        Some(1) => decode_row_with(1, row, take_version_1),
        Some(2) => decode_row_with(2, row, take_version_2),
        Some(3) => decode_row_with(3, row, |input| {
            let enrolments = take_version_2(input)?;
            Ok(Enrolments { experiments: ExperimentsV3::take(input)?.into(), ..enrolments })
        }),
        Some(4) => decode_row(4, row),
        Some(5) => decode_row_with(5, row, take_version_5),
        Some(6) => decode_row_with(6, row, |input| {
            let enrolments = take_version_5(input)?;
            Ok(Enrolments { conversation: Some(Box::new(Layout::take(input)?)), ..enrolments })
        }),
        Some(7) => decode_row_with(7, row, take_version_7),
        _ => decode_row_with(VERSION, row, |input| {
            let mut enrolments = take_version_7(input)?;
            contributions::take(&mut enrolments, input)?;
            Ok(enrolments)
        }),
    }
}

fn put_version_7(enrolments: &Enrolments, out: &mut Vec<u8>) {
    put_version_5(enrolments, out);
    enrolments.conversation.as_deref().cloned().put(out);
    enrolments.analytics.orders.put(out);
}

fn take_version_7(input: &mut ByteReader<'_>) -> Result<Enrolments, MalformedDataError> {
    let mut enrolments = take_version_5(input)?;
    enrolments.conversation = <Option<_> as Layout>::take(input)?.map(Box::new);
    enrolments.analytics.orders = Layout::take(input)?;
    Ok(enrolments)
}

fn needs_version_7(Enrolments { experiments, analytics, .. }: &Enrolments) -> bool {
    !analytics.orders.is_empty()
        || experiments.participants.iter().any(|participant| matches!(participant.owner, ParticipantOwner::Policy(_)))
}

pub(super) fn needs_version_5(Enrolments { experiments, open_goals, .. }: &Enrolments) -> bool {
    !experiments.absorbed.is_empty()
        || !experiments.participants.is_empty()
        || open_goals.iter().any(|goal| goal.since.is_some() || goal.is_reached)
}

pub(super) fn put_version_5(enrolments: &Enrolments, out: &mut Vec<u8>) {
    enrolments.put(out);
    for goal in &enrolments.open_goals {
        (goal.since, goal.is_reached).put(out);
    }
    enrolments.experiments.absorbed.put(out);
    enrolments.experiments.participants.put(out);
}

pub(super) fn take_version_5(input: &mut ByteReader<'_>) -> Result<Enrolments, MalformedDataError> {
    let mut enrolments = Enrolments::take(input)?;
    for goal in &mut enrolments.open_goals {
        (goal.since, goal.is_reached) = Layout::take(input)?;
    }
    enrolments.experiments.absorbed = Layout::take(input)?;
    enrolments.experiments.participants = Layout::take(input)?;
    Ok(enrolments)
}

/// Layout version 4.
impl Layout for Enrolments {
    fn put(&self, out: &mut Vec<u8>) {
        put_version_2(self, out);
        for goal in &self.open_goals {
            goal.context.put(out);
        }
        self.experiments.put(out);
        self.analytics.put(out);
    }

    fn take(input: &mut ByteReader<'_>) -> Result<Self, MalformedDataError> {
        let mut enrolments = take_version_2(input)?;
        for goal in &mut enrolments.open_goals {
            goal.context = Layout::take(input)?;
        }
        Ok(Self { experiments: Layout::take(input)?, analytics: Layout::take(input)?, ..enrolments })
    }
}

fn put_version_2(enrolments: &Enrolments, out: &mut Vec<u8>) {
    put_version_1(enrolments, out);
    enrolments.served.put(out);
    enrolments.has_stale_rules.put(out);
}

fn take_version_2(input: &mut ByteReader<'_>) -> Result<Enrolments, MalformedDataError> {
    let enrolments = take_version_1(input)?;
    Ok(Enrolments { served: Layout::take(input)?, has_stale_rules: Layout::take(input)?, ..enrolments })
}

fn put_version_1(enrolments: &Enrolments, out: &mut Vec<u8>) {
    enrolments.live.put(out);
    enrolments.runs.put(out);
    enrolments.runs_floor.put(out);
    enrolments.exposures.put(out);
    enrolments.open_goals.put(out);
    enrolments.throttles.put(out);
    enrolments.scheduled_entries.put(out);
}

fn take_version_1(input: &mut ByteReader<'_>) -> Result<Enrolments, MalformedDataError> {
    Ok(Enrolments {
        live: Layout::take(input)?,
        runs: Layout::take(input)?,
        runs_floor: Layout::take(input)?,
        exposures: Layout::take(input)?,
        open_goals: Layout::take(input)?,
        throttles: Layout::take(input)?,
        scheduled_entries: Layout::take(input)?,
        ..Enrolments::default()
    })
}

#[cfg(test)]
impl super::tests::generator::Generate for Enrolments {
    fn generate(choices: &mut super::tests::generator::Choices<'_>) -> Self {
        use super::tests::generator::Generate;
        Self {
            live: Generate::generate(choices),
            runs: Generate::generate(choices),
            runs_floor: Generate::generate(choices),
            exposures: Generate::generate(choices),
            open_goals: Generate::generate(choices),
            throttles: Generate::generate(choices),
            scheduled_entries: Generate::generate(choices),
            served: Generate::generate(choices),
            has_stale_rules: Generate::generate(choices),
            experiments: Generate::generate(choices),
            analytics: Generate::generate(choices),
            ..Self::default()
        }
    }
}

/// A civil date and time is stored as the timestamp that it denotes in UTC.
impl Layout for DateTime {
    fn put(&self, out: &mut Vec<u8>) {
        let timestamp = TimeZone::UTC.to_timestamp(*self);
        // Civil times have a slightly wider range than timestamps, so clamp at both ends.
        timestamp.unwrap_or(if self.year() < 0 { Timestamp::MIN } else { Timestamp::MAX }).put(out);
    }

    fn take(input: &mut ByteReader<'_>) -> Result<Self, MalformedDataError> {
        Timestamp::take(input).map(|timestamp| TimeZone::UTC.to_datetime(timestamp))
    }
}

#[cfg(test)]
impl super::tests::generator::Generate for DateTime {
    fn generate(choices: &mut super::tests::generator::Choices<'_>) -> Self {
        TimeZone::UTC.to_datetime(Timestamp::generate(choices))
    }
}

layout_struct!(Enrolment {
    id,
    journey,
    version,
    key,
    run,
    entered_at,
    expires_at,
    event,
    context,
    position,
    visits,
    exit_flip,
    goal_reached,
    paused_departure,
});
layout_struct!(StepPosition { step, visit, entered_at, base, tries, waiting });
layout_struct!(StepDeparture { to, edge, base });

/// Stored as a map from [`RunKey`] to [`LastRun`].
impl Layout for RunCounts {
    fn put(&self, out: &mut Vec<u8>) {
        put_u64(self.len() as u64, out);
        for (journey, key, runs) in self.iter() {
            journey.put(out);
            key.is_some().put(out);
            if let Some(key) = key {
                put_text(key, out);
            }
            runs.put(out);
        }
    }

    fn take(input: &mut ByteReader<'_>) -> Result<Self, MalformedDataError> {
        SmallMap::<RunKey, LastRun>::take(input).map(Self::from)
    }
}

#[cfg(test)]
impl super::tests::generator::Generate for RunCounts {
    fn generate(choices: &mut super::tests::generator::Choices<'_>) -> Self {
        SmallMap::<RunKey, LastRun>::generate(choices).into()
    }
}

layout_struct!(RunKey { journey, key });
layout_struct!(LastRun { last, last_entry });
layout_struct!(ExposureKey { experiment, unit });

// Layout versions 4 and 5 store the omitted fields later in the section.
layout_struct!(OpenGoal { enrolment, journey, version, key, until } without { context, since, is_reached });

layout_enum!(WaitState {
    1 => Arriving,
    2 => Until { deadline },
    3 => Conditions { deadline, grace_until, flip, edges },
    4 => Sends { deadline },
    5 => Retry { deadline },
    6 => Faulted { dead_letter },
    7 => Finishing { reason, goal },
    8 => Approval { who, shown, deadline },
    9 => Queued,
});

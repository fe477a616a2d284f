//! The layouts of a customer's hold-out and A/B test assignments, and of their state for statistics. Both are stored in
//! the enrolments section. A *trial* tracks whether the customer converts in one experiment.

use std::collections::BTreeMap;

use baton_customer::{
    AnalyticsState, ConversionWatch, EnrolmentVariant, ExperimentState, HoldoutSide, Stopwatch, TrialStratum, UnitTrial,
};
use baton_customer::{CountedOrder, Participant, ParticipantKind, ParticipantOwner};
use baton_model::bucket::holdout_seed;
use baton_model::ids::{DefinitionsVersion, EnrolmentId};
use baton_model::text_id::{CorrelationKey, JourneyId};
use baton_model::value::EncodedFields;
use baton_stats::VariantRef;
use jiff::Timestamp;

use super::layout::{ByteReader, Layout, MalformedDataError, layout_enum, layout_struct};

// The omitted fields are stored at the end of the section.
layout_struct!(ExperimentState { holdouts, assignments, policies } without { absorbed, participants });
layout_struct!(Participant {
    owner,
    version,
    cohort,
    arm,
    kind,
    segments,
    since,
    until,
    enrolment,
    entries,
    converted,
    value,
    total
} without { first_window, continuous });
layout_enum!(ParticipantKind { 1 => Side, 2 => Customer, 3 => Enrolment });
layout_struct!(HoldoutSide { held_out, trial });
layout_struct!(EnrolmentVariant { enrolment, journey, variant, at, trial });
layout_struct!(UnitTrial { version, segments, converted, value, watch, stratum } without { observations });
layout_struct!(TrialStratum { version, weighting, until });
layout_enum!(ConversionWatch { 1 => Goal { until, key, context }, 2 => Enrolment, 3 => Closed });
layout_struct!(AnalyticsState { cohorts, stopwatches, clicks } without { timelines, conversions, orders });
layout_struct!(CountedOrder { message_id_hash, occurred_at, version, touches });
layout_struct!(Stopwatch { started_at, is_completed });

/// Precedes the id of a policy, from layout version 7 on. A journey's id starts with its length, which is never 0.
const POLICY_MARKER: u8 = 0;

impl Layout for ParticipantOwner {
    fn put(&self, out: &mut Vec<u8>) {
        match self {
            Self::Journey(journey) => journey.put(out),
            Self::Policy(policy) => {
                out.push(POLICY_MARKER);
                policy.put(out);
            }
        }
    }

    fn take(input: &mut ByteReader<'_>) -> Result<Self, MalformedDataError> {
        if input.rest().first() != Some(&POLICY_MARKER) {
            return Layout::take(input).map(Self::Journey);
        }
        u8::take(input)?;
        Layout::take(input).map(Self::Policy)
    }
}

#[cfg(test)]
impl super::tests::generator::Generate for ParticipantOwner {
    fn generate(choices: &mut super::tests::generator::Choices<'_>) -> Self {
        use super::tests::generator::Generate;
        if bool::generate(choices) {
            Self::Journey(Generate::generate(choices))
        } else {
            Self::Policy(Generate::generate(choices))
        }
    }
}

/// Experiments in layout version 3 of the section. That version has no seeds, values or segments, and its A/B tests
/// count conversions only during the enrolment.
#[derive(Debug)]
pub(super) struct ExperimentsV3 {
    trials: BTreeMap<JourneyId, TrialV3>,
    assignments: Vec<AssignmentV3>,
}

/// Whether a customer is in a journey's hold-out (control group), in layout version 3.
#[derive(Debug)]
struct TrialV3 {
    version: DefinitionsVersion,
    held_out: bool,
    goal: TrialGoal,
}

/// Whether a trial's goal is still awaited, was reached or was missed.
#[derive(Debug)]
enum TrialGoal {
    Watched { until: Option<Timestamp>, key: Option<CorrelationKey>, context: Option<EncodedFields> },
    Reached,
    Missed,
}

/// An A/B test assignment in layout version 3. It has a trial only if `is_first`, and `reached` means converted.
#[derive(Debug)]
struct AssignmentV3 {
    enrolment: EnrolmentId,
    journey: JourneyId,
    version: DefinitionsVersion,
    variant: VariantRef,
    at: Timestamp,
    is_first: bool,
    reached: bool,
}

layout_struct!(ExperimentsV3 { trials, assignments });
layout_struct!(TrialV3 { version, held_out, goal });
layout_enum!(TrialGoal { 1 => Watched { until, key, context }, 2 => Reached, 3 => Missed });
layout_struct!(AssignmentV3 { enrolment, journey, version, variant, at, is_first, reached });

impl From<ExperimentsV3> for ExperimentState {
    fn from(ExperimentsV3 { trials, assignments }: ExperimentsV3) -> Self {
        let trial = |version, converted, watch| UnitTrial { converted, ..UnitTrial::new(version, watch) };
        let side = |(journey, TrialV3 { version, held_out, goal })| {
            let trial = match goal {
                TrialGoal::Watched { until, key, context } => {
                    trial(version, false, ConversionWatch::Goal { until, key, context })
                }
                TrialGoal::Reached => trial(version, true, ConversionWatch::Closed),
                TrialGoal::Missed => trial(version, false, ConversionWatch::Closed),
            };
            let seed = holdout_seed(&journey);
            ((journey, seed), HoldoutSide { held_out, trial })
        };
        let assignment = |AssignmentV3 { enrolment, journey, version, variant, at, is_first, reached }| {
            let watch = if reached { ConversionWatch::Closed } else { ConversionWatch::Enrolment };
            EnrolmentVariant {
                enrolment,
                journey,
                variant,
                at,
                trial: is_first.then(|| trial(version, reached, watch)),
            }
        };
        Self {
            holdouts: trials.into_iter().map(side).collect(),
            assignments: assignments.into_iter().map(assignment).collect(),
            ..Self::default()
        }
    }
}

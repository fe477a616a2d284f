//! The binary layouts of statistics: their subjects, dimensions and amounts.

use baton_model::tracking::OpenedBy;
use baton_stats::delivery::DeliveryOutcome;
use baton_stats::{
    AssignmentWeighting, AttributionModel, BucketBound, CounterKey, CounterKind, CounterValue, MailboxProvider,
    StatsScope, StatsSubject, VariantRef,
};
use baton_stats::{ExperimentCohort, ExperimentEvidence, ObservationHorizon, ParticipantStat, UnvaluedReason};

use crate::records::layout::{ByteReader, Layout, MalformedDataError, layout_enum, layout_newtypes, layout_struct};

/// The first byte of a statistic that is broken down by segment or channel. A plain statistic starts with 0 or 1, for
/// whether it has a variant.
const SLICED: u8 = 2;

/// The first byte of a statistic that belongs to one weighting of an experiment's variants. The weighting and the other
/// fields follow.
const WEIGHTED: u8 = 3;

/// The first byte of a statistic that is broken down by mailbox provider. The provider and the other fields follow.
const BY_MAILBOX: u8 = 4;

layout_struct!(StatsSubject { scope, version });
layout_enum!(StatsScope {
    0 => Customers, 1 => Journey(id), 2 => Measure(id), 3 => Segment(id), 4 => Policy(id),
    5 => Delivery(id),
});
layout_enum!(AssignmentWeighting {
    1 => Fit { number, group },
    2 => Trial { design, waived },
    3 => Arm { cohort, name },
});
layout_struct!(ExperimentCohort { design, version, fit, group, is_returning });
layout_struct!(ExperimentEvidence { selected, to_date });
layout_enum!(ObservationHorizon { 1 => FirstWindow, 2 => Continuous });
layout_enum!(UnvaluedReason { 1 => MissingValue, 2 => UnknownCurrency });
layout_enum!(ParticipantStat {
    1 => Units, 2 => Converted, 3 => Reentries, 4 => Valued, 5 => Unvalued, 6 => Totals(bucket), 7 => Squares(bucket),
    8 => Cost, 9 => PendingCost,
});
layout_struct!(VariantRef { split, id });
layout_struct!(CounterValue { count, value, last_customer });
layout_newtypes!(BucketBound);
layout_enum!(AttributionModel { 1 => FirstTouch, 2 => LastTouch, 3 => EqualShares });
layout_enum!(MailboxProvider { 1 => Gmail, 2 => Outlook, 3 => Yahoo, 4 => Icloud, 5 => Gmx, 6 => Other });
layout_enum!(OpenedBy { 1 => Person, 2 => Machine });
layout_enum!(CounterKind {
    1 => Entered,
    2 => Refused(reason),
    3 => Arrived,
    4 => Left { by, to },
    5 => Exited(reason),
    6 => Goal,
    7 => Message(status),
    8 => Held(reason),
    9 => NotSent(reason),
    10 => Units { held_out },
    11 => Converted { held_out },
    12 => Waiting,
    13 => Stuck,
    14 => Asking,
    15 => HeldNow(reason),
    16 => Underway,
    17 => Dead,
    18 => Parked,
    19 => Customers,
    20 => Unknown,
    21 => Squares { held_out },
    22 => Stayed(up_to),
    23 => Clicked(link),
    24 => Credited(attribution),
    25 => SendingCost,
    26 => StepCost,
    27 => HeldBy(journey),
    28 => Observed { group, up_to },
    29 => Started,
    30 => Completed,
    31 => Joined,
    32 => Departed,
    33 => Spent,
    34 => Participants(horizon, statistic),
    35 => Unvalued(reason),
    36 => Opened(opener),
    37 => NotSentReplaced(reason),
    38 => NotSentCause(cause),
    39 => Delivery { provider, start, outcome },
    40 => Queued,
    41 => ClickedByMachine,
});
layout_enum!(DeliveryOutcome { 1 => Sent, 2 => Undelivered, 3 => Bounced, 4 => Complained, 5 => Delivered });

impl Layout for CounterKey {
    fn put(&self, out: &mut Vec<u8>) {
        let Self { variant, step, measure, segment, channel, mailbox, weighting } = self;
        if mailbox.is_some() {
            out.push(BY_MAILBOX);
            mailbox.put(out);
        }
        if weighting.is_some() {
            out.push(WEIGHTED);
            weighting.put(out);
        }
        if segment.is_some() || channel.is_some() {
            out.push(SLICED);
            segment.put(out);
            channel.put(out);
        }
        variant.put(out);
        step.put(out);
        measure.put(out);
    }

    fn take(input: &mut ByteReader<'_>) -> Result<Self, MalformedDataError> {
        let (_, mailbox): (u8, _) =
            if input.rest().first() == Some(&BY_MAILBOX) { Layout::take(input)? } else { Default::default() };
        let (_, weighting): (u8, _) =
            if input.rest().first() == Some(&WEIGHTED) { Layout::take(input)? } else { Default::default() };
        let (_, (segment, channel)): (u8, _) =
            if input.rest().first() == Some(&SLICED) { Layout::take(input)? } else { Default::default() };
        let (variant, (step, measure)) = Layout::take(input)?;
        Ok(Self { variant, step, measure, segment, channel, mailbox, weighting })
    }
}

#[cfg(test)]
impl crate::records::tests::generator::Generate for CounterKey {
    fn generate(choices: &mut crate::records::tests::generator::Choices<'_>) -> Self {
        let ((segment, (channel, mailbox)), ((variant, weighting), (step, measure))) =
            crate::records::tests::generator::Generate::generate(choices);
        Self { variant, step, measure, segment, channel, mailbox, weighting }
    }
}

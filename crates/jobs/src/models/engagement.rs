//! Fits the engagement of all customers by hour and by channel. One scan of the customers counts, and a second one
//! tests the result.

use std::collections::BTreeMap;

use baton_governance::ChannelStrategy;
use baton_journey::definitions::Definitions;
use baton_journey::step::StepKind;
use baton_learning::Fit;
use baton_learning::engagement::{EngagementCounts, EngagementEvaluation, EngagementFit, INTERACTIONS_MIN};
use baton_model::span::CalendarSpan;
use baton_model::text_id::JourneyId;
use baton_model::time::saturating_add;
use baton_ports::record_store::Records;
use baton_rpc::deadline::CallDeadline;
use baton_rpc::forward::Forwarder;
use baton_rpc::method;
use baton_rpc::status::RpcError;
use baton_stats::StatsCalendar;
use baton_storage::records::{CustomerScan, ReadRowError, ScanDetail};
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::model_service_client::ModelServiceClient;
use jiff::SignedDuration;

use super::{FitOutcome, LearnedModel, ModelFitter};

/// The most recipients of one shard that are read. More would not change the shares.
const RECIPIENTS_MAX: usize = 50_000;

/// A younger message may still be opened, so it does not count towards the rate of its channel.
const SETTLED_AFTER: SignedDuration = SignedDuration::from_hours(48);

/// A scheduled fit is dropped unless some share changes by so many ten-thousandths.
const CHANGE_MIN: u32 = 100;

/// The time between fits.
pub(super) fn fit_interval() -> CalendarSpan {
    jiff::Span::new().days(30).into()
}

/// The journeys that choose a send time, or a channel by affinity.
pub(super) fn journeys_using(definitions: &Definitions) -> impl Iterator<Item = &JourneyId> {
    let uses = |kind: &StepKind| {
        matches!(
            kind,
            StepKind::Message(it) if it.send_within.is_some() || it.strategy == ChannelStrategy::Affinity
        )
    };
    let users = definitions.journeys.values().filter(move |journey| journey.steps.iter().any(|step| uses(&step.kind)));
    users.map(|journey| &journey.id)
}

impl ModelFitter {
    pub(super) async fn fit_engagement(
        &self,
        deadline: CallDeadline,
        model: &LearnedModel<'_>,
    ) -> Result<FitOutcome, RpcError> {
        let forwarder = &self.forwarder;
        let counted = self.count(forwarder, deadline, &pb::CountEngagementRequest::default()).await?;
        let all = from_pb(&counted.all.unwrap_or_default());
        if all.interactions() < INTERACTIONS_MIN {
            let found = all.interactions();
            let lack = format!(
                "it needs {INTERACTIONS_MIN} messages that were opened, clicked or answered, and there are {found}"
            );
            return Ok(FitOutcome::TooLittleData(lack));
        }
        let tested = self
            .count(forwarder, deadline, &pb::CountEngagementRequest { workspace: 0, test: counted.earlier })
            .await?;
        let pair = |sums: Vec<f64>| sums.try_into().unwrap_or_default();
        let pb::EngagementCounts { hour_cases, hour_hits, channel_cases, channel_errors, .. } = tested;
        let test = EngagementEvaluation {
            hour_cases,
            hour_hits: pair(hour_hits),
            channel_cases,
            channel_errors: pair(channel_errors),
        };
        let engagement = all.fit();
        let is_different = model.definitions.engagement().is_none_or(|(_, current)| differ(current, &engagement));
        let fit = Fit {
            observations: all.interactions(),
            quality: test.quality(),
            engagement: Some(engagement),
            ..model.next_fit()
        };
        Ok(FitOutcome::New { fit: Box::new(fit), is_different })
    }

    /// Counts the interactions of all recipients.
    pub async fn count(
        &self,
        forwarder: &Forwarder,
        deadline: CallDeadline,
        request: &pb::CountEngagementRequest,
    ) -> Result<pb::EngagementCounts, RpcError> {
        let here = async {
            let candidate = request.test.as_ref().map(|counts| from_pb(counts).fit());
            let calendar = self.customers.calendar();
            Ok(sum(self.customers.scan_led(move |records| scan(records, candidate.as_ref(), &calendar)).await?))
        };
        let there = method!(ModelServiceClient::count_engagement);
        forwarder.query_all_leaders(deadline, request, here, there, |parts| Ok(sum(parts))).await
    }
}

fn scan(
    records: &dyn Records,
    candidate: Option<&EngagementFit>,
    calendar: &StatsCalendar,
) -> Result<pb::EngagementCounts, ReadRowError> {
    let mut all = EngagementCounts::default();
    let mut earlier = EngagementCounts::default();
    let mut test = EngagementEvaluation::default();
    let mut recipients = 0;
    let sent_by = saturating_add(calendar.now, -SETTLED_AFTER);
    for customer in CustomerScan::new(records, None, ScanDetail::History) {
        let customer = customer?;
        let history = customer.interactions(&calendar.zone, sent_by);
        if history.messages.is_empty() && history.hours.is_empty() {
            continue;
        }
        all.add(&history);
        earlier.add(&history.without_latest());
        if let Some(candidate) = candidate {
            test.add(candidate, &history);
        }
        recipients += 1;
        if recipients >= RECIPIENTS_MAX {
            break;
        }
    }
    Ok(pb::EngagementCounts {
        all: Some(to_pb(&all)),
        earlier: Some(to_pb(&earlier)),
        hour_cases: test.hour_cases,
        hour_hits: test.hour_hits.into(),
        channel_cases: test.channel_cases,
        channel_errors: test.channel_errors.into(),
    })
}

fn sum(parts: Vec<pb::EngagementCounts>) -> pb::EngagementCounts {
    fn add<T: std::ops::AddAssign + Default + Clone>(sum: &mut Vec<T>, more: Vec<T>) {
        sum.resize(sum.len().max(more.len()), T::default());
        sum.iter_mut().zip(more).for_each(|(sum, more)| *sum += more);
    }
    let mut sum = pb::EngagementCounts::default();
    for part in parts {
        for (sum, more) in [(&mut sum.all, part.all), (&mut sum.earlier, part.earlier)] {
            let sum = sum.get_or_insert_default();
            let more = more.unwrap_or_default();
            add(&mut sum.hours, more.hours);
            for (sum, more) in [(&mut sum.sent, more.sent), (&mut sum.interacted, more.interacted)] {
                for (channel, count) in more {
                    *sum.entry(channel).or_default() += count;
                }
            }
        }
        sum.hour_cases += part.hour_cases;
        sum.channel_cases += part.channel_cases;
        add(&mut sum.hour_hits, part.hour_hits);
        add(&mut sum.channel_errors, part.channel_errors);
    }
    sum
}

fn to_pb(counts: &EngagementCounts) -> pb::InteractionCounts {
    let channels = || counts.channels.iter().map(|(channel, counts)| (channel.to_string(), *counts));
    pb::InteractionCounts {
        hours: counts.hours.into(),
        sent: channels().map(|(channel, (_, sent))| (channel, sent)).collect(),
        interacted: channels().map(|(channel, (hits, _))| (channel, hits)).collect(),
    }
}

/// The counts may come from a caller, so each is limited to keep their sums in range.
fn from_pb(counts: &pb::InteractionCounts) -> EngagementCounts {
    let channel = |(id, sent): (&String, &u64)| {
        Some((id.parse().ok()?, (counts.interacted.get(id).copied().unwrap_or(0), *sent)))
    };
    EngagementCounts {
        hours: std::array::from_fn(|hour| counts.hours.get(hour).map_or(0, |count| (*count).min(u64::MAX / 24))),
        channels: counts.sent.iter().filter_map(channel).collect::<BTreeMap<_, _>>(),
    }
}

fn differ(one: &EngagementFit, other: &EngagementFit) -> bool {
    let mut shares = one.hours.iter().zip(&other.hours).chain(one.channels.values().zip(other.channels.values()));
    !one.channels.keys().eq(other.channels.keys()) || shares.any(|(one, other)| one.abs_diff(*other) >= CHANGE_MIN)
}

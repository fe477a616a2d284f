//! `BroadcastService.GetReport`: the rates of a broadcast, by mailbox provider and beside those of earlier broadcasts.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use baton_journey::definitions::Definitions;
use baton_journey::journey::Journey;
use baton_model::time::saturating_add;
use baton_rpc::deadline::CallDeadline;
use baton_rpc::status::RpcError;
use baton_stats::MailboxProvider;
use baton_wire::instant;
use baton_wire::pb::v1 as pb;
use baton_wire::rates::{CampaignSetup, RateKind, compare, mailbox_rates, rates};
use futures::FutureExt;
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp};

use super::BroadcastService;
use super::progress::{CANCELLED, FINISHED, stays_unsent};
use crate::journeys::rows;

/// The most earlier broadcasts that make the usual rates. Older ones describe a list that has changed since.
const COMPARED_MAX: usize = 10;

/// How long results are awaited if the goal does not say. Nearly all opens and clicks come sooner.
const WINDOW_DEFAULT: SignedDuration = SignedDuration::from_hours(7 * 24);

impl BroadcastService {
    pub(super) async fn report(
        &self,
        deadline: CallDeadline,
        request: &pb::GetBroadcastReportRequest,
    ) -> Result<pb::BroadcastReport, RpcError> {
        let journey = self.find(&request.id).await?;
        let service = &self.0.journeys;
        let whole = pb::StatsRequest {
            journey: request.id.clone(),
            split: request.split.clone(),
            variant: request.variant.clone(),
            ..Default::default()
        };
        let by = vec![pb::Dimension::Step.into(), pb::Dimension::MailboxProvider.into()];
        let detailed = pb::StatsRequest { by, ..whole.clone() };
        let (whole, detailed, published) = futures::join!(
            service.stats_across_shards(deadline, &whole).boxed(),
            service.stats_across_shards(deadline, &detailed).boxed(),
            service.broadcasts().boxed()
        );
        let pb::StatsResponse { rows, experiments, zone, .. } = whole?;
        let details = detailed?.rows;
        let mut figures = rows.into_iter().next().unwrap_or_default();
        rows::add_counts(&mut figures.links, details.iter().flat_map(|row| row.links.clone()));

        let broadcast = match published.iter().find(|it| it.id == request.id) {
            Some(broadcast) => broadcast.clone(),
            None => service.broadcast(&journey).await,
        };
        figures.still_not_sent.retain(|cause| stays_unsent(cause, broadcast.state == CANCELLED));
        let window = window(&journey);
        let last_entry = broadcast.end_time.and_then(|end| instant::from_pb(end).ok());
        let is_window_closed = broadcast.state == FINISHED
            && last_entry.is_some_and(|last_entry| saturating_add(last_entry, window) <= self.0.clock.now());
        let setup = campaign_setup(&journey, self.0.definitions.newest().current());
        let earlier = earlier_rates(&broadcast, &published);
        let mut rates = rates(&figures, setup);
        for rate in &mut rates {
            compare(rate, &earlier, is_window_closed);
        }
        Ok(pb::BroadcastReport {
            broadcast: Some(broadcast),
            mailbox_providers: mailbox_providers(details, &figures, setup),
            figures: Some(figures),
            rates,
            compared_broadcasts: earlier.len().try_into().unwrap_or_default(),
            window_days: window.as_hours().unsigned_abs().div_ceil(24).try_into().unwrap_or(u32::MAX),
            is_window_closed,
            experiments,
            zone,
            currency: self.currency(),
        })
    }
}

/// What the journey and its templates ask Baton to measure.
pub(super) fn campaign_setup(journey: &Journey, set: &Definitions) -> CampaignSetup {
    let tracking =
        || journey.messages().filter_map(|(_, message)| set.templates.get(&message.template)?.tracking.as_ref());
    let goal = journey.goal.as_ref();
    CampaignSetup {
        tracks_opens: tracking().any(|tracking| tracking.opens),
        tracks_clicks: tracking().any(|tracking| tracking.clicks),
        goal: goal.map(
            |goal| if goal.value.is_some() || goal.revenue.is_some() { RateKind::Orders } else { RateKind::Goals },
        ),
    }
}

/// How long after a customer's entry their results are awaited.
fn window(journey: &Journey) -> SignedDuration {
    let within = journey.goal.as_ref().and_then(|goal| goal.within);
    within.map_or(WINDOW_DEFAULT, |within| within.after(Timestamp::UNIX_EPOCH, &TimeZone::UTC).as_duration())
}

/// The rates of the latest broadcasts that went out on the same channel before this one.
fn earlier_rates<'a>(broadcast: &pb::Broadcast, published: &'a [pb::Broadcast]) -> Vec<&'a [pb::Rate]> {
    let sent_at = |broadcast: &pb::Broadcast| broadcast.send_time.map(|time| (time.seconds, time.nanos));
    let mut earlier: Vec<_> = published
        .iter()
        .filter(|other| other.channel == broadcast.channel && !other.rates.is_empty())
        .filter(|other| other.send_time.is_some() && sent_at(other) < sent_at(broadcast))
        .collect();
    earlier.sort_by_key(|other| Reverse(sent_at(other)));
    earlier.into_iter().take(COMPARED_MAX).map(|other| other.rates.as_slice()).collect()
}

/// Adds up the rows of each mailbox provider. Returns none if they would not add up to the `whole` broadcast.
fn mailbox_providers(
    rows: Vec<pb::Figures>,
    whole: &pb::Figures,
    setup: CampaignSetup,
) -> Vec<pb::MailboxProviderRates> {
    let mut sums = BTreeMap::<String, pb::Figures>::new();
    for row in rows {
        rows::add(sums.entry(row.mailbox_provider.clone()).or_default(), row);
    }
    if sums.remove("").is_some_and(|unknown| unknown.sent > 0) {
        return Vec::new();
    }
    sums.retain(|_, row| row.sent + row.bounced > 0);
    let to_pb = |(name, row): (String, pb::Figures)| pb::MailboxProviderRates {
        name,
        sent: row.sent,
        rates: mailbox_rates(&row, whole, setup),
    };
    let mut providers: Vec<_> = sums.into_iter().map(to_pb).collect();
    providers.sort_by_key(|provider| (provider.name == MailboxProvider::Other.name(), Reverse(provider.sent)));
    providers
}

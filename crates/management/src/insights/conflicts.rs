//! Journeys that compete for recipients: in the past by the statistics, and in the future by their schedules and
//! audiences.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use baton_customer::{Customer, CustomerCommand};
use baton_jobs::blocking;
use baton_jobs::string_or_empty;
use baton_journey::definitions::Definitions;
use baton_journey::forecast::{ForecastHorizon, SendForecast};
use baton_journey::journey::Journey;
use baton_model::send::Category;
use baton_ports::record_store::Records;
use baton_rpc::deadline::CallDeadline;
use baton_rpc::request::invalid_field;
use baton_rpc::status::RpcError;
use baton_wire::limits::RESPONSE_BYTES_MAX;
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::insight_service_client::InsightServiceClient;
use baton_worker::customers::EnvironmentSnapshot;
use jiff::civil::Date;

use super::InsightService;
use crate::sample;

const DAYS_DEFAULT: u32 = 30;

/// For how long daily statistics are retained.
const DAYS_MAX: u32 = 730;

/// The most days that all overlaps of a response list together. That keeps it under 4 MiB.
const LISTED_DAYS_MAX: usize = 200_000;

/// The journeys that can be forecast.
struct Campaigns {
    snapshot: EnvironmentSnapshot,
    horizon: ForecastHorizon,
    /// In the order of their ids.
    all: Vec<(Arc<Journey>, SendForecast)>,
    /// The documents are drafts, which customers have yet to adopt.
    is_draft: bool,
}

/// For each pair of campaign indexes: the number of shared customers, and their common days if those depend on the
/// customer.
type SharedAudiences = BTreeMap<(usize, usize), (u64, BTreeSet<Date>)>;

impl InsightService {
    pub(super) async fn conflicts(
        &self,
        deadline: CallDeadline,
        request: &pb::GetConflictsRequest,
        counts_withheld: bool,
    ) -> Result<pb::Conflicts, RpcError> {
        let days = match request.days {
            0 => DAYS_DEFAULT,
            days @ ..=DAYS_MAX => days,
            days => {
                return Err(invalid_field("days", format!("{days} is too many: expected at most {DAYS_MAX}")).into());
            }
        };
        let there = |channel, request| async move {
            InsightServiceClient::new(channel)
                .max_decoding_message_size(RESPONSE_BYTES_MAX)
                .get_conflicts(request)
                .await
        };
        let here = self.overlaps_here(days, &request.files, request.sample_size, counts_withheld);
        let mut conflicts = if counts_withheld {
            here.await?
        } else {
            self.0.forwarder.query_all_leaders(deadline, request, here, there, |parts| Ok(sum(parts))).await?
        };
        if self.0.forwarder.may_forward() {
            let stats = self.0.stats_across_shards(deadline, &pb::StatsRequest { days, ..Default::default() }).await?;
            conflicts.held_back = held_back(&stats.rows, self.0.definitions.newest().current());
        }
        Ok(conflicts)
    }

    async fn overlaps_here(
        &self,
        days: u32,
        files: &[pb::DocumentFile],
        sample_size: u32,
        counts_withheld: bool,
    ) -> Result<pb::Conflicts, RpcError> {
        let is_draft = !files.is_empty();
        let snapshot =
            if is_draft { self.0.snapshot_with_drafts(files).await? } else { self.0.customers.environment_snapshot() };
        let horizon = ForecastHorizon { now: snapshot.at, days, zone: self.0.customers.calendar().zone };
        let (campaigns, not_forecast) = blocking(move || Campaigns::select(snapshot, horizon, is_draft)).await?;
        let campaigns = Arc::new(campaigns);
        let mut shared = SharedAudiences::new();
        let mut sample = None;
        for served in self.0.customers.led().into_iter().filter(|_| campaigns.all.len() > 1 && !counts_withheld) {
            let campaigns = Arc::clone(&campaigns);
            let mut counted = std::mem::take(&mut shared);
            let scan_shard = move |records: &dyn Records| {
                let visited = sample::visit(records, sample_size, |customer| campaigns.count(customer, &mut counted))?;
                Ok((counted, sample::sum([sample, visited])))
            };
            (shared, sample) = served.scan(scan_shard).await?;
        }
        let overlaps = blocking(move || campaigns.overlaps(shared)).await?;
        let too_many = || invalid_field("days", "the result would be too large: look fewer days ahead");
        Ok(pb::Conflicts {
            overlaps: overlaps.ok_or_else(too_many)?,
            not_forecast,
            days,
            held_back: Vec::new(),
            counts_withheld,
            sample,
        })
    }
}

impl Campaigns {
    /// Selects the journeys that can be forecast. Also returns the ids of those that cannot.
    fn select(snapshot: EnvironmentSnapshot, horizon: ForecastHorizon, is_draft: bool) -> (Self, Vec<String>) {
        let mut all = Vec::new();
        let mut not_forecast = Vec::new();
        let journeys = snapshot.library.current().journeys.values();
        for journey in
            journeys.filter(|journey| journey.category != Category::Transactional && journey.has_message_step())
        {
            match SendForecast::for_journey(journey, &horizon) {
                Some(forecast) if forecast.days.as_ref().is_some_and(BTreeSet::is_empty) => {}
                Some(forecast) => all.push((Arc::clone(journey), forecast)),
                None => not_forecast.push(journey.id.to_string()),
            }
        }
        (Self { snapshot, horizon, all, is_draft }, not_forecast)
    }

    fn count(&self, customer: &mut Customer, shared: &mut SharedAudiences) {
        let environment = self.snapshot.environment();
        if self.is_draft {
            customer.apply(CustomerCommand::Adopt, &environment);
        }
        let mut admitting = Vec::new();
        for (index, (journey, forecast)) in self.all.iter().enumerate() {
            let own_days = forecast.days.is_none().then(|| {
                let entry = customer.next_entry(journey, &environment);
                entry.map_or_default(|entry| forecast.days_after(entry, &self.horizon))
            });
            if own_days.as_ref().is_none_or(|days| !days.is_empty()) && customer.is_eligible(journey, &environment) {
                admitting.push((index, own_days));
            }
        }
        for (at, (one, own)) in admitting.iter().enumerate() {
            for (other, others) in &admitting[at + 1..] {
                let mut common = BTreeSet::new();
                if own.is_some() || others.is_some() {
                    let days = own.as_ref().or(self.all[*one].1.days.as_ref());
                    let days = days.zip(others.as_ref().or(self.all[*other].1.days.as_ref()));
                    common = days.map_or_default(|(days, others)| days & others);
                    if common.is_empty() {
                        continue;
                    }
                }
                let (customers, days) = shared.entry((*one, *other)).or_default();
                *customers += 1;
                days.append(&mut common);
            }
        }
    }

    /// Returns the overlaps, or `None` if they would list too many days.
    fn overlaps(&self, mut shared: SharedAudiences) -> Option<Vec<pb::Overlap>> {
        let mut overlaps = Vec::new();
        let mut room = LISTED_DAYS_MAX;
        for (one, (journey, forecast)) in self.all.iter().enumerate() {
            for (other, (other_journey, others)) in self.all.iter().enumerate().skip(one + 1) {
                let (shared_customers, own_days) = shared.remove(&(one, other)).unwrap_or_default();
                let days =
                    forecast.days.as_ref().zip(others.days.as_ref()).map_or(own_days, |(days, others)| days & others);
                room = room.checked_sub(days.len())?;
                overlaps.extend((!days.is_empty()).then(|| pb::Overlap {
                    journey: journey.id.to_string(),
                    owner: string_or_empty(journey.owner.as_ref()),
                    other_journey: other_journey.id.to_string(),
                    other_owner: string_or_empty(other_journey.owner.as_ref()),
                    days: days.iter().map(Date::to_string).collect(),
                    channels: forecast.channels.intersection(&others.channels).map(ToString::to_string).collect(),
                    shared_customers,
                }));
            }
        }
        Some(overlaps)
    }
}

fn sum(mut parts: Vec<pb::Conflicts>) -> pb::Conflicts {
    let mut all = BTreeMap::<_, pb::Overlap>::new();
    for mut overlap in parts.iter_mut().flat_map(|part| std::mem::take(&mut part.overlaps)) {
        let pair = (overlap.journey.clone(), overlap.other_journey.clone());
        if let Some(known) = all.remove(&pair) {
            overlap.shared_customers += known.shared_customers;
            overlap.days = overlap.days.into_iter().chain(known.days).collect::<BTreeSet<_>>().into_iter().collect();
        }
        all.insert(pair, overlap);
    }
    let mut overlaps: Vec<_> = all.into_values().collect();
    overlaps.sort_by_key(|overlap| Reverse(overlap.shared_customers));
    pb::Conflicts { overlaps, sample: sample::sum(parts.iter().map(|part| part.sample)), ..parts.swap_remove(0) }
}

/// Returns which journeys' messages were held back by which other journeys, from the statistics of all journeys.
pub(crate) fn held_back(rows: &[pb::Figures], definitions: &Definitions) -> Vec<pb::HeldBack> {
    let owner = |id: &str| string_or_empty(definitions.journeys.get(id).and_then(|journey| journey.owner.as_ref()));
    let pairs = rows.iter().flat_map(|row| row.held_by.iter().map(move |other| (row, other)));
    let held = |(row, other): (&pb::Figures, &pb::Count)| pb::HeldBack {
        journey: row.journey.clone(),
        owner: owner(&row.journey),
        other_journey: other.name.clone(),
        other_owner: owner(&other.name),
        count: other.count,
        messages: row.decided,
    };
    let mut all: Vec<_> = pairs.map(held).collect();
    all.sort_by_key(|held| Reverse(held.count));
    all
}

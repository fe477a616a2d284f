//! Counts enrolments by step and by outcome, for each journey and version. A journey's version is the publish that last
//! changed it.

use std::collections::BTreeMap;

use baton_model::decision::JourneyCounts;
use baton_model::ids::DefinitionsVersion;
use baton_model::send::SendState;
use baton_model::text_id::{JourneyId, StepId};
use baton_ports::errors::QueryError;
use baton_ports::record_store::Records;
use baton_rpc::deadline::CallDeadline;
use baton_rpc::method;
use baton_rpc::request::parse_optional_id;
use baton_rpc::status::RpcError;
use baton_stats::{CounterKind, StatsDepth, StatsScope, StatsSubject};
use baton_storage::records::{
    CustomerScan, GaugeCoverage, ReadRowError, ScanDetail, StatsReader, SubjectFilter, gauge_coverage, tallies,
};
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::journey_service_client::JourneyServiceClient;
use baton_worker::shards::ServedShard;

use super::JourneyService;

/// What a shard's customers are waiting for.
#[derive(Default)]
struct ShardGauges {
    /// Enrolments by journey, version and step.
    enrolments: BTreeMap<(JourneyId, DefinitionsVersion, StepId), u64>,
    /// Pending messages other than dead letters, by journey and version.
    messages: BTreeMap<(JourneyId, DefinitionsVersion), u64>,
}

/// Sums over shards or nodes.
#[derive(Default)]
struct EnrolmentTotals {
    steps: BTreeMap<(String, u64, String), u64>,
    /// The outcomes and the number of pending messages, by journey and version.
    versions: BTreeMap<(String, u64), (JourneyCounts, u64)>,
    is_adopting: bool,
}

impl From<EnrolmentTotals> for pb::GetStatsResponse {
    fn from(EnrolmentTotals { steps, versions, is_adopting }: EnrolmentTotals) -> Self {
        let step = |((journey, version, step), live)| pb::StepStats { journey, version, step, live };
        let version =
            |((journey, version), (JourneyCounts { entered, sent, goals, exited }, pending_message_count))| {
                pb::VersionStats { journey, version, entered, sent, goals, exited, pending_message_count }
            };
        Self {
            is_adopting,
            steps: steps.into_iter().map(step).collect(),
            versions: versions.into_iter().map(version).collect(),
        }
    }
}

impl JourneyService {
    /// Counts the enrolments of the whole cluster. On a port that does not forward calls, it counts only the shards
    /// that this node leads.
    pub(crate) async fn enrolments(
        &self,
        deadline: CallDeadline,
        request: &pb::GetStatsRequest,
    ) -> Result<pb::GetStatsResponse, RpcError> {
        let here = self.enrolments_here(parse_optional_id("journey", &request.journey, JourneyId::new)?);
        let merge = |parts: Vec<pb::GetStatsResponse>| {
            let mut sums = EnrolmentTotals::default();
            for part in parts {
                sums.is_adopting |= part.is_adopting;
                for pb::StepStats { journey, version, step, live } in part.steps {
                    *sums.steps.entry((journey, version, step)).or_default() += live;
                }
                for pb::VersionStats { journey, version, entered, sent, goals, exited, pending_message_count } in
                    part.versions
                {
                    let (tally, pending) = sums.versions.entry((journey, version)).or_default();
                    *tally += JourneyCounts { entered, sent, goals, exited };
                    *pending += pending_message_count;
                }
            }
            Ok(sums.into())
        };
        self.forwarder.query_all_leaders(deadline, request, here, method!(JourneyServiceClient::get_stats), merge).await
    }

    async fn enrolments_here(&self, only: Option<JourneyId>) -> Result<pb::GetStatsResponse, RpcError> {
        let mut sums = EnrolmentTotals::default();
        for served in self.customers.led() {
            let status = served.handle.status();
            sums.is_adopting |=
                status.adopting || status.catching_up || status.definitions_version < self.definitions.version();
            let gauges = self.gauges(&served, only.clone()).await?;
            for ((journey, version), pending) in gauges.messages {
                sums.versions.entry((journey.to_string(), version.0)).or_default().1 += pending;
            }
            for ((journey, version, step), live) in gauges.enrolments {
                *sums.steps.entry((journey.to_string(), version.0, step.to_string())).or_default() += live;
            }
            for ((journey, version), tally) in served.read(|records| tallies(records)).await? {
                if only.as_ref().is_none_or(|only| *only == journey) {
                    sums.versions.entry((journey.to_string(), version.0)).or_default().0 += tally;
                }
            }
        }
        Ok(sums.into())
    }

    /// Reads the shard's gauges, or else its customers.
    async fn gauges(&self, served: &ServedShard, only: Option<JourneyId>) -> Result<ShardGauges, QueryError> {
        let library = self.definitions.newest();
        let wanted = only.clone();
        if let Some(counted) = served.read(move |records| from_gauges(records, wanted.as_ref())).await? {
            return Ok(counted);
        }
        let scan_shard = move |records: &dyn Records| {
            let mut counts = ShardGauges::default();
            let is_wanted = |id: &JourneyId| only.as_ref().is_none_or(|only| only == id);
            for customer in CustomerScan::new(records, None, ScanDetail::State) {
                let customer = customer?;
                let live = customer.sections().enrolments.live.values();
                for one in live.filter(|one| is_wanted(&one.journey)) {
                    let since = library.last_changed(&one.journey, one.version);
                    *counts.enrolments.entry((one.journey.clone(), since, one.position.step.clone())).or_default() += 1;
                }
                let pending =
                    customer.sections().ledger.pending().filter(|send| !matches!(send.state, SendState::Dead { .. }));
                for kind in pending.map(|send| &send.kind).filter(|kind| is_wanted(&kind.journey)) {
                    let since = library.last_changed(&kind.journey, kind.version);
                    *counts.messages.entry((kind.journey.clone(), since)).or_default() += 1;
                }
            }
            Ok(counts)
        };
        served.scan(scan_shard).await
    }
}

/// `None` unless the shard's gauges count all its customers.
fn from_gauges(records: &dyn Records, journey: Option<&JourneyId>) -> Result<Option<ShardGauges>, ReadRowError> {
    if gauge_coverage(records)? != Some(GaugeCoverage::Complete) {
        return Ok(None);
    }
    let mut gauges = ShardGauges::default();
    let only = journey.cloned().map(StatsScope::Journey);
    let totals = StatsReader::new(records)?
        .totals(StatsDepth::Steps, only.as_ref().map_or(SubjectFilter::All, SubjectFilter::Only))?;
    for (StatsSubject { scope, version }, counts) in totals {
        for (counter, amount) in counts.into_iter().filter(|(counter, _)| counter.variant.is_none()) {
            let (Some(journey), Some(step)) = (scope.journey().cloned(), counter.step) else { continue };
            let count = amount.count.try_into().unwrap_or(0);
            match counter.measure {
                CounterKind::Waiting => *gauges.enrolments.entry((journey, version, step)).or_default() += count,
                CounterKind::Underway | CounterKind::HeldNow(_) if count > 0 => {
                    *gauges.messages.entry((journey, version)).or_default() += count;
                }
                _ => {}
            }
        }
    }
    Ok(Some(gauges))
}

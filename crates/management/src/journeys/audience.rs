//! Counts the customers who would get a message or be in a segment. A page scans part of one shard, and its token has
//! the counts so far and the last customer.

mod budget;
mod codes;
mod delivery;
mod duplicates;
mod parallel;

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

use baton_api::not_found::no_journey;
use baton_api::page_budget;
use baton_api::scan_cursor::ScanCursor;
use baton_control::definitions::requests::ApplyRequest;
use baton_control::system::topology::Topology;
use baton_customer::{DecisionEnvironment, SegmentQuery};
use baton_journey::journey::Journey;
use baton_model::address::LookupAddress;
use baton_model::ids::ShardId;
use baton_model::text_id::{CustomerId, JourneyId, SegmentId, StepId};
use baton_ports::errors::QueryError;
use baton_ports::record_store::Records;
use baton_rpc::request::{RequestError, check_workspace, invalid_field, parse_optional_id};
use baton_rpc::status::{RpcError, grpc_response};
use baton_rpc::{method, page};
use baton_stats::StatsCell;
use baton_storage::records::{CustomerScan, ScanDetail};
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::journey_service_client::JourneyServiceClient;
use baton_worker::customers::EnvironmentSnapshot;
use futures::FutureExt;
use tonic::{Request, Response, Status};

use self::delivery::ForecastScope;
use super::JourneyService;
use super::rows::{add_counts, count};
use crate::definitions::warning_details;

/// A token includes example customers only while it stays short enough for a URL.
const TOKEN_EXAMPLES_BYTES_MAX: usize = 1_500;

/// The positions of the response's fields.
const SENT: usize = 0;
const HELD: usize = 1;
const NOT_SENT: usize = 2;
const KEPT_OUT: usize = 3;
const MISSING: usize = 4;
const CHARGES: usize = 5;
const DUPLICATES: usize = 6;
const ZONES: usize = 7;

/// The most missing values that are listed. Their names can come from data.
const MISSING_MAX: usize = 20;

/// The most time zones that are listed by name, so that a token stays short enough for a URL.
const ZONES_MAX: usize = 64;

/// The name under which further time zones are counted.
const OTHER_ZONES: &str = "other";

/// The counts in a page token: for each field of the response, a list of reason, count and example customers. Earlier
/// releases read only tokens with four lists, so empty lists after those are left out.
type TokenCounts = Vec<Vec<(String, u64, Vec<String>)>>;

/// The counts of a response.
type AudienceTotals = [Vec<pb::Count>; 8];

/// What is counted.
enum AudienceSubject {
    Message(JourneyId, Option<StepId>),
    Segment(SegmentId),
}

/// What to count, and where the scan continues.
struct AudienceRequest {
    subject: AudienceSubject,
    cursor: ScanCursor,
}

/// Customers by reason.
type CountsByReason = BTreeMap<String, StatsCell>;

/// The counts for one part of a shard.
#[derive(Default)]
struct AudiencePage {
    /// In the order of the response's fields.
    counts: [CountsByReason; 8],
    /// The last customer scanned, or `None` at the end of the shard.
    after: Option<CustomerId>,
    /// The customers who would get the message at their own email address or phone number.
    recipients: Vec<(CustomerId, LookupAddress)>,
}

impl AudiencePage {
    fn add(&mut self, field: usize, reason: impl Into<String>, customer: &CustomerId) {
        self.counts[field].entry(reason.into()).or_default().add(1, 0.0, [customer.clone()]);
    }
}

impl JourneyService {
    pub(super) async fn audience(
        &self,
        request: Request<pb::GetAudienceRequest>,
    ) -> Result<Response<pb::Audience>, Status> {
        if !request.get_ref().customer_ids.is_empty() {
            return grpc_response(self.recipients_among(&self.forwarder, request.get_ref()).boxed()).await;
        }
        let topology = &self.system.topology();
        if !self.forwarder.may_forward() {
            return self.audience_of_one_shard(topology, request).await;
        }
        let query = request.get_ref().clone();
        let mut audience = self.audience_of_shards(topology, request).await?.into_inner();
        let pb::Audience { sent, held, not_sent, kept_out, next_page_token, .. } = &audience;
        let customers = [sent, held, not_sent, kept_out].into_iter().flatten().map(|count| count.count).sum();
        audience.sample = Some(pb::CustomerSample { customers, is_partial: !next_page_token.is_empty() });
        self.apply_budget(&query, &mut audience).await?;
        audience.short_pools = self.short_pools(&query, &audience).await?;
        if query.include_warnings {
            let request =
                ApplyRequest { sources: query.files, examined: query.journey.parse().ok(), ..ApplyRequest::default() };
            audience.warnings = warning_details(&self.dry_run(request).await.map_err(RpcError::from)?.consequences);
        }
        Ok(Response::new(audience))
    }

    async fn snapshot_for(&self, files: &[pb::DocumentFile]) -> Result<EnvironmentSnapshot, RpcError> {
        if files.is_empty() {
            Ok(self.customers.environment_snapshot())
        } else {
            self.snapshot_with_drafts(files).await
        }
    }

    async fn audience_of_one_shard(
        &self,
        topology: &Topology,
        request: Request<pb::GetAudienceRequest>,
    ) -> Result<Response<pb::Audience>, Status> {
        let shard_count = topology.initial_shard_count();
        let list = list_name(request.get_ref());
        let (AudienceRequest { subject, cursor }, found) =
            parse(request.get_ref(), &list, topology).map_err(RpcError::from)?;
        let shard = cursor.shard;
        let after = cursor.after.clone();
        let here = |request: pb::GetAudienceRequest| async move {
            let snapshot = self.snapshot_for(&request.files).await?;
            let AudiencePage { counts, after, .. } = match subject {
                AudienceSubject::Segment(segment) => self.count_segment(shard, after, snapshot, segment).await?,
                AudienceSubject::Message(journey, step) => {
                    let journey = find_journey(&snapshot, &journey, step.as_ref())?;
                    let scope = ForecastScope::After(after, Box::new(request.clone()));
                    let page = self.forecast(shard, scope, snapshot, journey, step).await?;
                    self.count_duplicates(page, &request).boxed().await?
                }
            };
            let mut all = from_token(found);
            for (counts, more) in all.iter_mut().zip(counts) {
                add_counts(counts, more.into_iter().map(|(reason, sum)| count(reason, &sum)));
            }
            bound_zones(&mut all[ZONES]);
            let (searched_shards, progress) = cursor.advance(after);
            let cursor = serde_json::json!([searched_shards, progress, for_token(&all)]).to_string();
            let next_page_token =
                if searched_shards < shard_count { page::encode_token(&list, &cursor) } else { String::new() };
            Ok(pb::Audience { next_page_token, searched_shards, shard_count, ..response(all) })
        };
        self.forwarder.serve_on_shard_leader(shard, request, here, method!(JourneyServiceClient::get_audience)).await
    }

    async fn count_segment(
        &self,
        shard: ShardId,
        after: Option<CustomerId>,
        snapshot: EnvironmentSnapshot,
        segment: SegmentId,
    ) -> Result<AudiencePage, QueryError> {
        let query = SegmentQuery::new(snapshot.library.current(), &segment)
            .ok_or_else(|| QueryError::NotFound { what: "segment", id: segment.to_string() })?;
        let detail = if query.reads_events() { ScanDetail::History } else { ScanDetail::State };
        let clock = Arc::clone(&self.clock);
        let scan_shard = move |records: &dyn Records| {
            let environment = DecisionEnvironment { at: clock.now(), ..snapshot.environment() };
            let mut scan = CustomerScan::new(records, after.as_ref(), detail)
                .reading(query.sections())
                .with_budget(page_budget(clock));
            let mut page = AudiencePage::default();
            for customer in &mut scan {
                let mut customer = customer?;
                let was_member = customer.sections().segments.members.contains_key(&segment);
                let (field, reason) = match (was_member, query.matches(&mut customer, &environment)) {
                    (true, true) => (SENT, "stays"),
                    (false, true) => (SENT, "joins"),
                    (true, false) => (KEPT_OUT, "leaves"),
                    (false, false) => (KEPT_OUT, "outside"),
                };
                page.add(field, reason, customer.id());
            }
            Ok(AudiencePage { after: scan.into_cursor(), ..page })
        };
        self.customers.served(shard)?.scan(scan_shard).await
    }
}

/// The journey, if it sends that message.
fn find_journey(
    snapshot: &EnvironmentSnapshot,
    id: &JourneyId,
    step: Option<&StepId>,
) -> Result<Arc<Journey>, QueryError> {
    let journey = snapshot.library.current().journeys.get(id).ok_or_else(|| no_journey(&snapshot.library, id))?;
    let known: Vec<_> = journey.messages().map(|(id, _)| id.as_str()).collect();
    let message = match step {
        _ if known.is_empty() => "the journey has no step that sends a message".to_owned(),
        Some(step) if !known.contains(&step.as_str()) => {
            format!("`{step}` does not send a message: expected `{}`", known.join("` or `"))
        }
        _ => return Ok(Arc::clone(journey)),
    };
    Err(QueryError::Invalid { field: "step", message })
}

fn response(totals: AudienceTotals) -> pb::Audience {
    let [sent, held, not_sent, kept_out, mut missing_values, charges, duplicate_addresses, time_zones] = totals;
    missing_values.truncate(MISSING_MAX);
    pb::Audience {
        sent,
        held,
        not_sent,
        kept_out,
        missing_values,
        charges,
        duplicate_addresses,
        time_zones,
        ..Default::default()
    }
}

/// Counts the smallest time zones together if there are too many. Customers without a zone keep their own count.
fn bound_zones(zones: &mut Vec<pb::Count>) {
    zones.sort_by_key(|zone| (!zone.name.is_empty(), zone.name == OTHER_ZONES, Reverse(zone.count)));
    let further = zones.split_off(zones.len().min(ZONES_MAX));
    add_counts(zones, further.into_iter().map(|zone| pb::Count { name: OTHER_ZONES.to_owned(), ..zone }));
}

fn list_name(request: &pb::GetAudienceRequest) -> String {
    format!("audience {}\0{}{}", request.journey, request.step, request.segment)
}

fn from_token(found: TokenCounts) -> AudienceTotals {
    let count = |(name, count, customer_ids)| pb::Count { name, count, customer_ids, to: String::new() };
    let mut lists = found.into_iter();
    std::array::from_fn(|_| lists.next().into_iter().flatten().map(count).collect())
}

fn for_token(all: &AudienceTotals) -> TokenCounts {
    let mut named = 0;
    let mut kept = |count: &pb::Count| {
        let has_room = |id: &&String| {
            named += id.len();
            named <= TOKEN_EXAMPLES_BYTES_MAX
        };
        (count.name.clone(), count.count, count.customer_ids.iter().take_while(has_room).cloned().collect())
    };
    let mut found: TokenCounts = all.iter().map(|counts| counts.iter().map(&mut kept).collect()).collect();
    found[MISSING].truncate(MISSING_MAX);
    if found[MISSING..].iter().all(Vec::is_empty) {
        found.truncate(MISSING);
    }
    found
}

fn parse(
    request: &pb::GetAudienceRequest,
    list: &str,
    topology: &Topology,
) -> Result<(AudienceRequest, TokenCounts), RequestError> {
    check_workspace(request.workspace)?;
    let subject = match parse_optional_id("segment", &request.segment, SegmentId::new)? {
        Some(segment) => AudienceSubject::Segment(segment),
        None => AudienceSubject::Message(
            JourneyId::new(&request.journey).map_err(|error| invalid_field("journey", error))?,
            parse_optional_id("step", &request.step, StepId::new)?,
        ),
    };
    let cursor = page::decode_token(list, &request.page_token)?.map(|cursor| serde_json::from_str(&cursor));
    let (position, progress, found): (u32, serde_json::Value, TokenCounts) =
        cursor.transpose().map_err(|_| page::invalid_token())?.unwrap_or_default();
    let cursor = ScanCursor::parse(position, progress, &topology.slots, topology.initial_shard_count())
        .ok_or_else(page::invalid_token)?;
    Ok((AudienceRequest { subject, cursor }, found))
}

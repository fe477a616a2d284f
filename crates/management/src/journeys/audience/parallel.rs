//! A page of an audience continues several initial shards at once, each on a leader.
//!
//! The counts are a random sample whenever `searched_shards` grows, so shards are finished in groups. The first is a
//! group by itself, which gives the first estimate soon.

use baton_control::system::topology::Topology;
use baton_rpc::page;
use baton_rpc::status::RpcError;
use baton_wire::pb::v1 as pb;
use futures::future::try_join_all;
use serde_json::{Value, json};
use tonic::{Request, Response, Status};

use super::{
    AudienceTotals, TokenCounts, ZONES, add_counts, bound_zones, for_token, from_token, list_name, parse, response,
};
use crate::journeys::JourneyService;

/// Limited because the page token has a customer id for each shard in progress.
const SHARDS_AT_ONCE: u32 = 8;

/// The positions of the unfinished shards with their progress, the first shard of their group, and the counts so far.
type ParallelToken = (Vec<(u32, Value)>, u32, TokenCounts);

impl JourneyService {
    pub(super) async fn audience_of_shards(
        &self,
        topology: &Topology,
        request: Request<pb::GetAudienceRequest>,
    ) -> Result<Response<pb::Audience>, Status> {
        let shard_count = topology.initial_shard_count();
        let (mut open, first, found) = read_token(request.get_ref(), topology)?;
        if first == 0 {
            return self.audience_of_one_shard(topology, request).await;
        }
        let (metadata, extensions, request) = request.into_parts();
        let list = list_name(&request);

        let pages = try_join_all(open.iter().map(|(shard, progress)| {
            let page_token =
                page::encode_token(&list, &json!([shard, progress, for_token(&AudienceTotals::default())]).to_string());
            let request = pb::GetAudienceRequest { page_token, ..request.clone() };
            self.audience_of_one_shard(topology, Request::from_parts(metadata.clone(), extensions.clone(), request))
        }))
        .await?;

        let mut all = from_token(found);
        open.clear();
        for page in pages.into_iter().map(Response::into_inner) {
            for (counts, more) in all.iter_mut().zip([
                page.sent,
                page.held,
                page.not_sent,
                page.kept_out,
                page.missing_values,
                page.charges,
                page.duplicate_addresses,
                page.time_zones,
            ]) {
                add_counts(counts, more);
            }
            let next = pb::GetAudienceRequest { page_token: page.next_page_token, ..request.clone() };
            open.extend(read_token(&next, topology)?.0.into_iter().filter(|(_, progress)| !progress.is_null()));
        }
        bound_zones(&mut all[ZONES]);
        let mut searched_shards = first;
        if open.is_empty() {
            searched_shards = shard_count.min(first + SHARDS_AT_ONCE);
            open = group(searched_shards, Value::Null, shard_count);
        }
        let token = json!([open, searched_shards, for_token(&all)]).to_string();
        let next_page_token =
            if searched_shards < shard_count { page::encode_token(&list, &token) } else { String::new() };
        Ok(Response::new(pb::Audience { next_page_token, searched_shards, shard_count, ..response(all) }))
    }
}

/// Parses a page token. Also accepts the token of a single-shard scan.
fn read_token(request: &pb::GetAudienceRequest, topology: &Topology) -> Result<ParallelToken, RpcError> {
    let list = list_name(request);
    let shard_count = topology.initial_shard_count();
    let cursor = page::decode_token(&list, &request.page_token)?.unwrap_or_default();
    match serde_json::from_str::<ParallelToken>(&cursor) {
        Ok(token) if token.0.len() <= SHARDS_AT_ONCE as usize && token.1 < shard_count => Ok(token),
        _ => {
            let (one, found) = parse(request, &list, topology)?;
            let (_, progress, _): (u32, Value, Value) = serde_json::from_str(&cursor).unwrap_or_default();
            Ok((group(one.cursor.position, progress, shard_count), one.cursor.position, found))
        }
    }
}

/// The group that begins with a shard, which has made `progress`.
fn group(first: u32, mut progress: Value, shard_count: u32) -> Vec<(u32, Value)> {
    (first..shard_count.min(first + SHARDS_AT_ONCE)).map(|shard| (shard, progress.take())).collect()
}

//! `baton.v1.SourceService`: how sources do, put together from all nodes, and what they would make of a payload, asked here.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use baton_model::ids::NodeId;
use baton_model::source::{Leftover, LeftoverKind, Payload, SourceCounts};
use baton_model::text_id::SourceId;
use baton_ports::gateway::{DocumentSource, IngestEvent, PartitionView, SourceView, Sources, Trial, Tried, TriedEvent};
use baton_wire::event::CustomerEvent;
use baton_wire::instant;
use baton_wire::limits::PAYLOAD_BYTES_MAX;
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::source_service_client::SourceServiceClient;
use tonic::{Request, Response, Status};

use crate::deadline::{CALL_MAX, Deadline};
use crate::forward::fan_out::Part;
use crate::forward::{Way, method};
use crate::journeys::failure;
use crate::own_calls::OwnCalls;
use crate::request::{RequestError, check_workspace, optional, wrong};
use crate::status::{Failure, answer};

/// How long another node may take to say how its sources do.
const ANSWER_MAX: Duration = Duration::from_secs(2);

/// The service.
pub(crate) struct SourceService {
    pub(crate) sources: Arc<dyn Sources>,
    pub(crate) calls: OwnCalls,
    pub(crate) way: Way,
}

#[tonic::async_trait]
impl pb::source_service_server::SourceService for SourceService {
    async fn list(
        &self,
        request: Request<pb::ListSourcesRequest>,
    ) -> Result<Response<pb::ListSourcesResponse>, Status> {
        answer(async {
            let deadline = Deadline::of(request.metadata(), CALL_MAX)?;
            check_workspace(request.get_ref().workspace)?;
            let only = optional("source", &request.get_ref().source, SourceId::new)?;
            let here = async {
                let (views, node) = (deadline.bound(self.sources.list(only)).await??, self.way.routing.here().node);
                let sources = views.into_iter().map(|view| status(view, node)).collect();
                Ok(pb::ListSourcesResponse { sources, missing_nodes: Vec::new() })
            };
            if !self.way.forwards() {
                return here.await;
            }
            let there = method!(SourceServiceClient::list);
            merge(self.way.ask_as_they_are(deadline.within(ANSWER_MAX), request.get_ref(), here, there).await)
        })
        .await
    }

    async fn r#try(&self, request: Request<pb::TrySourceRequest>) -> Result<Response<pb::TrySourceResponse>, Status> {
        answer(async {
            let deadline = Deadline::of(request.metadata(), CALL_MAX)?;
            let tried = self.sources.try_payload(trial(request.into_inner())?, &self.calls);
            Ok(tried_to_pb(deadline.bound(tried).await?.map_err(failure)?))
        })
        .await
    }
}

fn status(view: SourceView, node: NodeId) -> pb::SourceStatus {
    let SourceView { source, origin, is_paused, counts, refused, last_refusal, problems, partitions, leftovers } = view;
    let SourceCounts { payloads, events, unmatched, set_aside } = counts;
    let partition = |PartitionView { number, next, end, loss }| pb::PartitionStatus {
        partition: number,
        node: node.0,
        next_offset: next,
        end_offset: end,
        loss_time: loss.map(|loss| instant::to_pb(loss.at)),
        lost_records: loss.map_or(0, |loss| loss.records),
    };
    let leftover = |(partition, Leftover { kind, at, offset, reason, excerpt })| {
        let (set_aside, time) = (kind == LeftoverKind::SetAside, Some(instant::to_pb(at)));
        pb::Leftover { set_aside, reason, time, partition, offset, excerpt }
    };
    pb::SourceStatus {
        id: source.to_string(),
        origin,
        paused: is_paused,
        payloads,
        events,
        unmatched,
        set_aside,
        refused,
        last_refusal: last_refusal.unwrap_or_default(),
        problems,
        partitions: partitions.into_iter().map(partition).collect(),
        leftovers: leftovers.into_iter().map(leftover).collect(),
    }
}

/// The sums over all nodes. The first part is that of the node that was asked.
fn merge(parts: Vec<Part<pb::ListSourcesResponse>>) -> Result<pb::ListSourcesResponse, Failure> {
    let (mut sources, mut missing_nodes) = (BTreeMap::<String, pb::SourceStatus>::new(), Vec::new());
    for (place, Part { node, answer }) in parts.into_iter().enumerate() {
        match answer {
            Ok(part) => {
                for more in part.sources {
                    match sources.get_mut(&more.id) {
                        Some(known) => add(known, more),
                        None => drop(sources.insert(more.id.clone(), more)),
                    }
                }
            }
            Err(failure) if place == 0 => return Err(failure),
            Err(_) => missing_nodes.push(node.node.0),
        }
    }
    Ok(pb::ListSourcesResponse { sources: sources.into_values().map(in_order).collect(), missing_nodes })
}

fn add(known: &mut pb::SourceStatus, more: pb::SourceStatus) {
    known.payloads += more.payloads;
    known.events += more.events;
    known.unmatched += more.unmatched;
    known.set_aside += more.set_aside;
    known.refused += more.refused;
    if known.last_refusal.is_empty() {
        known.last_refusal = more.last_refusal;
    }
    known.problems.extend(more.problems);
    known.partitions.extend(more.partitions);
    known.leftovers.extend(more.leftovers);
}

/// With each problem once, and the newest leftovers of each kind.
fn in_order(mut status: pb::SourceStatus) -> pb::SourceStatus {
    status.problems.sort();
    status.problems.dedup();
    status.partitions.sort_by_key(|partition| partition.partition);
    status.leftovers.sort_by_key(|leftover| leftover.time.map(|time| (time.seconds, time.nanos)));
    let mut left = [false, true].map(|kind| status.leftovers.iter().filter(|known| known.set_aside == kind).count());
    status.leftovers.retain(|leftover| {
        let left = &mut left[usize::from(leftover.set_aside)];
        *left -= 1;
        *left < Leftover::KEPT
    });
    status
}

fn trial(request: pb::TrySourceRequest) -> Result<Trial, RequestError> {
    let pb::TrySourceRequest { workspace, source, files, body, headers, key } = request;
    check_workspace(workspace)?;
    if body.len() > PAYLOAD_BYTES_MAX {
        return Err(wrong("body", format!("has {} bytes: a webhook takes at most {PAYLOAD_BYTES_MAX}", body.len())));
    }
    let headers = headers.into_iter().map(|(name, value)| (name.to_ascii_lowercase(), value)).collect();
    Ok(Trial {
        source: optional("source", &source, SourceId::new)?,
        files: files.into_iter().map(|pb::DocumentFile { name, text }| DocumentSource { name, text }).collect(),
        payload: Payload { headers, key, body: body.into(), ..Payload::default() },
    })
}

fn tried_to_pb(Tried { source, events, leftovers }: Tried) -> pb::TrySourceResponse {
    let event = |TriedEvent { event: IngestEvent { customer, event }, notes }| pb::TriedEvent {
        event: Some(CustomerEvent { customer, event }.into()),
        notes,
    };
    let leftover =
        |(kind, reason)| pb::Leftover { set_aside: kind == LeftoverKind::SetAside, reason, ..pb::Leftover::default() };
    pb::TrySourceResponse {
        source: source.to_string(),
        events: events.into_iter().map(event).collect(),
        leftovers: leftovers.into_iter().map(leftover).collect(),
    }
}

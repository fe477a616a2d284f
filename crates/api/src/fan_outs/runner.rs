//! The job that runs fan-outs. It pages through the members, and ingests an ordinary event for each.
//!
//! All members get the same message id, so repeating a page is harmless. The position is therefore kept only in memory,
//! and a new leader starts again. A stored position would name a customer, and could be ahead of a restored shard.
//!
//! A merge can move a member to an id behind the position, so a second pass finds the members that the first missed.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::hash::BuildHasher as _;
use std::sync::Arc;
use std::time::Duration;

use baton_model::event::EventOrigin;
use baton_model::event::{Event, EventWarning};
use baton_ports::errors::ClusterError;
use baton_ports::events::{EventOutcome, IngestEvent, ParkedEventPolicy};
use baton_rpc::status::RpcError;
use baton_wire::pb::v1 as pb;
use baton_wire::warning;
use baton_worker::job_runner::Job;
use futures::{StreamExt as _, stream};
use tokio::sync::Mutex;
use tokio::time::{Instant, sleep, timeout};
use tonic::Request;

use super::store::{DONE, FanOutStore, StoredFanOut};
use crate::internal_client::InternalClient;

/// A page has at most this many members, and this many bytes of events, so that it fits into one forwarded call.
const PAGE_MEMBERS_MAX: usize = 500;
const PAGE_BYTES_MAX: usize = 1 << 20;

/// The pages of different fan-outs that are in progress at once. Each gets one page in a round, so that a large fan-out
/// does not hold up small ones.
const PAGES_AT_ONCE: usize = 8;

/// The most different warnings of one fan-out, and the most characters of each.
const WARNINGS_MAX: usize = 10;
const WARNING_CHARS_MAX: usize = 300;

const INGEST_TIMEOUT: Duration = Duration::from_secs(10);

/// The pause after a round without progress.
const RETRY_WAIT: Duration = Duration::from_millis(200);

/// The job fails, which health reports, when a fan-out has been stuck for longer than an election takes.
const STUCK_AFTER: Duration = Duration::from_secs(20);

const EXPIRE_EVERY: Duration = Duration::from_mins(1);

pub(crate) struct FanOutRunner {
    store: FanOutStore,
    calls: InternalClient,
    /// The positions of the running fan-outs by their sequence number. They outlive a failure of the job.
    positions: Mutex<BTreeMap<u64, Position>>,
}

/// How far this node has got with one fan-out.
#[derive(Default)]
struct Position {
    page_token: String,
    is_second_pass: bool,
    /// The hashes of the ids that have got the event.
    reached: HashSet<u64>,
    /// The number of members who have got it.
    members: u64,
    stuck_since: Option<Instant>,
}

impl FanOutRunner {
    pub(crate) fn job(store: FanOutStore, calls: InternalClient) -> Job {
        let runner = Arc::new(Self { store, calls, positions: Mutex::default() });
        Job::continuous("fan-outs", &runner, Self::run).on_controller(&runner.store.system)
    }

    async fn run(self: Arc<Self>) -> Result<(), RpcError> {
        let mut writes = self.store.system.group().applied();
        let mut positions = self.positions.lock().await;
        let mut expired_at = Instant::now();
        loop {
            if expired_at.elapsed() >= EXPIRE_EVERY {
                self.store.expire().await?;
                expired_at = Instant::now();
            }
            writes.mark_unchanged();
            let mut running = self.store.all(true).await?;
            let mut sets = BTreeSet::new();
            running.retain(|(status, _)| sets.insert((status.list.clone(), status.group_id.clone())));
            if !running.is_empty() {
                self.round(running, &mut positions).await?;
            } else if let Ok(Err(closed)) = timeout(EXPIRE_EVERY, writes.changed()).await {
                return Err(ClusterError::unavailable(closed).into());
            }
        }
    }

    /// Handles one page of each fan-out.
    async fn round(&self, running: Vec<StoredFanOut>, positions: &mut BTreeMap<u64, Position>) -> Result<(), RpcError> {
        let mut before = std::mem::take(positions);
        let mut pages = Vec::new();
        for fan_out in running {
            let sequence = fan_out.1.sequence;
            let mut position = before.remove(&sequence).unwrap_or_default();
            pages.push(async move {
                let result = self.advance(&fan_out, &mut position).await;
                position.stuck_since = result.is_err().then(|| position.stuck_since.unwrap_or_else(Instant::now));
                if let Err(error) = &result {
                    // If this fails too, the next round tries again.
                    let _ = self.store.update(&fan_out.0.id, |status| status.obstacle = error.to_string()).await;
                }
                (sequence, position, result)
            });
        }
        let mut stuck = Ok(());
        for (sequence, position, result) in
            stream::iter(pages).buffer_unordered(PAGES_AT_ONCE).collect::<Vec<_>>().await
        {
            if position.stuck_since.is_some_and(|since| since.elapsed() > STUCK_AFTER) {
                stuck = result;
            }
            positions.insert(sequence, position);
        }
        if positions.values().all(|position| position.stuck_since.is_some()) {
            stuck?;
            sleep(RETRY_WAIT).await;
        }
        Ok(())
    }

    /// Gives the event to the next page of members, and stores the progress.
    async fn advance(&self, (status, record): &StoredFanOut, position: &mut Position) -> Result<(), RpcError> {
        let Some(event) = &record.event else { return Ok(()) };
        // A restore writes the documents last.
        if self.calls.customers.definitions.version() < record.version {
            return Err(ClusterError::unavailable("the documents are not loaded yet").into());
        }
        let mut page = self.members(status, event, position).await?;
        let hasher = position.reached.hasher().clone();
        page.members.retain(|member| !position.reached.contains(&hasher.hash_one(&member.customer_id)));
        let customers = page.members.iter().filter_map(|member| member.customer_id.parse().ok());
        let event = Event { origin: Some(EventOrigin::FanOut), ..event.clone() };
        let events = customers.map(|customer| IngestEvent { customer, event: event.clone() }).collect();
        let outcomes = self.calls.ingest(events, ParkedEventPolicy::Store, INGEST_TIMEOUT).await;
        let unfinished = outcomes.iter().find_map(|outcome| match outcome {
            EventOutcome::Retry { reason, .. } => Some(reason.as_str()),
            EventOutcome::Unknown => Some("unknown"),
            _ => None,
        });
        let is_counted =
            |outcome: &&EventOutcome| !position.is_second_pass || matches!(outcome, EventOutcome::Accepted(_));
        let members = position.members + outcomes.iter().filter(is_counted).count() as u64;
        let record_page = |status: &mut pb::FanOut| {
            // A rejection or a duplicate recurs when its page is repeated, but an event is accepted only once.
            let is_new_page = unfinished.is_none() && members > status.members;
            for outcome in outcomes.iter().filter(|outcome| is_new_page || matches!(outcome, EventOutcome::Accepted(_)))
            {
                count_outcome(status, outcome);
            }
            if unfinished.is_none() {
                self.finish_page(status, members, position.is_second_pass && page.next_page_token.is_empty());
            }
        };
        self.store.update(&status.id, record_page).await?;
        if let Some(reason) = unfinished {
            return Err(ClusterError::unavailable(format!("a member's event was not accepted yet: {reason}")).into());
        }
        position.reached.extend(page.members.iter().map(|member| hasher.hash_one(&member.customer_id)));
        position.is_second_pass |= page.next_page_token.is_empty();
        position.page_token = page.next_page_token;
        position.members = members;
        Ok(())
    }

    async fn members(
        &self,
        status: &pb::FanOut,
        event: &Event,
        position: &Position,
    ) -> Result<pb::ListMembersResponse, RpcError> {
        let page_size = (PAGE_BYTES_MAX / event.weight()).min(PAGE_MEMBERS_MAX);
        let request = pb::ListMembersRequest {
            list: status.list.clone(),
            group_id: status.group_id.clone(),
            page_size: page_size.try_into().unwrap_or_default(),
            page_token: position.page_token.clone(),
            ..Default::default()
        };
        self.calls.customers.members(Request::new(request)).await
    }

    fn finish_page(&self, status: &mut pb::FanOut, members: u64, is_last: bool) {
        status.members = status.members.max(members);
        status.obstacle.clear();
        if !is_last {
            return;
        }
        self.store.end(status, DONE);
        if status.members == 0 {
            let field = if status.list.is_empty() { "group_id" } else { "list" };
            let empty =
                EventWarning::new("no_members", field, "no customer is a member, so nobody got the event".to_owned());
            status.warnings.push(pb::FanOutWarning { warning: Some(warning::to_pb(&empty)), members: 0 });
        }
    }
}

/// Counts the warnings or the rejection of one member's event.
fn count_outcome(status: &mut pb::FanOut, outcome: &EventOutcome) {
    let rejection = match outcome {
        EventOutcome::Rejected { reason, field } => Some(EventWarning::new(
            reason.code.as_str(),
            field.as_deref().unwrap_or_default(),
            format!("the event was rejected: {reason}"),
        )),
        _ => None,
    };
    for given in outcome.warnings().iter().chain(&rejection) {
        let message = baton_model::printable::one_line(&given.message, WARNING_CHARS_MAX);
        let warning = Some(pb::EventWarning { message, ..warning::to_pb(given) });
        if let Some(known) = status.warnings.iter_mut().find(|known| known.warning == warning) {
            known.members += 1;
        } else if status.warnings.len() < WARNINGS_MAX {
            status.warnings.push(pb::FanOutWarning { warning, members: 1 });
        }
    }
}

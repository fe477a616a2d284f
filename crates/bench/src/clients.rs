//! The benchmark's clients. They send the event stream, and retry each event until it has a final result. An event is
//! identified by its position in the stream, and a *route* is the index of a node.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::Duration;

use anyhow::{Context, bail};
use baton_client::backoff;
use baton_model::plural::counted;
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::event_result::Result as Answer;
use bytes::BytesMut;
use futures::future::try_join_all;
use serde::Serialize;
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::{Instant, sleep, sleep_until};
use tonic::Code;

use crate::harness::BenchHarness;
use crate::options::CallArgs;
use crate::recorder::LatencyRecorder;
use crate::routes::NodeRoutes;
use crate::stream::LoadStream;

/// How long an event is retried before the run fails.
const GIVE_UP_AFTER: Duration = Duration::from_mins(1);

/// The most paced calls in flight. A cluster that falls this far behind cannot sustain the rate.
const PACED_CALLS_MAX: usize = 20_000;

/// Events per call when they are resent to check that the cluster knows them.
const RESEND_BATCH: usize = 500;

/// The estimated size of an event, for allocating a request.
const EVENT_BYTES: usize = 400;

/// Counts of the event results since the start.
#[derive(Debug, Clone, Copy, Default, Serialize)]
pub(crate) struct IngestTally {
    pub accepted: u64,
    pub duplicates: u64,
    /// Events with the result `retry`, which were sent again.
    pub retries: u64,
    /// Events with an unknown outcome, which were sent again and may then be duplicates.
    pub unknown: u64,
}

/// All clients of one stream. Clones share their state.
#[derive(Debug, Clone)]
pub(crate) struct LoadClients(Rc<ClientState>);

#[derive(Debug)]
struct ClientState {
    routes: Rc<NodeRoutes>,
    stream: LoadStream,
    calls: CallArgs,
    /// For each route, the positions of the events that wait for a full batch.
    pending: RefCell<Vec<Vec<u64>>>,
    tally: Cell<IngestTally>,
    recorder: Rc<RefCell<LatencyRecorder>>,
    refresher: AbortHandle,
}

impl Drop for ClientState {
    fn drop(&mut self) {
        self.refresher.abort();
    }
}

impl LoadClients {
    pub(crate) async fn connect(harness: &BenchHarness, calls: CallArgs, stream: LoadStream) -> anyhow::Result<Self> {
        let routes = NodeRoutes::open(&harness.connection, &harness.endpoints, calls.connections).await?;
        let routes = Rc::new(routes);
        let kept = Rc::clone(&routes);
        let refresher = tokio::task::spawn_local(async move { kept.refresh_loop().await }).abort_handle();
        let gathered = RefCell::new(vec![Vec::new(); routes.count()]);
        let recorder = Rc::clone(&harness.recorder);
        Ok(Self(Rc::new(ClientState {
            routes,
            stream,
            calls,
            pending: gathered,
            tally: Cell::default(),
            recorder,
            refresher,
        })))
    }

    pub(crate) fn stream(&self) -> &LoadStream {
        &self.0.stream
    }

    pub(crate) fn tally(&self) -> IngestTally {
        self.0.tally.get()
    }

    /// Sends as fast as responses arrive, for `duration` or until the stream ends.
    pub(crate) async fn saturate(&self, duration: Duration) -> anyhow::Result<()> {
        let until = Instant::now() + duration;
        let clients = (0..self.0.calls.at_once()).map(async |_| {
            while Instant::now() < until
                && let Some((route, positions)) = self.next_batch()
            {
                self.call(route, positions, Instant::now()).await?;
            }
            anyhow::Ok(())
        });
        try_join_all(clients).await.map(drop)
    }

    /// Sends at a fixed rate regardless of responses, and then waits for the outstanding calls.
    pub(crate) async fn pace(&self, events_per_second: f64, duration: Duration) -> anyhow::Result<()> {
        let began = Instant::now();
        let between = Duration::from_secs_f64(f64::from(self.0.calls.batch) / events_per_second);
        let mut calls = JoinSet::new();
        let mut offset = Duration::ZERO;
        while offset < duration
            && let Some((route, positions)) = self.next_batch()
        {
            let at = began + offset;
            sleep_until(at).await;
            let clients = self.clone();
            calls.spawn_local(async move { clients.call(route, positions, at).await });
            while let Some(ended) = calls.try_join_next() {
                ended??;
            }
            if calls.len() > PACED_CALLS_MAX {
                let waiting = calls.len();
                bail!("the cluster cannot sustain {events_per_second:.0} events/s: {waiting} calls are waiting");
            }
            offset += between;
        }
        // Ending with the last call would overstate the rate.
        sleep_until(began + offset.min(duration)).await;
        while let Some(ended) = calls.join_next().await {
            ended??;
        }
        Ok(())
    }

    /// Sends the remaining partial batches, so that the stream has no gaps.
    pub(crate) async fn flush(&self) -> anyhow::Result<()> {
        let gathered = std::mem::take(&mut *self.0.pending.borrow_mut());
        self.0.pending.borrow_mut().resize(gathered.len(), Vec::new());
        for (route, positions) in gathered.into_iter().enumerate().filter(|(_, positions)| !positions.is_empty()) {
            self.deliver(route, positions).await?;
        }
        Ok(())
    }

    /// Resends events, and returns how many the cluster recognises as duplicates. Leaves the tally unchanged.
    pub(crate) async fn count_known(&self, positions: impl IntoIterator<Item = u64>) -> anyhow::Result<u64> {
        let before = self.tally();
        let positions: Vec<u64> = positions.into_iter().collect();
        for batch in positions.chunks(RESEND_BATCH) {
            self.deliver(self.0.routes.route_for(self.stream().customer(batch[0])), batch.to_vec()).await?;
        }
        let known = self.tally().duplicates - before.duplicates;
        self.0.tally.set(before);
        Ok(known)
    }

    /// Returns the route and positions of the next full batch or, at the end of the stream, of a partial one.
    fn next_batch(&self) -> Option<(usize, Vec<u64>)> {
        let ClientState { routes, stream, calls, pending: gathered, .. } = &*self.0;
        let mut gathered = gathered.borrow_mut();
        while let Some(position) = stream.next() {
            let route = routes.route_for(stream.customer(position));
            gathered[route].push(position);
            if gathered[route].len() >= usize::try_from(calls.batch).unwrap_or(usize::MAX) {
                return Some((route, std::mem::take(&mut gathered[route])));
            }
        }
        let route = gathered.iter().position(|positions| !positions.is_empty())?;
        Some((route, std::mem::take(&mut gathered[route])))
    }

    /// Delivers a batch, and records the time from `scheduled_at` until all its events have a final result.
    async fn call(&self, route: usize, positions: Vec<u64>, scheduled_at: Instant) -> anyhow::Result<()> {
        let count = positions.len() as u64;
        self.deliver(route, positions).await?;
        self.0.recorder.borrow_mut().record(scheduled_at.elapsed(), count);
        Ok(())
    }

    /// Sends events until each has a final result.
    async fn deliver(&self, mut route: usize, mut open: Vec<u64>) -> anyhow::Result<()> {
        let began = Instant::now();
        let mut tries = 0;
        loop {
            let (delay, why);
            (open, delay, why) = self.send(route, open).await?;
            let Some(first) = open.first() else { return Ok(()) };
            if began.elapsed() > GIVE_UP_AFTER {
                let events = counted(open.len(), "event");
                bail!("the cluster did not accept {events} within {GIVE_UP_AFTER:?}; last reason: {why}");
            }
            self.0.routes.mark_stale();
            sleep(backoff::wait(tries, delay, backoff::longest_after(&why), u128::from(*first))).await;
            tries += 1;
            route = self.0.routes.route_for(self.stream().customer(*first));
        }
    }

    /// Makes one call. Returns the positions to retry, the delay that the cluster requests, and the reason for the last
    /// retry.
    async fn send(&self, route: usize, positions: Vec<u64>) -> anyhow::Result<(Vec<u64>, Duration, String)> {
        let mut request = BytesMut::with_capacity(positions.len() * EVENT_BYTES);
        for position in &positions {
            self.stream().write(*position, &mut request);
        }
        let reply = self.0.routes.ingest(route, request.freeze()).await;
        let mut tally = self.tally();
        let results = match reply {
            Ok(response) => response.results,
            Err(status) if is_transient(status.code()) => {
                tally.unknown += positions.len() as u64;
                self.0.tally.set(tally);
                return Ok((positions, Duration::ZERO, status.to_string()));
            }
            Err(status) => return Err(status).context("the cluster rejected the events"),
        };
        let mut to_retry = Vec::new();
        let mut after = Duration::ZERO;
        let mut why = String::new();
        for (position, result) in positions.into_iter().zip(results) {
            match result.result.context("the response has no result for an event")? {
                Answer::Accepted(_) => tally.accepted += 1,
                Answer::Duplicate(_) => tally.duplicates += 1,
                Answer::Rejected(rejected) => bail!("{}: {}", rejected.reason, rejected.message),
                Answer::Retry(retry) => {
                    let delay = retry.after.and_then(|delay| Duration::try_from(delay).ok());
                    after = after.max(delay.unwrap_or_default());
                    tally.retries += 1;
                    why = retry.reason;
                    to_retry.push(position);
                }
                Answer::Unknown(pb::Unknown {}) => {
                    tally.unknown += 1;
                    "outcome unknown".clone_into(&mut why);
                    to_retry.push(position);
                }
            }
        }
        self.0.tally.set(tally);
        Ok((to_retry, after, why))
    }
}

/// Whether a retry of the call may succeed.
fn is_transient(code: Code) -> bool {
    let passes = [Code::Unavailable, Code::DeadlineExceeded, Code::Cancelled, Code::Unknown, Code::ResourceExhausted];
    passes.contains(&code) || code == Code::Internal
}

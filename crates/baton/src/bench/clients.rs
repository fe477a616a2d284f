//! The clients: they send the stream, each event until it is answered for good.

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

use super::options::Calls;
use super::recorder::Recorder;
use super::stage::Stage;
use super::stream::Stream;
use super::ways::Ways;

/// An event that is not taken for so long never will be.
const GIVE_UP_AFTER: Duration = Duration::from_mins(1);

/// Calls that may be in flight when they leave by the clock. A cluster that falls this far behind does not take that rate.
const BEHIND_MAX: usize = 20_000;

/// Events in a call when it is only asked whether they are known.
const KNOWN_BATCH: usize = 500;

/// Bytes of an event, for the room of a request.
const EVENT_BYTES: usize = 400;

/// What was answered since the start.
#[derive(Debug, Clone, Copy, Default, Serialize)]
pub(super) struct Tally {
    pub accepted: u64,
    pub duplicates: u64,
    /// Events answered `retry`, and sent again.
    pub retries: u64,
    /// Events of which nobody said whether they were taken, and which were sent again: each may be a duplicate then.
    pub unknown: u64,
}

/// All clients of one stream. Clones are the same.
#[derive(Debug, Clone)]
pub(super) struct Clients(Rc<Shared>);

#[derive(Debug)]
struct Shared {
    ways: Rc<Ways>,
    stream: Stream,
    calls: Calls,
    /// Places of the stream, by the way that they will go.
    gathered: RefCell<Vec<Vec<u64>>>,
    tally: Cell<Tally>,
    recorder: Rc<RefCell<Recorder>>,
    refresher: AbortHandle,
}

impl Drop for Shared {
    fn drop(&mut self) {
        self.refresher.abort();
    }
}

impl Clients {
    pub(super) async fn connect(stage: &Stage, calls: Calls, stream: Stream) -> anyhow::Result<Self> {
        let ways = Ways::open(&stage.connection, &stage.endpoints, calls.connections).await?;
        let ways = Rc::new(ways);
        let kept = Rc::clone(&ways);
        let refresher = tokio::task::spawn_local(async move { kept.keep_fresh().await }).abort_handle();
        let gathered = RefCell::new(vec![Vec::new(); ways.count()]);
        let recorder = Rc::clone(&stage.recorder);
        Ok(Self(Rc::new(Shared { ways, stream, calls, gathered, tally: Cell::default(), recorder, refresher })))
    }

    pub(super) fn stream(&self) -> &Stream {
        &self.0.stream
    }

    pub(super) fn tally(&self) -> Tally {
        self.0.tally.get()
    }

    /// Sends as fast as answers come, for so long or to the end of the stream.
    pub(super) async fn saturate(&self, took: Duration) -> anyhow::Result<()> {
        let until = Instant::now() + took;
        let clients = (0..self.0.calls.at_once()).map(async |_| {
            while Instant::now() < until
                && let Some((way, places)) = self.next_batch()
            {
                self.call(way, places, Instant::now()).await?;
            }
            anyhow::Ok(())
        });
        try_join_all(clients).await.map(drop)
    }

    /// Sends so many events a second, whatever the answers do. Late answers are waited for.
    pub(super) async fn pace(&self, events_per_second: f64, took: Duration) -> anyhow::Result<()> {
        let began = Instant::now();
        let between = Duration::from_secs_f64(f64::from(self.0.calls.batch) / events_per_second);
        let mut calls = JoinSet::new();
        let mut leaves = Duration::ZERO;
        while leaves < took
            && let Some((way, places)) = self.next_batch()
        {
            let at = began + leaves;
            sleep_until(at).await;
            let clients = self.clone();
            calls.spawn_local(async move { clients.call(way, places, at).await });
            while let Some(ended) = calls.try_join_next() {
                ended??;
            }
            if calls.len() > BEHIND_MAX {
                let waiting = calls.len();
                bail!("the cluster cannot sustain {events_per_second:.0} events/s: {waiting} calls are waiting");
            }
            leaves += between;
        }
        while let Some(ended) = calls.join_next().await {
            ended??;
        }
        Ok(())
    }

    /// Sends what was gathered and fills no batch any more, so that the stream has no holes.
    pub(super) async fn flush(&self) -> anyhow::Result<()> {
        let gathered = std::mem::take(&mut *self.0.gathered.borrow_mut());
        self.0.gathered.borrow_mut().resize(gathered.len(), Vec::new());
        for (way, places) in gathered.into_iter().enumerate().filter(|(_, places)| !places.is_empty()) {
            self.deliver(way, places).await?;
        }
        Ok(())
    }

    /// Sends events that were sent before once more; returns how many are known. They do not count as repeats.
    pub(super) async fn known(&self, places: impl IntoIterator<Item = u64>) -> anyhow::Result<u64> {
        let before = self.tally();
        let places: Vec<u64> = places.into_iter().collect();
        for batch in places.chunks(KNOWN_BATCH) {
            self.deliver(self.0.ways.to(self.stream().customer(batch[0])), batch.to_vec()).await?;
        }
        let known = self.tally().duplicates - before.duplicates;
        self.0.tally.set(before);
        Ok(known)
    }

    /// The next batch whose events go the same way. At the end of the stream, what is left.
    fn next_batch(&self) -> Option<(usize, Vec<u64>)> {
        let Shared { ways, stream, calls, gathered, .. } = &*self.0;
        let mut gathered = gathered.borrow_mut();
        while let Some(place) = stream.next() {
            let way = ways.to(stream.customer(place));
            gathered[way].push(place);
            if gathered[way].len() >= usize::try_from(calls.batch).unwrap_or(usize::MAX) {
                return Some((way, std::mem::take(&mut gathered[way])));
            }
        }
        let way = gathered.iter().position(|places| !places.is_empty())?;
        Some((way, std::mem::take(&mut gathered[way])))
    }

    /// Makes a call that should have left at that instant; the time until all its events are answered for good counts.
    async fn call(&self, way: usize, places: Vec<u64>, left: Instant) -> anyhow::Result<()> {
        let count = places.len() as u64;
        self.deliver(way, places).await?;
        self.0.recorder.borrow_mut().answered(left.elapsed(), count);
        Ok(())
    }

    /// Sends events until each is answered for good.
    async fn deliver(&self, mut way: usize, mut open: Vec<u64>) -> anyhow::Result<()> {
        let began = Instant::now();
        let mut tries = 0;
        loop {
            let (asked, why);
            (open, asked, why) = self.send(way, open).await?;
            let Some(first) = open.first() else { return Ok(()) };
            if began.elapsed() > GIVE_UP_AFTER {
                let events = counted(open.len(), "event");
                bail!("the cluster did not accept {events} within {GIVE_UP_AFTER:?}; last reason: {why}");
            }
            self.0.ways.doubt();
            sleep(backoff::wait(tries, asked, backoff::longest_after(&why), u128::from(*first))).await;
            tries += 1;
            way = self.0.ways.to(self.stream().customer(*first));
        }
    }

    /// Sends once; returns the events to send again, in order, after what time the cluster wants them, and why it did not take the last.
    async fn send(&self, way: usize, places: Vec<u64>) -> anyhow::Result<(Vec<u64>, Duration, String)> {
        let mut request = BytesMut::with_capacity(places.len() * EVENT_BYTES);
        for place in &places {
            self.stream().write(*place, &mut request);
        }
        let answered = self.0.ways.ingest(way, request.freeze()).await;
        let mut tally = self.tally();
        let results = match answered {
            Ok(response) => response.results,
            Err(status) if may_pass(status.code()) => {
                tally.unknown += places.len() as u64;
                self.0.tally.set(tally);
                return Ok((places, Duration::ZERO, status.to_string()));
            }
            Err(status) => return Err(status).context("the cluster rejected the events"),
        };
        let mut again = Vec::new();
        let mut after = Duration::ZERO;
        let mut why = String::new();
        for (place, result) in places.into_iter().zip(results) {
            match result.result.context("the response has no result for an event")? {
                Answer::Accepted(_) => tally.accepted += 1,
                Answer::Duplicate(pb::Duplicate {}) => tally.duplicates += 1,
                Answer::Rejected(rejected) => bail!("{}: {}", rejected.reason, rejected.message),
                Answer::Retry(retry) => {
                    let asked = retry.after.and_then(|asked| Duration::try_from(asked).ok());
                    after = after.max(asked.unwrap_or_default());
                    tally.retries += 1;
                    why = retry.reason;
                    again.push(place);
                }
                Answer::Unknown(pb::Unknown {}) => {
                    tally.unknown += 1;
                    "outcome unknown".clone_into(&mut why);
                    again.push(place);
                }
            }
        }
        self.0.tally.set(tally);
        Ok((again, after, why))
    }
}

/// Whether the same call may succeed in a moment.
fn may_pass(code: Code) -> bool {
    let passes = [Code::Unavailable, Code::DeadlineExceeded, Code::Cancelled, Code::Unknown, Code::ResourceExhausted];
    passes.contains(&code) || code == Code::Internal
}

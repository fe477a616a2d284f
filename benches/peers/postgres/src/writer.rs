//! Group commit: a free writer stores the waiting events in one transaction.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use anyhow::Context;
use peers_front::Event;
use serde_json::Value;
use tokio::sync::{Mutex, mpsc, oneshot};
use tokio_postgres::{Client, Statement};

use crate::database::{INGEST, connect};

/// Concurrent writers. More would only contend for the same customers and the same disk.
const WRITERS: usize = 4;

/// Events in one commit.
const COMMIT_EVENTS_MAX: usize = 1_000;

/// Calls that wait for a writer. Further ones wait in the server of the front.
const WAITING_MAX: usize = 10_000;

/// Before a writer that failed connects again.
const RETRY_WAIT: Duration = Duration::from_millis(20);

/// The events of one call, and where to say which of them are new.
type Call = (Vec<Event>, oneshot::Sender<Vec<bool>>);

/// A handle to the writers' queue.
#[derive(Debug)]
pub struct Writers {
    calls: mpsc::Sender<Call>,
}

impl Writers {
    /// Starts the writers. A writer that fails reconnects, and the outcome of its current calls is unknown.
    pub fn start(port: u16) -> Self {
        let (calls, waiting) = mpsc::channel(WAITING_MAX);
        let waiting = Arc::new(Mutex::new(waiting));
        for _ in 0..WRITERS {
            let waiting = Arc::clone(&waiting);
            tokio::spawn(async move {
                while let Err(error) = write(port, &waiting).await {
                    eprintln!("a writer restarts: {error:#}");
                    tokio::time::sleep(RETRY_WAIT).await;
                }
            });
        }
        Self { calls }
    }

    /// Stores the events of one call, and returns whether each was new.
    pub async fn ingest(&self, events: Vec<Event>) -> anyhow::Result<Vec<bool>> {
        let (answer, answered) = oneshot::channel();
        self.calls.send((events, answer)).await.context("all writers have stopped")?;
        answered.await.context("the commit failed")
    }
}

async fn write(port: u16, waiting: &Mutex<mpsc::Receiver<Call>>) -> anyhow::Result<()> {
    let client = connect(port).await?;
    let statement = client.prepare(INGEST).await?;
    loop {
        let mut calls = Vec::new();
        {
            let mut waiting = waiting.lock().await;
            let Some(first) = waiting.recv().await else { return Ok(()) };
            let mut count = first.0.len();
            calls.push(first);
            while count < COMMIT_EVENTS_MAX
                && let Ok(next) = waiting.try_recv()
            {
                count += next.0.len();
                calls.push(next);
            }
        }
        let events: Vec<&Event> = calls.iter().flat_map(|(events, _)| events).collect();
        let mut new = commit(&client, &statement, &events).await?;
        for (events, answer) in calls {
            // An event that came twice in one commit is new once.
            let taken = events.iter().map(|event| new.remove(&event.message_id)).collect();
            // A caller that has disconnected will retry.
            let _ = answer.send(taken);
        }
    }
}

/// Returns the ids of the events that were new.
async fn commit(client: &Client, take: &Statement, events: &[&Event]) -> anyhow::Result<BTreeSet<String>> {
    let texts = |text: fn(&Event) -> &str| events.iter().map(|event| text(event)).collect::<Vec<&str>>();
    let ids = texts(|event| &event.message_id);
    let customers = texts(|event| &event.customer);
    let names = texts(|event| &event.name);
    let happened = texts(|event| &event.happened);
    let bodies: Vec<&Value> = events.iter().map(|event| &event.body).collect();
    let plans: Vec<Option<&str>> = events.iter().map(|event| event.plan.as_deref()).collect();
    let messages = || events.iter().map(|event| event.message.as_ref());
    let numbers: Vec<Option<i64>> = messages().map(|message| i64::try_from(message?.number).ok()).collect();
    let dues: Vec<Option<SystemTime>> = messages().map(|message| message?.due).collect();
    let rows = client
        .query(take, &[&ids, &customers, &names, &happened, &bodies, &plans, &numbers, &dues])
        .await
        .context("the commit failed")?;
    Ok(rows.into_iter().map(|row| row.get(0)).collect())
}

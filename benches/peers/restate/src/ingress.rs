//! A client of Restate's ingress. It makes one call per event, many at a time over a few connections.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, SystemTime};

use anyhow::{Context, ensure};
use futures::future::try_join_all;
use peers_front::Event;
use reqwest::Client;
use serde::Deserialize;

use crate::customer::CustomerEvent;

/// HTTP/2 connections, taken in turn.
const CONNECTIONS: usize = 4;

/// How long the server may take to answer. Right after a crash it lets some calls wait for ever; they are sent again.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);

/// Connections to the server.
#[derive(Debug)]
pub struct Ingress {
    clients: Vec<Client>,
    port: u16,
    calls: AtomicUsize,
}

/// The server's response to an accepted call.
#[derive(Deserialize)]
struct SendResponse {
    status: Status,
}

#[derive(Deserialize, PartialEq, Eq)]
enum Status {
    Accepted,
    PreviouslyAccepted,
}

impl Ingress {
    /// Connects when it is first used.
    pub fn new(port: u16) -> anyhow::Result<Self> {
        let client = || Client::builder().no_proxy().http2_prior_knowledge().timeout(RESPONSE_TIMEOUT).build();
        let clients = std::iter::repeat_with(client).take(CONNECTIONS).collect::<Result<_, _>>()?;
        Ok(Self { clients, port, calls: AtomicUsize::new(0) })
    }

    /// Calls the objects of all customers concurrently, so the events of one customer may be reordered.
    pub async fn ingest(&self, events: Vec<Event>) -> anyhow::Result<Vec<bool>> {
        try_join_all(events.into_iter().map(|event| self.call(event))).await
    }

    async fn call(&self, event: Event) -> anyhow::Result<bool> {
        let client = &self.clients[self.calls.fetch_add(1, Ordering::Relaxed) % CONNECTIONS];
        let due = event.message.as_ref().and_then(|message| message.due);
        let wait = due.map(|due| due.duration_since(SystemTime::now()).unwrap_or_default());
        let happened = CustomerEvent {
            happened: event.happened,
            plan: event.plan,
            body: event.body,
            message: event.message.map(|message| message.number),
            wait_ms: wait.and_then(|wait| u64::try_from(wait.as_millis()).ok()),
        };
        let url = format!("http://127.0.0.1:{}/Customer/{}/event/send", self.port, event.customer);
        let request = client.post(url).header("idempotency-key", &event.message_id).json(&happened);
        let answer = request.send().await.context("the server does not answer")?;
        ensure!(answer.status().is_success(), "the server answers {}", answer.status());
        let taken: SendResponse = answer.json().await?;
        Ok(taken.status == Status::Accepted)
    }
}

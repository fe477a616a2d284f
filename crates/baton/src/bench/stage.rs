//! The cluster under load with everything around it: the documents that the load needs, the sink, the recorder.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use anyhow::Context;
use baton_client::ClientConfig;
use baton_ctl::{Connection, Failure};
use baton_wire::pb::admin::v1 as admin;
use baton_wire::pb::v1 as pb;
use tokio::task::JoinSet;
use tokio::time::MissedTickBehavior;

use super::arrivals::Arrivals;
use super::options::Workload;
use super::recorder::Recorder;
use super::sink::Sink;
use super::subject::Subject;
use super::tell;

/// What the load needs. Everybody who orders gets a message at once, and everybody who waits gets one when it is over; each
/// order and each wait has an enrolment of its own. A message says only which event caused it.
const JOURNEYS: &str = "
kind: Channel
id: baton_bench
type: webhook
---
kind: Journey
id: baton_bench_order
owner: bench
category: transactional
priority: 50
entry: {event: Bench Order Completed, key: event.properties.number}
reentry: {policy: after_exit, max_concurrent: 64}
steps:
  - {id: tell, message: {channel: baton_bench, template: baton_bench_number, vars: {number: context.number}}}
---
kind: Journey
id: baton_bench_wait
owner: bench
category: transactional
priority: 50
entry: {event: Bench Wait Begun, key: event.properties.number}
reentry: {policy: after_exit, max_concurrent: 64}
steps:
  - {id: wait, delay: {until: {at: context.due}}}
  - {id: tell, message: {channel: baton_bench, template: baton_bench_number, vars: {number: context.number}}}
---
kind: Template
id: baton_bench_number
text: '{{ vars.number }}'
vars: {number: {}}
";

/// On this machine, on a free port.
const ANY_PORT: ([u8; 4], u16) = ([127, 0, 0, 1], 0);

/// A cluster that can be loaded.
pub(super) struct Stage {
    pub connection: Connection,
    pub endpoints: Vec<String>,
    pub recorder: Rc<RefCell<Recorder>>,
    /// None for a cluster of the user's own that sends nothing here.
    pub sink: Option<Sink>,
    pub subject: Rc<Subject>,
    /// Ends each second of the recorder.
    ticker: JoinSet<()>,
}

impl Stage {
    /// Starts a cluster, or takes the one that was named, and publishes what the load needs.
    pub(super) async fn open(workload: &Workload, named: Option<ClientConfig>) -> anyhow::Result<Self> {
        let target = workload.target();
        let recorder = Rc::new(RefCell::new(Recorder::new()));
        let arrivals = Arrivals::new(Rc::clone(&recorder));
        let (sink, subject) = if let Some(named) = named.filter(|_| target.nodes.is_none()) {
            tell(&format!("running against the cluster at {}", named.endpoints.join(", ")));
            let sink = match target.sink {
                Some(address) => Some(Sink::start(address, arrivals).await.context("cannot start the message sink")?),
                None => None,
            };
            let processes = target.processes.clone();
            let crash_with = target.crash_with.clone();
            (sink, Subject::Theirs { client: named, processes, crash_with })
        } else {
            tell("starting a cluster");
            let sink = Sink::start(ANY_PORT.into(), arrivals).await.context("cannot start the message sink")?;
            let subject = Subject::start(workload, sink.address).await?;
            (Some(sink), subject)
        };
        let subject = Rc::new(subject);
        let client = subject.client_config().await;
        let endpoints = client.endpoints.clone();
        let connection = Connection::with(client).await?;
        let mut ticker = JoinSet::new();
        ticker.spawn_local(tick(Rc::clone(&recorder), Rc::clone(&subject)));
        let stage = Self { connection, endpoints, recorder, sink, subject, ticker };
        stage.publish().await?;
        Ok(stage)
    }

    /// Ends a node as a crash would, and starts it again at once.
    pub(super) async fn crash(&self) -> anyhow::Result<()> {
        self.recorder.borrow_mut().mark("kill");
        tell(&self.subject.crash(self.connection.client()).await?);
        Ok(())
    }

    /// Walks over all customers.
    pub(super) async fn check(&self) -> anyhow::Result<admin::CheckResponse> {
        let client = self.connection.client();
        let asked =
            client.ask_for_long(admin::CheckRequest {}, async |node, request| node.cluster().check(request).await);
        Ok(asked.await.map_err(Failure::from)?)
    }

    /// Ends what was started, and throws its data away. Its logs stay if somebody needs them.
    pub(super) async fn end(mut self, logs_stay: bool) -> anyhow::Result<()> {
        self.ticker.shutdown().await;
        match Rc::into_inner(self.subject) {
            Some(subject) => subject.end(logs_stay).await,
            None => Ok(()),
        }
    }

    /// Without a sink nobody could take the messages, and nothing is published: then events are only kept.
    async fn publish(&self) -> anyhow::Result<()> {
        if self.sink.is_none() {
            return Ok(());
        }
        let file = pb::DocumentFile { name: "bench.yaml".to_owned(), text: JOURNEYS.to_owned() };
        let request = pb::ApplyRequest { files: vec![file], ..pb::ApplyRequest::default() };
        let client = self.connection.client();
        let applied = client.ask_for_long(request, async |node, request| node.definitions().apply(request).await);
        applied.await.map_err(Failure::from)?;
        Ok(())
    }
}

/// Does not end.
async fn tick(recorder: Rc<RefCell<Recorder>>, subject: Rc<Subject>) {
    let mut seconds = tokio::time::interval(Duration::from_secs(1));
    seconds.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        seconds.tick().await;
        let memory = subject.memory_mib().await;
        let customers = subject.customers_mib().await;
        recorder.borrow_mut().end_second(memory, customers);
    }
}

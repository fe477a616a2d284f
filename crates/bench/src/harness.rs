//! Sets up a benchmark: the cluster, its documents, the sink that receives messages, and the recorder.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use anyhow::Context;
use baton_client::ClientConfig;
use baton_ctl::{CliError, ClusterConnection};
use baton_wire::pb::admin::v1 as admin;
use baton_wire::pb::v1 as pb;
use tokio::task::JoinSet;
use tokio::time::MissedTickBehavior;

use crate::arrivals::MessageArrivals;
use crate::cluster::BenchCluster;
use crate::options::BenchWorkload;
use crate::print_progress;
use crate::recorder::LatencyRecorder;
use crate::sink::BenchSink;

/// The benchmark's documents. An order causes a message at once, and a wait causes one when it ends. Each has its own
/// enrolment. A message contains only the number of the event that caused it.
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

/// The cluster under test, with the tools that measure it.
pub(crate) struct BenchHarness {
    pub connection: ClusterConnection,
    pub endpoints: Vec<String>,
    pub recorder: Rc<RefCell<LatencyRecorder>>,
    /// `None` for an external cluster that does not send its messages here.
    pub sink: Option<BenchSink>,
    pub cluster: Rc<BenchCluster>,
    /// Ends each second of the recorder.
    ticker: JoinSet<()>,
}

impl BenchHarness {
    /// Starts a cluster or connects to the given one, and publishes the benchmark's documents.
    pub(crate) async fn open(workload: &BenchWorkload, existing: Option<ClientConfig>) -> anyhow::Result<Self> {
        let target = workload.target();
        let recorder = Rc::new(RefCell::new(LatencyRecorder::new()));
        let arrivals = MessageArrivals::new(Rc::clone(&recorder));
        let (sink, subject) = if let Some(existing) = existing.filter(|_| target.nodes.is_none()) {
            print_progress(&format!("running against the cluster at {}", existing.endpoints.join(", ")));
            let sink = match target.sink {
                Some(address) => {
                    Some(BenchSink::start(address, arrivals).await.context("cannot start the message sink")?)
                }
                None => None,
            };
            let processes = target.processes.clone();
            let crash_with = target.crash_with.clone();
            (sink, BenchCluster::External { client: existing, processes, crash_with })
        } else {
            print_progress("starting a cluster");
            let sink = BenchSink::start(ANY_PORT.into(), arrivals).await.context("cannot start the message sink")?;
            let subject = BenchCluster::start(workload, sink.address).await?;
            (Some(sink), subject)
        };
        let subject = Rc::new(subject);
        let client = subject.client_config().await;
        let endpoints = client.endpoints.clone();
        let connection = ClusterConnection::with_config(client).await?;
        let mut ticker = JoinSet::new();
        ticker.spawn_local(tick(Rc::clone(&recorder), Rc::clone(&subject)));
        let harness = Self { connection, endpoints, recorder, sink, cluster: subject, ticker };
        harness.publish().await?;
        Ok(harness)
    }

    /// Kills a node and restarts it at once.
    pub(crate) async fn crash(&self) -> anyhow::Result<()> {
        self.recorder.borrow_mut().mark("kill");
        print_progress(&self.cluster.crash(self.connection.client()).await?);
        Ok(())
    }

    /// Runs the cluster's consistency check over all customers.
    pub(crate) async fn check(&self) -> anyhow::Result<admin::CheckResponse> {
        let client = self.connection.client();
        let call =
            client.ask_for_long(admin::CheckRequest {}, async |node, request| node.cluster().check(request).await);
        Ok(call.await.map_err(CliError::from)?)
    }

    /// Stops any nodes that the benchmark started and deletes their data, and their logs unless `keep_logs`.
    pub(crate) async fn stop(mut self, keep_logs: bool) -> anyhow::Result<()> {
        self.ticker.shutdown().await;
        match Rc::into_inner(self.cluster) {
            Some(subject) => subject.stop(keep_logs).await,
            None => Ok(()),
        }
    }

    /// Publishes the documents, unless there is no sink to receive messages. In that case events are only stored.
    async fn publish(&self) -> anyhow::Result<()> {
        if self.sink.is_none() {
            return Ok(());
        }
        let file = pb::DocumentFile { name: "bench.yaml".to_owned(), text: JOURNEYS.to_owned() };
        let request = pb::ApplyRequest { files: vec![file], ..pb::ApplyRequest::default() };
        let client = self.connection.client();
        let applied = client.ask_for_long(request, async |node, request| node.definitions().apply(request).await);
        applied.await.map_err(CliError::from)?;
        Ok(())
    }
}

/// Samples memory and advances the recorder once a second. Never returns.
async fn tick(recorder: Rc<RefCell<LatencyRecorder>>, subject: Rc<BenchCluster>) {
    let mut seconds = tokio::time::interval(Duration::from_secs(1));
    seconds.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        seconds.tick().await;
        let memory = subject.memory_mib().await;
        let customers = subject.customers_mib().await;
        recorder.borrow_mut().end_second(memory, customers);
    }
}

//! Measures the peak throughput of three nodes, and then offers them twice as much while customers request login codes.
//!
//! Each node has the memory that `docs/operations/sizing.md` gives it. A node whose resident memory has ever exceeded
//! that is killed. The kernel records this peak (`VmHWM`), so none is missed between two readings.

use std::collections::BTreeMap;
use std::io::Write;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use anyhow::{Context, ensure};
use baton_client::{Client, ClientConfig, Node};
use baton_local_cluster::{BINARY_VARIABLE, LocalCluster, LocalClusterConfig, binary_under_test};
use baton_model::ids::SendId;
use baton_providers::sink::{SinkReceipts, SmtpSink};
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::event_result::Result as Outcome;
use benches::process::{processor_seconds, read_proc_value};
use clap::Parser;
use futures::future::join_all;
use tests::caller::TestCaller;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until, timeout};
use xxhash_rust::xxh3::xxh3_64;

const NODES: usize = 3;
/// Connections to each node, as several services would have them.
const CONNECTIONS: usize = 8;
const CUSTOMERS: u64 = 100_000;

const LARGE: BatchSize = BatchSize { events: 1_000, bytes_each: 1_000 };
const SMALL: BatchSize = BatchSize { events: 20, bytes_each: 300 };
/// One call in this many is large, so that both sizes carry half of the events.
const CALLS_PER_CYCLE: u32 = 51;

/// The peak is the best rate with these numbers of calls in flight.
const CONCURRENCIES: [usize; 3] = [16, 64, 256];
/// Longer than a node may take for a call. It also bounds the calls that this program keeps in memory.
const CALL_MAX: Duration = Duration::from_secs(15);
/// Throughput is also reported for each of this many parts of the overload.
const PARTS: u32 = 10;

const CODE_EVERY: Duration = Duration::from_millis(200);
/// A login code that takes longer counts as not delivered.
const CODE_MAX: Duration = Duration::from_mins(1);

const DOCUMENTS: &str = "{kind: Channel, id: email, type: email, providers: [relay]}
---
{kind: Template, id: login-code, subject: Your login code, text: 'Your code is {{ context.code }}.'}
---
{kind: Journey, id: login-code, category: transactional, entry: {api: true, key: event.properties.idempotency_key},
 steps: [{id: send, message: {channel: email, template: login-code}}]}";

/// Offers three nodes twice the events that they can take.
#[derive(Debug, Clone, Copy, Parser)]
struct Options {
    /// Duration of the overload. Each measurement of the peak takes a twentieth of it, but at least two seconds
    #[arg(long, env = "BATON_OVERLOAD_SECONDS", default_value_t = 600, value_parser = clap::value_parser!(u64).range(1..))]
    seconds: u64,
    /// Each node's `actors.memory_mib`
    #[arg(long, default_value_t = 256)]
    customer_mib: u32,
    /// Memory that a node may use in addition
    #[arg(long, default_value_t = 750)]
    overhead_mib: u32,
    /// Keep the logs and the data of the nodes
    #[arg(long)]
    keep: bool,
    /// Passed by `cargo bench`, and ignored
    #[arg(long, hide = true)]
    bench: bool,
}

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    let options = Options::parse();
    let binary = binary_under_test(std::env::var_os(BINARY_VARIABLE), std::env::var_os("CARGO").as_deref())?;
    let relay = SmtpSink::start(([127, 0, 0, 1], 0).into()).await?;
    let directory = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR"))?;
    let mut config = LocalClusterConfig::new(binary, NODES);
    config.directory = Some(directory.path().join("cluster"));
    config.every_node.settings = format!(
        "actors.memory_mib = {}
        storage.cache_mib = 128
        [delivery.providers.relay]
        type = 'smtp'
        host = '127.0.0.1'
        port = {}
        security = 'plaintext'
        from = 'login@shop.example'",
        options.customer_mib,
        relay.address().port()
    )
    .parse()?;
    let mut cluster = LocalCluster::start(config).await?;
    let mut out = std::io::stdout();
    if options.keep {
        cluster.keep();
        writeln!(out, "the nodes live in {}", directory.keep().display())?;
    }
    let operator = TestCaller::new(cluster.endpoints().join(","));
    let files = vec![pb::DocumentFile { name: "login.yaml".to_owned(), text: DOCUMENTS.to_owned() }];
    let request = pb::ApplyRequest { files, ..Default::default() };
    operator.client().tell(request, async |node, request| node.definitions().apply(request).await).await?;
    TestCaller::new(cluster.node(1).endpoint()).until_settled().await;

    let load = Arc::new(EventLoad::connect(&cluster).await?);
    let logins = operator.client();
    let mut cap = MemoryCap::new(options.customer_mib + options.overhead_mib);
    let result = tokio::select! {
        result = measure(&mut out, &load, &logins, relay.receipts(), Duration::from_secs(options.seconds)) => result,
        result = cap.enforce(&mut cluster) => result,
    };
    cap.report(&mut out)?;
    result
}

async fn measure(
    out: &mut impl Write,
    load: &Arc<EventLoad>,
    logins: &Client,
    relay: &SinkReceipts,
    duration: Duration,
) -> anyhow::Result<()> {
    let round = (duration / 20).max(Duration::from_secs(2));
    // The first round creates the customers.
    load.saturate(CONCURRENCIES[0], round).await;
    let mut peak = 0.0_f64;
    for calls in CONCURRENCIES {
        let rate = load.saturate(calls, round).await;
        writeln!(out, "with {calls} calls in flight: {rate:.0} events/s")?;
        peak = peak.max(rate);
    }
    ensure!(peak > 0.0, "the cluster accepts no events: {:?}", load.outcomes());

    load.outcomes().clear();
    let began = Instant::now();
    let cpu_before = processor_seconds(std::process::id())?;
    let (offered, rates, codes) = tokio::join!(
        load.offer(2.0 * peak, duration),
        load.rates(PARTS, duration / PARTS),
        request_codes(logins, relay, duration)
    );
    let cores = (processor_seconds(std::process::id())? - cpu_before) / began.elapsed().as_secs_f64();
    writeln!(out, "offered for {duration:?}: {offered:.0} events/s, {:.2} of the peak", offered / peak)?;
    let mean = rates.iter().sum::<f64>() / f64::from(PARTS);
    writeln!(out, "accepted: {mean:.0} events/s, {:.2} of the peak", mean / peak)?;
    let ratios: Vec<_> = rates.iter().map(|rate| format!("{:.2}", rate / peak)).collect();
    writeln!(out, "  in each {:?}: {}", duration / PARTS, ratios.join(" "))?;
    for ((events, outcome), count) in &*load.outcomes() {
        writeln!(out, "  events in batches of {events}, {outcome}: {count}")?;
    }
    writeln!(out, "the load generator used {cores:.2} cores")?;
    report_codes(out, &codes)?;
    let after = load.saturate(CONCURRENCIES[1], round).await;
    writeln!(out, "afterwards, with {} calls in flight: {:.2} of the peak", CONCURRENCIES[1], after / peak)?;
    Ok(())
}

#[derive(Debug, Clone, Copy)]
struct BatchSize {
    events: u32,
    bytes_each: usize,
}

/// Sends each batch to a random node, and never repeats one, so that the offered rate is known.
struct EventLoad {
    connections: Vec<Node>,
    calls: AtomicU64,
    accepted: AtomicU64,
    /// The number of events by the size of their batch and their outcome.
    outcomes: Mutex<BTreeMap<(u32, String), u64>>,
}

impl EventLoad {
    async fn connect(cluster: &LocalCluster) -> anyhow::Result<Self> {
        let mut connections = Vec::new();
        for endpoint in cluster.endpoints().into_iter().cycle().take(NODES * CONNECTIONS) {
            connections.push(Client::connect(ClientConfig::to([endpoint]))?.reach(CALL_MAX).await?);
        }
        Ok(Self { connections, calls: 0.into(), accepted: 0.into(), outcomes: Mutex::default() })
    }

    /// Keeps a number of calls in flight, and returns the accepted events per second.
    async fn saturate(self: &Arc<Self>, calls: usize, duration: Duration) -> f64 {
        let began = Instant::now();
        let before = self.accepted.load(Ordering::Relaxed);
        let mut callers = JoinSet::new();
        for _ in 0..calls {
            let load = Arc::clone(self);
            callers.spawn(async move {
                while began.elapsed() < duration {
                    load.call().await;
                }
            });
        }
        callers.join_all().await;
        per_second(self.accepted.load(Ordering::Relaxed) - before, began.elapsed())
    }

    /// Starts calls on a fixed schedule, whatever the responses are. Returns the events per second that it has offered.
    async fn offer(self: &Arc<Self>, rate: f64, duration: Duration) -> f64 {
        let events_per_call =
            f64::from(LARGE.events + (CALLS_PER_CYCLE - 1) * SMALL.events) / f64::from(CALLS_PER_CYCLE);
        let began = Instant::now();
        let mut calls = JoinSet::new();
        let mut started = 0_u32;
        while began.elapsed() < duration {
            let load = Arc::clone(self);
            calls.spawn(async move { load.call().await });
            started += 1;
            while calls.try_join_next().is_some() {}
            sleep_until(began + Duration::from_secs_f64(f64::from(started) * events_per_call / rate)).await;
        }
        calls.join_all().await;
        f64::from(started) * events_per_call / duration.as_secs_f64()
    }

    /// Returns the accepted events per second in each of the next periods.
    async fn rates(&self, periods: u32, each: Duration) -> Vec<f64> {
        let began = Instant::now();
        let mut rates = Vec::new();
        let mut before = self.accepted.load(Ordering::Relaxed);
        for period in 1..=periods {
            sleep_until(began + each * period).await;
            let accepted = self.accepted.load(Ordering::Relaxed);
            rates.push(per_second(accepted - before, each));
            before = accepted;
        }
        rates
    }

    async fn call(&self) {
        let number = self.calls.fetch_add(1, Ordering::Relaxed);
        let size = if number.is_multiple_of(CALLS_PER_CYCLE.into()) { LARGE } else { SMALL };
        let choice = usize::try_from(xxh3_64(&number.to_le_bytes()) >> 32).expect("it has 32 bits");
        let mut node = self.connections[choice % self.connections.len()].events();
        let events = (0..size.events).map(|index| event(number, index, size.bytes_each)).collect();
        let response = timeout(CALL_MAX, node.ingest(pb::IngestRequest { events, ..Default::default() })).await;
        let mut outcomes = self.outcomes();
        let mut count = |outcome: String, events: u32| {
            *outcomes.entry((size.events, outcome)).or_default() += u64::from(events);
        };
        match response {
            Ok(Ok(response)) => {
                for result in response.into_inner().results {
                    self.accepted
                        .fetch_add(matches!(result.result, Some(Outcome::Accepted(_))).into(), Ordering::Relaxed);
                    count(describe(result), 1);
                }
            }
            Ok(Err(status)) => {
                count(format!("call failed ({:?}: {:.50})", status.code(), status.message()), size.events);
            }
            Err(_) => count("no response".to_owned(), size.events),
        }
    }

    fn outcomes(&self) -> MutexGuard<'_, BTreeMap<(u32, String), u64>> {
        self.outcomes.lock().expect("no caller panics")
    }
}

fn event(call: u64, index: u32, bytes: usize) -> pb::Event {
    let message_id = format!("{call}-{index}");
    let hash = xxh3_64(message_id.as_bytes());
    pb::Event {
        customer_id: format!("c{}", hash % CUSTOMERS),
        message_id,
        r#type: pb::EventType::Track.into(),
        name: "Viewed".to_owned(),
        properties_json: format!(r#"{{"text":"{}"}}"#, format!("{hash:020}").repeat(bytes / 20)),
        ..pb::Event::default()
    }
}

fn describe(result: pb::EventResult) -> String {
    match result.result {
        Some(Outcome::Accepted(_)) => "accepted".to_owned(),
        Some(Outcome::Duplicate(_)) => "duplicate".to_owned(),
        Some(Outcome::Rejected(rejected)) => format!("rejected ({})", rejected.reason),
        Some(Outcome::Retry(retry)) => format!("retry ({})", retry.reason),
        Some(Outcome::Unknown(_)) | None => "unknown".to_owned(),
    }
}

#[expect(clippy::cast_precision_loss, reason = "no run has 2^52 events")]
fn per_second(events: u64, duration: Duration) -> f64 {
    events as f64 / duration.as_secs_f64()
}

/// Requests login codes on a fixed schedule. Returns for each the time until the relay had it, or why it never did.
async fn request_codes(client: &Client, relay: &SinkReceipts, duration: Duration) -> Vec<anyhow::Result<Duration>> {
    let began = Instant::now();
    let times = (0..).map(|number| CODE_EVERY * number).take_while(|time| *time < duration);
    let request = async |(number, time)| {
        let due = began + time;
        sleep_until(due).await;
        timeout(CODE_MAX, deliver_code(client, relay, number)).await.context("it did not arrive in time")??;
        Ok(due.elapsed())
    };
    join_all(times.enumerate().map(request)).await
}

async fn deliver_code(client: &Client, relay: &SinkReceipts, number: usize) -> anyhow::Result<()> {
    let request = pb::SendMessageRequest {
        customer_id: format!("login{number}"),
        template: "login-code".to_owned(),
        idempotency_key: "1".to_owned(),
        properties_json: format!(r#"{{"code": "{number:06}"}}"#),
        traits_json: format!(r#"{{"email": "login{number}@example.org"}}"#),
        ..Default::default()
    };
    let response = client.send_message(request).await?;
    let id: SendId = response.message_id.parse().with_context(|| format!("it is {}", response.state))?;
    while relay.get(id).is_none() {
        sleep(Duration::from_millis(10)).await;
    }
    Ok(())
}

fn report_codes(out: &mut impl Write, codes: &[anyhow::Result<Duration>]) -> anyhow::Result<()> {
    let mut times: Vec<_> = codes.iter().flatten().collect();
    times.sort_unstable();
    writeln!(out, "login codes delivered: {} of {}", times.len(), codes.len())?;
    if !times.is_empty() {
        let [median, p99, longest] = [50, 99, 100].map(|percent| times[(times.len() - 1) * percent / 100]);
        writeln!(out, "  until the provider has one: median {median:.1?}, p99 {p99:.1?}, longest {longest:.1?}")?;
    }
    if let Some(Err(error)) = codes.iter().find(|code| code.is_err()) {
        writeln!(out, "  the first that was not: {error}")?;
    }
    Ok(())
}

/// Watches the memory of the nodes, and whether they are alive. A dead node is not restarted.
struct MemoryCap {
    cap_mib: u32,
    peaks_mib: [f64; NODES],
    deaths: BTreeMap<usize, String>,
}

impl MemoryCap {
    fn new(cap_mib: u32) -> Self {
        Self { cap_mib, peaks_mib: [0.0; NODES], deaths: BTreeMap::new() }
    }

    /// Returns only if a node cannot be killed.
    async fn enforce(&mut self, cluster: &mut LocalCluster) -> anyhow::Result<()> {
        let began = Instant::now();
        loop {
            for (node, peak) in cluster.nodes_mut().iter_mut().zip(&mut self.peaks_mib) {
                let Some(process) = node.process_id() else {
                    let death = || format!("ended after {:.0?}:\n{}", began.elapsed(), node.log_tail());
                    self.deaths.entry(node.number()).or_insert_with(death);
                    continue;
                };
                // A process that is just ending has no such value, and the next round reports it.
                *peak = read_proc_value(process, "status", "VmHWM").map_or(*peak, |kib| kib / 1024.0);
                if *peak > f64::from(self.cap_mib) {
                    self.deaths.insert(node.number(), format!("exceeded the cap after {:.0?}", began.elapsed()));
                    node.kill().await?;
                }
            }
            sleep(Duration::from_millis(100)).await;
        }
    }

    fn report(&self, out: &mut impl Write) -> anyhow::Result<()> {
        let peaks = self.peaks_mib.map(|peak| format!("{peak:.0}")).join(", ");
        writeln!(out, "peak memory (VmHWM): {peaks} MiB, under a cap of {} MiB", self.cap_mib)?;
        writeln!(out, "deaths: {}", self.deaths.len())?;
        for (node, death) in &self.deaths {
            writeln!(out, "  node {node} {death}")?;
        }
        Ok(())
    }
}

//! Measures throughput and CPU time per message for SMTP and HTTP providers, and the latency of a transactional email
//! during a campaign.
//!
//! Each run has a new node. A message's cost includes its event, decision and outcome. The providers are servers in
//! this process, without TLS, which respond immediately.

use std::io::Write;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use anyhow::{Context, ensure};
use baton_client::{Answer, Client};
use baton_local_cluster::{BINARY_VARIABLE, LocalCluster, LocalClusterConfig, binary_under_test};
use baton_providers::sink::SmtpSink;
use baton_wire::pb::v1 as pb;
use benches::process::processor_seconds;
use clap::Parser;
use serde_json::json;
use tests::caller::TestCaller;
use tests::events::{identify, track};
use tests::fake_http::{FakeHttpServer, FakeResponse, RecordedRequest};
use tokio::sync::Notify;
use tokio::time::{Instant, sleep};

/// Each provider's name, channel type and settings. All but the first use the recipe of that name.
const PROVIDERS: [(&str, &str, &str); 6] = [
    ("smtp", "email", "host = '127.0.0.1', security = 'plaintext', from = 'a@shop.example'"),
    ("resend", "email", "api_key = 'secret', from = 'a@shop.example'"),
    (
        "ses",
        "email",
        "region = 'eu-west-1', access_key_id = 'id', secret_access_key = 'secret', from = 'a@shop.example'",
    ),
    ("twilio", "sms", "account = 'AC1', token = 'secret', from = 'Shop'"),
    ("whatsapp", "whatsapp", "phone_number_id = '1', token = 'secret'"),
    ("telegram", "chat, trait: phone", "token = 'secret'"),
];

/// A response that all these recipes read as "accepted".
const ACCEPTED: &str =
    r#"{"id": "1", "MessageId": "1", "sid": "1", "messages": [{"id": "1"}], "ok": true, "result": {"message_id": 1}}"#;

const CAMPAIGN: &str = "resend, twilio, whatsapp, telegram";

/// Compares the methods of delivering messages.
#[derive(Debug, Clone, Copy, Parser)]
struct Options {
    /// Messages per round
    #[arg(long, default_value_t = 30_000)]
    messages: u32,
    /// Rounds per method
    #[arg(long, default_value_t = 3)]
    rounds: usize,
    /// Number of customers in the campaign
    #[arg(long, default_value_t = 100_000)]
    customers: u32,
    /// Passed by `cargo bench`, and ignored
    #[arg(long, hide = true)]
    bench: bool,
}

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    let options = Options::parse();
    let binary = binary_under_test(std::env::var_os(BINARY_VARIABLE), std::env::var_os("CARGO").as_deref())?;
    let mut methods: Vec<_> = PROVIDERS[..4].iter().map(|(name, ..)| (*name, Vec::new())).collect();
    for _ in 0..options.rounds {
        for (name, turns) in &mut methods {
            turns.push(Fixture::start(&binary, name, options.messages).await?.measure().await?);
            turns.sort_by(|one: &(f64, f64), other| one.0.total_cmp(&other.0));
        }
    }
    let median = |turns: &[(f64, f64)]| turns.get(turns.len() / 2).copied().unwrap_or_default();
    let mut out = std::io::stdout();
    for (name, turns) in &methods {
        let (rate, time) = median(turns);
        let (smtp_rate, smtp_time) = median(&methods[0].1);
        writeln!(
            out,
            "{name:<7} {rate:>6.0} messages/s ({:.2} of SMTP)  {time:>4.0} µs each ({:.2})",
            rate / smtp_rate,
            time / smtp_time
        )?;
    }
    let fixture = Fixture::start(&binary, CAMPAIGN, options.customers).await?;
    let mut alone = Vec::new();
    for number in 0..100 {
        alone.push(fixture.receipt(number).await?);
    }
    let began = Instant::now();
    let mut beside = Vec::new();
    let all = 4 * options.customers as usize;
    let receipts = async {
        while fixture.sent() < all {
            beside.push(fixture.receipt(alone.len() + beside.len()).await?);
        }
        Ok(())
    };
    tokio::try_join!(fixture.begin(), receipts)?;
    writeln!(out, "a campaign of {all} messages took {:.0?}", began.elapsed())?;
    for (name, receipts) in [("alone", alone), ("beside it", beside)] {
        for (place, until) in ["its event is durable", "the provider has it"].into_iter().enumerate() {
            let mut times: Vec<Duration> = receipts.iter().map(|times| times[place]).collect();
            times.sort();
            let [median, p99] = [50, 99].map(|percent| times[(times.len() - 1) * percent / 100]);
            writeln!(
                out,
                "a transactional mail {name}, until {until}: median {median:.1?}, p99 {p99:.1?} of {}",
                times.len()
            )?;
        }
    }
    Ok(())
}

/// A node with all providers, and customers whom a journey writes to.
struct Fixture {
    cluster: LocalCluster,
    client: Client,
    /// Another service, with connections of its own.
    checkout: Client,
    customers: u32,
    relay: SmtpSink,
    provider_log: Arc<ProviderLog>,
    _api: FakeHttpServer,
    _directory: tempfile::TempDir,
}

/// What the fake HTTP provider has received.
#[derive(Default)]
struct ProviderLog {
    offers: AtomicUsize,
    receipt: Notify,
}

impl Fixture {
    async fn start(binary: &Path, channels: &str, customers: u32) -> anyhow::Result<Self> {
        let provider_log = Arc::<ProviderLog>::default();
        let relay = SmtpSink::start(([127, 0, 0, 1], 0).into()).await?;
        let hears = Arc::clone(&provider_log);
        let api = FakeHttpServer::start(move |request| hears.respond(&request)).await;
        let mut settings = vec!["public.url = 'https://news.shop.example'".to_owned()];
        let mut documents = Vec::new();
        for (name, kind, keys) in PROVIDERS {
            let method = match name {
                "smtp" => format!("type = 'smtp', port = {}", relay.address().port()),
                _ => format!("type = 'http', recipe = '{name}', endpoint = '{}'", api.origin()),
            };
            settings.push(format!("delivery.providers.{name} = {{{method}, per_second = 1000000, {keys}}}"));
            documents.push(format!("{{kind: Channel, id: {name}, type: {kind}, providers: [{name}]}}"));
        }
        let text = "Some tea for you, {{ customer.name }}. ".repeat(4);
        for (id, category, channels) in [("offer", "service", channels), ("receipt", "transactional", "resend")] {
            let step = format!("{{id: tell, message: {{channels: [{channels}], strategy: all, template: {id}}}}}");
            documents.push(format!("{{kind: Template, id: {id}, subject: {id}, text: '{text}'}}"));
            documents.push(format!(
                "{{kind: Journey, id: {id}, category: {category}, entry: {{event: {id}}}, steps: [{step}]}}"
            ));
        }
        let directory = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR"))?;
        let mut config = LocalClusterConfig::new(binary, 1);
        config.directory = Some(directory.path().join("cluster"));
        config.every_node.settings = settings.join("\n").parse()?;
        let cluster = LocalCluster::start(config).await?;
        let client = TestCaller::new(cluster.node(1).endpoint()).client();
        let files = vec![pb::DocumentFile { name: "all.yaml".to_owned(), text: documents.join("\n---\n") }];
        client
            .tell(pb::ApplyRequest { files, ..Default::default() }, async |node, request| {
                node.definitions().apply(request).await
            })
            .await?;
        let checkout = TestCaller::new(cluster.node(1).endpoint()).client();
        let fixture =
            Self { cluster, client, checkout, customers, relay, provider_log, _api: api, _directory: directory };
        fixture.ingest((0..customers).map(|number| identify_customer(&format!("c{number}"))).collect()).await?;
        Ok(fixture)
    }

    /// Messages a second, and the node's microseconds for each.
    async fn measure(mut self) -> anyhow::Result<(f64, f64)> {
        let process = self.cluster.node_mut(1).process_id().context("the node has ended")?;
        let began = Instant::now();
        let before = processor_seconds(process)?;
        self.begin().await?;
        while self.sent() < self.customers as usize {
            ensure!(began.elapsed() < Duration::from_mins(10), "not every message has come");
            sleep(Duration::from_millis(10)).await;
        }
        let messages = f64::from(self.customers);
        Ok((messages / began.elapsed().as_secs_f64(), (processor_seconds(process)? - before) * 1e6 / messages))
    }

    async fn begin(&self) -> anyhow::Result<()> {
        self.ingest((0..self.customers).map(|number| track(&format!("c{number}"), "go", "offer", &json!({}))).collect())
            .await
    }

    /// Triggers a receipt. Returns the time until its event is acknowledged, and until the provider has the email.
    async fn receipt(&self, number: usize) -> anyhow::Result<[Duration; 2]> {
        sleep(Duration::from_millis(50)).await;
        let customer = format!("buyer{number}");
        let began = Instant::now();
        let answers = self
            .checkout
            .ingest(vec![identify_customer(&customer), track(&customer, "paid", "receipt", &json!({}))])
            .await;
        ensure!(answers.iter().all(|answer| matches!(answer, Answer::Accepted(_))), "a receipt was not taken");
        let answered = began.elapsed();
        self.provider_log.receipt.notified().await;
        Ok([answered, began.elapsed()])
    }

    async fn ingest(&self, events: Vec<pb::Event>) -> anyhow::Result<()> {
        let answers = self.client.ingest(events).await;
        ensure!(answers.iter().all(|answer| matches!(answer, Answer::Accepted(_))), "not every event was taken");
        Ok(())
    }

    fn sent(&self) -> usize {
        self.relay.receipts().sends() + self.provider_log.offers.load(Ordering::Relaxed)
    }
}

impl ProviderLog {
    fn respond(&self, request: &RecordedRequest) -> FakeResponse {
        if String::from_utf8_lossy(&request.body).contains("receipt") {
            self.receipt.notify_one();
        } else {
            self.offers.fetch_add(1, Ordering::Relaxed);
        }
        FakeResponse { status: 200, body: ACCEPTED.to_owned(), ..FakeResponse::default() }
    }
}

fn identify_customer(customer: &str) -> pb::Event {
    identify(
        customer,
        "traits",
        &json!({"name": customer, "email": format!("{customer}@example.org"), "phone": "+4915112345678"}),
    )
}

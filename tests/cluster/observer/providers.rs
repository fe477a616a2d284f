//! A slow, rate-limited SMS provider without idempotency keys, and a mail server. Both note when each message arrives.
//! A webhook receiver takes the offers that are subject to a frequency cap, another those that are subject to a
//! budget, and a third the single-use codes.

use std::collections::{BTreeMap, VecDeque};
use std::net::SocketAddr;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use baton_local_cluster::LocalClusterConfig;
use baton_providers::sink::{HttpSink, SinkReceipts, SmtpSink};
use serde_json::{Value, json};
use tests::ad_platform::FakeAdPlatform;
use tests::fake_http::{FakeHttpServer, FakeResponse, RecordedRequest};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};
use toml::Table;

use super::campaign::{self, CAMPAIGN_MAX, CampaignChannel, RECIPIENTS, SALE};
use crate::fixture::{add_channel, sink};

pub(super) const PUBLIC_URL: &str = "https://news.shop.example";
pub(super) const TWILIO_TOKEN: &str = "twilio-secret";

/// The limits that the nodes have for both providers.
pub(super) const PER_SECOND: usize = 20;
pub(super) const IN_FLIGHT_MAX: usize = 4;

/// The SMS provider answers 429 above this rate.
const SMS_PER_SECOND_MAX: usize = PER_SECOND * 3 / 2;

/// A message of the campaign that a provider has taken.
#[derive(Debug, Clone, Copy)]
pub(super) struct ProviderArrival {
    pub(super) recipient: usize,
    pub(super) at: Instant,
}

#[derive(Default)]
struct ArrivalLog {
    arrivals: BTreeMap<CampaignChannel, Vec<ProviderArrival>>,
    /// The path of the unsubscribe link in each recipient's welcome mail.
    links: BTreeMap<usize, String>,
    /// The SMS requests of the last second.
    recent: VecDeque<Instant>,
}

pub(super) struct CampaignProviders {
    pub(super) ads: FakeAdPlatform,
    sms: FakeHttpServer,
    email: SmtpSink,
    app: HttpSink,
    paid: HttpSink,
    coupons: HttpSink,
    log: Arc<Mutex<ArrivalLog>>,
    /// No later recipient counts as reached.
    reached_max: AtomicUsize,
    _watcher: JoinSet<()>,
}

impl CampaignProviders {
    pub(super) async fn start() -> Self {
        Self::with_latency(Duration::from_millis(300)).await
    }

    pub(super) async fn with_latency(latency: Duration) -> Self {
        let log = Arc::<Mutex<ArrivalLog>>::default();
        let shared = Arc::clone(&log);
        let sms = FakeHttpServer::start(move |received| FakeResponse {
            delay: latency,
            ..handle_sms(&mut shared.lock().unwrap(), &received)
        });
        let mail = SmtpSink::start(SocketAddr::from(([127, 0, 0, 1], 0))).await.unwrap();
        let mut watcher = JoinSet::new();
        watcher.spawn(watch_emails(mail.receipts().clone(), Arc::clone(&log)));
        Self {
            ads: super::sync::platform().await,
            sms: sms.await,
            email: mail,
            app: sink().await,
            paid: sink().await,
            coupons: sink().await,
            log,
            reached_max: AtomicUsize::new(RECIPIENTS),
            _watcher: watcher,
        }
    }

    pub(super) fn configure(&self, config: &mut LocalClusterConfig) {
        let limits = format!("per_second = {PER_SECOND}, in_flight_max = {IN_FLIGHT_MAX}, timeout_seconds = 60");
        let origin = self.sms.origin();
        let port = self.email.address().port();
        let mut more: Table = format!(
            "public = {{listen = '127.0.0.1:0', url = '{PUBLIC_URL}'}}\n\
             twilio = {{type = 'http', recipe = 'twilio', endpoint = '{origin}', account = 'AC1', \
             token = '{TWILIO_TOKEN}', from = '+15017250604', {limits}}}\n\
             relay = {{type = 'smtp', host = '127.0.0.1', port = {port}, security = 'plaintext', \
             from = 'shop@shop.example', {limits}}}"
        )
        .parse()
        .unwrap();
        more.insert("meta".to_owned(), self.ads.settings().parse::<Table>().unwrap().into());
        let settings = &mut config.every_node.settings;
        settings.extend(more.remove_entry("public"));
        // So many recipients complain that the channel would pause.
        settings["delivery"].as_table_mut().unwrap().insert("complaints_percent_max".to_owned(), 100.0.into());
        settings["delivery"]["providers"].as_table_mut().unwrap().extend(more);
        add_channel(config, "app", &self.app);
        add_channel(config, "paid", &self.paid);
        add_channel(config, "coupon", &self.coupons);
    }

    /// The requests that were charged to a budget, including repeated ones.
    pub(super) fn paid_requests(&self) -> u64 {
        self.paid.receipts().attempts()
    }

    /// The recipient and the code of each message with a single-use code.
    pub(super) fn codes(&self) -> Vec<(usize, String)> {
        let receipts = self.coupons.receipts();
        let read = |send| {
            let body: Value = serde_json::from_slice(&receipts.get(send).unwrap().body.unwrap()).unwrap();
            let [customer, code] = [&body["data"]["customer_id"], &body["data"]["message"]["body"]]
                .map(|text| text.as_str().unwrap().to_owned());
            (campaign::recipient(&customer), code)
        };
        receipts.send_ids().into_iter().map(read).collect()
    }

    pub(super) fn arrivals(&self, medium: CampaignChannel) -> Vec<ProviderArrival> {
        self.log.lock().unwrap().arrivals.get(&medium).cloned().unwrap_or_default()
    }

    /// Waits until that recipient or a later one has got a message, and at least half that many messages have arrived.
    ///
    /// Messages of different customers can overtake each other. Without the second condition, one early message to a
    /// late recipient would end all waits before the first fault.
    pub(super) async fn wait_until_reached(&self, recipient: usize) {
        let began = Instant::now();
        let is_far_enough = |arrivals: &Vec<ProviderArrival>| {
            arrivals.len() >= recipient / 2 && arrivals.iter().any(|it| it.recipient >= recipient)
        };
        let has_reached = || self.log.lock().unwrap().arrivals.values().any(is_far_enough);
        let is_postponed = || recipient > self.reached_max.load(Ordering::Relaxed);
        while (is_postponed() || !has_reached()) && began.elapsed() < CAMPAIGN_MAX {
            sleep(Duration::from_millis(100)).await;
        }
    }

    /// Keeps [`wait_until_reached`](Self::wait_until_reached) waiting for later recipients, which postpones their
    /// opt-outs, merges and erasures. Their messages still arrive.
    pub(super) fn set_reached_max(&self, recipient: usize) {
        self.reached_max.store(recipient, Ordering::Relaxed);
    }

    /// The number of offers that a recipient has got under any id. A webhook may get one message twice, so this counts
    /// message ids.
    pub(super) fn offers(&self, recipient: usize) -> usize {
        let receipts = self.app.receipts();
        let body = |send| serde_json::from_slice::<Value>(&receipts.get(send).unwrap().body.unwrap()).unwrap();
        let bodies = receipts.send_ids().into_iter().map(body);
        bodies.filter(|body| campaign::recipient(body["data"]["customer_id"].as_str().unwrap()) == recipient).count()
    }

    pub(super) fn links(&self) -> BTreeMap<usize, String> {
        self.log.lock().unwrap().links.clone()
    }
}

fn handle_sms(log: &mut ArrivalLog, received: &RecordedRequest) -> FakeResponse {
    let at = Instant::now();
    log.recent.retain(|earlier| at - *earlier < Duration::from_secs(1));
    if log.recent.len() >= SMS_PER_SECOND_MAX {
        return FakeResponse { status: 429, body: json!({"code": 20429}).to_string(), ..FakeResponse::default() };
    }
    log.recent.push_back(at);
    let form: BTreeMap<_, _> = form_urlencoded::parse(&received.body).collect();
    let arrivals = log.arrivals.entry(CampaignChannel::Sms).or_default();
    // The other messages confirm a STOP.
    if form["Body"] == SALE {
        arrivals.push(ProviderArrival { recipient: CampaignChannel::Sms.recipient(&form["To"]), at });
    }
    FakeResponse {
        status: 201,
        body: json!({"sid": format!("SM{}", arrivals.len())}).to_string(),
        ..FakeResponse::default()
    }
}

/// Records when each email is first seen, because the SMTP sink keeps no times.
async fn watch_emails(receipts: SinkReceipts, log: Arc<Mutex<ArrivalLog>>) {
    let mut seen = BTreeMap::new();
    let mut total = 0;
    loop {
        sleep(Duration::from_millis(20)).await;
        let at = Instant::now();
        let before = std::mem::replace(&mut total, receipts.attempts());
        for send in if total > before { receipts.send_ids() } else { Vec::new() } {
            let receipt = receipts.get(send).unwrap();
            for _ in seen.insert(send, receipt.attempts).unwrap_or(0)..receipt.attempts {
                let mail = String::from_utf8_lossy(receipt.body.as_ref().unwrap());
                let header = |name: &str| mail.lines().find_map(|line| line.strip_prefix(name)).unwrap().trim();
                let recipient = CampaignChannel::Email.recipient(header("To:"));
                let mut log = log.lock().unwrap();
                if header("Subject:") == SALE {
                    log.arrivals.entry(CampaignChannel::Email).or_default().push(ProviderArrival { recipient, at });
                } else {
                    log.links.insert(
                        recipient,
                        header("List-Unsubscribe:").trim_matches(['<', '>']).replace(PUBLIC_URL, ""),
                    );
                }
            }
        }
    }
}

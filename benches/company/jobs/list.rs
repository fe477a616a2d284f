//! A node with a list of subscribers and an SMTP relay. Each job fails unless it has its expected result.

use std::fs::File;
use std::io::{BufWriter, Write};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::pin::pin;
use std::time::Duration;

use anyhow::{Context, ensure};
use baton_client::{Answer, Client};
use baton_wire::pb::v1 as pb;
use benches_core::newsletter::LIST;
use serde_json::json;
use tests::events::track;
use tokio::process::Command;
use tokio::time::{Instant, sleep, timeout};

use super::relay::CountingRelay;
use super::{REPEATS, median};
use crate::node::{MeasuredNode, WAIT_MAX};

const CITIES: u32 = 10;

/// A name with its unit, and the value.
pub type Measurement = (String, f64);

pub struct MailingList {
    pub node: MeasuredNode,
    pub results: Vec<Measurement>,
    client: Client,
    relay: CountingRelay,
    binary: PathBuf,
    files: tempfile::TempDir,
}

impl MailingList {
    pub async fn start(binary: &Path, slots: u32, relay_delay: Duration) -> anyhow::Result<Self> {
        let relay = CountingRelay::start(relay_delay).await?;
        let settings = format!(
            "public = {{listen = '127.0.0.1:0', url = 'https://news.shop.example'}}\n\
             delivery.providers.relay = {{type = 'smtp', host = '127.0.0.1', port = {}, security = 'plaintext', \
             from = 'news@shop.example', per_second = 1000000, in_flight_max = {slots}}}",
            relay.port
        );
        let node = MeasuredNode::start_with(binary, LIST, &settings).await?;
        let files = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR"))?;
        Ok(Self { client: node.caller.client(), node, results: Vec::new(), relay, binary: binary.to_owned(), files })
    }

    /// Adds the node's CPU per unit of a job, and its rate, to the results.
    pub async fn measure(
        &mut self,
        name: &str,
        units: u32,
        job: impl AsyncFnOnce(&Self) -> anyhow::Result<()>,
    ) -> anyhow::Result<()> {
        self.node.wait_until_idle().await?;
        let cpu = self.node.cpu_seconds()?;
        let began = Instant::now();
        job(self).await.context(name.to_owned())?;
        self.results.extend([
            (format!("{name}, µs"), (self.node.cpu_seconds()? - cpu) * 1e6 / f64::from(units)),
            (format!("{name}, per second"), f64::from(units) / began.elapsed().as_secs_f64()),
        ]);
        Ok(())
    }

    /// Like [`Self::measure`] for a short job, which gets the number of each repetition.
    pub async fn measure_repeated(
        &mut self,
        name: &str,
        units: u32,
        job: impl AsyncFn(&Self, u32) -> anyhow::Result<()>,
    ) -> anyhow::Result<()> {
        let repeated = async |list: &Self| {
            for turn in 0..REPEATS {
                job(list, turn).await?;
            }
            Ok(())
        };
        self.measure(name, units * REPEATS, repeated).await
    }

    pub async fn import(&self, numbers: Range<u32>) -> anyhow::Result<()> {
        let mut file = BufWriter::new(File::create(self.files.path().join("contacts.csv"))?);
        writeln!(file, "Email,First Name,City,Tags,Status,Opt-in")?;
        for number in numbers {
            let city = number % CITIES;
            writeln!(file, "{},Ada {number},Town {city},\"VIP,Herbs\",subscribed,2023-04-21T11:16:57Z", id(number))?;
        }
        file.flush()?;
        self.command(&["customer", "import", "contacts.csv", "--by", "bench"]).await
    }

    /// Exports what is new since the last export.
    pub async fn export(&self) -> anyhow::Result<()> {
        self.command(&["export", "export"]).await
    }

    /// Sends one event of each customer.
    pub async fn visit(&self, customers: u32, round: u32) -> anyhow::Result<()> {
        self.node.ingest((0..customers).map(|number| product_viewed(&id(number), round))).await
    }

    /// Publishes a broadcast, and waits for its emails.
    pub async fn broadcast(&self, documents: &str, recipients: u32) -> anyhow::Result<()> {
        let expected = self.relay.accepted() + recipients;
        let began = Instant::now();
        self.node.apply(documents).await?;
        while self.relay.accepted() < expected {
            ensure!(began.elapsed() < WAIT_MAX, "{} emails are missing", expected - self.relay.accepted());
            sleep(Duration::from_millis(10)).await;
        }
        Ok(())
    }

    /// Returns the median latency of single events while a broadcast is sending.
    pub async fn event_latency_ms(&self, broadcast: impl Future<Output = anyhow::Result<()>>) -> anyhow::Result<f64> {
        let mut broadcast = pin!(broadcast);
        let mut latencies = Vec::new();
        let accepted = self.relay.accepted();
        for number in 0.. {
            if let Ok(finished) = timeout(Duration::from_millis(10), &mut broadcast).await {
                finished?;
                break;
            }
            if self.relay.accepted() > accepted {
                let began = Instant::now();
                let answers = self.client.ingest(vec![product_viewed("visitor", number)]).await;
                ensure!(matches!(answers[..], [Answer::Accepted(_)]), "{answers:?}");
                latencies.push(began.elapsed().as_secs_f64() * 1e3);
            }
        }
        median(latencies).context("the broadcast was too short")
    }

    pub async fn count_one_city(&self, customers: u32) -> anyhow::Result<()> {
        let files = files("{kind: Segment, id: draft, rule: customer.traits.city == 'Town 3'}");
        let request = pb::GetAudienceRequest { segment: "draft".to_owned(), files, ..Default::default() };
        self.count(request, customers / CITIES).await
    }

    /// Checks the recipients of the broadcast `draft`.
    pub async fn check(&self, draft: &str, recipients: u32) -> anyhow::Result<()> {
        let request = pb::GetAudienceRequest { journey: "draft".to_owned(), files: files(draft), ..Default::default() };
        self.count(request, recipients).await
    }

    pub async fn search(&self, customers: u32) -> anyhow::Result<()> {
        let mut request = pb::SearchCustomersRequest { text: "Grace".to_owned(), ..Default::default() };
        loop {
            let page = self.client.ask(request.clone(), async |node, it| node.customers().search(it).await).await?;
            if page.next_page_token.is_empty() {
                ensure!(page.searched_count == u64::from(customers), "{page:?}");
                return Ok(());
            }
            request.page_token = page.next_page_token;
        }
    }

    /// Previews the template `draft`.
    pub async fn preview(&self, draft: &str) -> anyhow::Result<()> {
        let request = pb::PreviewTemplateRequest {
            customer_id: id(0),
            template: "draft".to_owned(),
            files: files(draft),
            ..Default::default()
        };
        let preview = self.client.ask(request, async |node, it| node.definitions().preview_template(it).await).await?;
        ensure!(preview.html.contains("Dear Ada 0"), "{:?}", preview.holes);
        Ok(())
    }

    async fn count(&self, mut request: pb::GetAudienceRequest, expected: u32) -> anyhow::Result<()> {
        loop {
            let page =
                self.client.ask(request.clone(), async |node, it| node.journeys().get_audience(it).await).await?;
            if page.next_page_token.is_empty() {
                ensure!(page.sent.iter().map(|sent| sent.count).sum::<u64>() == u64::from(expected), "{page:?}");
                return Ok(());
            }
            request.page_token = page.next_page_token;
        }
    }

    async fn command(&self, arguments: &[&str]) -> anyhow::Result<()> {
        let mut command = Command::new(self.binary.canonicalize()?);
        command.current_dir(&self.files).args(["--endpoint", &self.node.caller.endpoint]).args(arguments);
        let output = command.output().await?;
        ensure!(output.status.success(), "{output:?}");
        Ok(())
    }
}

/// An imported contact's address is also their id.
fn id(number: u32) -> String {
    format!("customer{number}@example.org")
}

fn product_viewed(customer: &str, number: u32) -> pb::Event {
    let properties = json!({
        "product_id": format!("seed-{number}"), "name": "Sweet basil, 200 seeds", "category": "Herbs", "price": 3.5,
        "currency": "EUR", "url": "https://shop.example/seeds/basil", "position": number, "in_stock": true,
        "page": {"title": "Herbs for the kitchen window", "referrer": "https://search.example/?q=basil"},
    });
    track(customer, &format!("view-{number}"), "Product Viewed", &properties)
}

fn files(text: &str) -> Vec<pb::DocumentFile> {
    vec![pb::DocumentFile { name: "draft.yaml".to_owned(), text: text.to_owned() }]
}

//! Compares the manual's formula for disk size with what a real node stores, for populations of different shapes.
//!
//! Ids are UUIDs and values are random, so compression saves little. It fails if the formula is off by more than a
//! fifth.

use std::io::Write;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, ensure};
use baton_client::{Answer, Client};
use baton_local_cluster::{BINARY_VARIABLE, LocalCluster, LocalClusterConfig, binary_under_test};
use baton_ports::record_store::KeyRange;
use baton_storage::engine::StorageEngine;
use baton_wire::pb::v1 as pb;
use clap::Parser;
use serde_json::json;
use tests::caller::TestCaller;
use tests::events::{identify, track};
use xxhash_rust::xxh3::xxh3_128;

/// The constants of the formula in `docs/operations/retention.md`, in bytes.
const CUSTOMER: u64 = 250;
const EVENT: u64 = 140;
const MESSAGE: u64 = 450;
const DECISIONS_OF_A_MESSAGE: u64 = 950;

const DOCUMENTS: &str = "
{kind: Channel, id: email, type: email}
---
{kind: Template, id: receipt, subject: Your order, text: 'Dear {{ customer.name }}, thank you for order {{ context.order }}.'}
---
{kind: Journey, id: receipt, category: transactional, entry: {event: Order Completed, key: event.properties.order},
 reentry: {max_concurrent: 100}, steps: [{id: tell, message: {channel: email, template: receipt}}]}
";

const SETTINGS: &str = "
delivery.providers.file = {type = 'file', path = 'sends.jsonl'}
delivery.channels.email.providers = ['file']
";

/// What each customer of a population has.
struct Population {
    name: &'static str,
    customers: u64,
    /// Bytes of JSON.
    traits: u64,
    /// Events other than the one that sets the traits. The last `messages` of them each cause a message.
    events: u64,
    /// Bytes of JSON in each event.
    properties: u64,
    messages: u64,
}

/// The constants were fitted to the first four. The others are an independent check.
const POPULATIONS: [Population; 6] = [
    Population { name: "profiles", customers: 40_000, traits: 400, events: 0, properties: 0, messages: 0 },
    Population { name: "page views", customers: 1_000, traits: 200, events: 100, properties: 300, messages: 0 },
    Population { name: "receipts", customers: 2_000, traits: 200, events: 10, properties: 100, messages: 10 },
    Population { name: "a shop", customers: 1_000, traits: 1_000, events: 50, properties: 1_000, messages: 5 },
    Population { name: "alerts", customers: 300, traits: 3_000, events: 80, properties: 50, messages: 60 },
    Population { name: "telemetry", customers: 100, traits: 80, events: 2_000, properties: 60, messages: 2 },
];

/// The bytes of the name and the order, which the template reads.
const READ: u64 = 50;

impl Population {
    /// Traits are stored twice: in the profile, and in the event that brought them.
    fn formula(&self) -> u64 {
        let events = (EVENT + self.traits) + self.events * (EVENT + self.properties);
        CUSTOMER + self.traits + events + self.messages * (MESSAGE + READ + DECISIONS_OF_A_MESSAGE)
    }

    /// The event of that number of a customer; the first brings the traits.
    fn event(&self, customer: u64, number: u64) -> pb::Event {
        let id = random(customer, u64::MAX, 36);
        let message_id = random(customer, number, 36);
        let text = |bytes: u64| random(!customer, number, bytes);
        if number == 0 {
            let email = format!("{}@example.org", &id[..12]);
            return identify(&id, &message_id, &json!({"email": email, "name": "Ada", "more": text(self.traits - 60)}));
        }
        let name = if number + self.messages > self.events { "Order Completed" } else { "Product Viewed" };
        track(&id, &message_id, name, &json!({"order": &message_id[..20], "more": text(self.properties - 42)}))
    }
}

/// Measures what each shape takes on the disk.
#[derive(Debug, Clone, Copy, Parser)]
struct Options {
    /// The size of the populations, in percent. Files show only the rows that have left memory, which are all but the
    /// last 4 to 8 MiB
    #[arg(long, default_value_t = 1_000)]
    percent: u64,
    /// Passed by `cargo bench`, and ignored
    #[arg(long, hide = true)]
    bench: bool,
}

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    let options = Options::parse();
    let mut out = std::io::stdout();
    let binary = binary_under_test(std::env::var_os(BINARY_VARIABLE), std::env::var_os("CARGO").as_deref())?;
    writeln!(out, "shape       customers  bytes of one: formula     rows    files  rows by kind")?;
    let mut is_confirmed = true;
    for shape in &POPULATIONS {
        let customers = (shape.customers * options.percent / 100).max(1);
        let directory = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR"))?;
        let mut config = LocalClusterConfig {
            directory: Some(directory.path().join("cluster")),
            ..LocalClusterConfig::new(&binary, 1)
        };
        config.shard_count = 1;
        config.every_node.settings = SETTINGS.parse()?;
        let mut cluster = LocalCluster::start(config).await?;
        let home = cluster.node(1).home().to_owned();
        populate(&TestCaller::new(cluster.node(1).endpoint()).client(), shape, customers, &home).await?;
        cluster.stop().await?;
        let (kinds, files) = measure(&home.join("data/customers"))?;
        let formula = shape.formula();
        let rows = kinds.iter().sum::<u64>() / customers;
        let kinds = kinds.iter().enumerate().filter(|(_, bytes)| **bytes >= customers);
        let kinds: Vec<_> = kinds.map(|(kind, bytes)| format!("{kind:#x}: {}", bytes / customers)).collect();
        writeln!(
            out,
            "{:<11} {customers:>9} {formula:>22} {rows:>8} {:>8}  {}",
            shape.name,
            files / customers,
            kinds.join(", ")
        )?;
        is_confirmed &= formula.abs_diff(rows) <= rows / 5;
    }
    ensure!(is_confirmed, "the formula is off by over a fifth: correct it here and in docs/operations/retention.md");
    Ok(())
}

/// Sends the events of all customers, and waits for their messages.
async fn populate(client: &Client, shape: &Population, customers: u64, home: &Path) -> anyhow::Result<()> {
    let files = vec![pb::DocumentFile { name: "all.yaml".to_owned(), text: DOCUMENTS.to_owned() }];
    let request = pb::ApplyRequest { files, ..Default::default() };
    client.tell(request, async |node, request| node.definitions().apply(request).await).await?;
    for number in 0..=shape.events {
        for first in (0..customers).step_by(1_000) {
            let events = (first..customers.min(first + 1_000)).map(|customer| shape.event(customer, number));
            let answers = client.ingest(events.collect()).await;
            let refused = answers.iter().find(|answer| !matches!(answer, Answer::Accepted(_) | Answer::Duplicate));
            ensure!(refused.is_none(), "an event was answered {refused:?}");
        }
    }
    let expected = usize::try_from(customers * shape.messages)?;
    let mut sent = 0;
    while sent < expected {
        tokio::time::sleep(Duration::from_secs(3)).await;
        let before = std::mem::replace(&mut sent, std::fs::read_to_string(home.join("sends.jsonl"))?.lines().count());
        ensure!(sent > before, "only {sent} of {expected} messages were sent");
    }
    Ok(())
}

/// The bytes of keys and values by the kind of row, and those of the files.
fn measure(directory: &Path) -> anyhow::Result<([u64; 256], u64)> {
    let store = StorageEngine::Fjall.open(directory, 8 << 20)?;
    let mut kinds = [0; 256];
    let mut files = 0;
    for name in store.names()? {
        let keyspace = store.open(&name)?;
        for row in keyspace.range(KeyRange::all()) {
            let row = row?;
            kinds[usize::from(*row.key.first().context("a key is empty")?)] += (row.key.len() + row.value.len()) as u64;
        }
        files += keyspace.disk_bytes();
    }
    Ok((kinds, files))
}

/// So many hexadecimal digits, the same for the same seeds.
fn random(one: u64, other: u64, bytes: u64) -> String {
    let words = (0..).map(|word: u64| format!("{:032x}", xxh3_128(&[one, other, word].map(u64::to_be_bytes).concat())));
    let digits = words.flat_map(String::into_bytes).map(char::from);
    digits.take(usize::try_from(bytes).unwrap_or(usize::MAX)).collect()
}

//! Measures how long Home, the list of broadcasts and a report take after many broadcasts.
//!
//! One email broadcast goes to all customers, and many small ones go to a few each. The addresses are spread over the
//! mailbox providers, and the emails are written to a file.

use std::io::Write;
use std::net::SocketAddr;
use std::time::Duration;

use anyhow::{Context, ensure};
use baton_client::{Answer, Client};
use baton_local_cluster::{BINARY_VARIABLE, LocalCluster, LocalClusterConfig, binary_under_test, get};
use baton_wire::pb::v1 as pb;
use clap::Parser;
use serde_json::json;
use tests::caller::TestCaller;
use tests::events::identify;
use tokio::time::{Instant, sleep};

const SETTINGS: &str = "
delivery.providers.out = {type = 'file', path = 'sent.jsonl'}
delivery.channels.email.providers = ['out']
";

const DOCUMENTS: &str = "
{kind: Channel, id: email, type: email}
---
{kind: Revenue, id: default, event: Paid, value: event.properties.total, currency: EUR}
---
{kind: Segment, id: subscribers, rule: has(customer.traits.email)}
---
{kind: Segment, id: few, rule: customer.traits.is_regular == true}
";

const DOMAINS: [&str; 6] = ["gmail.com", "outlook.com", "yahoo.com", "icloud.com", "gmx.de", "example.org"];

/// The recipients of each small broadcast. They are enough to reach nearly every shard.
const FEW: usize = 50;

/// A customer can be in only so many journeys at a time.
const BROADCASTS_AT_ONCE: usize = 50;

/// Each page, with a text that shows that it is complete.
const PAGES: [(&str, &str); 4] = [
    ("overview", "All campaigns"),
    ("journey?id=all", "By mailbox provider"),
    ("journey?id=small-0", "By mailbox provider"),
    ("broadcasts", "small-0"),
];

/// Requests per page.
const TURNS: usize = 30;

/// The run fails if the broadcasts take longer than this to go out.
const SENDING_MAX: Duration = Duration::from_mins(30);

/// Times Home and the reports of broadcasts.
#[derive(Debug, Clone, Copy, Parser)]
struct Options {
    /// Number of customers, who all get one broadcast
    #[arg(long, default_value_t = 200_000)]
    customers: usize,
    /// Number of small broadcasts
    #[arg(long, default_value_t = 300)]
    broadcasts: usize,
    /// Passed by `cargo bench`, and ignored
    #[arg(long, hide = true)]
    bench: bool,
}

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    let options = Options::parse();
    let binary = binary_under_test(std::env::var_os(BINARY_VARIABLE), std::env::var_os("CARGO").as_deref())?;
    let directory = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR"))?;
    let mut config = LocalClusterConfig::new(&binary, 1);
    config.directory = Some(directory.path().join("cluster"));
    config.every_node.settings = SETTINGS.parse()?;
    let cluster = LocalCluster::start(config).await?;
    let caller = TestCaller::new(cluster.node(1).endpoint());
    caller.apply(DOCUMENTS).await;
    create_customers(&caller.client(), options.customers).await?;

    let small: Vec<_> = (0..options.broadcasts).map(|number| broadcast(&format!("small-{number}"), "few")).collect();
    let mut small_emails = 0;
    for some in small.chunks(BROADCASTS_AT_ONCE) {
        caller.apply(&some.join("\n---\n")).await;
        small_emails += some.len() * FEW.min(options.customers);
        wait_for_emails(&caller.client(), small_emails).await?;
    }
    caller.apply(&broadcast("all", "subscribers")).await;
    wait_for_emails(&caller.client(), small_emails + options.customers).await?;

    for (page, expected) in PAGES {
        let times = time_page(cluster.node(1).http(), page, expected).await?;
        let median = times[TURNS / 2];
        writeln!(std::io::stdout(), "{page:<20} median {median:>8.1?}, slowest {:>8.1?}", times[TURNS - 1])?;
    }
    Ok(())
}

fn broadcast(id: &str, segment: &str) -> String {
    format!(
        "{{kind: Template, id: {id}, subject: News, text: News}}\n---\n\
         {{kind: Journey, id: {id}, category: service, goal: {{revenue: true, within: 7d}}, \
         entry: {{schedule: {{at: now, audience: {{segment: {segment}}}}}}}, \
         steps: [{{id: send, message: {{channel: email, template: {id}}}}}]}}"
    )
}

async fn create_customers(client: &Client, count: usize) -> anyhow::Result<()> {
    let customer = |number: &usize| {
        let email = format!("c{number}@{}", DOMAINS[number % DOMAINS.len()]);
        identify(&format!("c{number}"), "is", &json!({"email": email, "is_regular": *number < FEW}))
    };
    for numbers in (0..count).collect::<Vec<_>>().chunks(20_000) {
        let answers = client.ingest(numbers.iter().map(customer).collect()).await;
        ensure!(answers.iter().all(|answer| matches!(answer, Answer::Accepted(_))), "an event was not accepted");
    }
    Ok(())
}

async fn wait_for_emails(client: &Client, expected: usize) -> anyhow::Result<()> {
    let began = Instant::now();
    loop {
        let request = pb::StatsRequest { combine_journeys: true, ..Default::default() };
        let stats = client.ask(request, async |node, request| node.journeys().stats(request).await).await?;
        let sent = stats.rows.first().map_or(0, |row| row.sent);
        if sent >= expected as u64 {
            return Ok(());
        }
        ensure!(began.elapsed() < SENDING_MAX, "only {sent} of {expected} emails were sent");
        sleep(Duration::from_secs(1)).await;
    }
}

/// Returns the times of all requests, in ascending order.
async fn time_page(http: SocketAddr, page: &str, expected: &str) -> anyhow::Result<Vec<Duration>> {
    let mut times = Vec::new();
    for _ in 0..TURNS {
        let began = Instant::now();
        let response = get(http, &format!("/console/{page}")).await.with_context(|| format!("cannot get {page}"))?;
        times.push(began.elapsed());
        ensure!(response.body.contains(expected), "{page} does not show `{expected}`");
    }
    times.sort();
    Ok(times)
}

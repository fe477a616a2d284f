//! Measures the console's page latency with few and with many customers, and the time of a full search.
//!
//! Each customer has traits, an order and a receipt. A local client requests each page over a new connection.

use std::io::Write;
use std::net::SocketAddr;
use std::ops::Range;
use std::time::Duration;

use anyhow::ensure;
use baton_client::{Answer, Client};
use baton_local_cluster::{BINARY_VARIABLE, LocalCluster, LocalClusterConfig, binary_under_test, get};
use baton_wire::pb::v1 as pb;
use clap::Parser;
use serde_json::json;
use tests::caller::TestCaller;
use tests::events::{identify, track};
use tokio::time::Instant;

const DOCUMENTS: &str = "
{kind: Channel, id: bell, type: inbox}
---
{kind: Template, id: receipt, text: Thank you}
---
{kind: Segment, id: paying, rule: {did: {event: Paid}}}
---
{kind: Journey, id: receipt, category: transactional, entry: {event: Paid}, goal: {event: Paid},
 steps: [{id: tell, message: {channel: bell, template: receipt}}, {id: rest, delay: {for: 30d}}]}
";

const SIZE: &str = "panel?draft=Segment/paying&doc=Segment/paying&show=size";

/// `N` stands for the number of a customer.
const PAGES: [&str; 22] = [
    "overview",
    "journeys",
    "journey?id=receipt&step=tell",
    "audience?journey=receipt&step=tell",
    "publish?kind=Journey&id=receipt",
    "cluster",
    "customer?id=cN",
    "why?customer=cN&journey=receipt",
    "customers?q=cN@example.org",
    "approvals",
    "messages",
    "customers?q=nobody",
    "dead",
    "customers?q=A-0",
    "contact?id=cN",
    "segments",
    "edit?draft=Journey/receipt&step=tell",
    "edit?draft=Template/receipt&as=cN",
    "edit?draft=Segment/paying",
    "edit?draft=Segment/paying&tab=members",
    SIZE,
    "integrations",
];

/// The number of customers in the first measurement.
const FEW: usize = 1_000;

/// Requests per page.
const TURNS: usize = 100;

/// Times the pages of the console.
#[derive(Debug, Clone, Copy, Parser)]
struct Options {
    /// Number of customers in the second measurement
    #[arg(long, default_value_t = 1_000_000)]
    customers: usize,
    /// Passed by `cargo bench`, and ignored
    #[arg(long, hide = true)]
    bench: bool,
}

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    let options = Options::parse();
    let mut out = std::io::stdout();
    let binary = binary_under_test(std::env::var_os(BINARY_VARIABLE), std::env::var_os("CARGO").as_deref())?;
    let directory = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR"))?;
    let cluster = LocalCluster::start(LocalClusterConfig {
        directory: Some(directory.path().join("cluster")),
        ..LocalClusterConfig::new(&binary, 1)
    })
    .await?;
    let client = TestCaller::new(cluster.node(1).endpoint()).client();
    let http = cluster.node(1).http();
    let files = vec![pb::DocumentFile { name: "all.yaml".to_owned(), text: DOCUMENTS.to_owned() }];
    client
        .tell(pb::ApplyRequest { files, ..Default::default() }, async |node, request| {
            node.definitions().apply(request).await
        })
        .await?;
    let name = "Segment/paying".to_owned();
    let text = "{kind: Segment, id: paying, rule: {did: {event: Paid, within: 7d}}}".to_owned();
    let draft = pb::SaveDraftRequest {
        name: name.clone(),
        files: vec![pb::DocumentFile { name, text }],
        by: "bench".to_owned(),
        ..Default::default()
    };
    client.tell(draft, async |node, request| node.drafts().save(request).await).await?;
    create_customers(&client, 0..FEW).await?;
    let few = time_pages(http, FEW).await?;
    create_customers(&client, FEW..options.customers).await?;
    let busy = time_pages(http, options.customers).await?;
    for search in
        ["customers?q=nobody", "audience?journey=receipt&step=tell", "dead", "customers?q=A-0", "messages", SIZE]
    {
        let began = Instant::now();
        let mut next = Some(format!("/console/{search}"));
        while let Some(path) = next {
            let page = get(http, &path).await?.body;
            next = page
                .split_once(r#"rel="next" href=""#)
                .and_then(|(_, rest)| Some(rest.split_once('"')?.0.replace("&amp;", "&")));
        }
        writeln!(out, "{search:<36} to its end {:.1?}", began.elapsed())?;
    }
    // By now the node has compacted the ingested data.
    let calm = time_pages(http, options.customers).await?;
    for (((page, [few, _]), [busy, busy_p99]), [calm, calm_p99]) in PAGES.iter().zip(few).zip(busy).zip(calm) {
        let all = format!("with all {calm:>7.1?} ({:.1} times), p99 {calm_p99:>7.1?}", calm.div_duration_f64(few));
        writeln!(
            out,
            "{page:<36} {few:>7.1?} with {FEW}; {all}; right after they came {busy:>7.1?}, p99 {busy_p99:.1?}"
        )?;
    }
    Ok(())
}

async fn create_customers(client: &Client, numbers: Range<usize>) -> anyhow::Result<()> {
    for some in numbers.collect::<Vec<_>>().chunks(20_000) {
        let events = some.iter().flat_map(|number| {
            let id = format!("c{number}");
            let traits = json!({"email": format!("{id}@example.org"), "name": "Ada", "plan": "pro"});
            [identify(&id, "is", &traits), track(&id, "paid", "Paid", &json!({"total": 42}))]
        });
        ensure!(
            client.ingest(events.collect()).await.iter().all(|answer| matches!(answer, Answer::Accepted(_))),
            "not every event was taken"
        );
    }
    Ok(())
}

/// The median and the 99th percentile of each page.
async fn time_pages(http: SocketAddr, customers: usize) -> anyhow::Result<Vec<[Duration; 2]>> {
    let mut all = Vec::new();
    for page in PAGES {
        let mut times = Vec::new();
        for turn in 0..TURNS {
            let path = format!("/console/{}", page.replace('N', &(turn * customers / TURNS).to_string()));
            let began = Instant::now();
            let status = get(http, &path).await?.status;
            ensure!(status < 400, "{path} is answered {status}");
            times.push(began.elapsed());
        }
        times.sort();
        all.push([50, 99].map(|percent| times[(TURNS - 1) * percent / 100]));
    }
    Ok(all)
}

//! The time of the queue with 10,000 open conversations. `BATON_CUSTOMERS` sets the number of customers.

use std::io::{Write, stdout};
use std::time::Instant;

use anyhow::ensure;
use baton_client::Answer;
use baton_local_cluster::{BINARY_VARIABLE, LocalCluster, LocalClusterConfig, binary_under_test};
use baton_wire::pb::v1 as pb;
use serde_json::json;
use tests::caller::TestCaller;
use tests::events::{identify, track};

const OPEN: u64 = 10_000;
const SAMPLES: usize = 50;

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    let customers = std::env::var("BATON_CUSTOMERS").map_or(Ok(1_000_000), |count| count.parse())?.max(OPEN);
    let binary = binary_under_test(std::env::var_os(BINARY_VARIABLE), std::env::var_os("CARGO").as_deref())?;
    let directory = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR"))?;
    let cluster = LocalCluster::start(LocalClusterConfig {
        directory: Some(directory.path().to_owned()),
        ..LocalClusterConfig::temporary(&binary, 1)
    })
    .await?;
    let client = TestCaller::new(cluster.node(1).endpoint()).client();
    let spacing = customers / OPEN;
    for round in 0..spacing {
        let mut events = Vec::new();
        for number in round * OPEN..(round + 1) * OPEN {
            let id = format!("c{number}");
            events.push(identify(&id, "1", &json!({"name": id})));
            events.extend(
                (number % spacing == 0)
                    .then(|| track(&id, "2", "Message Received", &json!({"text": "Where is my parcel?"}))),
            );
        }
        ensure!(
            client.ingest(events).await.iter().all(|answer| matches!(answer, Answer::Accepted(_) | Answer::Duplicate)),
            "an event was refused"
        );
    }

    let mut request = pb::ListConversationsRequest { page_size: 25, ..Default::default() };
    let mut remaining = OPEN;
    let mut times = Vec::new();
    for _ in 0..SAMPLES {
        let began = Instant::now();
        let page = client.ask(request.clone(), async |node, request| node.conversations().list(request).await).await?;
        times.push(began.elapsed());
        ensure!(
            page.count == remaining && page.conversations.len() == 25,
            "{} remain instead of {remaining}",
            page.count
        );
        remaining -= 25;
        request.page_token = page.next_page_token;
    }
    times.sort();
    Ok(writeln!(
        stdout(),
        "{customers} customers, a page of 25 with its count: median {:.1?}, at most {:.1?}",
        times[SAMPLES / 2],
        times[SAMPLES - 1]
    )?)
}

//! How long the check of a draft broadcast takes for its first answer, with few customers and with many.

use std::io::Write;
use std::time::Instant;

use anyhow::ensure;
use baton_client::{Answer, Client};
use baton_local_cluster::{BINARY_VARIABLE, LocalCluster, LocalClusterConfig, binary_under_test};
use baton_wire::pb::v1 as pb;
use serde_json::json;
use tests::caller::TestCaller;
use tests::events::identify;

const DOCUMENTS: &str = "
{kind: Channel, id: email, type: email, cost: 0.001}
---
{kind: Segment, id: pro, rule: customer.traits.plan == 'pro'}
---
{kind: Policy, id: quiet, applies_to: all, checks: [{quiet_hours: {from: '21:00', to: '08:00'}}]}
";

const DRAFT: &str = "
kind: Journey
id: news
category: service
budget: {amount: 500}
entry: {schedule: {at: now, spread: 24h, audience: {segment: pro}}}
steps: [{id: send, message: {channel: email, template: news}}]
---
kind: Template
id: news
subject: News for {{ customer.name }}
text: News
mjml: <mjml><mj-body><mj-section><mj-column><mj-text>News</mj-text></mj-column></mj-section></mj-body></mjml>
";

const TURNS: usize = 21;

/// The pages from which the rate of a complete check is measured.
const PAGES: usize = 200;

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    let mut out = std::io::stdout();
    let binary = binary_under_test(std::env::var_os(BINARY_VARIABLE), std::env::var_os("CARGO").as_deref())?;
    let directory = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR"))?;
    let cluster = LocalCluster::start(LocalClusterConfig {
        directory: Some(directory.path().to_owned()),
        ..LocalClusterConfig::new(&binary, 1)
    })
    .await?;
    let caller = TestCaller::new(cluster.node(1).endpoint());
    caller.apply(DOCUMENTS).await;
    let client = caller.client();
    writeln!(out, "customers  first answer, median ms  longest ms  its sample  customers per second")?;
    for numbers in [0..10_000, 10_000..1_000_000] {
        for first in numbers.clone().step_by(10_000) {
            let answers = client.ingest((first..first + 10_000).map(customer).collect()).await;
            ensure!(
                answers.iter().all(|answer| matches!(answer, Answer::Accepted(_) | Answer::Duplicate)),
                "an event was refused"
            );
        }
        let mut times = Vec::new();
        let mut page = pb::Audience::default();
        for turn in 0..TURNS {
            let began = Instant::now();
            page = check(&client, turn, String::new()).await?;
            times.push(began.elapsed().as_millis());
        }
        times.sort_unstable();
        let sample = page.sample.unwrap_or_default().customers;
        let began = Instant::now();
        for _ in 0..PAGES {
            if !page.next_page_token.is_empty() {
                page = check(&client, 0, page.next_page_token).await?;
            }
        }
        ensure!(!page.missing_values.is_empty(), "nothing was rendered");
        let rate =
            u128::from(page.sample.unwrap_or_default().customers - sample) * 1_000 / began.elapsed().as_millis().max(1);
        writeln!(out, "{:>9} {:>24} {:>11} {sample:>11} {rate:>21}", numbers.end, times[TURNS / 2], times[TURNS - 1])?;
    }
    Ok(())
}

fn customer(number: u32) -> pb::Event {
    let name = (!number.is_multiple_of(5)).then_some("Ada");
    identify(
        &format!("c{number}"),
        "joined",
        &json!({"email": format!("c{number}@example.org"), "plan": "pro", "name": name}),
    )
}

/// Each turn has its own draft, which the node has not compiled yet.
async fn check(client: &Client, turn: usize, page_token: String) -> anyhow::Result<pb::Audience> {
    let files = vec![pb::DocumentFile { name: format!("{turn}.yaml"), text: DRAFT.to_owned() }];
    let request = pb::GetAudienceRequest {
        journey: "news".to_owned(),
        files,
        include_warnings: page_token.is_empty(),
        page_token,
        ..Default::default()
    };
    Ok(client.ask(request, async |node, request| node.journeys().get_audience(request).await).await?)
}

//! A paced broadcast that is lost half way continues after the restore.

use std::collections::BTreeSet;
use std::fs;
use std::sync::{Arc, Mutex};

use serde_json::{Value, json};
use tests::caller::TestCaller;
use tests::fake_http::{FakeHttpServer, FakeResponse};
use tests::waiting::now;

use crate::harness::{NodeProcess, accepted, eventually, identify};

const RECIPIENTS: usize = 600;

/// At this rate, the broadcast would take a minute.
const RATE: &str = "per_second = 10";

const DOCUMENTS: &str = "
{kind: Channel, id: app, type: webhook, providers: [paced]}
---
{kind: Template, id: news, text: News}
---
{kind: Segment, id: readers, rule: has(customer.traits.reads)}
";

const BROADCAST: &str = "
kind: Journey
id: news
category: service
entry: {schedule: {at: now, audience: {segment: readers}}}
steps: [{id: send, message: {channel: app, template: news}}]
";

#[tokio::test(flavor = "multi_thread")]
async fn a_continued_broadcast_reaches_everybody_with_no_more_duplicates_than_the_preview_states() {
    let received = Arc::new(Mutex::new(Vec::new()));
    let provider = FakeHttpServer::start({
        let received = Arc::clone(&received);
        move |request| {
            let body: Value = serde_json::from_slice(&request.body).unwrap();
            received
                .lock()
                .unwrap()
                .push([&body["data"]["customer_id"], &body["data"]["send_id"]].map(Value::to_string));
            FakeResponse { status: 200, ..FakeResponse::default() }
        }
    })
    .await;
    let count = || received.lock().unwrap().len();
    let directory = tempfile::tempdir().unwrap();
    let location = directory.path().display();
    let settings = format!(
        "[archive]\nlocation = '{location}'\ninterval_seconds = 1\n[delivery.providers.paced]\ntype = 'webhook'\n\
         url = '{}'\nsecret = 'whsec_{}'\n{RATE}",
        provider.origin(),
        "c2Vj".repeat(8),
    );
    let mut old = NodeProcess::start_with(&settings).await;
    let operator = TestCaller::new(old.endpoint().to_owned());
    operator.apply(DOCUMENTS).await;
    let readers = (0..RECIPIENTS).map(|number| identify(&format!("c{number}"), "1", &json!({"reads": true})));
    accepted(old.connection(), readers.collect()).await;
    operator.apply(BROADCAST).await;
    eventually("the broadcast has begun", async || (count() > 0).then_some(())).await;
    operator.until_archived().await;
    let archived = count();
    eventually("more have left", async || (count() > archived + 5).then_some(())).await;
    old.kill().await;
    let release = format!("cluster release --failed-at {}", now());

    let mut new = NodeProcess::start_with(&settings).await;
    let operator = TestCaller::new(new.endpoint().to_owned());
    operator.run(&format!("restore {location}")).await;
    assert!(operator.run(&release).await.contains("To send them all, add --continue news"));
    assert!(operator.try_run(&format!("{release} --continue nwes --yes")).await.unwrap_err().contains("`nwes`"));
    let preview: Value = operator.run(&format!("{release} --continue news -o json")).await.parse().unwrap();
    let stated = usize::try_from(preview["duplicates_max"]["news"].as_u64().unwrap()).unwrap();
    assert!(preview["messages"][0]["send"].as_u64() > Some(stated as u64), "the rate gives a bound: {preview}");

    // The rest need not take that long.
    new.stop().await;
    let config = new.sink().with_file_name("node.toml");
    fs::write(&config, fs::read_to_string(&config).unwrap().replace(RATE, "")).unwrap();
    new.start_again().await;
    let operator = TestCaller::new(new.endpoint().to_owned());
    operator.run(&format!("{release} --continue news --yes")).await;

    let distinct = || received.lock().unwrap().iter().cloned().collect::<BTreeSet<_>>();
    let reached = || distinct().into_iter().map(|[customer, _]| customer).collect::<BTreeSet<_>>().len();
    eventually("everybody is reached", async || (reached() == RECIPIENTS).then_some(())).await;
    assert_eq!(distinct().len(), RECIPIENTS, "a duplicate has its original id");
    assert!(count() - RECIPIENTS <= stated, "{} requests; {preview}", count());
    assert!(operator.run("cluster audit").await.contains("continued after the restore"));
}

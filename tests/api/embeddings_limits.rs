//! An embeddings endpoint that limits its rate, or stops answering in the middle of a batch.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use serde_json::{Value, json};
use tests::caller::TestCaller;
use tests::fake_http::{FakeHttpServer, FakeResponse};

use crate::harness::{NodeProcess, accepted, track};

const DOCUMENTS: &str = "
{kind: Classifier, id: tone, events: [Comment], text: event.properties.text, labels: {cross: {description: I am angry}}}
";

/// `second` changes the response to the second request that has customers' texts.
async fn start(second: fn(FakeResponse) -> FakeResponse) -> (FakeHttpServer, NodeProcess, TestCaller) {
    let batches = AtomicUsize::new(0);
    let endpoint = FakeHttpServer::start(move |request| {
        let body: Value = serde_json::from_slice(&request.body).unwrap();
        let texts = body["input"].as_array().unwrap();
        let embed = |(index, text): (usize, &Value)| {
            json!({"index": index, "embedding": if text.to_string().contains("angry") { [1, 0] } else { [0, 1] }})
        };
        let data: Vec<_> = texts.iter().enumerate().map(embed).collect();
        let response = FakeResponse { status: 200, body: json!({"data": data}).to_string(), ..FakeResponse::default() };
        let is_second = body.to_string().contains("teapot") && batches.fetch_add(1, Ordering::Relaxed) == 1;
        if is_second { second(response) } else { response }
    })
    .await;
    let node =
        NodeProcess::start_with(&format!("[embeddings]\nurl = '{}/v1'\ntimeout_ms = 2000", endpoint.origin())).await;
    let caller = TestCaller::new(node.endpoint().to_owned());
    caller.apply(DOCUMENTS).await;
    (endpoint, node, caller)
}

#[tokio::test(flavor = "multi_thread")]
async fn an_upload_waits_after_a_429() {
    let throttle = |_| FakeResponse {
        status: 429,
        headers: [("retry-after".to_owned(), "1".to_owned())].into(),
        ..FakeResponse::default()
    };
    let (_endpoint, _node, caller) = start(throttle).await;
    let rows = (0..40).map(|number| format!("angry about teapot {number},cross\nteapot {number} is fine,\n"));
    let file = tempfile::Builder::new().suffix(".csv").tempfile().unwrap();
    std::fs::write(file.path(), format!("text,label\n{}", rows.collect::<Vec<_>>().concat())).unwrap();
    caller.run(&format!("model upload tone {}", file.path().display())).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn texts_that_were_embedded_in_time_keep_their_labels() {
    let (_endpoint, node, caller) = start(|response| FakeResponse { delay: Duration::from_mins(1), ..response }).await;
    let comment =
        |number: u32| track("ada", &number.to_string(), "Comment", &json!({"text": format!("angry teapot {number}")}));
    accepted(node.connection(), (0..40).map(comment).collect()).await;
    let timeline = caller.post("/baton.v1.CustomerService/Timeline", r#"{"customer_id": "ada"}"#).await.body;
    assert_eq!(timeline.matches("[\"cross\"]").count(), 31, "{timeline}");
}

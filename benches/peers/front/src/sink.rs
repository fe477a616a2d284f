//! Posts messages to the benchmark's sink, in the format of Baton's webhooks.

use std::time::Duration;

use reqwest::Client;
use serde_json::json;

/// The delay before a failed request is retried.
const RETRY_WAIT: Duration = Duration::from_millis(50);

/// An HTTP client for the sink. Clones share the connections.
#[derive(Debug, Clone)]
pub struct SinkClient {
    client: Client,
    sink: String,
}

impl SinkClient {
    pub(crate) fn new(sink: String) -> Self {
        let client = Client::builder().no_proxy().build().expect("a client without TLS has nothing that could fail");
        Self { client, sink }
    }

    /// Posts an event's message until the sink accepts it. The event's number is also the idempotency key.
    pub async fn send(&self, number: u64) {
        let body = json!({"type": "message.send", "data": {"message": {"body": format!("{number:012}")}}}).to_string();
        loop {
            let request =
                self.client.post(&self.sink).header("webhook-id", format!("{number:032x}")).body(body.clone());
            if request.send().await.is_ok_and(|answer| answer.status().is_success()) {
                return;
            }
            tokio::time::sleep(RETRY_WAIT).await;
        }
    }
}

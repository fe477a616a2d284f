//! Reads one customer repeatedly with the client's default retries, which should hide short outages.

use std::sync::Arc;
use std::time::Duration;

use baton_client::ClientConfig;
use baton_wire::pb::v1 as pb;
use tokio::sync::watch;
use tonic::Code;

use super::cluster;
use super::progress::AckCounter;

/// Between two reads.
const PAUSE: Duration = Duration::from_millis(50);

/// A repeated read of one customer, and its failures.
pub(crate) struct LoadReader {
    customer: String,
    progress: Arc<AckCounter>,
    /// Why reads failed.
    pub(crate) failures: Vec<String>,
}

impl LoadReader {
    pub(super) fn new(customer: String) -> Self {
        Self { customer, progress: Arc::default(), failures: Vec::new() }
    }

    pub(super) fn progress(&self) -> Arc<AckCounter> {
        Arc::clone(&self.progress)
    }

    /// Reads until it is told to stop.
    pub(super) async fn run(mut self, endpoints: Vec<String>, stop: watch::Receiver<bool>) -> Self {
        let cluster = cluster(endpoints, ClientConfig::GIVE_UP_AFTER);
        while !*stop.borrow() {
            let request = pb::GetCustomerRequest { customer_id: self.customer.clone(), ..Default::default() };
            let get =
                cluster.ask_about(&self.customer, request, async |node, request| node.customers().get(request).await);
            match get.await {
                Ok(_) => self.progress.add(1),
                // The customer does not exist yet, which is a valid response.
                Err(status) if status.code() == Code::NotFound => self.progress.add(1),
                Err(status) => self.failures.push(format!("read of {}: {status}", self.customer)),
            }
            super::pause(PAUSE).await;
        }
        self
    }
}

//! A customer as a register: several writers set one trait to values that are never used twice, and read it back.

mod linearizability;

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use baton_client::{Answer, Client};
use baton_testkit::seeded::SimRng;
use baton_wire::pb::google::Kind;
use baton_wire::pb::v1 as pb;
use serde_json::json;
use tests::events::identify;
use tokio::sync::watch;
use tonic::Code;

use super::cluster;
use super::progress::AckCounter;
use linearizability::{RegisterAction, RegisterOperation};

/// Concurrent workers per register.
const WORKERS: u64 = 3;

/// Between two operations of one worker.
const PAUSE: Duration = Duration::from_millis(60);

/// How long a worker waits for one operation.
const OPERATION_TIMEOUT: Duration = Duration::from_secs(2);

/// The trait that is written.
const TRAIT: &str = "value";

/// One customer's trait, and the history of the operations on it.
pub(crate) struct TraitRegister {
    customer: String,
    log: Arc<OperationLog>,
}

#[derive(Default)]
struct OperationLog {
    /// Orders beginnings and ends of operations.
    clock: AtomicU64,
    history: Mutex<Vec<RegisterOperation>>,
    progress: Arc<AckCounter>,
}

impl TraitRegister {
    pub(super) fn new(load: &str, number: usize) -> Self {
        Self { customer: format!("{load}-register-{number}"), log: Arc::default() }
    }

    pub(super) fn progress(&self) -> Arc<AckCounter> {
        Arc::clone(&self.log.progress)
    }

    /// Writes and reads until it is told to stop.
    pub(super) async fn run(self, endpoints: Vec<String>, stop: watch::Receiver<bool>) -> Self {
        let workers = (0..WORKERS)
            .map(|worker| work(self.customer.clone(), worker, endpoints.clone(), Arc::clone(&self.log), stop.clone()));
        futures::future::join_all(workers).await;
        self
    }

    /// Asserts that the history is linearizable. Returns the number of operations, and the number with an unknown
    /// outcome.
    pub(crate) fn assert_linearizable(&self) -> (usize, usize) {
        let history = self.log.history.lock().unwrap();
        if let Err(stuck) = linearizability::check(&history) {
            panic!("{} is not linearizable: {stuck}", self.customer);
        }
        (history.len(), history.iter().filter(|operation| operation.end.is_none()).count())
    }
}

/// Runs one worker. Each starts at a different node and reconnects after a failure, so some call a stale leader while
/// others have found the new one.
async fn work(
    customer: String,
    worker: u64,
    mut endpoints: Vec<String>,
    log: Arc<OperationLog>,
    stop: watch::Receiver<bool>,
) {
    let mut choices = SimRng::new(worker + 1);
    let mut written = 0;
    let first = usize::try_from(worker).unwrap() % endpoints.len();
    endpoints.rotate_left(first);
    let mut client = cluster(endpoints.clone(), OPERATION_TIMEOUT);
    while !*stop.borrow() {
        let begin = log.now();
        let done = if choices.once_in(2) {
            written += 1;
            let value = written * WORKERS + worker;
            let end = write(&client, &customer, value).await.then(|| log.now());
            Some(RegisterOperation { action: RegisterAction::Write(value), begin, end })
        } else {
            // A failed read constrains nothing.
            let value = read(&client, &customer).await;
            value.map(|value| RegisterOperation { action: RegisterAction::Read(value), begin, end: Some(log.now()) })
        };
        if done.is_none_or(|operation| operation.end.is_none()) {
            client = cluster(endpoints.clone(), OPERATION_TIMEOUT);
        }
        if let Some(operation) = done {
            log.progress.add(operation.end.iter().count());
            log.history.lock().unwrap().push(operation);
        }
        super::pause(PAUSE).await;
    }
}

/// Returns whether the write was acknowledged. If not, its outcome is unknown.
async fn write(cluster: &Client, customer: &str, value: u64) -> bool {
    let event = identify(customer, &format!("{customer}-{value}"), &json!({TRAIT: value}));
    match cluster.ingest(vec![event]).await.remove(0) {
        Answer::Accepted(_) | Answer::Duplicate => true,
        Answer::Unanswered(_) | Answer::Refused(_) => false,
        Answer::Rejected(rejected) => panic!("{rejected:?}"),
    }
}

/// Returns `None` if the read fails, and `Some(None)` if the trait is unset.
async fn read(cluster: &Client, customer: &str) -> Option<Option<u64>> {
    let request = pb::GetCustomerRequest { customer_id: customer.to_owned(), ..Default::default() };
    let get = cluster.ask_about(customer, request, async |node, request| node.customers().get(request).await);
    match get.await {
        Ok(mut found) => match found.traits.as_mut()?.fields.remove(TRAIT)?.kind? {
            #[expect(
                clippy::cast_possible_truncation,
                clippy::cast_sign_loss,
                reason = "it was a whole number when written"
            )]
            Kind::NumberValue(value) => Some(Some(value as u64)),
            other => panic!("{other:?} was never written"),
        },
        Err(status) if status.code() == Code::NotFound => Some(None),
        Err(_) => None,
    }
}

impl OperationLog {
    fn now(&self) -> u64 {
        self.clock.fetch_add(1, Ordering::SeqCst)
    }
}

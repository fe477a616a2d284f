//! Runs the tasks of clients and nodes in an order that follows from the seed. Anything else can happen at each
//! `await`.

use std::cell::{OnceCell, RefCell, RefMut};
use std::future::poll_fn;
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Poll, Waker};

use baton_customer::{CommandResponse, CustomerCommand};
use baton_model::ids::Epoch;
use baton_model::text_id::CustomerId;
use baton_storage::records::ReadRowError;

use super::cluster::MergeCluster;
use super::fault::MergeBug;
use super::shard::SimBatch;
use crate::simulation::rows::SimRows;

/// How long a caller waits for a response.
const DEADLINE_MS: i64 = 500;
const STALL_MS_MAX: usize = 300;

/// A task's handle to the simulated cluster. Reads and commands always reach the shard's current leader, so a deposed
/// node behaves as if it had been elected again.
#[derive(Clone)]
pub(super) struct MergeNode(Rc<RefCell<MergeCluster>>);

/// A call has failed, and may or may not have had an effect.
#[derive(Debug, Clone, Copy)]
pub(super) struct SimCallError;

pub(super) struct SimTask {
    /// The shard and epoch of the leader that runs the task. Killing that leader ends the task.
    pub leader: Option<(usize, Epoch)>,
    wait: WakeCondition,
    future: Pin<Box<dyn Future<Output = ()>>>,
}

/// A task continues at that time, or earlier if the condition is true.
pub(super) struct WakeCondition(i64, Box<dyn Fn() -> bool>);

impl MergeNode {
    pub fn new(cluster: MergeCluster) -> Self {
        Self(Rc::new(RefCell::new(cluster)))
    }

    pub fn cluster(&self) -> RefMut<'_, MergeCluster> {
        self.0.borrow_mut()
    }

    pub fn has_bug(&self, fault: MergeBug) -> bool {
        self.cluster().fault == Some(fault)
    }

    pub fn record_case(&self, case: &'static str) {
        self.cluster().oracle.cases.insert(case);
    }

    /// Commits one batch or continues one task. Returns whether there was anything left to do.
    pub fn step(&self) -> bool {
        let mut cluster = self.cluster();
        cluster.now += 1;
        let is_ready = |index: &usize| {
            let WakeCondition(at, is_done) = &cluster.tasks[*index].wait;
            *at <= cluster.now || is_done()
        };
        let tasks: Vec<usize> = (0..cluster.tasks.len()).filter(is_ready).collect();
        let shards: Vec<usize> = (0..2).filter(|index| !cluster.shards[*index].leader.proposed.is_empty()).collect();
        let choice = cluster.rng.below(tasks.len() + shards.len());
        if let Some(index) = tasks.get(choice) {
            let mut task = cluster.tasks.swap_remove(*index);
            drop(cluster);
            if task.future.as_mut().poll(&mut Context::from_waker(Waker::noop())).is_pending() {
                let mut cluster = self.cluster();
                task.wait = cluster.wait.take().unwrap();
                cluster.tasks.push(task);
            }
        } else if let Some(index) = shards.get(choice - tasks.len()) {
            let epoch = cluster.shards[1 - index].epoch();
            cluster.commit(*index);
            let has_new_leader = cluster.shards[1 - index].epoch() != epoch;
            drop(cluster);
            self.start_jobs(*index);
            if has_new_leader {
                self.start_jobs(1 - index);
            }
        } else {
            let Some(next) = cluster.tasks.iter().map(|task| task.wait.0).min() else { return false };
            cluster.now = next;
        }
        true
    }

    pub fn spawn(&self, leader: Option<(usize, Epoch)>, delay: i64, future: impl Future<Output = ()> + 'static) {
        let mut cluster = self.cluster();
        let wait = WakeCondition(cluster.now + delay, Box::new(|| false));
        cluster.tasks.push(SimTask { leader, wait, future: Box::pin(future) });
    }

    pub async fn sleep(&self, millis: i64) {
        self.wait_for(&Rc::new(OnceCell::<()>::new()), millis).await;
    }

    /// Runs a handler on another node. It may run never, late or twice, and its response may be lost.
    pub async fn remote<T: Clone + 'static, F: Future<Output = Result<T, SimCallError>> + 'static>(
        &self,
        handler: impl Fn(Self) -> F,
    ) -> Result<T, SimCallError> {
        let response = Rc::new(OnceCell::new());
        let arrivals = self.cluster().delivery_delays();
        for delay in arrivals {
            let node = self.clone();
            let response = Rc::clone(&response);
            let handled = handler(self.clone());
            self.spawn(None, delay, async move {
                let result = handled.await;
                if !node.cluster().should_fail(8) {
                    response.get_or_init(|| result);
                }
            });
        }
        self.wait_for(&response, DEADLINE_MS).await.unwrap_or(Err(SimCallError))
    }

    /// Reads the committed rows of a customer's shard.
    pub async fn read<T>(&self, id: &CustomerId, read: impl FnOnce(&SimRows) -> Result<T, ReadRowError>) -> T {
        let found = read(&self.cluster().shard(id).rows).unwrap();
        self.stall().await;
        found
    }

    /// Applies a command to a customer, and returns the result once the decision is committed.
    pub async fn command(&self, id: &CustomerId, command: CustomerCommand) -> Result<CommandResponse, SimCallError> {
        if self.cluster().shard(id).leader.erasing.contains(id) && !matches!(command, CustomerCommand::Erase(_)) {
            return Err(SimCallError);
        }
        let (response, batch) = self.cluster().decide(id, command);
        self.propose(batch).await?;
        if response == CommandResponse::Later { Err(SimCallError) } else { Ok(response) }
    }

    /// Returns when the batch is committed.
    pub async fn propose(&self, batch: SimBatch) -> Result<(), SimCallError> {
        let is_confirmed = Rc::clone(&batch.is_confirmed);
        let id = batch.customer.clone();
        self.cluster().shard(&id).leader.proposed.push_back(batch);
        let is_confirmed = self.wait_for(&is_confirmed, i64::from(i32::MAX)).await;
        self.stall().await;
        if is_confirmed == Some(true) { Ok(()) } else { Err(SimCallError) }
    }

    async fn stall(&self) {
        let is_long = self.cluster().should_fail(10);
        let millis = if is_long { self.cluster().random_ms(STALL_MS_MAX) } else { 0 };
        self.sleep(millis).await;
    }

    async fn wait_for<T: Clone + 'static>(&self, cell: &Rc<OnceCell<T>>, millis: i64) -> Option<T> {
        let watched = Rc::clone(cell);
        let until = self.cluster().now + millis;
        self.cluster().wait = Some(WakeCondition(until, Box::new(move || watched.get().is_some())));
        let mut has_waited = false;
        poll_fn(|_| if std::mem::replace(&mut has_waited, true) { Poll::Ready(()) } else { Poll::Pending }).await;
        cell.get().cloned()
    }
}

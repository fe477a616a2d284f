//! Runs the tasks of clients and nodes in an order that follows from the seed. Anything else can happen at each `await`.

use std::cell::{OnceCell, RefCell, RefMut};
use std::future::poll_fn;
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Poll, Waker};

use baton_customer::{CommandResponse, CustomerCommand};
use baton_model::ids::Epoch;
use baton_model::text_id::CustomerId;
use baton_storage::records::ReadRowError;

use super::fault::Fault;
use super::shard::Batch;
use super::world::World;
use crate::simulation::rows::MemoryRows;

/// How long a caller waits for an answer, and the longest stall of a task, in milliseconds.
const DEADLINE: i64 = 500;
const STALL: usize = 300;

/// The world, as a task sees it. Reads and commands always reach the shard's current leader, so a deposed node behaves as if it had
/// been elected again.
#[derive(Clone)]
pub(super) struct Node(Rc<RefCell<World>>);

/// A call has failed, and may or may not have had an effect.
#[derive(Debug, Clone, Copy)]
pub(super) struct Failed;

pub(super) struct Task {
    /// The shard and epoch of the leader with whom the task dies.
    pub leader: Option<(usize, Epoch)>,
    wait: Wait,
    future: Pin<Box<dyn Future<Output = ()>>>,
}

/// A task continues at that time, or earlier if the condition is true.
pub(super) struct Wait(i64, Box<dyn Fn() -> bool>);

impl Node {
    pub fn new(world: World) -> Self {
        Self(Rc::new(RefCell::new(world)))
    }

    pub fn world(&self) -> RefMut<'_, World> {
        self.0.borrow_mut()
    }

    pub fn breaks(&self, fault: Fault) -> bool {
        self.world().fault == Some(fault)
    }

    pub fn note(&self, case: &'static str) {
        self.world().judge.cases.insert(case);
    }

    /// Commits one batch or continues one task. Returns whether there was anything left to do.
    pub fn step(&self) -> bool {
        let mut world = self.world();
        world.now += 1;
        let is_ready =
            |place: &usize| matches!(&world.tasks[*place].wait, Wait(at, is_done) if *at <= world.now || is_done());
        let tasks: Vec<usize> = (0..world.tasks.len()).filter(is_ready).collect();
        let shards: Vec<usize> = (0..2).filter(|place| !world.shards[*place].leader.proposed.is_empty()).collect();
        let choice = world.seeded.below(tasks.len() + shards.len());
        if let Some(place) = tasks.get(choice) {
            let mut task = world.tasks.swap_remove(*place);
            drop(world);
            if task.future.as_mut().poll(&mut Context::from_waker(Waker::noop())).is_pending() {
                let mut world = self.world();
                task.wait = world.wait.take().unwrap();
                world.tasks.push(task);
            }
        } else if let Some(place) = shards.get(choice - tasks.len()) {
            let epoch = world.shards[1 - place].epoch();
            world.commit(*place);
            let has_new_leader = world.shards[1 - place].epoch() != epoch;
            drop(world);
            self.start_jobs(*place);
            if has_new_leader {
                self.start_jobs(1 - place);
            }
        } else {
            let Some(next) = world.tasks.iter().map(|task| task.wait.0).min() else { return false };
            world.now = next;
        }
        true
    }

    pub fn spawn(&self, leader: Option<(usize, Epoch)>, delay: i64, future: impl Future<Output = ()> + 'static) {
        let mut world = self.world();
        let wait = Wait(world.now + delay, Box::new(|| false));
        world.tasks.push(Task { leader, wait, future: Box::pin(future) });
    }

    pub async fn sleep(&self, millis: i64) {
        self.wait_for(&Rc::new(OnceCell::<()>::new()), millis).await;
    }

    /// Has another node run a handler. It may do so never, late or twice, and its answer may be lost.
    pub async fn remote<T: Clone + 'static, F: Future<Output = Result<T, Failed>> + 'static>(
        &self,
        handler: impl Fn(Self) -> F,
    ) -> Result<T, Failed> {
        let answer = Rc::new(OnceCell::new());
        let arrivals = self.world().arrivals();
        for delay in arrivals {
            let node = self.clone();
            let answer = Rc::clone(&answer);
            let handled = handler(self.clone());
            self.spawn(None, delay, async move {
                let result = handled.await;
                if !node.world().goes_wrong(8) {
                    answer.get_or_init(|| result);
                }
            });
        }
        self.wait_for(&answer, DEADLINE).await.unwrap_or(Err(Failed))
    }

    /// Reads the committed rows of a customer's shard.
    pub async fn read<T>(&self, id: &CustomerId, read: impl FnOnce(&MemoryRows) -> Result<T, ReadRowError>) -> T {
        let found = read(&self.world().shard(id).rows).unwrap();
        self.stall().await;
        found
    }

    /// Has a customer decide, and returns the answer once the decision is committed.
    pub async fn command(&self, id: &CustomerId, command: CustomerCommand) -> Result<CommandResponse, Failed> {
        if self.world().shard(id).leader.erasing.contains(id) && !matches!(command, CustomerCommand::Erase(_)) {
            return Err(Failed);
        }
        let (answer, batch) = self.world().decide(id, command);
        self.propose(batch).await?;
        if answer == CommandResponse::Later { Err(Failed) } else { Ok(answer) }
    }

    /// Returns when the batch is committed.
    pub async fn propose(&self, batch: Batch) -> Result<(), Failed> {
        let is_confirmed = Rc::clone(&batch.is_confirmed);
        let id = batch.customer.clone();
        self.world().shard(&id).leader.proposed.push_back(batch);
        let is_confirmed = self.wait_for(&is_confirmed, i64::from(i32::MAX)).await;
        self.stall().await;
        if is_confirmed == Some(true) { Ok(()) } else { Err(Failed) }
    }

    async fn stall(&self) {
        let is_long = self.world().goes_wrong(10);
        let millis = if is_long { self.world().millis(STALL) } else { 0 };
        self.sleep(millis).await;
    }

    async fn wait_for<T: Clone + 'static>(&self, cell: &Rc<OnceCell<T>>, millis: i64) -> Option<T> {
        let watched = Rc::clone(cell);
        let until = self.world().now + millis;
        self.world().wait = Some(Wait(until, Box::new(move || watched.get().is_some())));
        let mut has_waited = false;
        poll_fn(|_| if std::mem::replace(&mut has_waited, true) { Poll::Ready(()) } else { Poll::Pending }).await;
        cell.get().cloned()
    }
}

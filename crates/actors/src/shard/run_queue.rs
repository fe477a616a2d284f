//! The commands that a shard has sent to its customers. One task runs them in order, so that no customer needs a task
//! of their own.
//!
//! They do not run inside the shard's handlers. A decision therefore sees the shard between two of its steps, and all
//! commands that arrive together share one read from disk and one batch.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::rc::Rc;
use std::sync::Arc;

use baton_customer::{ConversionWatch, Customer};
use baton_journey::library::DefinitionsLibrary;
use baton_model::text_id::CustomerId;
use baton_ports::erasure::ErasureIds;
use baton_ports::record_store::Records;
use baton_ports::replica::read_rows;
use baton_storage::records::{self, ReadRowError, erasures};
use tokio::sync::oneshot;

use crate::customer::{ActiveCustomer, DecideCommand, LoadResult};
use crate::shard::context::ShardContext;

/// The commands that wait to run. The shard's limit on commands in flight bounds their number.
#[derive(Default)]
pub(super) struct RunQueue {
    commands: RefCell<VecDeque<(Rc<ActiveCustomer>, DecideCommand)>>,
    /// The customers of those commands whose records must be read.
    to_load: RefCell<Vec<(CustomerId, oneshot::Sender<LoadResult>)>>,
    is_running: Cell<bool>,
}

impl RunQueue {
    /// Schedules a read of the customer's records, which starts before the next command runs.
    pub(super) fn load(&self, id: CustomerId, loaded: oneshot::Sender<LoadResult>) {
        self.to_load.borrow_mut().push((id, loaded));
    }

    /// Queues a command, and starts the task if it is not running.
    pub(super) fn push(self: &Rc<Self>, customer: Rc<ActiveCustomer>, decide: DecideCommand) {
        self.commands.borrow_mut().push_back((customer, decide));
        if !self.is_running.replace(true) {
            actix_rt::spawn(Rc::clone(self).run());
        }
    }

    /// Drops all queued work when the shard stops deciding.
    pub(super) fn clear(&self) {
        self.commands.take();
        self.to_load.take();
    }

    async fn run(self: Rc<Self>) {
        let next = || self.commands.borrow_mut().pop_front();
        while let Some((customer, decide)) = next() {
            self.start_loads(&customer.context);
            customer.run(decide);
            // Other shards share the thread.
            tokio::task::coop::consume_budget().await;
        }
        self.is_running.set(false);
    }

    /// Reads all scheduled customers in one job on a storage thread.
    fn start_loads(&self, context: &ShardContext) {
        let loads = self.to_load.take();
        if loads.is_empty() {
            return;
        }
        context.ports.observer.customers_read(loads.len());
        let library = Arc::clone(&context.library.borrow());
        let erasure_ids = Arc::clone(&context.ports.erasure_ids);
        let read = read_rows(Arc::clone(&context.ports.replica), move |rows| {
            for (id, loaded) in loads {
                let customer = load(rows, &id, &*erasure_ids).map(|customer| customer.map(Box::new));
                if let Ok(Some(customer)) = &customer {
                    load_versions(customer, &library);
                }
                // The receiver is gone if the shard has stopped deciding meanwhile.
                let _ = loaded.send(customer);
            }
        });
        actix_rt::spawn(async move {
            if let Err(error) = read.await {
                tracing::error!(%error, "customers could not be read");
            }
        });
    }
}

/// Reads a customer. If none is stored under `id`, it looks for the tombstone of an erased one.
fn load(rows: &dyn Records, id: &CustomerId, erasure_ids: &dyn ErasureIds) -> Result<Option<Customer>, ReadRowError> {
    match records::load_customer_lazily(rows, id) {
        Ok(None) => {}
        // A customer with corrupt rows must still be erasable.
        Err(ReadRowError::Row { .. }) if erasures::is_pending(rows, id)? => {
            return records::salvage_customer(rows, id).map(Some);
        }
        loaded => return loaded,
    }
    let Some(erasure) = erasure_ids.erasure_id(id) else { return Ok(None) };
    Ok(erasures::tombstone(rows, erasure)?.map(|tombstone| Customer::erased(id.clone(), tombstone)))
}

/// Loads the document versions that the customer's next decision needs, so that the actor's thread does not block on
/// them.
fn load_versions(customer: &Customer, library: &DefinitionsLibrary) {
    let sections = customer.sections();
    let live = sections.enrolments.live.values().map(|enrolment| enrolment.version);
    let goals =
        sections.enrolments.open_goals.iter().filter(|goal| sections.head.at <= goal.until).map(|goal| goal.version);
    let trials = sections.enrolments.experiments.trials().map(|(_, trial)| trial);
    let trials = trials
        .filter(|trial| {
            matches!(
                trial.watch,
                ConversionWatch::Goal { until, .. } if until.is_none_or(|it| sections.head.at <= it)
            )
        })
        .map(|trial| trial.version);
    for version in live.chain(goals).chain(trials).chain([sections.head.version]) {
        // The decision reports a version that cannot be loaded.
        let _ = library.load(version);
    }
}

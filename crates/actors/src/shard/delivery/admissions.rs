//! The admissions of one epoch, from the moment a provider has room for a send until the end of its attempt is applied.
//!
//! Only a customer knows which providers a send can use, so its actor checks the admission right before it decides about the permit. A
//! send without one leaves its plan here, and waits in the outbox.

use std::cell::RefCell;
use std::collections::BTreeMap;

use baton_customer::DeliveryPlan;
use baton_model::ids::SendId;
use baton_model::queue::DeliveryRoute;
use baton_ports::clock::MachineTime;
use baton_ports::courier::{Admission, Courier};

/// Shared by a shard and its customers. `None` once the epoch is over: actors that are still ending must not keep a provider's slots.
pub(crate) struct Admissions(RefCell<Option<BTreeMap<SendId, Stage>>>);

enum Stage {
    /// No provider has room for it.
    Waiting(DeliveryPlan),
    Admitted(Admitted),
    /// Its request has ended. The slot stays taken until that is applied, so that no more sends are in doubt than there are slots.
    Spent(Admitted),
}

/// A send that may have a permit.
pub(crate) struct Admitted {
    pub(crate) route: DeliveryRoute,
    pub(crate) admission: Box<dyn Admission>,
    /// When its customer decided about the permit.
    pub(crate) decided_at: MachineTime,
}

impl Default for Admissions {
    fn default() -> Self {
        Self(RefCell::new(Some(BTreeMap::new())))
    }
}

impl Admissions {
    /// Whether a send is admitted on its route, or can be at once. If not, its plan is kept.
    pub(crate) fn admit(&self, send: SendId, plan: DeliveryPlan, courier: &dyn Courier, now: MachineTime) -> bool {
        let fits = |admitted: &Admitted| {
            let DeliveryRoute { category, channel, providers, platform, .. } = &admitted.route;
            let route = &plan.route;
            (category, channel, providers, platform)
                == (&route.category, &route.channel, &route.providers, &route.platform)
        };
        let held = self.take_admitted(send).filter(fits).map(|admitted| admitted.admission);
        let Some(admission) = held.or_else(|| courier.try_admit(&plan.route)) else {
            self.wait(send, plan);
            return false;
        };
        self.grant(send, Admitted { route: plan.route, admission, decided_at: now })
    }

    /// Keeps an admission for a send; `false` if the epoch is over.
    pub(crate) fn grant(&self, send: SendId, admitted: Admitted) -> bool {
        self.0.borrow_mut().as_mut().map(|all| all.insert(send, Stage::Admitted(admitted))).is_some()
    }

    /// Keeps the plan of a send that is to wait, unless an attempt at it is under way.
    pub(crate) fn wait(&self, send: SendId, plan: DeliveryPlan) {
        if let Some(all) = self.0.borrow_mut().as_mut() {
            all.entry(send).or_insert(Stage::Waiting(plan));
        }
    }

    /// Keeps a slot taken until the send is [forgotten](Self::forget).
    pub(crate) fn spend(&self, send: SendId, admitted: Admitted) {
        if let Some(all) = self.0.borrow_mut().as_mut() {
            all.insert(send, Stage::Spent(admitted));
        }
    }

    /// Whether a slot stays taken until the end of this send's attempt is applied.
    pub(crate) fn is_spent(&self, send: SendId) -> bool {
        self.0.borrow().as_ref().is_some_and(|all| matches!(all.get(&send), Some(Stage::Spent(_))))
    }

    /// Looks at the admission of a send whose request has ended.
    pub(crate) fn with_spent<T>(&self, send: SendId, look: impl FnOnce(&Admitted) -> Option<T>) -> Option<T> {
        if let Stage::Spent(admitted) = self.0.borrow().as_ref()?.get(&send)? { look(admitted) } else { None }
    }

    /// The plan of a send that is to wait.
    pub(crate) fn take_plan(&self, send: SendId) -> Option<DeliveryPlan> {
        let mut all = self.0.borrow_mut();
        let all = all.as_mut().filter(|all| matches!(all.get(&send), Some(Stage::Waiting(_))))?;
        if let Stage::Waiting(plan) = all.remove(&send)? { Some(plan) } else { None }
    }

    /// The admission of a send. Whatever else is kept of it is forgotten.
    pub(crate) fn take_admitted(&self, send: SendId) -> Option<Admitted> {
        if let Stage::Admitted(admitted) = self.0.borrow_mut().as_mut()?.remove(&send)? { Some(admitted) } else { None }
    }

    /// Frees what a send holds.
    pub(crate) fn forget(&self, send: SendId) {
        self.take_admitted(send);
    }

    /// Frees everything: the epoch is over.
    pub(crate) fn close(&self) {
        self.0.take();
    }
}

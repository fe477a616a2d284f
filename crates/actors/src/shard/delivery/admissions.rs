//! Tracks *admissions*: the slots that providers have reserved for sends (outbound messages). A slot is held at most
//! until the outcome of the attempt is applied.
//!
//! Only the customer knows a send's *plan* (its providers and deadline), so the customer's actor checks the admission
//! just before it decides the *permit* that allows an attempt. A send that is not admitted leaves its plan here, and
//! waits in the outbox.

use std::cell::RefCell;
use std::collections::BTreeMap;

use baton_customer::DeliveryPlan;
use baton_model::ids::SendId;
use baton_model::queue::DeliveryRoute;
use baton_ports::clock::MachineTime;
use baton_ports::courier::{Courier, ProviderAdmission};

/// The admission state of each send, shared by a shard and its customers. It is `None` once the shard has stopped
/// deciding, so that customers that are still being dropped hold no slots.
pub(crate) struct Admissions(RefCell<Option<BTreeMap<SendId, Stage>>>);

/// The admission state of one send.
enum Stage {
    /// The send is about to ask for a permit, and has timed out at this provider.
    Avoiding(String),
    /// No provider has a free slot for the send.
    Waiting(DeliveryPlan),
    Admitted(AdmittedSend),
    /// The request of an at-most-once send has ended. Such a send cannot be repeated if its outcome is lost. Its slot
    /// therefore stays reserved until the outcome is applied, so that a crash leaves no more unknown outcomes than
    /// there are slots.
    Spent(AdmittedSend),
}

/// A send that has a provider slot, and so may get a permit.
pub(crate) struct AdmittedSend {
    pub(crate) route: DeliveryRoute,
    pub(crate) admission: Box<dyn ProviderAdmission>,
    /// When the customer decided the permit.
    pub(crate) decided_at: MachineTime,
}

impl Default for Admissions {
    fn default() -> Self {
        Self(RefCell::new(Some(BTreeMap::new())))
    }
}

impl Admissions {
    /// Returns whether the send has a slot on its route, or gets one immediately. If not, its plan is kept.
    pub(crate) fn admit(&self, send: SendId, mut plan: DeliveryPlan, courier: &dyn Courier, now: MachineTime) -> bool {
        if let Some(Stage::Avoiding(provider)) = self.0.borrow().as_ref().and_then(|stages| stages.get(&send)) {
            plan.route.avoided = Some(provider.clone());
        }
        let fits = |admitted: &AdmittedSend| {
            let DeliveryRoute { category, channel, providers, platform, .. } = &admitted.route;
            let route = &plan.route;
            (category, channel, providers, platform)
                == (&route.category, &route.channel, &route.providers, &route.platform)
        };
        let existing = self.take_admitted(send).filter(fits).map(|admitted| admitted.admission);
        let Some(admission) = existing.or_else(|| courier.try_admit(&plan.route)) else {
            self.keep_plan(send, plan);
            return false;
        };
        self.grant(send, AdmittedSend { route: plan.route, admission, decided_at: now })
    }

    /// Makes the next [admission](Self::admit) prefer other providers, unless the send already has one.
    pub(crate) fn avoid(&self, send: SendId, provider: String) {
        if let Some(stages) = self.0.borrow_mut().as_mut() {
            stages.entry(send).or_insert(Stage::Avoiding(provider));
        }
    }

    /// Stores a send's admission. Returns `false` after [`Self::close`].
    pub(crate) fn grant(&self, send: SendId, admitted: AdmittedSend) -> bool {
        self.0.borrow_mut().as_mut().map(|stages| stages.insert(send, Stage::Admitted(admitted))).is_some()
    }

    /// Stores the plan of a send that must wait, unless the send is already tracked.
    pub(crate) fn keep_plan(&self, send: SendId, plan: DeliveryPlan) {
        if let Some(stages) = self.0.borrow_mut().as_mut() {
            stages.entry(send).or_insert(Stage::Waiting(plan));
        }
    }

    /// Keeps the slot of a finished request reserved until the send is [forgotten](Self::forget).
    pub(crate) fn mark_spent(&self, send: SendId, admitted: AdmittedSend) {
        if let Some(stages) = self.0.borrow_mut().as_mut() {
            stages.insert(send, Stage::Spent(admitted));
        }
    }

    /// Returns whether the send's request has ended and its slot is still reserved.
    pub(crate) fn is_spent(&self, send: SendId) -> bool {
        self.0.borrow().as_ref().is_some_and(|stages| matches!(stages.get(&send), Some(Stage::Spent(_))))
    }

    /// Calls `inspect` with the send's admission, if that is spent.
    pub(crate) fn with_spent<T>(&self, send: SendId, inspect: impl FnOnce(&AdmittedSend) -> Option<T>) -> Option<T> {
        if let Stage::Spent(admitted) = self.0.borrow().as_ref()?.get(&send)? { inspect(admitted) } else { None }
    }

    /// Removes and returns the plan of a send that waits for a slot.
    pub(crate) fn take_plan(&self, send: SendId) -> Option<DeliveryPlan> {
        let mut stages = self.0.borrow_mut();
        let stages = stages.as_mut().filter(|stages| matches!(stages.get(&send), Some(Stage::Waiting(_))))?;
        if let Stage::Waiting(plan) = stages.remove(&send)? { Some(plan) } else { None }
    }

    /// Removes the send in any state, and returns its admission if that is unused.
    pub(crate) fn take_admitted(&self, send: SendId) -> Option<AdmittedSend> {
        if let Stage::Admitted(admitted) = self.0.borrow_mut().as_mut()?.remove(&send)? { Some(admitted) } else { None }
    }

    /// Removes the send, and frees its slot.
    pub(crate) fn forget(&self, send: SendId) {
        self.take_admitted(send);
    }

    /// Frees all slots, and rejects further admissions.
    pub(crate) fn close(&self) {
        self.0.take();
    }
}

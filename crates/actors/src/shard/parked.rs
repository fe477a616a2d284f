//! Tracks the *parked* customers that this leader has encountered, whose decisions are suspended after repeated
//! failures.
//!
//! Their due timers wait here instead of being retried continually, until a publish or an operator unparks them. The
//! rows of their timers and messages stay on disk, where the next leader finds them.

use std::collections::BTreeMap;
use std::rc::Rc;

use actix::Context;
use baton_customer::CustomerCommand;
use baton_model::text_id::CustomerId;
use baton_storage::records::ArmedTimer;

use crate::shard::ShardActor;
use crate::shard::context::ShardContext;
use crate::shard::in_flight::ReplyFn;

/// The most parked customers that one shard tracks. The due timers of any others are retried at each housekeeping tick,
/// so those customers also continue after the next publish.
const PARKED_MAX: usize = 1_000;

/// The parked customers of a shard, each with their due timers.
#[derive(Default)]
pub(crate) struct ParkedCustomers {
    by_id: BTreeMap<CustomerId, Vec<ArmedTimer>>,
}

impl ParkedCustomers {
    /// Records that the customer is parked. Returns `false` if there is no room.
    pub(crate) fn try_insert(&mut self, customer: &CustomerId) -> bool {
        let has_room = self.by_id.len() < PARKED_MAX || self.by_id.contains_key(customer);
        if has_room {
            self.by_id.entry(customer.clone()).or_default();
        }
        has_room
    }

    /// Keeps a due timer until its customer is unparked. Returns the timer if there is no room.
    pub(crate) fn keep_timer(&mut self, timer: ArmedTimer) -> Option<ArmedTimer> {
        if !self.try_insert(&timer.1) {
            return Some(timer);
        }
        self.by_id.entry(timer.1.clone()).or_default().push(timer);
        None
    }

    /// Removes a timer whose row was deleted.
    pub(crate) fn disarm(&mut self, timer: &ArmedTimer) {
        if let Some(timers) = self.by_id.get_mut(&timer.1) {
            timers.retain(|other| other != timer);
        }
    }

    /// Forgets a customer who was erased.
    pub(crate) fn forget(&mut self, customer: &CustomerId) {
        self.by_id.remove(customer);
    }

    /// Forgets all customers when the shard stops deciding.
    pub(crate) fn clear(&mut self) {
        self.by_id.clear();
    }
}

impl ShardActor {
    /// Resumes the timers and messages of a customer who may no longer be parked.
    pub(super) fn unpark(&mut self, context: &Rc<ShardContext>, customer: &CustomerId, ctx: &mut Context<Self>) {
        if !self.is_current_epoch(context) {
            return;
        }
        let Some(timers) = self.timers.parked.by_id.remove(customer) else { return };
        for timer in timers {
            self.timers.near.arm(timer);
        }
        // The customer's unsent messages are only on disk.
        self.deliveries.outbox.mark_unread();
        self.refill_outbox(context, ctx);
        self.wake_customers(context, ctx);
    }

    /// Retries every parked customer under newly published documents.
    pub(super) fn unpark_all(&mut self, context: &Rc<ShardContext>, ctx: &mut Context<Self>) {
        let customers: Vec<CustomerId> = self.timers.parked.by_id.keys().cloned().collect();
        for customer in customers {
            // The result is ignored. A customer who keeps failing is parked again.
            let reply: ReplyFn = Box::new(|_, _, _| {});
            self.send_command(context, &customer, CustomerCommand::Adopt, reply, ctx);
            self.unpark(context, &customer, ctx);
        }
    }
}

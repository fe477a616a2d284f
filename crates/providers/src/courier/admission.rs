//! Admits sends for delivery. A send needs a concurrency slot and a rate token at the first provider of its route whose
//! circuit breaker is closed. The shard then commits a *permit* for the attempt, so slots are handed out in groups that
//! can share one commit.

use std::pin::pin;
use std::sync::{Arc, PoisonError};
use std::time::Duration;

use baton_model::printable::one_line;
use baton_model::queue::DeliveryRoute;
use baton_model::send::Category;
use baton_ports::channel::{DeliveryAttempt, ProviderOutcome};
use baton_ports::clock::MachineTime;
use baton_ports::courier::AttemptReport;
use tokio::sync::Semaphore;
use tokio::time::{Instant, sleep, timeout_at};

use super::redaction::SecretRedactor;
use super::{ProviderCourier, ProviderEntry};
use crate::RATE_PARTS;
use crate::Secret;
use crate::delivery::{GatePermit, GateWait};

/// How long a freed slot waits for more slots to form a group.
const GATHER_MAX: Duration = Duration::from_millis(5);

/// How long a slot may pass directly between the sends of one lane (a shard's sends for the same providers) before it
/// returns to the provider's queue. All turns end at multiples of this, so that the slots return together and can be
/// grouped. Otherwise each would need its own commit.
const TURN_MAX: Duration = Duration::from_millis(50);

/// The right to make one request. Dropping it frees the provider's slot.
pub struct ProviderSlot {
    courier: Arc<ProviderCourier>,
    /// `None` if no provider serves the device, so that the message fails without waiting.
    permit: Option<GatePermit>,
    /// The time until which the slot may pass to a successor.
    turn_ends: MachineTime,
    is_paced: bool,
    made_request: bool,
}

impl ProviderCourier {
    /// Admits one send now, if that overtakes no send that waits.
    pub fn try_admit(self: &Arc<Self>, route: &DeliveryRoute) -> Option<ProviderSlot> {
        let order = self.providers_for_route(route).ok()?;
        let Some(first) = order.first() else { return Some(self.slot(None)) };
        if self.queue_for(*first, route).available_permits() == 0 {
            return None;
        }
        self.enter(&order, route).ok()
    }

    /// Queues for at most `wait_max`, and admits up to `wanted` sends. Returns no slots at once if all providers of the
    /// route are paused or not configured.
    pub async fn admit(
        self: &Arc<Self>,
        route: &DeliveryRoute,
        wanted: usize,
        wait_max: Duration,
    ) -> Vec<ProviderSlot> {
        let Ok(order) = self.providers_for_route(route) else { return Vec::new() };
        let Some(first) = order.first() else { return (0..wanted).map(|_| self.slot(None)).collect() };
        let deadline = Instant::now() + wait_max;
        // Declared first and so dropped last: sends that yield to this queue must be woken after it is released.
        let _wake = WakeOnDrop(self);
        let Ok(_turn) = timeout_at(deadline, self.queue_for(*first, route).acquire()).await else { return Vec::new() };
        loop {
            // Enabled before the gates are checked, so that an attempt that ends in between is not missed.
            let mut ended = pin!(self.capacity_freed.notified());
            ended.as_mut().enable();
            let wait = match self.enter(&order, route) {
                Ok(slot) => return self.gather(slot, &order, route, wanted).await,
                Err(GateWait::Busy) => None,
                Err(GateWait::Throttled(until)) => Some(Instant::now() + until.since(self.clock.machine_now())),
                Err(GateWait::AllCircuitsOpen(_)) => return Vec::new(),
            };
            let may_borrow =
                || order.iter().filter_map(|index| self.share_of(*index)).any(|share| share.own < RATE_PARTS);
            if (wait.is_some_and(|until| until > deadline) && !may_borrow()) || Instant::now() >= deadline {
                return Vec::new();
            }
            // An attempt that ends may have returned its token, or opened the breaker.
            let _ = timeout_at(wait.unwrap_or(deadline).min(deadline), ended).await;
        }
    }

    /// Adds more slots to the first, up to `wanted` and half of the provider's, and waits briefly for them if the
    /// provider is busy. Their permits then share one commit, during which the other half makes its requests.
    async fn gather(
        self: &Arc<Self>,
        first: ProviderSlot,
        order: &[usize],
        route: &DeliveryRoute,
        wanted: usize,
    ) -> Vec<ProviderSlot> {
        let half = first.permit.map_or(0, |permit| self.gates().gate_mut(permit.provider).in_flight_max() as usize / 2);
        let mut slots = vec![first];
        let deadline = Instant::now() + GATHER_MAX;
        while slots.len() < wanted.min(half) {
            let mut ended = pin!(self.capacity_freed.notified());
            ended.as_mut().enable();
            match self.enter(order, route) {
                Ok(slot) => slots.push(slot),
                Err(GateWait::Busy) if timeout_at(deadline, ended).await.is_ok() => {}
                Err(_) => break,
            }
        }
        slots
    }

    fn queue_for(&self, provider: usize, route: &DeliveryRoute) -> &Semaphore {
        let ProviderEntry { transactional_queue: urgent, normal_queue: line, .. } = &self.providers[provider];
        if route.category == Category::Transactional { urgent } else { line }
    }

    fn enter(self: &Arc<Self>, order: &[usize], route: &DeliveryRoute) -> Result<ProviderSlot, GateWait> {
        if self.must_yield(order, route) {
            return Err(GateWait::Busy);
        }
        let now = self.clock.machine_now();
        let mut gates = self.gates();
        let entered = gates.enter(order, now, route.journey.as_ref(), route.was_rejected_temporarily);
        let chosen =
            order.iter().copied().find(|index| !gates.all()[*index].is_circuit_open()).or(order.first().copied());
        if let Some(mut share) =
            chosen.filter(|index| !gates.all()[*index].is_paused(now)).and_then(|index| self.share_of(index))
        {
            match entered {
                Err(GateWait::Throttled(until)) => {
                    share.record_throttled(route.category == Category::Transactional, now, until);
                }
                Ok(_) => share.record_admitted(now),
                Err(_) => {}
            }
        }
        drop(gates);
        Ok(self.slot(Some(entered?)))
    }

    /// Whether a transactional send waits for one of these providers, and this one is not transactional.
    fn must_yield(&self, order: &[usize], route: &DeliveryRoute) -> bool {
        let is_awaited = |index: &usize| self.providers[*index].transactional_queue.available_permits() == 0;
        route.category != Category::Transactional && order.iter().any(is_awaited)
    }

    fn slot(self: &Arc<Self>, permit: Option<GatePermit>) -> ProviderSlot {
        let now = self.clock.machine_now().0;
        let turn_ends =
            MachineTime(now + TURN_MAX.saturating_sub(Duration::from_nanos_u128(now.as_nanos() % TURN_MAX.as_nanos())));
        ProviderSlot { courier: Arc::clone(self), permit, turn_ends, is_paced: false, made_request: false }
    }
}

impl ProviderSlot {
    /// Admits the next send of the route in place of this one, whose request has ended.
    pub fn successor(&self, route: &DeliveryRoute) -> Option<Self> {
        let Self { courier, turn_ends, .. } = self;
        let provider = self.permit?.provider;
        let order = courier.providers_for_route(route).ok()?;
        let now = courier.clock.machine_now();
        if now >= *turn_ends || order.first() != Some(&provider) || courier.must_yield(&order, route) {
            return None;
        }
        let pass = {
            let mut gates = courier.gates();
            let gate = gates.gate_mut(provider);
            let is_held = route.journey.as_ref().is_some_and(|journey| gate.holds.hold(journey).is_some());
            if is_held { None } else { gate.enter_as_successor(now) }?
        };
        let mut next = courier.slot(Some(GatePermit { provider, pass }));
        next.turn_ends = *turn_ends;
        Some(next)
    }

    /// Waits until a request can be made within the provider's rate. Call it once, when the message is rendered.
    /// `thread_wait` is how long the attempt has waited for a thread.
    pub async fn pace(&mut self, thread_wait: Duration) {
        let Some(permit) = self.permit else { return };
        let now = self.courier.clock.machine_now();
        let (wait, has_made_room) = {
            let mut gates = self.courier.gates();
            let gate = gates.gate_mut(permit.provider);
            let has_made_room = gate.starting.is_full() && !gate.is_busy();
            gate.starting.leave(thread_wait);
            (gate.pace(now).since(now), has_made_room)
        };
        if has_made_room {
            self.courier.capacity_freed.notify_waiters();
        }
        self.is_paced = true;
        if !wait.is_zero() {
            sleep(wait).await;
        }
    }

    /// Makes the request.
    pub async fn deliver(&mut self, mut delivery: DeliveryAttempt) -> AttemptReport {
        let Some(GatePermit { provider: index, pass }) = self.permit else {
            let channel = delivery.channel;
            let platform = delivery.device.map_or_default(|device| device.kind);
            let reason =
                format!("no provider of channel `{channel}` supports devices of type `{platform}`: check `platforms`");
            return AttemptReport {
                provider: None,
                outcome: ProviderOutcome::FailedPermanently { reason: one_line(&reason, 200) },
            };
        };
        if self.courier.is_isolated() {
            let reason = "a rehearsal of a restore or a replaced cluster uses no provider".to_owned();
            return AttemptReport { provider: None, outcome: ProviderOutcome::FailedPermanently { reason } };
        }
        let ProviderEntry { provider, secrets, activity, only_to, .. } = &self.courier.providers[index];
        if only_to.as_ref().is_some_and(|allowed| !allowed.admit(&mut delivery.message)) {
            let reason = format!("the recipient is not in `only_to` of provider `{}`", provider.name());
            return AttemptReport { provider: None, outcome: ProviderOutcome::FailedPermanently { reason } };
        }
        self.made_request = true;
        let is_first = delivery.attempt <= 1;
        let is_to_device = delivery.device.is_some();
        let at = delivery.attempted_at;
        let began = self.courier.clock.machine_now();
        let journey = delivery.journey.clone();
        let recipient = delivery.customer_id.clone();
        let address = delivery.message.to().to_owned();
        if let Some(journey) = &journey {
            self.courier.gates().gate_mut(index).holds.begin_request(journey, began);
        }
        let sensitive: Vec<Secret> = delivery.sensitive.texts().into_iter().map(Secret::new).collect();
        let outcome = match secrets.redact_outcome(provider.deliver(delivery).await) {
            // Reports refer to the provider's id, which can contain a short code by chance.
            accepted @ ProviderOutcome::Accepted { .. } => accepted,
            other => SecretRedactor::new(&sensitive).redact_outcome(other),
        };
        let ended = self.courier.clock.machine_now();
        activity.lock().unwrap_or_else(PoisonError::into_inner).record(at, ended.since(began), &outcome, ended);
        let is_refusal = match outcome {
            ProviderOutcome::FailedPermanently { .. } => true,
            // Push tokens expire routinely.
            ProviderOutcome::InvalidAddress { .. } => !is_to_device,
            // Count a message once, because the same full mailbox is retried many times.
            ProviderOutcome::Postponed { .. } => is_first,
            _ => false,
        };
        let mut gates = self.courier.gates();
        let now = self.courier.clock.machine_now();
        let gate = gates.gate_mut(index);
        gate.learned_limit = provider.concurrency_limit();
        gate.record(pass, &outcome, now);
        if is_refusal {
            gate.count_refusal(outcome.reason(), now);
        }
        let must_wait =
            journey.is_some_and(|journey| gate.holds.record(&journey, (&recipient, &address), &outcome, now));
        let outcome =
            if must_wait { ProviderOutcome::AccountProblem { reason: outcome.reason().to_owned() } } else { outcome };
        AttemptReport { provider: Some(provider.name().to_owned()), outcome }
    }
}

impl Drop for ProviderSlot {
    fn drop(&mut self) {
        if let Some(GatePermit { provider, pass }) = self.permit {
            let mut gates = self.courier.gates();
            let gate = gates.gate_mut(provider);
            if !self.is_paced {
                gate.starting.cancel();
            } else if !self.made_request {
                gate.skip_request();
            }
            gate.leave(pass, self.made_request);
            let concerns_line = !gate.is_busy() || gate.is_circuit_open();
            drop(gates);
            if concerns_line {
                self.courier.capacity_freed.notify_waiters();
            }
        }
    }
}

/// Wakes the sends that wait for admission when it is dropped.
struct WakeOnDrop<'c>(&'c ProviderCourier);

impl Drop for WakeOnDrop<'_> {
    fn drop(&mut self) {
        self.0.capacity_freed.notify_waiters();
    }
}

//! Admission: a slot and a rate token at the first provider of a route whose circuit is closed.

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

use super::said::Secrets;
use super::{ProviderCourier, Served};
use crate::RATE_PARTS;
use crate::Secret;
use crate::delivery::{Permit, Wait};

/// How long a slot that has become free waits for others.
const GATHER_MAX: Duration = Duration::from_millis(5);

/// How long a slot passes from one send of a lane to the next before it returns to the provider's line. All turns end at multiples of
/// this, so that the slots return together and can be gathered; otherwise they would stay apart, and need a commit each.
const TURN_MAX: Duration = Duration::from_millis(50);

/// The right to make one request. Dropping it frees the provider's slot.
pub struct Slot {
    courier: Arc<ProviderCourier>,
    /// `None` if no provider serves the device, so that the message fails without waiting.
    permit: Option<Permit>,
    /// Until when it may have a successor.
    turn_ends: MachineTime,
    is_paced: bool,
    made_request: bool,
}

impl ProviderCourier {
    /// Admits one send now, if that overtakes no send that waits.
    pub fn try_admit(self: &Arc<Self>, route: &DeliveryRoute) -> Option<Slot> {
        let order = self.serving(route).ok()?;
        let Some(first) = order.first() else { return Some(self.slot(None)) };
        if self.line(*first, route).available_permits() == 0 {
            return None;
        }
        self.enter(&order, route).ok()
    }

    /// Waits for its turn, `patience` at most, and admits up to `wanted` sends. Admits none, without waiting, while all providers of the
    /// route are paused or not configured.
    pub async fn admit(self: &Arc<Self>, route: &DeliveryRoute, wanted: usize, patience: Duration) -> Vec<Slot> {
        let Ok(order) = self.serving(route) else { return Vec::new() };
        let Some(first) = order.first() else { return (0..wanted).map(|_| self.slot(None)).collect() };
        let deadline = Instant::now() + patience;
        // Declared first, so that those who yield to this line look again after it is free.
        let _wake = WakeOnDrop(self);
        let Ok(_turn) = timeout_at(deadline, self.line(*first, route).acquire()).await else { return Vec::new() };
        loop {
            // Armed before the gates are asked, so that no end of an attempt is missed between the two.
            let mut ended = pin!(self.ended.notified());
            ended.as_mut().enable();
            let wait = match self.enter(&order, route) {
                Ok(slot) => return self.gather(slot, &order, route, wanted).await,
                Err(Wait::Busy) => None,
                Err(Wait::Throttled(until)) => Some(Instant::now() + until.since(self.clock.machine_now())),
                Err(Wait::AllBroken(_)) => return Vec::new(),
            };
            let may_borrow =
                || order.iter().filter_map(|place| self.share_of(*place)).any(|share| share.own < RATE_PARTS);
            if (wait.is_some_and(|until| until > deadline) && !may_borrow()) || Instant::now() >= deadline {
                return Vec::new();
            }
            // An attempt that ends may have returned its token, or opened the breaker.
            let _ = timeout_at(wait.unwrap_or(deadline).min(deadline), ended).await;
        }
    }

    /// Adds more slots to the first, up to `wanted` and half of the provider's, and waits briefly for them if the provider is busy. Their
    /// permits then share one commit, during which the other half makes its requests.
    async fn gather(self: &Arc<Self>, first: Slot, order: &[usize], route: &DeliveryRoute, wanted: usize) -> Vec<Slot> {
        let half = first.permit.map_or(0, |permit| self.gates().of(permit.provider).in_flight_max() as usize / 2);
        let mut slots = vec![first];
        let deadline = Instant::now() + GATHER_MAX;
        while slots.len() < wanted.min(half) {
            let mut ended = pin!(self.ended.notified());
            ended.as_mut().enable();
            match self.enter(order, route) {
                Ok(slot) => slots.push(slot),
                Err(Wait::Busy) if timeout_at(deadline, ended).await.is_ok() => {}
                Err(_) => break,
            }
        }
        slots
    }

    fn line(&self, provider: usize, route: &DeliveryRoute) -> &Semaphore {
        let Served { urgent, line, .. } = &self.providers[provider];
        if route.category == Category::Transactional { urgent } else { line }
    }

    fn enter(self: &Arc<Self>, order: &[usize], route: &DeliveryRoute) -> Result<Slot, Wait> {
        if self.yields(order, route) {
            return Err(Wait::Busy);
        }
        let now = self.clock.machine_now();
        let mut gates = self.gates();
        let entered = gates.enter(order, now, route.was_turned_away);
        let asked = order.iter().copied().find(|place| !gates.all()[*place].is_broken()).or(order.first().copied());
        if let Some(mut share) =
            asked.filter(|place| !gates.all()[*place].is_paused(now)).and_then(|place| self.share_of(place))
        {
            match entered {
                Err(Wait::Throttled(until)) => share.throttled(route.category == Category::Transactional, now, until),
                Ok(_) => share.admitted(now),
                Err(_) => {}
            }
        }
        drop(gates);
        Ok(self.slot(Some(entered?)))
    }

    /// Whether a transactional send waits for one of these providers, and this one is not transactional.
    fn yields(&self, order: &[usize], route: &DeliveryRoute) -> bool {
        let is_awaited = |place: &usize| self.providers[*place].urgent.available_permits() == 0;
        route.category != Category::Transactional && order.iter().any(is_awaited)
    }

    fn slot(self: &Arc<Self>, permit: Option<Permit>) -> Slot {
        let now = self.clock.machine_now().0;
        let turn_ends =
            MachineTime(now + TURN_MAX.saturating_sub(Duration::from_nanos_u128(now.as_nanos() % TURN_MAX.as_nanos())));
        Slot { courier: Arc::clone(self), permit, turn_ends, is_paced: false, made_request: false }
    }
}

impl Slot {
    /// Admits the next send of the route in place of this one, whose request has ended.
    pub fn successor(&self, route: &DeliveryRoute) -> Option<Self> {
        let Self { courier, turn_ends, .. } = self;
        let provider = self.permit?.provider;
        let order = courier.serving(route).ok()?;
        let now = courier.clock.machine_now();
        if now >= *turn_ends || order.first() != Some(&provider) || courier.yields(&order, route) {
            return None;
        }
        let pass = courier.gates().of(provider).enter_in_place(now)?;
        let mut next = courier.slot(Some(Permit { provider, pass }));
        next.turn_ends = *turn_ends;
        Some(next)
    }

    /// Waits until a request now keeps to the provider's rate.
    pub async fn pace(&mut self) {
        let Some(permit) = self.permit else { return };
        let now = self.courier.clock.machine_now();
        let wait = self.courier.gates().of(permit.provider).pace(now).since(now);
        self.is_paced = true;
        if !wait.is_zero() {
            sleep(wait).await;
        }
    }

    /// Makes the request.
    pub async fn deliver(&mut self, delivery: DeliveryAttempt) -> AttemptReport {
        let Some(Permit { provider: place, pass }) = self.permit else {
            let channel = delivery.channel;
            let platform = delivery.device.map(|device| device.kind).unwrap_or_default();
            let reason =
                format!("no provider of channel `{channel}` supports devices of type `{platform}`: check `platforms`");
            return AttemptReport {
                provider: None,
                outcome: ProviderOutcome::FailedPermanently { reason: one_line(&reason, 200) },
            };
        };
        if self.courier.is_isolated() {
            let reason = "a rehearsal of a restore uses no provider".to_owned();
            return AttemptReport { provider: None, outcome: ProviderOutcome::FailedPermanently { reason } };
        }
        self.made_request = true;
        let Served { provider, secrets, activity, .. } = &self.courier.providers[place];
        let is_first = delivery.attempt <= 1;
        let is_to_device = delivery.device.is_some();
        let at = delivery.attempted_at;
        let began = self.courier.clock.machine_now();
        let sensitive: Vec<Secret> = delivery.sensitive.texts().into_iter().map(Secret::new).collect();
        let outcome = match secrets.clean(provider.deliver(delivery).await) {
            // Reports refer to the provider's id, which can contain a short code by chance.
            accepted @ ProviderOutcome::Accepted { .. } => accepted,
            other => Secrets::new(&sensitive).clean(other),
        };
        let took = self.courier.clock.machine_now().since(began);
        activity.lock().unwrap_or_else(PoisonError::into_inner).record(at, took, &outcome);
        let is_refusal = match outcome {
            ProviderOutcome::FailedPermanently { .. } => true,
            // Push tokens end all the time.
            ProviderOutcome::InvalidAddress { .. } => !is_to_device,
            // One full mailbox is asked again and again.
            ProviderOutcome::Postponed { .. } => is_first,
            _ => false,
        };
        let mut gates = self.courier.gates();
        let now = self.courier.clock.machine_now();
        gates.of(place).record(pass, &outcome, now);
        if is_refusal {
            gates.of(place).count_refusal(outcome.reason(), now);
        }
        AttemptReport { provider: Some(provider.name().to_owned()), outcome }
    }
}

impl Drop for Slot {
    fn drop(&mut self) {
        if let Some(Permit { provider, pass }) = self.permit {
            let mut gates = self.courier.gates();
            let gate = gates.of(provider);
            if self.is_paced && !self.made_request {
                gate.skip_request();
            }
            gate.leave(pass, self.made_request);
            let concerns_line = !gate.is_busy() || gate.is_broken();
            drop(gates);
            if concerns_line {
                self.courier.ended.notify_waiters();
            }
        }
    }
}

struct WakeOnDrop<'c>(&'c ProviderCourier);

impl Drop for WakeOnDrop<'_> {
    fn drop(&mut self) {
        self.0.ended.notify_waiters();
    }
}

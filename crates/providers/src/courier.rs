//! The courier of a node: its providers behind their gates, and which of them serve a channel.
//!
//! Sends wait for a provider in two lines, first come, first served. While a transactional message waits, the next slot and the next
//! token of its providers are reserved for it.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};

use baton_model::queue::DeliveryRoute;
use baton_model::text_id::ChannelId;
use baton_ports::channel::{DeliveryAttempt, Provider};
use baton_ports::clock::Clock;
use baton_ports::courier::{AdmissionBlocker, AttemptReport, SHORT_ADMISSION_WAIT};
use tokio::sync::{Notify, Semaphore};

use crate::Secret;
use crate::delivery::lending::Share;

use crate::delivery::{Failing, GateConfig, Gates, Rate};
pub use activity::Activity;
pub use admission::Slot;
use said::Secrets;

mod activity;
mod admission;
pub(crate) mod said;
mod sharing;

/// A provider and its limits.
pub struct ProviderConfig {
    /// The provider; its name is what channels and steps call it by.
    pub provider: Arc<dyn Provider>,
    /// Its limits.
    pub gate: GateConfig,
    /// Its rate is that of the cluster, of which this node has a [share](ProviderCourier::share).
    pub is_rate_shared: bool,
    /// What it is told and may repeat, such as a password: nothing that is kept of its answers has it.
    pub secrets: Vec<Secret>,
}

/// A channel names a provider that is not there.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("channel `{channel}` uses provider `{provider}`, which is not configured under delivery.providers")]
pub struct UnknownProvider {
    /// The channel.
    pub channel: ChannelId,
    /// The name.
    pub provider: String,
}

/// Makes attempts over the providers of a node.
pub struct ProviderCourier {
    providers: Vec<Served>,
    by_name: BTreeMap<String, usize>,
    by_channel: BTreeMap<ChannelId, Vec<usize>>,
    gates: Mutex<Gates>,
    ended: Notify,
    is_isolated: OnceLock<Box<dyn Fn() -> bool + Send + Sync>>,
    clock: Arc<dyn Clock>,
}

/// A provider, and what is kept beside its gate.
struct Served {
    provider: Arc<dyn Provider>,
    secrets: Secrets,
    rate_of_cluster: Option<(Rate, Mutex<Share>)>,
    /// Transactional messages wait in this line. Only the first of a line watches the gates, so an attempt that ends wakes two at most.
    urgent: Semaphore,
    /// The others wait in this one.
    line: Semaphore,
    activity: Mutex<Activity>,
}

impl ProviderCourier {
    /// A courier over `providers`; `channels` says which of them serve a channel, the preferred one first.
    pub fn new(
        providers: impl IntoIterator<Item = ProviderConfig>,
        channels: &BTreeMap<ChannelId, Vec<String>>,
        clock: Arc<dyn Clock>,
    ) -> Result<Arc<Self>, UnknownProvider> {
        let served = |ProviderConfig { provider, gate, is_rate_shared, secrets }| {
            let secrets = Secrets::new(&secrets);
            let rate_of_cluster = is_rate_shared.then(|| (gate.rate, Mutex::default()));
            let urgent = Semaphore::new(1);
            let line = Semaphore::new(1);
            (Served { provider, secrets, rate_of_cluster, urgent, line, activity: Mutex::default() }, gate)
        };
        let (providers, gates): (Vec<_>, Vec<_>) = providers.into_iter().map(served).unzip();
        let names = providers.iter().enumerate().map(|(place, served)| (served.provider.name().to_owned(), place));
        let by_name: BTreeMap<String, usize> = names.collect();
        let mut by_channel = BTreeMap::new();
        for (channel, names) in channels {
            let order = order(&by_name, names);
            let order = order.map_err(|provider| UnknownProvider { channel: channel.clone(), provider })?;
            by_channel.insert(channel.clone(), order);
        }
        let gates = Mutex::new(Gates::new(gates));
        Ok(Arc::new(Self {
            providers,
            by_name,
            by_channel,
            gates,
            ended: Notify::new(),
            is_isolated: OnceLock::new(),
            clock,
        }))
    }

    /// Makes every request fail while `is_rehearsal` holds.
    pub fn isolate_while(&self, is_rehearsal: impl Fn() -> bool + Send + Sync + 'static) {
        self.is_isolated.get_or_init(|| Box::new(is_rehearsal));
    }

    /// Whether no request may leave the node.
    pub fn is_isolated(&self) -> bool {
        self.is_isolated.get().is_some_and(|is_isolated| is_isolated())
    }

    /// The names of the providers whose circuit is open, for metrics and people.
    pub fn broken(&self) -> Vec<&str> {
        let gates = self.gates();
        let broken = self.providers.iter().zip(gates.all()).filter(|(_, gate)| gate.is_broken());
        broken.map(|(served, _)| served.provider.name()).collect()
    }

    /// The providers that fail, with what they said.
    pub fn failing(&self) -> Vec<(String, Failing)> {
        let gates = self.gates();
        let all = self.providers.iter().zip(gates.all());
        all.filter_map(|(served, gate)| Some((served.provider.name().to_owned(), gate.failing()?.clone()))).collect()
    }

    /// The providers that have refused many messages since they last accepted one, with the number of those.
    pub fn refusing(&self) -> Vec<(String, (Failing, u32))> {
        let gates = self.gates();
        let all = self.providers.iter().zip(gates.all());
        all.filter_map(|(served, gate)| Some((served.provider.name().to_owned(), gate.refusing()?.clone()))).collect()
    }

    /// The providers that ask services, and how many calls each has refused for their host or address.
    pub fn refused_calls(&self) -> impl Iterator<Item = (&str, u64)> {
        self.providers.iter().filter_map(|Served { provider, .. }| Some((provider.name(), provider.refused_calls()?)))
    }

    /// The providers with a recipe, and how many of their answers none of its lines took.
    pub fn unread_answers(&self) -> impl Iterator<Item = (&str, u64)> {
        self.providers
            .iter()
            .filter_map(|Served { provider, .. }| Some((provider.name(), provider.unreadable_responses()?)))
    }

    /// The name of each provider, the channels that use it by default, and its attempts.
    pub fn activity(&self) -> impl Iterator<Item = (&str, Vec<String>, Activity)> {
        self.by_name.iter().map(|(name, place)| {
            let channels = self.by_channel.iter().filter(|(_, order)| order.contains(place));
            let activity = self.providers[*place].activity.lock().unwrap_or_else(PoisonError::into_inner).clone();
            (name.as_str(), channels.map(|(channel, _)| channel.to_string()).collect(), activity)
        })
    }

    /// The names of all providers.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.by_name.keys().map(String::as_str)
    }

    /// The provider of that name.
    pub fn provider(&self, name: &str) -> Option<&dyn Provider> {
        Some(&*self.providers[*self.by_name.get(name)?].provider)
    }

    /// The mailbox of mails that name none, by the provider that is asked first.
    pub fn sender(&self, channel: &ChannelId, names: &[String]) -> Option<String> {
        let order = self.order(channel, names).ok()?;
        order.iter().find_map(|place| self.providers[*place].provider.sender())
    }

    /// The places of the providers to ask: those, or the channel's if there are none.
    fn order(&self, channel: &ChannelId, names: &[String]) -> Result<Vec<usize>, String> {
        if names.is_empty() {
            return self.by_channel.get(channel).cloned().ok_or_else(|| format!("channel `{channel}` has no provider"));
        }
        order(&self.by_name, names).map_err(|name| format!("there is no provider `{name}`"))
    }

    /// The places of the providers that can deliver on a route; none if none of its providers serves the device. The error is what an
    /// operator has yet to configure.
    fn serving(&self, route: &DeliveryRoute) -> Result<Vec<usize>, String> {
        let mut order =
            self.order(&route.channel, &route.providers).map_err(|reason| format!("{reason} on this node"))?;
        if let Some(platform) = &route.platform {
            order.retain(|place| self.providers[*place].provider.serves_platform(platform));
        }
        Ok(order)
    }

    /// Makes one attempt at a message that is in no outbox, if a provider is free soon.
    pub async fn attempt(
        self: &Arc<Self>,
        channel: &ChannelId,
        providers: &[String],
        delivery: DeliveryAttempt,
    ) -> AttemptReport {
        let route =
            DeliveryRoute { category: delivery.category, ..DeliveryRoute::urgent(channel.clone(), providers.to_vec()) };
        let Some(mut slot) = self.admit(&route, 1, SHORT_ADMISSION_WAIT).await.pop() else {
            return self.obstacle(&route).into();
        };
        slot.pace().await;
        slot.deliver(delivery).await
    }

    /// Why sends on a route wait.
    pub fn obstacle(&self, route: &DeliveryRoute) -> AdmissionBlocker {
        let order = match self.serving(route) {
            Ok(order) => order,
            Err(reason) => return AdmissionBlocker { provider: None, reason },
        };
        let gates = self.gates();
        let name = |place: &usize| self.providers[*place].provider.name();
        let working = order.iter().find(|place| !gates.all()[**place].is_broken());
        let reason = match working {
            Some(place) if gates.all()[*place].is_busy() => "the provider is at its concurrency limit".to_owned(),
            Some(_) => "the provider's rate limit has been reached".to_owned(),
            None => {
                let is_paused =
                    |place: &usize| gates.all()[*place].failing().is_some_and(|failing| failing.is_our_fault);
                let why = if order.iter().any(is_paused) {
                    "paused until its account is fixed"
                } else {
                    "backing off after consecutive failures"
                };
                format!("{why}: {}", order.iter().map(name).collect::<Vec<_>>().join(", "))
            }
        };
        AdmissionBlocker { provider: working.or(order.first()).map(|place| name(place).to_owned()), reason }
    }

    /// No update leaves the gates half written, so a panic elsewhere does not spoil them.
    fn gates(&self) -> MutexGuard<'_, Gates> {
        self.gates.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The places of these providers, or the name that is not there.
fn order(by_name: &BTreeMap<String, usize>, names: &[String]) -> Result<Vec<usize>, String> {
    names.iter().map(|name| by_name.get(name).copied().ok_or_else(|| name.clone())).collect()
}

#[cfg(test)]
mod tests;

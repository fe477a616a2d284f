//! The courier chooses a provider for each delivery attempt on this node. Each provider is behind a *gate*: its circuit
//! breaker, concurrency slots and rate limit.
//!
//! Sends wait for a provider in two FIFO queues, one of them for transactional messages. While a transactional message
//! waits, the next slot and the next rate token of its providers are reserved for it.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::Duration;

use baton_model::capabilities::OTHER_CHANNELS;
use baton_model::queue::DeliveryRoute;
use baton_model::text_id::{ChannelId, JourneyId};
use baton_ports::channel::{DeliveryAttempt, Provider};
use baton_ports::clock::Clock;
use baton_ports::courier::{AdmissionBlocker, AttemptReport, SHORT_ADMISSION_WAIT};
use tokio::sync::{Notify, Semaphore};

use crate::Secret;
use crate::delivery::lending::RateShare;

use crate::delivery::{GateConfig, HoldCause, ProviderFailureStreak, ProviderGates, ProviderRate};
pub use activity::ProviderActivity;
pub use admission::ProviderSlot;
pub use recipients::AllowedRecipients;
use redaction::SecretRedactor;

mod activity;
mod admission;
mod recipients;
pub(crate) mod redaction;
mod sharing;

/// A provider and its limits.
pub struct ProviderRegistration {
    /// The provider. Channels and steps refer to it by its name.
    pub provider: Arc<dyn Provider>,
    /// Its limits.
    pub gate: GateConfig,
    /// Whether the rate applies to the whole cluster, so that this node gets only a
    /// [share](ProviderCourier::set_shares).
    pub is_rate_shared: bool,
    /// Credentials that the provider might echo. They are redacted from its responses.
    pub secrets: Vec<Secret>,
    /// The only recipients that it may send to, if it is limited.
    pub only_to: Option<AllowedRecipients>,
}

/// A channel refers to a provider that is not configured.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("channel `{channel}` uses provider `{provider}`, which is not configured under delivery.providers")]
pub struct UnknownProviderError {
    /// The channel.
    pub channel: ChannelId,
    /// The name of the missing provider.
    pub provider: String,
}

/// Routes delivery attempts to a node's providers, and enforces their limits.
pub struct ProviderCourier {
    providers: Vec<ProviderEntry>,
    by_name: BTreeMap<String, usize>,
    by_channel: BTreeMap<ChannelId, Vec<usize>>,
    gates: Mutex<ProviderGates>,
    capacity_freed: Notify,
    is_isolated: OnceLock<Box<dyn Fn() -> bool + Send + Sync>>,
    clock: Arc<dyn Clock>,
}

/// A provider and all of its state except its gate.
struct ProviderEntry {
    provider: Arc<dyn Provider>,
    secrets: SecretRedactor,
    only_to: Option<AllowedRecipients>,
    cluster_rate: Option<(ProviderRate, Mutex<RateShare>)>,
    /// The queue of transactional messages. Only the head of a queue watches the gates, so the end of an attempt wakes
    /// at most two waiters.
    transactional_queue: Semaphore,
    /// The queue of all other messages.
    normal_queue: Semaphore,
    activity: Mutex<ProviderActivity>,
}

impl ProviderCourier {
    /// Creates a courier. `channels` lists the providers of each channel in order of preference.
    pub fn new(
        providers: impl IntoIterator<Item = ProviderRegistration>,
        channels: &BTreeMap<ChannelId, Vec<String>>,
        clock: Arc<dyn Clock>,
    ) -> Result<Arc<Self>, UnknownProviderError> {
        let entry = |ProviderRegistration { provider, gate, is_rate_shared, secrets, only_to }| {
            let secrets = SecretRedactor::new(&secrets);
            let rate_of_cluster = is_rate_shared.then(|| (gate.rate, Mutex::default()));
            let urgent = Semaphore::new(1);
            let line = Semaphore::new(1);
            (
                ProviderEntry {
                    provider,
                    secrets,
                    only_to,
                    cluster_rate: rate_of_cluster,
                    transactional_queue: urgent,
                    normal_queue: line,
                    activity: Mutex::default(),
                },
                gate,
            )
        };
        let (providers, gates): (Vec<_>, Vec<_>) = providers.into_iter().map(entry).unzip();
        let names = providers.iter().enumerate().map(|(index, entry)| (entry.provider.name().to_owned(), index));
        let by_name: BTreeMap<String, usize> = names.collect();
        let mut by_channel = BTreeMap::new();
        for (channel, names) in channels {
            let order = provider_indexes(&by_name, names);
            let order = order.map_err(|provider| UnknownProviderError { channel: channel.clone(), provider })?;
            by_channel.insert(channel.clone(), order);
        }
        let gates = Mutex::new(ProviderGates::new(gates));
        Ok(Arc::new(Self {
            providers,
            by_name,
            by_channel,
            gates,
            capacity_freed: Notify::new(),
            is_isolated: OnceLock::new(),
            clock,
        }))
    }

    /// Makes every request fail while `is_isolated` returns true: in a rehearsal of a restore, or a replaced cluster.
    pub fn isolate_while(&self, is_isolated: impl Fn() -> bool + Send + Sync + 'static) {
        self.is_isolated.get_or_init(|| Box::new(is_isolated));
    }

    /// Whether no request may leave the node.
    pub fn is_isolated(&self) -> bool {
        self.is_isolated.get().is_some_and(|is_isolated| is_isolated())
    }

    /// Returns the names of the providers whose circuit breaker is open.
    pub fn open_circuits(&self) -> Vec<&str> {
        let gates = self.gates();
        let broken = self.providers.iter().zip(gates.all()).filter(|(_, gate)| gate.is_circuit_open());
        broken.map(|(entry, _)| entry.provider.name()).collect()
    }

    /// Returns the name and failure streak of each failing provider.
    pub fn failing(&self) -> Vec<(String, ProviderFailureStreak)> {
        let gates = self.gates();
        let all = self.providers.iter().zip(gates.all());
        all.filter_map(|(entry, gate)| Some((entry.provider.name().to_owned(), gate.failing()?.clone()))).collect()
    }

    /// Returns the providers that have refused many messages since they last accepted one, each with the streak and its
    /// length.
    pub fn refusing(&self) -> Vec<(String, (ProviderFailureStreak, u32))> {
        let gates = self.gates();
        let all = self.providers.iter().zip(gates.all());
        all.filter_map(|(entry, gate)| Some((entry.provider.name().to_owned(), gate.refusing()?.clone()))).collect()
    }

    /// Replaces the holds that the cluster has decided. Each names a journey, and the provider that fails to deliver
    /// its messages. Without a provider, the journey harms the reputation of all.
    pub fn impose_holds(&self, holds: &[(JourneyId, Option<String>)]) {
        let now = self.clock.machine_now();
        let mut gates = self.gates();
        for (name, index) in &self.by_name {
            let with_cause = |provider: Option<&String>, cause| {
                let selected = holds.iter().filter(move |(_, held)| held.as_ref() == provider);
                selected.map(move |(journey, _)| (journey.clone(), cause)).collect::<Vec<_>>()
            };
            let own = [with_cause(Some(name), HoldCause::Provider), with_cause(None, HoldCause::Reputation)];
            gates.gate_mut(*index).holds.impose(own.into_iter().flatten().collect(), now);
        }
    }

    /// Returns each provider and journey that this node holds because of a reply, and the cluster does not hold yet.
    pub fn refused_journeys(&self) -> Vec<(&str, JourneyId)> {
        let gates = self.gates();
        let of_provider = self
            .providers
            .iter()
            .zip(gates.all())
            .flat_map(|(entry, gate)| gate.holds.refused().map(|journey| (entry.provider.name(), journey.clone())));
        of_provider.collect()
    }

    /// Returns the number of calls refused for their host or address, for each provider that restricts hosts.
    pub fn refused_calls(&self) -> impl Iterator<Item = (&str, u64)> {
        self.providers
            .iter()
            .filter_map(|ProviderEntry { provider, .. }| Some((provider.name(), provider.refused_calls()?)))
    }

    /// Returns, for each recipe provider, the number of responses that matched no rule of its recipe.
    pub fn unmatched_responses(&self) -> impl Iterator<Item = (&str, u64)> {
        self.providers
            .iter()
            .filter_map(|ProviderEntry { provider, .. }| Some((provider.name(), provider.unreadable_responses()?)))
    }

    /// The name of each provider, the channels that use it by default, and its attempts.
    pub fn activity(&self) -> impl Iterator<Item = (&str, Vec<String>, ProviderActivity)> {
        self.by_name.iter().map(|(name, index)| {
            let channels = self.by_channel.iter().filter(|(_, order)| order.contains(index));
            let activity = self.providers[*index].activity.lock().unwrap_or_else(PoisonError::into_inner).clone();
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

    /// Returns the default sender of emails: that of the most preferred provider that has one.
    pub fn sender(&self, channel: &ChannelId, names: &[String]) -> Option<String> {
        let order = self.provider_order(channel, names).ok()?;
        order.iter().find_map(|index| self.providers[*index].provider.sender())
    }

    /// Returns the default sender of a provider's emails.
    pub fn sender_of(&self, provider: &str) -> Option<String> {
        self.providers[*self.by_name.get(provider)?].provider.sender()
    }

    /// Returns the rate of a provider for the whole cluster, if one is configured.
    pub fn cluster_rate(&self, provider: &str) -> Option<ProviderRate> {
        self.providers[*self.by_name.get(provider)?].cluster_rate.as_ref().map(|(rate, _)| *rate)
    }

    /// Returns those of the providers in `names`, or else of the channel's providers, that can be tried.
    pub fn providers_of(&self, channel: &ChannelId, names: &[String]) -> Vec<String> {
        let order = self.provider_order(channel, names).unwrap_or_default();
        order.into_iter().map(|index| self.providers[index].provider.name().to_owned()).collect()
    }

    /// Returns the indexes of the providers in `names`, or of the channel's providers if `names` is empty. If the node
    /// has providers for all other channels, the channel's also take the place of names that it lacks.
    fn provider_order(&self, channel: &ChannelId, names: &[String]) -> Result<Vec<usize>, String> {
        let for_others = self.by_channel.get(OTHER_CHANNELS);
        let of_channel = || self.by_channel.get(channel).or(for_others).cloned();
        if names.is_empty() {
            return of_channel().ok_or_else(|| format!("channel `{channel}` has no provider"));
        }
        provider_indexes(&self.by_name, names).or_else(|name| {
            for_others.and_then(|_| of_channel()).ok_or_else(|| format!("there is no provider `{name}`"))
        })
    }

    /// Returns the indexes of the providers that can deliver on `route`, which is empty if none supports the device's
    /// platform. The error describes the missing configuration.
    fn providers_for_route(&self, route: &DeliveryRoute) -> Result<Vec<usize>, String> {
        let mut order =
            self.provider_order(&route.channel, &route.providers).map_err(|reason| format!("{reason} on this node"))?;
        if let Some(platform) = &route.platform {
            order.retain(|index| self.providers[*index].provider.serves_platform(platform));
        }
        if let Some(avoided) = &route.avoided {
            order.sort_by_key(|index| self.providers[*index].provider.name() == avoided);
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
            return self.admission_blocker(&route).into();
        };
        slot.pace(Duration::ZERO).await;
        slot.deliver(delivery).await
    }

    /// Returns why sends on `route` have to wait.
    pub fn admission_blocker(&self, route: &DeliveryRoute) -> AdmissionBlocker {
        let order = match self.providers_for_route(route) {
            Ok(order) => order,
            Err(reason) => return AdmissionBlocker { provider: None, reason },
        };
        let gates = self.gates();
        let name = |index: &usize| self.providers[*index].provider.name();
        let hold = |index: &usize| Some(gates.all()[*index].holds.hold(route.journey.as_ref()?)?.0);
        let working = order.iter().find(|index| !gates.all()[**index].is_circuit_open() && hold(index).is_none());
        let reason = match working {
            Some(index) if gates.all()[*index].is_busy() => "the provider is at its concurrency limit".to_owned(),
            Some(index) if gates.all()[*index].starting.is_full() => {
                "the node is busy preparing earlier messages".to_owned()
            }
            Some(_) => AdmissionBlocker::RATE_LIMIT.to_owned(),
            None => {
                let is_paused =
                    |index: &usize| gates.all()[*index].failing().is_some_and(|failing| failing.is_account_problem);
                let why = if order.iter().any(is_paused) {
                    "paused until its account is fixed"
                } else if order.iter().any(|index| hold(index).is_some()) {
                    "paused for this journey until its messages arrive again"
                } else {
                    "backing off after consecutive failures"
                };
                format!("{why}: {}", order.iter().map(name).collect::<Vec<_>>().join(", "))
            }
        };
        AdmissionBlocker { provider: working.or(order.first()).map(|index| name(index).to_owned()), reason }
    }

    /// Locks the gates. Poisoning is ignored, because no update leaves them inconsistent.
    fn gates(&self) -> MutexGuard<'_, ProviderGates> {
        self.gates.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Maps provider names to indexes. The error is the first unknown name.
fn provider_indexes(by_name: &BTreeMap<String, usize>, names: &[String]) -> Result<Vec<usize>, String> {
    names.iter().map(|name| by_name.get(name).copied().ok_or_else(|| name.clone())).collect()
}

#[cfg(test)]
mod tests;

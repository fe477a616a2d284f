//! Applies the cluster's automatic kill switches to this node's providers, and shows them in the metrics.

use std::sync::Arc;
use std::time::Duration;

use baton_control::definitions::DefinitionStore;
use baton_control::system::SystemGroup;
use baton_model::kill_switch::{KillSwitch, KillSwitchScope};
use tokio::time::timeout;

use crate::provider_health::ProviderHealth;

/// How soon the metrics show a new channel, or the expiry of a switch. Neither changes the topology.
const REFRESH_INTERVAL: Duration = Duration::from_secs(5);

/// Runs until the system group's replica stops.
pub async fn follow(providers: Arc<ProviderHealth>, system: Arc<SystemGroup>, definitions: Arc<DefinitionStore>) {
    let mut topology = system.watch_topology();
    loop {
        let mut switches = system.kill_switches(providers.clock.now());
        switches.retain(KillSwitch::is_automatic);
        let holds = switches.iter().filter_map(|switch| match &switch.scope {
            KillSwitchScope::Delivery { journey, provider } => Some((journey.clone(), provider.clone())),
            _ => None,
        });
        providers.courier.impose_holds(&holds.collect::<Vec<_>>());
        let current = Arc::clone(definitions.newest().current());
        for channel in current.taxonomy.channels.keys() {
            let is_affected = switches.iter().any(|switch| match &switch.scope {
                KillSwitchScope::Delivery { journey, .. } => current
                    .journeys
                    .get(journey)
                    .is_some_and(|journey| journey.messages().any(|(_, step)| step.channels.contains(channel))),
                scope => *scope == KillSwitchScope::Channel(channel.clone()),
            });
            providers.metrics.recipes.set_channel_paused(channel.as_str(), is_affected);
        }
        if let Ok(Err(_)) = timeout(REFRESH_INTERVAL, topology.changed()).await {
            return;
        }
    }
}

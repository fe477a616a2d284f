//! What a node does beside answering, until it stops.

use std::sync::Arc;

use baton_consensus::group::groups::Groups;

use super::Context;
use crate::access::keep_certificates;
use crate::balancer::balance;
use crate::gateway::Gateway;
use crate::leadership::ShardLeadership;
use crate::operations::Controller;
use crate::places;
use crate::settings::{keep_snapshots, tell_what_is_ignored};
use crate::sickness::Watch;
use crate::upgrade;

pub(super) fn spawn(context: &Context, groups: &Groups, gateway: &Arc<Gateway>, leadership: &ShardLeadership) {
    let (config, background) = (&context.config, &context.background);
    let (system, peers) = (|| Arc::clone(&leadership.system), || gateway.peers.clone());
    let (shards, definitions) = (|| Arc::clone(&leadership.shards), || Arc::clone(&gateway.definitions));

    // What this node knows of the cluster.
    if let Some((cluster, founding)) = context.identity.cluster().zip(context.identity.founding.clone()) {
        let (shard_count, settings) = (context.identity.shard_count, config.cluster.clone());
        background.spawn(system().found_once_leading(cluster, shard_count, founding, context.first_node(), settings));
    }
    background.spawn(system().follow());
    background.spawn(definitions().follow());
    background.spawn(tell_what_is_ignored(system(), config.cluster.clone()));
    background.spawn(keep_snapshots(system(), groups.clone(), config.raft.snapshot_mib_per_second));
    background.spawn(Arc::clone(&gateway.incarnations).keep(system(), peers()));

    // Whom it lets in.
    let guard = || Arc::clone(&context.guard);
    background.spawn(guard().watch_freshness(system()));
    background.spawn(guard().note_closing(system(), context.identity.clone(), config.storage.dir.clone()));
    if let Some(certificates) = context.guard.certificates.clone() {
        background.spawn(keep_certificates(certificates, Arc::clone(&context.metrics), Arc::clone(&gateway.readiness)));
        background.spawn(guard().ask_about_strangers(peers(), config.cluster.seeds.clone()));
    }

    // Its shards.
    background.spawn(shards().follow(system()));
    background.spawn(shards().remove_orphans(system()));
    background.spawn(definitions().adopt(shards()));
    background.spawn(Arc::clone(&gateway.list).migrate_profiles(shards(), definitions()));
    background.spawn(Arc::clone(&gateway.list).release_old_tokens(shards()));
    background.spawn(Arc::clone(gateway).check_daily());
    let leader = Arc::clone(gateway);
    background.spawn(Arc::clone(&gateway.providers).tell(
        Arc::clone(&gateway.list),
        move || leader.led().len(),
        context.identity.shard_count,
    ));
    background.spawn(leadership.clone().return_to_preferred(peers()));
    background.spawn(leadership.clone().step_down_while_unfit());
    let readiness = Arc::clone(&gateway.readiness);
    background.spawn(Watch::new(leadership.clone(), readiness, config.storage.dir.clone()).keep());

    // The cluster, while this node leads the system group.
    background.spawn(system().reconcile());
    let (here, waits) = (Arc::clone(gateway), Arc::clone(&gateway.waits));
    background
        .spawn(Controller { system: system(), list: Arc::clone(&gateway.list), peers: peers(), here, waits }.run());
    background.spawn(Arc::clone(gateway).note_key_uses());
    background.spawn(balance(system()));
    background.spawn(places::keep(system(), peers(), gateway.configured.clone()));
    background.spawn(upgrade::raise(system(), peers(), gateway.format));
}

//! What a node does beside answering, until it stops.

use std::sync::Arc;

use baton_api::Api;
use baton_consensus::group::groups::Groups;
use baton_control::controller::balancer::balance;
use baton_control::controller::operations::Controller;
use baton_control::controller::{places, scrub, upgrade};
use baton_control::settings::{keep_snapshots, tell_what_is_ignored};
use baton_delivery::reputation;
use baton_ingress::holders;
use baton_model::format::Format;
use baton_worker::adoption::adopt_documents;
use baton_worker::health::sickness::Watch;

use super::Context;
use crate::certificates::keep_certificates;

pub(super) fn spawn(context: &Context, groups: &Groups, api: &Api) {
    let leadership = &api.vitals.leadership;
    let (config, background) = (&context.config, &context.background);
    let (system, peers) = (|| Arc::clone(&leadership.system), || api.peers.clone());
    let (shards, definitions) = (|| Arc::clone(&leadership.shards), || Arc::clone(&api.definitions));

    // What this node knows of the cluster.
    if let Some((cluster, founding)) = context.identity.cluster().zip(context.identity.founding.clone()) {
        let (shard_count, settings) = (context.identity.shard_count, config.cluster.clone());
        background.spawn(system().found_once_leading(cluster, shard_count, founding, context.first_node(), settings));
    }
    background.spawn(system().follow());
    background.spawn(definitions().follow());
    background.spawn(definitions().unload_idle());
    background.spawn(tell_what_is_ignored(system(), config.cluster.clone()));
    background.spawn(keep_snapshots(system(), groups.clone(), config.raft.snapshot_mib_per_second));
    background.spawn(Arc::clone(&api.incarnations).keep(system(), peers()));

    // Whom it lets in.
    let guard = || Arc::clone(&context.guard);
    background.spawn(guard().watch_freshness(system()));
    background.spawn(guard().note_closing(system(), context.identity.clone(), config.storage.dir.clone()));
    if let Some(certificates) = context.guard.certificates.clone() {
        background.spawn(keep_certificates(certificates, Arc::clone(&context.metrics), Arc::clone(&api.readiness)));
        background.spawn(guard().ask_about_strangers(peers(), config.cluster.seeds.clone()));
    }

    // Its shards.
    let led = || {
        let shards = shards();
        move || shards.led_replicas()
    };
    background.spawn(shards().follow(system()));
    background.spawn(shards().remove_orphans(system()));
    background.spawn(adopt_documents(system(), definitions(), shards()));
    background.spawn(Arc::clone(&api.list).migrate_profiles(led(), definitions()));
    background.spawn(Arc::clone(&api.list).release_old_tokens(led()));
    background.spawn(api.periodic_work());
    background.spawn(Arc::clone(&api.scrubber).run());
    let leader = Arc::clone(&api.customers);
    background.spawn(Arc::clone(&api.providers).tell(
        Arc::clone(&api.list),
        move || leader.led().len(),
        context.identity.shard_count,
    ));
    background.spawn(leadership.clone().return_to_preferred(peers()));
    background.spawn(leadership.clone().step_down_while_unfit());
    let readiness = Arc::clone(&api.readiness);
    background.spawn(Watch::new(leadership.clone(), readiness, config.storage.dir.clone()).keep());

    // What it has learnt about addresses and channels.
    background.spawn(holders::keep_telling(Arc::clone(&api.list), api.own_calls(), definitions()));
    let (providers, limits, calls) = (Arc::clone(&api.providers), config.delivery.clone(), api.own_calls());
    let (watched, documents) = (system(), definitions());
    background.spawn(async move {
        let hold = |channel, by, reason, duration| calls.hold(channel, by, reason, duration);
        reputation::watch(providers, watched, documents, limits, hold).await;
    });

    // The cluster, while this node leads the system group.
    background.spawn(system().reconcile());
    let (here, waits) = (Arc::new(leadership.clone()), Arc::clone(&api.waits));
    background.spawn(Controller { system: system(), list: Arc::clone(&api.list), peers: peers(), here, waits }.run());
    background.spawn(balance(system()));
    background.spawn(places::keep(system(), peers(), api.configured.clone()));
    let scrubber = Arc::clone(&api.scrubber);
    let report = move || Box::pin(Arc::clone(&scrubber).report()) as _;
    background.spawn(scrub::schedule(system(), peers(), context.clock(), report));
    background.spawn(upgrade::raise(system(), peers(), Format(config.cluster.format_max)));
}

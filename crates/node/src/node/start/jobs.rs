//! The background jobs of a node, except those that earlier stages of its start already need.

use std::sync::Arc;

use baton_actors::MergeWork;
use baton_api::NodeApi;
use baton_control::controller::balancer::balance;
use baton_control::controller::operations::PlacementController;
use baton_control::controller::{node_config, scrub, upgrade};
use baton_control::definitions::DefinitionStore;
use baton_control::settings::{sync_snapshot_settings, warn_about_ignored_settings};
use baton_control::system::SystemGroup;
use baton_delivery::stops;
use baton_ingress::holders;
use baton_management::ManagementApi;
use baton_model::format::DataFormat;
use baton_worker::adoption::adopt_documents;
use baton_worker::health::readiness::NodeReadiness;
use baton_worker::health::watchdog::HealthWatchdog;
use baton_worker::job_runner::{Job, JobScope};
use baton_worker::leadership::ShardLeadership;
use baton_worker::scrub::Scrubber;
use tokio::sync::mpsc::Receiver;

use super::StartContext;
use crate::certificates::{keep_renewing, watch_certificates};

pub(super) fn spawn(
    context: &StartContext,
    api: &Arc<NodeApi>,
    management: &Arc<ManagementApi>,
    merges: Receiver<MergeWork>,
) {
    let all = [
        membership(context, api),
        access(context, api),
        shards(api),
        delivery(api),
        controller(api),
        api.jobs(&context.jobs, merges),
        management.jobs(&context.jobs),
    ];
    all.into_iter().flatten().for_each(|job| context.jobs.spawn(job));
}

/// Returns the jobs that keep this node and the cluster informed about each other.
fn membership(context: &StartContext, api: &Arc<NodeApi>) -> Vec<Job> {
    let mut jobs = vec![
        Job::continuous("topology", &api.system, SystemGroup::follow).essential(),
        Job::continuous("documents", &api.definitions, DefinitionStore::follow).essential(),
        Job::continuous("document-eviction", &api.definitions, DefinitionStore::unload_idle),
        Job::continuous("ignored-settings", api, |api| {
            warn_about_ignored_settings(api.system.clone(), api.config.cluster.clone())
        }),
        Job::continuous("snapshot-rate", api, |api| {
            sync_snapshot_settings(
                api.system.clone(),
                api.system.local().groups.clone(),
                api.config.raft.snapshot_mib_per_second,
            )
        }),
        Job::continuous("disk-comparison", api, |api| {
            api.incarnations.clone().run(api.system.clone(), api.peers.clone())
        }),
        Job::continuous("archive-check", api, |api| api.system.clone().follow_archive_checks(api.peers.clone())),
        Job::continuous("removal-check", api, |api| {
            api.system.clone().watch_removal(api.config.cluster.seeds.clone(), api.config.storage.dir.clone())
        }),
        Job::continuous("peer-address", api, |api| {
            api.system.clone().announce_address(api.routing.local_node().peer_address)
        }),
    ];
    if let Some(init_settings) = context.identity.init_settings.clone() {
        jobs.push(Job::continuous(
            "bootstrap",
            &(api.clone(), init_settings, context.first_node(), context.identity.shard_count),
            |(api, init_settings, node, shard_count)| {
                let settings = api.config.cluster.clone();
                api.system.clone().initialise_when_leader(
                    api.customers.cluster,
                    shard_count,
                    init_settings,
                    node,
                    settings,
                )
            },
        ));
    }
    jobs
}

fn access(context: &StartContext, api: &Arc<NodeApi>) -> Vec<Job> {
    let mut jobs = vec![
        Job::continuous("key-freshness", api, |api| api.guard.clone().watch_freshness(api.system.clone())).essential(),
        Job::continuous("secured-marker", &(api.clone(), context.identity.clone()), |(api, identity)| {
            api.guard.clone().persist_when_secured(api.system.clone(), identity, api.config.storage.dir.clone())
        }),
    ];
    if let Some(certificates) = context.guard.certificates.clone() {
        jobs.push(Job::continuous("certificates", &(api.clone(), certificates), |(api, certificates)| async move {
            if certificates.cluster_ca().is_some() {
                keep_renewing(certificates, api.config.clone(), api.system.clone()).await;
            } else {
                let advertised = api.config.node.advertise_grpc.clone();
                watch_certificates(certificates, advertised, api.metrics.clone(), api.readiness.clone()).await;
            }
        }));
        jobs.push(Job::continuous("unknown-peers", api, |api| {
            api.guard.clone().resolve_unknown_nodes(api.peers.clone(), api.config.cluster.seeds.clone())
        }));
    }
    jobs
}

fn shards(api: &Arc<NodeApi>) -> Vec<Job> {
    vec![
        Job::continuous("replicas", api, |api| api.shards.clone().follow_topology(api.system.clone())),
        Job::continuous("orphaned-learners", api, |api| api.shards.clone().remove_orphans(api.system.clone())),
        Job::continuous("adoption", api, |api| {
            adopt_documents(api.system.clone(), api.definitions.clone(), api.shards.clone())
        }),
        Job::continuous("earlier-customers", &api.customers, baton_jobs::earlier_customers::record),
        Job::continuous("split-copy", &api.customers, baton_worker::split::run),
        Job::continuous("scrub", &api.scrubber, Scrubber::run),
        Job::continuous("preferred-leaders", api, |api| {
            api.vitals.leadership.clone().return_to_preferred(api.peers.clone())
        }),
        Job::continuous("fitness", &api.readiness, NodeReadiness::watch_fitness).essential(),
        Job::continuous("step-down", &api.vitals.leadership, ShardLeadership::step_down_while_unfit),
        Job::continuous("self-check", api, |api| {
            HealthWatchdog::new(api.vitals.leadership.clone(), api.readiness.clone(), api.config.storage.dir.clone())
                .run()
        }),
    ]
}

/// Returns the jobs for providers, and for the state of addresses and channels.
fn delivery(api: &Arc<NodeApi>) -> Vec<Job> {
    vec![
        Job::continuous("profile-migration", api, |api| async move {
            api.list.clone().migrate_profiles(|| api.shards.led_replicas(), api.definitions.clone()).await;
        }),
        Job::continuous("old-push-tokens", api, |api| {
            api.list.clone().release_old_tokens(move || api.shards.led_replicas())
        }),
        Job::continuous("provider-health", api, |api| async move {
            let leads_shards = || !api.shards.led_replicas().is_empty();
            let report_runs = |runs| api.readiness.set_provider_runs(runs);
            api.providers.clone().run_reporter(api.list.clone(), leads_shards, report_runs).await;
        }),
        Job::continuous("provider-rates", api, |api| {
            baton_jobs::rates::share(api.providers.clone(), api.customers.clone())
        }),
        Job::continuous("list-notices", api, |api| {
            holders::run_notifier(api.list.clone(), api.internal_client(), api.definitions.clone())
        }),
        Job::continuous("delivery-stops", api, |api| {
            stops::follow(api.providers.clone(), api.system.clone(), api.definitions.clone())
        }),
    ]
}

fn controller(api: &Arc<NodeApi>) -> Vec<Job> {
    let moves = PlacementController {
        system: api.system.clone(),
        list: api.list.clone(),
        peers: api.peers.clone(),
        local: Arc::new(api.vitals.leadership.clone()),
        waits: api.waits.clone(),
    };
    let jobs = [
        Job::continuous("system-members", &api.system, SystemGroup::reconcile),
        Job::continuous("replica-moves", &moves, PlacementController::run),
        Job::continuous("shard-splits", &moves, PlacementController::run_splits),
        Job::continuous("node-lifecycle", &moves, PlacementController::run_lifecycle),
        Job::continuous("balancer", &api.system, balance),
        Job::continuous("audit-retention", &api.system, SystemGroup::expire_audit_entries),
        Job::continuous("node-settings", api, |api| node_config::run(api.system.clone(), api.configured.clone())),
        Job::continuous("scrub-schedule", api, |api| {
            scrub::schedule(api.system.clone(), api.peers.clone(), api.clock.clone(), move |hold| {
                Box::pin(api.scrubber.clone().report(hold))
            })
        }),
    ];
    jobs.into_iter().map(|job| job.on_controller(&api.system)).chain([format_upgrade(api)]).collect()
}

/// Unlike the controller's other jobs, this one also runs while the data format is outdated.
fn format_upgrade(api: &Arc<NodeApi>) -> Job {
    let system = Arc::clone(&api.system);
    let job = Job::continuous("format-upgrade", api, |api| {
        upgrade::run(api.system.clone(), api.peers.clone(), DataFormat(api.config.cluster.format_max))
    });
    job.while_leading(JobScope::Controller, move || system.leader_term().map(|(term, _)| term))
}

//! Starts this node's replica of the suppression list, and its background jobs.

use std::sync::Arc;

use baton_control::suppression::SuppressionList;
use baton_control::system::SystemGroup;
use baton_worker::job_runner::Job;

use super::StartContext;
use super::disk::NodeStorage;
use super::raft::RaftRuntime;
use crate::start_error::StartError;

pub(super) async fn open(
    context: &StartContext,
    disk: &NodeStorage,
    raft: &RaftRuntime,
    system: &Arc<SystemGroup>,
) -> Result<Arc<SuppressionList>, StartError> {
    let default_country = context.config.delivery.default_country.clone();
    let list = SuppressionList::new(Arc::clone(system), context.peers(), context.clock(), default_country);
    // The list uses the shards' record store instead of the system group's, because it can have millions of rows.
    list.start(&raft.groups, &disk.customers).await?;
    let jobs = &context.jobs;
    let state = (Arc::clone(&list), raft.groups.clone(), Arc::clone(&disk.customers));
    jobs.spawn(Job::continuous("list-members", &state, |(list, groups, records)| list.run_group(groups, records)));
    jobs.spawn(Job::continuous("list-writes", &list, SuppressionList::run_writer).essential());
    jobs.spawn(Job::continuous("list-freshness", &list, SuppressionList::run_confirmations).essential());
    jobs.spawn(Job::continuous("list-lookups", &list, SuppressionList::run_lookups).essential());
    jobs.spawn(Job::continuous("opt-out-migration", &list, SuppressionList::migrate_opt_outs));
    jobs.spawn(Job::continuous("audit-migration", &list, SuppressionList::migrate_audit_log));
    Ok(list)
}

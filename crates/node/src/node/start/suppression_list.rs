//! This node's replica of the suppression list, and what keeps it going.

use std::sync::Arc;

use baton_control::suppression::SuppressionList;
use baton_control::system::SystemGroup;
use baton_worker::job_runner::Job;

use super::Context;
use super::disk::Disk;
use super::raft::Raft;
use crate::start_error::StartError;

pub(super) async fn open(
    context: &Context,
    disk: &Disk,
    raft: &Raft,
    system: &Arc<SystemGroup>,
) -> Result<Arc<SuppressionList>, StartError> {
    let default_country = context.config.delivery.default_country.clone();
    let list = SuppressionList::new(Arc::clone(system), context.peers(), context.clock(), default_country);
    // Beside the shards, not the system group: it has millions of rows.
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

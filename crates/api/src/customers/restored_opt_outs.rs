//! Gives restored profiles the opt-outs that the suppression list has under their ids. The list already stops their
//! messages, but rules, inboxes, merges and new addresses read the profile.

use std::sync::Arc;
use std::time::Duration;

use baton_model::profile::StatedFact;
use baton_model::suppression::SuppressionRecord;
use baton_model::text_id::CustomerId;
use baton_ports::errors::ClusterError;
use baton_ports::events::IngestEvent;
use baton_ports::record_store::Records;
use baton_rpc::status::RpcError;
use baton_storage::records::{ReadRowError, erasures, identity_of, profile_of};
use baton_worker::job_runner::Job;
use baton_worker::shards::ServedShard;

use super::CustomerService;
use crate::events::single::opt_out_event;

const POLL_EVERY: Duration = Duration::from_millis(500);

/// The customers of one read.
const PAGE: usize = 500;

impl CustomerService {
    /// Runs on a shard that was restored or rebuilt. It waits for the catch-up, whose events bring most opt-outs.
    pub(crate) fn restored_opt_outs_job(self: &Arc<Self>) -> Job {
        let occasion = |this: &Self, served: &ServedShard| {
            let topology = this.customers.system.topology();
            let is_held = topology.catch_up().is_some() || topology.unreleased_rebuild(served.shard).is_some();
            let rebuild = topology.rebuilds.get(&served.shard).map(|rebuild| format!("replica {}", rebuild.replica));
            let restore = topology.restoration.as_ref().map(|_| "restore".to_owned());
            let is_ready = this.customers.system.has_documents() && !is_held && !served.handle.status().catching_up;
            rebuild.or(restore).filter(|_| is_ready)
        };
        Job::per_shard("restored-opt-outs", &self.customers, POLL_EVERY, self, occasion, Self::complete_profiles)
    }

    async fn complete_profiles(self: Arc<Self>, served: Arc<ServedShard>) -> Result<(), RpcError> {
        self.list.catch_up().await.map_err(ClusterError::from)?;
        let mut after = None;
        loop {
            let ids = served.scan(move |records| erasures::customer_ids(records, after.as_ref(), PAGE)).await?;
            let Some(last) = ids.last() else { return Ok(()) };
            after = Some(last.clone());
            let listed = self.list.records_of_ids(ids).await.map_err(ClusterError::from)?;
            let events = served.read(move |records| {
                let mut events = Vec::new();
                for (id, record) in listed {
                    match missing_opt_outs(records, &id, &record) {
                        // An unreadable customer gets no messages, and must not hold up the others.
                        Err(ReadRowError::Row { .. }) => {}
                        missing => events.extend(missing?),
                    }
                }
                Ok(events)
            });
            self.ingest_anywhere(events.await?).await?;
        }
    }
}

fn missing_opt_outs(
    records: &dyn Records,
    id: &CustomerId,
    listed: &SuppressionRecord,
) -> Result<Vec<IngestEvent>, ReadRowError> {
    // The merge has given them to the primary.
    if identity_of(records, id)?.seal.is_some() {
        return Ok(Vec::new());
    }
    let profile = profile_of(records, id)?;
    let event = |opt_out: StatedFact<_>| {
        // The source becomes part of the event's id.
        let source = format!("{}, {}", opt_out.source, opt_out.at);
        IngestEvent { customer: id.clone(), event: opt_out_event(&StatedFact { source, ..opt_out }) }
    };
    Ok(listed.opt_outs_missing_in(&profile).map(event).collect())
}

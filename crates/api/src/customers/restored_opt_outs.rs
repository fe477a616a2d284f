//! Gives restored profiles the opt-outs that the suppression list has under their ids. The list already stops their
//! messages, but rules, inboxes and new addresses read the profile. It also clears the notes of lifted bounces.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use baton_customer::opt_out_event;
use baton_model::permission::{CustomerRecipient, PreferenceStatement};
use baton_model::profile::{Profile, StatedFact};
use baton_model::text_id::CustomerId;
use baton_ports::errors::ClusterError;
use baton_ports::events::IngestEvent;
use baton_ports::record_store::Records;
use baton_rpc::status::RpcError;
use baton_storage::records::{ReadRowError, erasures, identity_of, profile_of};
use baton_worker::job_runner::Job;
use baton_worker::shards::ServedShard;

use super::CustomerService;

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
            let mut listed =
                BTreeMap::from_iter(self.list.records_of_ids(ids.clone()).await.map_err(ClusterError::from)?);
            let mut events = Vec::new();
            for (id, profile) in served.scan(move |records| read_profiles(records, ids)).await? {
                let listed = listed.remove(&id).unwrap_or_default();
                events.extend(listed.opt_outs_missing_in(&profile).map(|opt_out| to_event(&id, opt_out)));
                let cleared = self.list.clear_lifted_notes(CustomerRecipient { id: &id, profile: &profile });
                cleared.await.map_err(ClusterError::from)?;
            }
            self.ingest_anywhere(events).await?;
        }
    }
}

/// Leaves out aliases, whose merge has given their opt-outs to the primary.
fn read_profiles(records: &dyn Records, ids: Vec<CustomerId>) -> Result<Vec<(CustomerId, Profile)>, ReadRowError> {
    let read = |id: &CustomerId| identity_of(records, id)?.seal.is_none().then(|| profile_of(records, id)).transpose();
    let mut profiles = Vec::new();
    for id in ids {
        match read(&id) {
            // An unreadable customer gets no messages, and must not hold up the others.
            Err(error @ ReadRowError::Row { .. }) => tracing::error!(
                customer = %id.pseudonym(),
                %error,
                "cannot add the listed opt-outs to the restored profile of an unreadable customer"
            ),
            profile => profiles.extend(profile?.map(|profile| (id, profile))),
        }
    }
    Ok(profiles)
}

fn to_event(id: &CustomerId, opt_out: PreferenceStatement) -> IngestEvent {
    // The source becomes part of the event's id.
    let source = format!("{}, {}", opt_out.source, opt_out.at);
    IngestEvent { customer: id.clone(), event: opt_out_event(&StatedFact { source, ..opt_out }) }
}

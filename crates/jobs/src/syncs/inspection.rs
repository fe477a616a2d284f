//! What operators read about single members: the preview of the waiting changes, and the refusals.

use std::time::Duration;

use baton_control::suppression::ListHasher;
use baton_model::sync::{BrakeState, ExternalList};
use baton_ports::errors::ClusterError;
use baton_ports::record_store::Records;
use baton_rpc::page;
use baton_rpc::status::RpcError;
use baton_storage::records::ReadRowError;
use baton_storage::records::syncs::{self as rows, SyncedListRecord, holders};
use baton_wire::pb::v1 as pb;
use tokio::time::{Instant, sleep};

use super::members::key_tag;
use super::schedule::POLL_EVERY;
use super::{PassReport, SyncRunner};

/// How long a preview waits for a new plan. The caller then repeats its call.
const PLAN_WAIT_MAX: Duration = Duration::from_secs(8);

impl SyncRunner {
    /// The changes that wait. A pass that is sending is not interrupted, so its own plan is returned.
    pub async fn preview(&self, sync: &str) -> Result<pb::PreviewSyncResponse, RpcError> {
        let deadline = Instant::now() + PLAN_WAIT_MAX;
        let mut lists = Vec::new();
        for list in self.lists_of(sync).await? {
            let target = &list.record.target;
            let number = self.progress.update(target, |report| {
                report.previews_requested += 1;
                report.previews_requested
            });
            let is_complete = |report: &PassReport| {
                report.revision == list.revision
                    && report.checked_at.is_some()
                    && (report.brake != BrakeState::Waiting || list.sync.is_none())
            };
            while Instant::now() < deadline
                && !self.progress.update(target, |report| report.previews_planned >= number && is_complete(report))
            {
                sleep(POLL_EVERY / 5).await;
            }
            let report = self.progress.update(target, |report| report.clone());
            if !is_complete(&report) {
                return Err(ClusterError::unavailable(
                    report.error.as_deref().unwrap_or("the sync is still reading its segment"),
                )
                .into());
            }
            let super::plan::SyncPreview { additions, updates, removals } = report.preview;
            lists.push(pb::ListPreview {
                status: Some(self.status(&list)),
                additions: Some(additions),
                updates: Some(updates),
                removals: Some(removals),
            });
        }
        Ok(pb::PreviewSyncResponse { lists })
    }

    /// A page of the members whose latest change was refused.
    pub async fn refused(&self, request: pb::ListRefusedRequest) -> Result<pb::ListRefusedResponse, RpcError> {
        let name = format!("refused {}", request.sync);
        let limit = page::size(request.page_size)?;
        let after = page::decode_token(&name, &request.page_token)?.unwrap_or_default();
        let lists = self.lists_of(&request.sync).await?;
        let read = self.store.read(move |records, hasher| {
            let mut members = Vec::new();
            for SyncedListRecord { target, .. } in lists.iter().map(|list| &list.record) {
                let prefix = format!("{}\0{}\0{}\0", target.provider, target.list, target.key);
                let Some(after) = after.strip_prefix(&prefix).or((after < prefix).then_some("")) else { continue };
                for key in rows::refused_members(records, target, after) {
                    let key = key?;
                    members.push(refused_member(records, hasher, target, &key)?);
                    if members.len() == limit {
                        return Ok(pb::ListRefusedResponse {
                            members,
                            next_page_token: page::encode_token(&name, &(prefix + &key)),
                        });
                    }
                }
            }
            Ok(pb::ListRefusedResponse { members, next_page_token: String::new() })
        });
        Ok(read.await.map_err(ClusterError::from)?)
    }
}

fn refused_member(
    records: &dyn Records,
    hasher: &ListHasher,
    target: &ExternalList,
    key: &str,
) -> Result<pb::RefusedMember, ReadRowError> {
    let holders = holders::with_tag(records, target, key_tag(hasher, target, key))?;
    let customer = holders
        .into_iter()
        .filter(|(_, holder)| holder.all_keys().any(|own| own == key))
        .filter_map(|(_, holder)| holder.customer)
        .min();
    let is_addition = rows::member(records, target, key)?.is_some_and(|sent| sent.state.is_some());
    Ok(pb::RefusedMember {
        list: target.list.clone(),
        key: key.to_owned(),
        customer_id: crate::string_or_empty(customer),
        action: if is_addition { "add" } else { "remove" }.to_owned(),
        reason: rows::refusal(records, target, key)?.unwrap_or_default(),
    })
}

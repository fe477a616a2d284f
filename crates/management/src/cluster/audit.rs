//! The audit log, newest first.

use baton_model::audit::{AuditChange, AuditRecord};
use baton_ports::errors::ClusterError;
use baton_rpc::page;
use baton_rpc::request::invalid_field;
use baton_rpc::status::RpcError;
use baton_wire::instant;
use baton_wire::pb::admin::v1 as pb;
use jiff::Timestamp;

use super::ClusterService;

/// The name of the list in its page tokens.
const AUDIT: &str = "audit";

/// The fewest entries that are read at a time.
const BATCH_MIN: usize = 100;

impl ClusterService {
    pub(super) async fn audit_log(&self, request: pb::GetAuditLogRequest) -> Result<pb::AuditLog, RpcError> {
        let mut before = page::decode_numeric_token(AUDIT, &request.page_token)?;
        let size = page::size(request.page_size)?;
        let time =
            |field, time: Option<_>| time.map(instant::from_pb).transpose().map_err(|it| invalid_field(field, it));
        let since = time("since_time", request.since_time)?.unwrap_or(Timestamp::MIN);
        let until = time("until_time", request.until_time)?.unwrap_or(Timestamp::MAX);
        let person = request.person.trim().to_lowercase();
        let is_wanted =
            |entry: &AuditRecord| (since..until).contains(&entry.at) && entry.by.to_lowercase().contains(&person);
        // Read one extra entry to learn whether there is another page. The log's retention bounds the search.
        let mut entries = Vec::new();
        while entries.len() <= size {
            let batch = self.system.audit_entries(before, size.max(BATCH_MIN) + 1).await;
            let batch = batch.map_err(ClusterError::unavailable)?;
            let Some(oldest) = batch.last() else { break };
            before = Some(oldest.number);
            entries.extend(batch.into_iter().filter(is_wanted));
        }
        let more = entries.len() > size;
        entries.truncate(size);
        let entries = self.list.resolve(entries).await.map_err(ClusterError::from)?;
        let last = entries.last().filter(|_| more);
        let next_page_token = last.map_or_default(|entry| page::encode_token(AUDIT, &entry.number.to_string()));
        Ok(pb::AuditLog { entries: entries.into_iter().map(entry_to_pb).collect(), next_page_token })
    }
}

fn entry_to_pb(entry: AuditRecord) -> pb::AuditEntry {
    let AuditRecord { number, at, by, action, changes, refused } = entry;
    let change = |AuditChange { what, before, after }| pb::AuditChange { what, before, after };
    pb::AuditEntry {
        number,
        at: Some(instant::to_pb(at)),
        by,
        action,
        changes: changes.into_iter().map(change).collect(),
        refused: refused.unwrap_or_default(),
    }
}

//! Pages of the suppression list, in the order of its keys.

use baton_model::suppression::{SuppressionCause, SuppressionRecord};
use baton_model::taxonomy::ChannelKind;
use baton_ports::errors::ClusterError;
use baton_ports::record_store::Records;
use baton_rpc::audit_actor::AuditActor;
use baton_rpc::page;
use baton_rpc::request::check_workspace;
use baton_rpc::status::RpcError;
use baton_storage::records::ReadRowError;
use baton_storage::records::suppression_list::{self as rows, ListKey};
use baton_wire::pb::v1 as pb;
use baton_wire::suppression::to_pb;

use super::{RawAddress, SuppressionService, parse_address, parse_cause, parse_kind};

/// The most records that one page scans, and the most entries that it returns. These keep a response quick and small.
const SCANNED_MAX: usize = 20_000;
const ENTRIES_MAX: usize = 2_000;

/// Which entries to list.
#[derive(Clone, Copy)]
struct EntryFilter {
    kind: Option<ChannelKind>,
    cause: Option<SuppressionCause>,
    includes_lifted: bool,
}

impl SuppressionService {
    /// `exported_by` is recorded in the audit log.
    pub(super) async fn page(
        &self,
        request: pb::ListSuppressionsRequest,
        exported_by: Option<&AuditActor>,
    ) -> Result<pb::ListSuppressionsResponse, RpcError> {
        let pb::ListSuppressionsRequest {
            workspace,
            address,
            channel_type,
            cause,
            include_lifted,
            page_size,
            page_token,
        } = request;
        check_workspace(workspace)?;
        let list = format!("suppressions {channel_type}\0{cause}\0{include_lifted}");
        let after =
            page::decode_token(&list, &page_token)?.map(|cursor| cursor.parse().map_err(|_| page::invalid_token()));
        let address = (!address.is_empty()).then(|| parse_address(address, "")).transpose()?;
        let filter = EntryFilter {
            kind: parse_kind(&channel_type)?,
            cause: parse_cause(&cause)?,
            includes_lifted: include_lifted,
        };
        let after = after.transpose()?;
        let limit = page::size(page_size)?;
        if let Some(by) = exported_by {
            self.audit_list("export", by, Vec::new()).await?;
        }
        self.list.catch_up().await.map_err(ClusterError::from)?;
        let destinations = address.map(|address| self.destinations(&RawAddress { kind: filter.kind, ..address }));
        let read = self.list.read(move |records, hasher| {
            let Some(destinations) = destinations else { return scan(records, filter, after, limit) };
            // The destinations are of that type. The record of an erased customer does not say which it has.
            let filter = EntryFilter { kind: None, ..filter };
            let found = destinations.iter().map(|one| hasher.records(records, one)).collect::<Result<Vec<_>, _>>()?;
            Ok((found.into_iter().flatten().filter_map(|record| matching(record, filter)).collect(), None))
        });
        let (records, next) = read.await.map_err(ClusterError::from)?;
        Ok(pb::ListSuppressionsResponse {
            suppressions: records.into_iter().flat_map(to_pb).collect(),
            next_page_token: next.map_or_default(|next| page::encode_token(&list, &next.to_string())),
        })
    }
}

/// The next matching records, and the key after which to continue if there may be more.
fn scan(
    records: &dyn Records,
    filter: EntryFilter,
    after: Option<u128>,
    limit: usize,
) -> Result<(Vec<SuppressionRecord>, Option<u128>), ReadRowError> {
    let mut found = Vec::new();
    let mut entries = 0;
    let mut last = None;
    for (scanned, row) in rows::records(records, after.map(ListKey)).enumerate() {
        if found.len() == limit || entries >= ENTRIES_MAX || scanned == SCANNED_MAX {
            return Ok((found, last));
        }
        let (key, record) = row?;
        last = Some(key.0);
        found.extend(matching(record, filter).inspect(|record| entries += record.entries.len()));
    }
    Ok((found, None))
}

/// The record with only the entries that match; `None` if none does.
fn matching(mut record: SuppressionRecord, filter: EntryFilter) -> Option<SuppressionRecord> {
    record.entries.retain(|entry| {
        (entry.is_active || filter.includes_lifted) && filter.cause.is_none_or(|cause| cause == entry.cause)
    });
    let is_of_kind = filter.kind.is_none_or(|kind| record.address.as_ref().is_some_and(|address| address.kind == kind));
    (is_of_kind && !record.entries.is_empty()).then_some(record)
}

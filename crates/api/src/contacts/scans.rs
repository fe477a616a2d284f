//! The calls that look through all customers, one part of a shard for each page.

use baton_control::system::audit::AuditedCall;
use baton_customer::UNDONE_IMPORT;
use baton_model::address::{AddressKind, LookupAddress};
use baton_model::event::IMPORTED;
use baton_model::profile::Profile;
use baton_model::text_id::CustomerId;
use baton_model::value::{EncodedFields, Value};
use baton_ports::errors::ClusterError;
use baton_ports::events::IngestEvent;
use baton_ports::record_store::Records;
use baton_rpc::audit_actor::AuditActor;
use baton_rpc::page;
use baton_rpc::status::RpcError;
use baton_storage::records::{ReadRowError, erasures, profile_of};
use baton_wire::pb::v1 as pb;
use futures::{StreamExt as _, TryStreamExt as _, stream};
use serde_json::json;

use super::update::historical_identify;
use super::{CALLS_AT_ONCE, ContactService};
use crate::customers::addresses::AddressHolders;
use crate::scan_cursor::ScanCursor;
use crate::suppressions::import::import_name;

const PAGE_CUSTOMERS: usize = 500;

/// The scope of page tokens.
const LIST: &str = "contacts";

impl ContactService {
    pub(super) fn cursor(&self, token: &str) -> Result<ScanCursor, RpcError> {
        let topology = self.0.system.topology();
        let cursor = page::decode_token(LIST, token)?.map(|cursor| serde_json::from_str(&cursor));
        let (position, progress) = cursor.transpose().map_err(|_| page::invalid_token())?.unwrap_or_default();
        Ok(ScanCursor::parse(position, progress, &topology.slots, topology.initial_shard_count())
            .ok_or_else(page::invalid_token)?)
    }

    pub(super) async fn undo_here(
        &self,
        request: pb::UndoContactImportRequest,
        cursor: ScanCursor,
        by: &AuditActor,
    ) -> Result<pb::UndoContactImportResponse, RpcError> {
        let name = import_name(&request.name)?;
        if request.page_token.is_empty() {
            self.0
                .system
                .record_paged_audit(AuditedCall::new("customer undo import", by), name.clone(), "undone")
                .await?;
        }
        let context: EncodedFields =
            [(IMPORTED.to_owned(), Value::Bool(true)), (UNDONE_IMPORT.to_owned(), Value::from(name.as_str()))]
                .into_iter()
                .collect();
        let event = move |customer, profile: Profile| {
            let is_affected = profile.statements().any(|statement| statement.is_from_import(&name));
            is_affected.then(|| IngestEvent { customer, event: historical_identify(context.clone()) })
        };
        let (events, next_page_token) = self.scan(cursor, event).await?;
        let customers = events.len() as u64;
        self.0.ingest_anywhere(events).await?;
        Ok(pb::UndoContactImportResponse { customers, next_page_token })
    }

    pub(super) async fn pairs_here(&self, cursor: ScanCursor) -> Result<pb::ListPairsResponse, RpcError> {
        let (subscribers, next_page_token) = self.scan(cursor, possible_subscriber).await?;
        Ok(pb::ListPairsResponse { pairs: self.pairs(subscribers).await?, next_page_token })
    }

    /// Returns the pairs that these subscribers form with the other holders of their addresses.
    pub(super) async fn pairs(
        &self,
        subscribers: Vec<(CustomerId, LookupAddress)>,
    ) -> Result<Vec<pb::SubscriberPair>, RpcError> {
        let (ids, emails): (Vec<_>, Vec<_>) = subscribers.into_iter().unzip();
        let holders = self.0.find_all(emails).await.map_err(ClusterError::unavailable)?;
        let pairs: Vec<_> = ids.into_iter().zip(holders).map(|(id, holders)| self.pair(id, holders)).collect();
        let pairs: Vec<_> = stream::iter(pairs).buffered(CALLS_AT_ONCE).try_collect().await?;
        Ok(pairs.into_iter().flatten().collect())
    }

    async fn pair(&self, id: CustomerId, holders: AddressHolders) -> Result<Option<pb::SubscriberPair>, RpcError> {
        if holders.identified().count() < 2 {
            return Ok(None);
        }
        let holders = self.0.describe(holders.identified().cloned().collect()).await?;
        let Some(subscriber) = holders.iter().find(|holder| holder.id == id && holder.stands_for_address()) else {
            return Ok(None);
        };
        let (claiming, others): (Vec<_>, Vec<_>) = holders
            .iter()
            .filter(|holder| holder.id != id && !holder.is_provisional())
            .partition(|holder| holder.may_absorb(subscriber));
        let (customer, obstacle) = match (&claiming[..], &others[..]) {
            ([only], _) => (only, String::new()),
            ([first, second, ..], _) => (first, format!("`{}` has proven the address too", second.id)),
            ([], [first, ..]) if !subscriber.is_provisional() => (first, "a service has used both ids".to_owned()),
            ([], [first, ..]) => (first, "no server has stated the address as verified for this id".to_owned()),
            ([], []) => return Ok(None),
        };
        Ok(Some(pb::SubscriberPair { subscriber_id: id.to_string(), customer_id: customer.id.to_string(), obstacle }))
    }

    /// Returns what `select` makes of the next customers, and the token of the next page.
    async fn scan<T: Send + 'static>(
        &self,
        cursor: ScanCursor,
        select: impl Fn(CustomerId, Profile) -> Option<T> + Send + 'static,
    ) -> Result<(Vec<T>, String), RpcError> {
        let after = cursor.after.clone();
        let read = move |records: &dyn Records| read_page(records, after.as_ref(), select);
        let (selected, last) = self.0.customers.served(cursor.shard)?.scan(read).await?;
        let (position, progress) = cursor.advance(last);
        let is_last = position == self.0.system.topology().initial_shard_count();
        Ok((
            selected,
            if is_last { String::new() } else { page::encode_token(LIST, &json!([position, progress]).to_string()) },
        ))
    }
}

/// Returns the id and the email address of a customer who may be provisional.
pub(super) fn possible_subscriber(id: CustomerId, profile: Profile) -> Option<(CustomerId, LookupAddress)> {
    let Profile { traits, .. } = profile;
    let email = LookupAddress::from_traits(AddressKind::Email, &traits)?;
    id.may_be_provisional().then_some((id, email))
}

/// Returns what `select` makes of a shard's next customers, and the last id unless there are no more.
pub(super) fn read_page<T>(
    records: &dyn Records,
    after: Option<&CustomerId>,
    select: impl Fn(CustomerId, Profile) -> Option<T>,
) -> Result<(Vec<T>, Option<CustomerId>), ReadRowError> {
    let ids = erasures::customer_ids(records, after, PAGE_CUSTOMERS)?;
    let last = ids.get(PAGE_CUSTOMERS - 1).cloned();
    let mut selected = Vec::new();
    for id in ids {
        let profile = profile_of(records, &id)?;
        selected.extend(select(id, profile));
    }
    Ok((selected, last))
}

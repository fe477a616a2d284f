//! Sends a restore's erasures to their shards, so that no erased customer comes back.

use std::collections::BTreeMap;

use baton_backup::restore::{ErasureRecord, RestoreInput};
use baton_model::plural::counted;
use baton_wire::limits::LIST_ENTRIES_MAX;
use baton_wire::pb::admin::v1 as admin;
use baton_wire::pb::v1 as pb;
use futures::future::try_join_all;
use tokio::time::{sleep, timeout};

use super::pieces::PieceSender;
use super::{ACTIVE_WAIT_MAX, POLL_INTERVAL};
use crate::verbs::erasure;
use crate::verbs::paging::Pages;
use crate::{CliError, ClusterConnection};

/// The most bytes of records in one request.
const REQUEST_BYTES_MAX: usize = 2 << 20;

/// Returns the number of restored customers that are erased again. `secret_id` names the secret of the backup.
pub(super) async fn repeat(
    connection: &ClusterConnection,
    input: &RestoreInput,
    shard_count: u32,
    secret_id: &str,
) -> Result<u64, CliError> {
    input.erasures.check_secret(secret_id)?;
    let manifest = input.base.manifest();
    let mut requests = BTreeMap::<u32, Vec<(usize, Vec<String>)>>::new();
    // A request that has a newer erasure makes its shard search all customers. The order keeps those together.
    for ErasureRecord { id, record, .. } in input.erasures.iter() {
        let of_shard = requests.entry(id.slot.initial_shard(shard_count).0).or_default();
        match of_shard
            .last_mut()
            .filter(|(bytes, records)| *bytes < REQUEST_BYTES_MAX && records.len() < LIST_ENTRIES_MAX)
        {
            Some((bytes, records)) => {
                *bytes += record.len();
                records.push(record.clone());
            }
            None => of_shard.push((record.len(), vec![record.clone()])),
        }
    }
    let restore_shard = async |(shard, requests): (u32, Vec<(usize, Vec<String>)>)| {
        let mut customers = 0;
        for (_, records) in requests {
            let request = admin::RestoreErasuresRequest {
                backup: manifest.id.clone(),
                shard,
                as_of: Some(PieceSender::as_of(manifest.parts.iter())),
                secret_id: secret_id.to_owned(),
                records,
                page_token: String::new(),
            };
            let mut pages = Pages::new(connection, request);
            while let Some(page) = pages.try_next().await? {
                customers += page.customers;
            }
        }
        Ok::<_, CliError>(customers)
    };
    Ok(try_join_all(requests.into_iter().map(restore_shard)).await?.into_iter().sum())
}

/// Waits until the shards have deleted that many customers, and describes the result.
pub(super) async fn finish(connection: &ClusterConnection, customers: u64) -> String {
    let request = pb::ListErasuresRequest { in_progress: true, ..Default::default() };
    let done = async {
        while !erasure::fetch_all(connection, request.clone()).await.is_ok_and(|pending| pending.is_empty()) {
            sleep(POLL_INTERVAL).await;
        }
    };
    let rest = timeout(ACTIVE_WAIT_MAX, done)
        .await
        .map_or("; see `baton erasure list --in-progress` for the last ones", |()| "");
    format!("repeated the erasure of {} that the backup still had{rest}", counted(customers, "customer"))
}

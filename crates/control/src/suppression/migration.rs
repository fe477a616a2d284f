//! Migrates opt-outs into the suppression list from a store or a backup of a data format below 8.
//!
//! Those formats store the phone numbers that replied STOP in the system group (the Raft group for cluster-wide state),
//! and bounces, complaints, unsubscribes by link and push tokens in customers' profiles.
//!
//! Each *statement* (a change to the list) keeps its original time, so copying it again, or after a newer one, changes
//! nothing. Until an opt-out is copied, it applies from its old location.

mod audit;
mod profiles;

use std::sync::Arc;
use std::time::Duration;

use baton_governance::destination;
use baton_model::ids::{DefinitionsVersion, ShardId};
use baton_model::opt_out::{NumberOptOut, OptOutNumber};
use baton_model::suppression::{
    DestinationAddress, SuppressionAction, SuppressionCause, SuppressionRecord, SuppressionScope, SuppressionStatement,
};
use baton_model::taxonomy::Taxonomy;
use baton_model::text_id::CustomerId;
use baton_ports::replica::{ReplicaPort, read_rows_ahead};
use baton_storage::records::suppression_list::{self as rows, ListGroup, TokenOwner};
use baton_storage::records::{opt_out, opt_out_deletion, opt_outs};
use tokio::time::sleep;

use self::profiles::{LegacyCustomer, read_page};
use super::{LedReplicas, SuppressionError, SuppressionList};
use crate::definitions::DefinitionStore;

const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// The number of phone numbers or customers that are copied in one batch.
const BATCH_SIZE: usize = 500;

/// The delay before copied numbers are deleted from the system group. By then, every node that still sends knows that
/// the copy is complete.
const DELETE_DELAY: Duration = Duration::from_secs(10);

/// The author of migrated statements.
const BY: &str = "migration";

impl SuppressionList {
    /// Moves the phone numbers from the system group to the list. Acts only while this node leads the system group.
    pub async fn migrate_opt_outs(self: Arc<Self>) {
        loop {
            sleep(POLL_INTERVAL).await;
            let is_controller = self.system.controller_term().is_some();
            let Some(group) = self.system.topology().list_group.clone().filter(|_| is_controller) else { continue };
            let done = if group.lacks_opt_outs {
                self.copy_opt_outs(group).await
            } else {
                self.delete_legacy_opt_outs().await
            };
            match done {
                Ok(true) => return,
                Ok(false) => {}
                Err(error) => tracing::warn!(%error, "failed to move opt-outs to the suppression list; will retry"),
            }
        }
    }

    /// Copies from the profiles of each shard that this node leads, until all shards are copied. Later backups record
    /// the completion and are not migrated again, because a profile is less exact than the list about which address
    /// opted out of what.
    pub async fn migrate_profiles(
        self: Arc<Self>,
        led: impl Fn() -> LedReplicas + Sync,
        definitions: Arc<DefinitionStore>,
    ) {
        loop {
            sleep(POLL_INTERVAL).await;
            // Wait for the documents, which define the types of channels. A restore writes them last, after the list.
            if self.group().is_none() || definitions.version() == DefinitionsVersion(0) {
                continue;
            }
            match self.copy_profiles(&led, &definitions.newest().current().taxonomy).await {
                Ok(true) => return tracing::info!("copied the opt-outs of all profiles to the suppression list"),
                Ok(false) => {}
                Err(error) => {
                    tracing::warn!(%error, "failed to copy profile opt-outs to the suppression list; will retry");
                }
            }
        }
    }

    /// Builds a phone number's record from the opt-outs that are still in the system group.
    pub(super) async fn legacy_record(
        &self,
        destination: &DestinationAddress,
    ) -> Result<SuppressionRecord, SuppressionError> {
        let mut record = SuppressionRecord::default();
        let kind = destination.address.kind;
        let spellings = destination::spellings(&destination.address).into_iter().map(|it| it.as_str().to_owned());
        let digits = spellings.chain(destination.other_digits.clone());
        // Parsing strips a leading `00`. Add one, so that the number's own zeros are preserved.
        let numbers: Vec<OptOutNumber> =
            digits.filter_map(|digits| OptOutNumber::new(kind, &format!("00{digits}"))).collect();
        let stored = self.system.read(move |records| {
            let read_number =
                |number: OptOutNumber| opt_out(records, &number).map(|stored| Some((number, stored?))).transpose();
            numbers.into_iter().filter_map(read_number).collect::<Result<Vec<_>, _>>()
        });
        for (number, stored) in stored.await.map_err(SuppressionError::new)? {
            record.apply(&statement_from_opt_out(&number, stored), self.clock.now());
        }
        Ok(record)
    }

    /// Returns whether all shards are copied.
    async fn copy_profiles(
        &self,
        led: impl Fn() -> LedReplicas,
        taxonomy: &Taxonomy,
    ) -> Result<bool, SuppressionError> {
        let is_copied = async |shard| self.read(move |records, _| rows::is_copied(records, shard)).await;
        if !is_copied(None).await? {
            self.catch_up().await?;
        }
        if is_copied(None).await? {
            return Ok(true);
        }
        let topology = self.system.topology();
        let mut are_all_copied = true;
        for &shard in topology.shards.keys() {
            if !is_copied(Some(shard)).await? {
                match led().remove(&shard) {
                    Some(replica) => self.copy_shard(shard, &replica, taxonomy).await?,
                    None => are_all_copied = false,
                }
            }
        }
        if are_all_copied && !topology.shards.is_empty() {
            self.write(vec![rows::copied_write(None).into()]).await?;
        }
        Ok(false)
    }

    /// Copies the numbers to the list. Returns `false` (not finished), because the originals must still be deleted.
    async fn copy_opt_outs(&self, group: ListGroup) -> Result<bool, SuppressionError> {
        let mut after: Option<OptOutNumber> = None;
        loop {
            let page = self
                .system
                .read(move |records| opt_outs(records, after.as_ref(), BATCH_SIZE))
                .await
                .map_err(SuppressionError::new)?;
            let Some((last, _)) = page.last() else { break };
            after = Some(last.clone());
            self.write_statements(
                page.into_iter().map(|(number, stored)| statement_from_opt_out(&number, stored)).collect(),
            )
            .await?;
        }
        let mut writer = self.system.writer().await.map_err(SuppressionError::new)?;
        let row = rows::group_write(&ListGroup { lacks_opt_outs: false, ..group });
        writer.write(vec![row], writer.version()).await.map_err(SuppressionError::new)?;
        tracing::info!("moved the phone numbers that replied STOP to the suppression list");
        Ok(false)
    }

    /// Deletes the copied numbers from the system group, and returns `true` (finished).
    async fn delete_legacy_opt_outs(&self) -> Result<bool, SuppressionError> {
        sleep(DELETE_DELAY).await;
        loop {
            let page =
                self.system.read(|records| opt_outs(records, None, BATCH_SIZE)).await.map_err(SuppressionError::new)?;
            if page.is_empty() {
                return Ok(true);
            }
            let mut writer = self.system.writer().await.map_err(SuppressionError::new)?;
            let rows = page.iter().map(|(number, _)| opt_out_deletion(number)).collect();
            writer.write(rows, writer.version()).await.map_err(SuppressionError::new)?;
        }
    }

    async fn copy_shard(
        &self,
        shard: ShardId,
        replica: &Arc<dyn ReplicaPort>,
        taxonomy: &Taxonomy,
    ) -> Result<(), SuppressionError> {
        let done = rows::copied_write(Some(shard));
        let mut after: Option<CustomerId> = None;
        loop {
            let page = read_rows_ahead(Arc::clone(replica), move |records| read_page(records, after.as_ref()));
            let page = page.await.map_err(SuppressionError::new)?.map_err(SuppressionError::new)?;
            let Some(last) = page.last() else { return self.write(vec![done.into()]).await.map(drop) };
            after = Some(last.id.clone());
            self.write_statements(page.iter().flat_map(|stored| stored.statements(self, taxonomy)).collect()).await?;
            let devices = page
                .iter()
                .flat_map(|LegacyCustomer { id, profile, .. }| profile.devices.iter().map(move |device| (id, device)));
            let claims = devices.map(|(customer, (token, device))| {
                (token.clone(), TokenOwner { customer: customer.clone(), at: device.seen_at })
            });
            let claims = claims.collect();
            self.claim_tokens(claims).await?;
        }
    }
}

/// Converts an opt-out row of the system group to a statement.
pub fn statement_from_opt_out(
    number: &OptOutNumber,
    NumberOptOut { is_stopped, at, by }: NumberOptOut,
) -> SuppressionStatement {
    let action = if is_stopped {
        SuppressionAction::from_keyword(true)
    } else {
        SuppressionAction::Lift(vec![SuppressionCause::Stop], Some(SuppressionScope::Everything))
    };
    let address = destination::international(number.kind(), number.digits());
    SuppressionStatement { address, action, at: Some(at), id: format!("{BY} {at}"), by, detail: String::new() }
}

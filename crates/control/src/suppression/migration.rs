//! All copying between stores that an upgrade needs.
//!
//! Copies into the list what was stored before format 8, or comes from a backup of that time: the numbers that replied STOP, which are in the
//! system group, and the bounces, complaints, unsubscribes by link and push tokens, which are in profiles.
//!
//! Each statement keeps its time, so copying it again, or after a newer one, changes nothing. Until it is copied it applies where it is.

mod audit;
mod profiles;

use std::sync::Arc;
use std::time::Duration;

use baton_governance::destination;
use baton_model::format::DataFormat;
use baton_model::ids::{DefinitionsVersion, ShardId};
use baton_model::opt_out::{NumberOptOut, OptOutNumber};
use baton_model::permission::RecipientSuppressions;
use baton_model::profile::Profile;
use baton_model::suppression::{
    DestinationAddress, SuppressionAction, SuppressionCause, SuppressionEntry, SuppressionRecord, SuppressionScope,
    SuppressionStatement,
};
use baton_model::taxonomy::{Channel, ChannelKind, Taxonomy};
use baton_model::text_id::CustomerId;
use baton_ports::replica::{Replica, read_rows_ahead};
use baton_storage::records::suppression_list::{self as rows, ListGroup, TokenOwner};
use baton_storage::records::{opt_out, opt_out_deletion, opt_outs};
use tokio::time::sleep;

use self::profiles::{Stored, read_page};
use super::group::leads;
use super::{LedReplicas, ListError, SuppressionList};
use crate::definitions::DefinitionStore;

const LOOK_EVERY: Duration = Duration::from_millis(500);

/// Numbers or customers that are copied in one batch.
const AT_ONCE: usize = 500;

/// By then no node still sends on a confirmation from before the copy was complete.
const FORGET_AFTER: Duration = Duration::from_secs(10);

/// Who states what a profile says.
const BY: &str = "migration";

impl SuppressionList {
    /// Copies the numbers of the system group whenever this node leads it, and then removes them there.
    pub async fn migrate_opt_outs(self: Arc<Self>) {
        loop {
            sleep(LOOK_EVERY).await;
            let Some(group) = self.system.topology().list_group.clone().filter(|_| leads(self.system.group())) else {
                continue;
            };
            let done =
                if group.lacks_opt_outs { self.copy_opt_outs(group).await } else { self.forget_opt_outs().await };
            match done {
                Ok(true) => return,
                Ok(false) => {}
                Err(error) => tracing::warn!(%error, "failed to move opt-outs to the suppression list; will retry"),
            }
        }
    }

    /// Copies from the profiles of each shard that this node leads, until all shards are copied. A backup that is taken afterwards says so,
    /// and is not copied again: a profile tells less exactly than the list which address opted out, and of what.
    pub async fn migrate_profiles(
        self: Arc<Self>,
        led: impl Fn() -> LedReplicas + Sync,
        definitions: Arc<DefinitionStore>,
    ) {
        loop {
            sleep(LOOK_EVERY).await;
            // A restore brings the documents last, after the list, and only they say which type a channel has.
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

    /// Below format 9 a profile does not name its former addresses, so support's correction copies their opt-outs to the new one.
    pub async fn copy_to_corrected(&self, kind: ChannelKind, profile: &Profile, new: &str) -> Result<(), ListError> {
        let new = self
            .destination(kind, new, &profile.country_traits())
            .filter(|_| self.system.format() < DataFormat::PERSONAL_OPT_OUTS);
        let Some(new) = new else { return Ok(()) };
        self.catch_up().await?;
        let old = self.listed(vec![self.addresses_of(&Channel::placeholder(kind), profile)]).await?;
        let copy = |SuppressionEntry { cause, scope, at, id, by, .. }| SuppressionStatement {
            address: new.address.clone(),
            action: if scope == SuppressionScope::Everything && cause == SuppressionCause::Stop {
                SuppressionAction::Suppress(SuppressionCause::Unsubscribe, SuppressionScope::Marketing)
            } else if scope == SuppressionScope::Everything {
                SuppressionAction::Suppress(cause, SuppressionScope::Marketing)
            } else {
                SuppressionAction::Suppress(cause, scope)
            },
            at: Some(at),
            id,
            by,
            detail: "copied from the customer's previous address".to_owned(),
        };
        let copies = old.iter().flat_map(RecipientSuppressions::personal_entries).cloned().map(copy).collect();
        self.state(copies).await.map(drop)
    }

    /// What the system group has about a number that is not copied yet.
    pub(super) async fn record_of_system(
        &self,
        destination: &DestinationAddress,
    ) -> Result<SuppressionRecord, ListError> {
        let mut of_system = SuppressionRecord::default();
        let kind = destination.address.kind;
        let spellings = destination::spellings(&destination.address).into_iter().map(|it| it.as_str().to_owned());
        let digits = spellings.chain(destination.other_digits.clone());
        let numbers: Vec<OptOutNumber> =
            digits.filter_map(|digits| OptOutNumber::new(kind, &format!("00{digits}"))).collect();
        let said = self.system.read(move |records| {
            let of = |number: OptOutNumber| opt_out(records, &number).map(|said| Some((number, said?))).transpose();
            numbers.into_iter().filter_map(of).collect::<Result<Vec<_>, _>>()
        });
        for (number, said) in said.await.map_err(ListError::of)? {
            of_system.apply(&statement_of_opt_out(&number, said), self.clock.now());
        }
        Ok(of_system)
    }

    /// Returns whether all shards are copied.
    async fn copy_profiles(&self, led: impl Fn() -> LedReplicas, taxonomy: &Taxonomy) -> Result<bool, ListError> {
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

    async fn copy_opt_outs(&self, group: ListGroup) -> Result<bool, ListError> {
        let mut after: Option<OptOutNumber> = None;
        loop {
            let page = self
                .system
                .read(move |records| opt_outs(records, after.as_ref(), AT_ONCE))
                .await
                .map_err(ListError::of)?;
            let Some((last, _)) = page.last() else { break };
            after = Some(last.clone());
            self.state(page.into_iter().map(|(number, said)| statement_of_opt_out(&number, said)).collect()).await?;
        }
        let mut writer = self.system.writer().await.map_err(ListError::of)?;
        let row = rows::group_write(&ListGroup { lacks_opt_outs: false, ..group });
        writer.write(vec![row], writer.version()).await.map_err(ListError::of)?;
        tracing::info!("moved the phone numbers that replied STOP to the suppression list");
        Ok(false)
    }

    async fn forget_opt_outs(&self) -> Result<bool, ListError> {
        sleep(FORGET_AFTER).await;
        loop {
            let page = self.system.read(|records| opt_outs(records, None, AT_ONCE)).await.map_err(ListError::of)?;
            if page.is_empty() {
                return Ok(true);
            }
            let mut writer = self.system.writer().await.map_err(ListError::of)?;
            let rows = page.iter().map(|(number, _)| opt_out_deletion(number)).collect();
            writer.write(rows, writer.version()).await.map_err(ListError::of)?;
        }
    }

    async fn copy_shard(
        &self,
        shard: ShardId,
        replica: &Arc<dyn Replica>,
        taxonomy: &Taxonomy,
    ) -> Result<(), ListError> {
        let done = rows::copied_write(Some(shard));
        let mut after: Option<CustomerId> = None;
        loop {
            let page = read_rows_ahead(Arc::clone(replica), move |records| read_page(records, after.as_ref()));
            let page = page.await.map_err(ListError::of)?.map_err(ListError::of)?;
            let Some(last) = page.last() else { return self.write(vec![done.into()]).await.map(drop) };
            after = Some(last.id.clone());
            self.state(page.iter().flat_map(|stored| stored.statements(self, taxonomy)).collect()).await?;
            let devices = page
                .iter()
                .flat_map(|Stored { id, profile, .. }| profile.devices.iter().map(move |device| (id, device)));
            let claims = devices.map(|(customer, (token, device))| {
                (token.clone(), TokenOwner { customer: customer.clone(), at: device.seen_at })
            });
            let claims = claims.collect();
            self.claim(claims).await?;
        }
    }
}

/// What a row of the system group says about a number.
pub fn statement_of_opt_out(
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

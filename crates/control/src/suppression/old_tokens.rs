//! Removes the suppression list's ownership rows for push tokens that are no longer in use. Apps get new tokens all the
//! time, and a profile keeps only the newest.
//!
//! Age alone is not enough: while a profile has the token, the row is needed to remove it from there when another
//! customer registers it. So each node compares the old rows with the profiles of the shards that it leads. It also
//! removes the rows of customers who no longer exist, because an erasure knows only the tokens in the profile and the
//! retained events.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use baton_model::ids::DefinitionsVersion;
use baton_ports::replica::read_rows_ahead;
use baton_storage::records::suppression_list::{self as rows, ListKey, SuppressionChange, TokenOwner};
use baton_storage::records::{ReadRowError, is_known_customer, profile_of};
use jiff::{SignedDuration, Timestamp};
use tokio::time::sleep;

use super::{LedReplicas, SuppressionError, SuppressionList};

/// The rows in one page. At one page per `PAGE_INTERVAL`, a million tokens take a quarter of an hour.
const PAGE_ROWS: usize = 1_000;
const PAGE_INTERVAL: Duration = Duration::from_secs(1);

/// The time between the starts of two passes, in customer time, which tests can advance.
const PASS_INTERVAL: SignedDuration = SignedDuration::from_hours(24);

impl SuppressionList {
    /// Makes a pass after the node has started and then once a day, until the node stops.
    pub async fn release_old_tokens(self: Arc<Self>, led: impl Fn() -> LedReplicas) {
        let mut began = None::<Timestamp>;
        let mut after = None;
        loop {
            sleep(PAGE_INTERVAL).await;
            let now = self.clock.now();
            let is_due = after.is_some() || began.is_none_or(|began| now.duration_since(began) >= PASS_INTERVAL);
            // A restore writes the documents last. Until then the profiles are incomplete.
            let has_profiles = self.system.group().gate().definitions_version > DefinitionsVersion(0);
            if !is_due || !has_profiles || self.group().is_none() || led().is_empty() {
                continue;
            }
            began = after.and(began).or(Some(now));
            after = self.release_page(led(), after, now).await.unwrap_or_else(|error| {
                tracing::warn!(
                    %error,
                    "failed to remove unused push tokens from the suppression list; will retry tomorrow"
                );
                None
            });
        }
    }

    /// Makes a full pass over the `led` shards now, without pauses.
    pub async fn release_unused_tokens(&self, led: LedReplicas) -> Result<(), SuppressionError> {
        self.catch_up().await?;
        let mut after = self.release_page(led.clone(), None, self.clock.now()).await?;
        while after.is_some() {
            after = self.release_page(led.clone(), after, self.clock.now()).await?;
        }
        Ok(())
    }

    /// Removes the unused tokens of one page. Returns the cursor for the next page, or `None` after the last.
    async fn release_page(
        &self,
        led: LedReplicas,
        after: Option<ListKey>,
        now: Timestamp,
    ) -> Result<Option<ListKey>, SuppressionError> {
        let Some(cluster) = self.system.topology().cluster.clone() else { return Ok(None) };
        let history = SignedDuration::from_hours(24 * i64::from(cluster.history_days));
        let page = self.read(move |records, _| rows::token_owners(records, after, PAGE_ROWS)).await?;
        let last = page.get(PAGE_ROWS - 1).map(|(token, _)| *token);
        let mut by_shard = BTreeMap::<_, Vec<(ListKey, TokenOwner)>>::new();
        for (token, owner) in page {
            let shard = self.system.shard_of(&owner.customer);
            by_shard.entry(shard).or_default().push((token, owner));
        }
        let mut unused = Vec::new();
        for (shard, replica) in led {
            let hasher = self.hasher()?;
            let Some(owners) = by_shard.remove(&shard) else { continue };
            let found = read_rows_ahead(replica, move |records| {
                let mut unused = Vec::new();
                for (token, owner) in owners {
                    let is_unused = if now.duration_since(owner.at) > history {
                        profile_of(records, &owner.customer)?.devices.keys().all(|known| hasher.token(known) != token)
                    } else {
                        !is_known_customer(records, &owner.customer)?
                    };
                    if is_unused {
                        unused.push(SuppressionChange::Release(token, owner));
                    }
                }
                Ok::<_, ReadRowError>(unused)
            });
            unused.extend(found.await.map_err(SuppressionError::new)?.map_err(SuppressionError::new)?);
        }
        if !unused.is_empty() {
            self.write(unused).await?;
        }
        Ok(last)
    }
}

//! Lets a broadcast reach each address once, however many customers have it.
//!
//! Customers who share an address can be on any shards, so the first of them *claims* the broadcast in the suppression
//! list's group. A claim costs a commit on every node, and few addresses are shared. So before a node sends its first
//! message of a broadcast, a job *scans* the address indexes of all shards, and only the addresses that it has found
//! twice need a claim. An address that becomes shared after that scan can get a second copy.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use baton_governance::destination;
use baton_model::address::AddressHash;
use baton_model::format::DataFormat;
use baton_model::ids::DefinitionsVersion;
use baton_model::reason::Reason;
use baton_model::suppression::CanonicalAddress;
use baton_model::taxonomy::Taxonomy;
use baton_ports::courier::{BroadcastCopy, ScreeningInput};
use baton_storage::records::suppression_list::{BroadcastClaim, ListKey, SuppressionChange, SuppressionEffect};
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};
use xxhash_rust::xxh3::xxh3_64;

use super::{ListHasher, ScreeningRefusal, SuppressionError, SuppressionList};

/// The most broadcasts that a node remembers. Beyond it, it forgets them all, and scans once more.
const BROADCASTS_MAX: usize = 4_096;

/// The pause after a scan that failed, as it does while a shard elects a leader. It doubles up to the maximum, because
/// each scan reads the other shards again.
const RETRY_DELAY: Duration = Duration::from_millis(250);
const RETRY_DELAY_MAX: Duration = Duration::from_secs(8);

/// What this node knows about the addresses that several customers have.
#[derive(Default)]
pub(super) struct SharedAddresses {
    /// When the node first needed them for each broadcast. Any scan that began later serves it.
    needed_since: Mutex<BTreeMap<(u64, DefinitionsVersion), Instant>>,
    /// The latest of those times.
    wanted: watch::Sender<Option<Instant>>,
    latest: watch::Sender<AddressScan>,
}

#[derive(Default)]
struct AddressScan {
    began: Option<Instant>,
    /// The fingerprints that occur more than once, in order.
    shared: Vec<AddressHash>,
    /// Why the next scan has not succeeded so far.
    failure: Option<String>,
}

impl SuppressionList {
    /// Returns whether the cluster's data format lets a broadcast reach each address once.
    pub fn sends_one_copy(&self) -> bool {
        self.system.format() >= DataFormat::ONE_COPY
    }

    /// Claims a broadcast for a customer's address, unless another customer has. Waits up to `wait_max` for the scan.
    pub async fn claim_address(
        &self,
        copy: &BroadcastCopy,
        screening: &ScreeningInput,
        taxonomy: &Taxonomy,
        wait_max: Duration,
    ) -> Result<(), ScreeningRefusal> {
        let Some(destination) = screening.destination.as_ref().filter(|_| self.sends_one_copy()) else { return Ok(()) };
        let fingerprint = copy.address.kind().fingerprint(copy.address.as_str().as_bytes());
        if !self.shared.contains(fingerprint, (broadcast_of(copy), copy.version), wait_max).await? {
            return Ok(());
        }
        // A customer whom the list refuses must not take the broadcast from one whom it permits.
        if let Some(reason) = self.refusal(&copy.customer, &copy.channel, screening, taxonomy).await {
            return Err(ScreeningRefusal::Never(reason));
        }
        let (address, claim) = self.hasher()?.claim(copy, &destination.address);
        let effects = self.write(vec![SuppressionChange::ClaimBroadcast(address, claim)]).await?;
        if effects.contains(&SuppressionEffect::BroadcastTaken) {
            return Err(ScreeningRefusal::Never(Reason::shared_address()));
        }
        Ok(())
    }

    /// Returns for each message whether another customer has claimed its broadcast, or `None` if nobody has so far.
    pub async fn taken_addresses(
        &self,
        copies: Vec<(BroadcastCopy, CanonicalAddress)>,
    ) -> Result<Vec<Option<bool>>, SuppressionError> {
        let taken = self.read(move |records, hasher| {
            let claims = copies.iter().map(|(copy, address)| hasher.claim(copy, address));
            claims.map(|(address, claim)| claim.is_taken(records, address)).collect()
        });
        taken.await
    }

    /// Calls `scan` whenever a broadcast needs it, until the node stops. It returns a fingerprint for each address of
    /// each customer in the cluster.
    pub async fn run_address_scans<F, E>(&self, scan: impl Fn() -> F)
    where
        F: Future<Output = Result<Vec<AddressHash>, E>>,
        E: std::fmt::Display,
    {
        let SharedAddresses { wanted, latest, .. } = &self.shared;
        let mut wanted = wanted.subscribe();
        let mut delay = RETRY_DELAY;
        loop {
            let done = latest.borrow().began;
            // The sender lives as long as `self`.
            let _ = wanted.wait_for(|since| *since > done).await;
            let began = Some(Instant::now());
            let found = scan().await.map_err(|error| error.to_string());
            let shared = match found {
                Ok(all) => tokio::task::spawn_blocking(|| repeated(all)).await.map_err(|error| error.to_string()),
                Err(failure) => Err(failure),
            };
            match shared {
                Ok(shared) => {
                    latest.send_replace(AddressScan { began, shared, failure: None });
                    delay = RETRY_DELAY;
                }
                Err(failure) => {
                    if delay == RETRY_DELAY_MAX {
                        tracing::warn!(%failure, "broadcasts are waiting for the search for shared addresses");
                    }
                    latest.send_modify(|scan| scan.failure = Some(failure));
                    sleep(delay).await;
                    delay = RETRY_DELAY_MAX.min(delay * 2);
                }
            }
        }
    }
}

impl ListHasher {
    fn claim(&self, copy: &BroadcastCopy, address: &CanonicalAddress) -> (ListKey, BroadcastClaim) {
        let customer = self.hash(&["broadcast claim", copy.customer.as_str()]);
        let claim = BroadcastClaim { broadcast: broadcast_of(copy), customer, enrolment: copy.enrolment };
        (self.address(address.kind, &destination::common_text(address)), claim)
    }
}

impl SharedAddresses {
    async fn contains(
        &self,
        fingerprint: AddressHash,
        broadcast: (u64, DefinitionsVersion),
        wait_max: Duration,
    ) -> Result<bool, ScreeningRefusal> {
        let since = Some(self.needed_since(broadcast));
        // Only the first messages of a broadcast need a timer.
        if self.latest.borrow().began < since {
            let _ = timeout(wait_max, self.latest.subscribe().wait_for(|scan| scan.began >= since)).await;
        }
        let scan = self.latest.borrow();
        if scan.began >= since {
            return Ok(scan.shared.binary_search(&fingerprint).is_ok());
        }
        let failure = scan.failure.as_ref().map_or_default(|failure| format!(": {failure}"));
        Err(ScreeningRefusal::Later(format!("the search for addresses that customers share has not finished{failure}")))
    }

    fn needed_since(&self, broadcast: (u64, DefinitionsVersion)) -> Instant {
        let mut all = self.needed_since.lock().unwrap_or_else(PoisonError::into_inner);
        if all.len() > BROADCASTS_MAX {
            all.clear();
        }
        *all.entry(broadcast).or_insert_with(|| {
            let now = Instant::now();
            self.wanted.send_replace(Some(now));
            now
        })
    }
}

fn broadcast_of(copy: &BroadcastCopy) -> u64 {
    xxh3_64(copy.journey.as_str().as_bytes())
}

/// Returns the values that occur more than once, in order.
fn repeated(mut all: Vec<AddressHash>) -> Vec<AddressHash> {
    all.sort_unstable();
    all.chunk_by(PartialEq::eq).filter_map(|run| run.get(1).copied()).collect()
}

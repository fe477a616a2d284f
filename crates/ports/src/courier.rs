//! What makes attempts: admits a send to a provider within that provider's limits, and tells how the attempt ended.
//!
//! ```text
//! admission (slot and rate token, in memory) ─▶ permit (durable) ─▶ pace ─▶ last checks ─▶ request
//! ```
//!
//! Admission comes first, so that a send which waits for its provider has nothing written, and is not in doubt after a crash.

use std::sync::Arc;
use std::time::Duration;

use baton_model::permission::ContactIntent;
use baton_model::profile::Profile;
use baton_model::queue::DeliveryRoute;
use baton_model::reason::Reason;
use baton_model::suppression::DestinationAddress;
use baton_model::text_id::JourneyId;
use futures::future::BoxFuture;

use crate::channel::{Delivery, Outcome};

/// How long a message waits for admission if it must end promptly: a test, a request for an item, or any while the test clock is stepped.
pub const BRIEFLY: Duration = Duration::from_secs(2);

/// Makes attempts over the providers of a node. Never retries: the shard that owns the send does, with a new permit.
pub trait Courier: Send + Sync {
    /// Admits one send now, if that overtakes no send that waits.
    fn try_admit(&self, route: &DeliveryRoute) -> Option<Box<dyn Admission>>;

    /// Waits for its turn, `patience` at most, and admits up to `wanted` sends. Admits none, without waiting, while all providers of the
    /// route are paused or not configured.
    fn admit(
        &self,
        route: DeliveryRoute,
        wanted: usize,
        patience: Duration,
    ) -> BoxFuture<'static, Vec<Box<dyn Admission>>>;

    /// Why sends on a route wait.
    fn obstacle(&self, route: &DeliveryRoute) -> Obstacle;

    /// Whether the reports of a provider may name messages by its own ids.
    fn reports_by_id(&self, _provider: &str) -> bool {
        false
    }
}

/// A slot and a rate token at one provider. Dropping it frees the slot, and returns the token if no attempt was made.
pub trait Admission: Send {
    /// Waits until a request now keeps to the provider's rate. Permits that were committed together would otherwise arrive as a burst.
    fn pace(&mut self) -> BoxFuture<'_, ()>;

    /// Makes the one attempt, within the provider's time limit. The error is why the message must not go to its address at all.
    fn attempt(&mut self, delivery: Delivery, screening: Screening) -> BoxFuture<'_, Result<Attempted, Reason>>;

    /// Admits the next send of the same route in place of this one, whose request has ended, without waiting for a free slot. Call it once
    /// at most. `None` if the provider's rate or circuit breaker does not allow it, or if it is the turn of other sends.
    fn successor(&self, route: &DeliveryRoute) -> Option<Box<dyn Admission>>;
}

/// What is checked right before a request, against kill switches and the suppression list.
#[derive(Clone)]
pub struct Screening {
    /// The journey that sends; `None` for a test, which no kill switch holds.
    pub journey: Option<JourneyId>,
    /// Where the message goes, if the list covers such addresses.
    pub destination: Option<DestinationAddress>,
    /// What kind of message it is.
    pub contact: ContactIntent,
    /// The recipient's profile, if the message depends on their subscriptions and former addresses.
    pub profile: Option<Arc<Profile>>,
}

/// How an attempt ended, and who was asked.
#[derive(Debug, Clone, PartialEq)]
pub struct Attempted {
    /// The name of the provider that was asked, or of the one that could not be. `None` if there was none to ask.
    pub provider: Option<String>,
    /// What a provider said stands in it on one line of a bounded length, without control characters and secrets.
    pub outcome: Outcome,
}

/// Why a send is not admitted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Obstacle {
    /// The provider that it waits for, if there is one.
    pub provider: Option<String>,
    /// For people.
    pub reason: String,
}

impl From<Obstacle> for Attempted {
    fn from(Obstacle { provider, reason }: Obstacle) -> Self {
        Self { provider, outcome: Outcome::NotAsked { reason, after: None } }
    }
}

//! The interface through which shards make delivery attempts within the limits of providers.
//!
//! A *send* is one message to one customer, and its *route* selects the providers that can carry it. An attempt has
//! these steps:
//!
//! 1. *Admission* reserves a concurrency slot and a rate token, in memory.
//! 2. The shard commits a durable *permit* for the attempt.
//! 3. The attempt is paced to the provider's rate, passes the final checks, and makes its request.
//!
//! Admission comes first so that a send which waits for its provider has no permit yet. After a crash, it is therefore
//! known not to have been sent.

use std::sync::Arc;
use std::time::Duration;

use baton_model::address::LookupAddress;
use baton_model::ids::{DefinitionsVersion, EnrolmentId};
use baton_model::permission::ContactIntent;
use baton_model::profile::Profile;
use baton_model::queue::DeliveryRoute;
use baton_model::reason::Reason;
use baton_model::suppression::DestinationAddress;
use baton_model::text_id::{ChannelId, CustomerId, JourneyId};
use futures::future::BoxFuture;

use crate::channel::{DeliveryAttempt, ProviderOutcome};

/// How long to wait for admission when a prompt result is needed: for a test message, for a catalog lookup, and while
/// the test clock is stepped.
pub const SHORT_ADMISSION_WAIT: Duration = Duration::from_secs(2);

/// Makes attempts over the providers of a node. Never retries: the shard that owns the send does, with a new permit.
pub trait Courier: Send + Sync {
    /// Admits one send immediately, if there is capacity and it overtakes no waiting send.
    fn try_admit(&self, route: &DeliveryRoute) -> Option<Box<dyn ProviderAdmission>>;

    /// Waits up to `wait_max` for capacity, and admits up to `wanted` sends. Returns none immediately if all providers
    /// of the route are paused or not configured.
    fn admit(
        &self,
        route: DeliveryRoute,
        wanted: usize,
        wait_max: Duration,
    ) -> BoxFuture<'static, Vec<Box<dyn ProviderAdmission>>>;

    /// Returns why the sends on a route are waiting.
    fn blocker(&self, route: &DeliveryRoute) -> AdmissionBlocker;

    /// Returns why the suppression list would refuse an attempt now, if that is certain.
    fn refusal<'a>(
        &'a self,
        _customer: &'a CustomerId,
        _channel: &'a ChannelId,
        _screening: &'a ScreeningInput,
    ) -> BoxFuture<'a, Option<Reason>> {
        Box::pin(std::future::ready(None))
    }

    /// Returns why a broadcast's message must not go to its address, which another customer may have too. Otherwise
    /// the broadcast will reach that address through no other customer. An error means that this is not known yet.
    fn claim_address<'a>(
        &'a self,
        _copy: &'a BroadcastCopy,
        _screening: &'a ScreeningInput,
        _wait_max: Duration,
    ) -> BoxFuture<'a, Result<Option<Reason>, AdmissionBlocker>> {
        Box::pin(std::future::ready(Ok(None)))
    }

    /// Returns whether a provider's delivery reports may identify messages by the provider's own ids.
    fn reports_by_id(&self, _provider: &str) -> bool {
        false
    }
}

/// A slot and a rate token at one provider. Dropping it frees the slot, and returns the token if no attempt was made.
pub trait ProviderAdmission: Send {
    /// Waits until the provider's rate allows a request. Attempts whose permits were committed together would otherwise
    /// arrive as a burst.
    ///
    /// `thread_wait` is how long the attempt has waited for a thread to render it. Fewer sends are admitted while that
    /// takes long.
    fn pace(&mut self, thread_wait: Duration) -> BoxFuture<'_, ()>;

    /// Makes the attempt, within the provider's time limit. An error means that the final checks forbid sending to this
    /// address.
    fn attempt(
        &mut self,
        delivery: DeliveryAttempt,
        screening: ScreeningInput,
    ) -> BoxFuture<'_, Result<AttemptReport, Reason>>;

    /// Passes the slot to the next send of the same route, after this send's request has ended. Call it at most once.
    ///
    /// Returns `None` if the provider's rate or circuit breaker forbids it, or if other sends should go first.
    fn admit_next(&self, route: &DeliveryRoute) -> Option<Box<dyn ProviderAdmission>>;
}

/// The facts that are checked against kill switches and the suppression list, right before a request.
#[derive(Clone)]
pub struct ScreeningInput {
    /// The sending journey. `None` for a test message, to which kill switches do not apply.
    pub journey: Option<JourneyId>,
    /// The address, if the suppression list covers its type.
    pub destination: Option<DestinationAddress>,
    /// What kind of message it is.
    pub contact: ContactIntent,
    /// The recipient's profile, if the message depends on their subscriptions and former addresses.
    pub profile: Option<Arc<Profile>>,
}

/// One customer's message of a broadcast that reaches each address once.
pub struct BroadcastCopy {
    /// The broadcast.
    pub journey: JourneyId,
    /// The version of the documents under which the customer has entered it.
    pub version: DefinitionsVersion,
    /// The customer.
    pub customer: CustomerId,
    /// Their enrolment.
    pub enrolment: EnrolmentId,
    /// The message's channel.
    pub channel: ChannelId,
    /// The address, as the shards index it.
    pub address: LookupAddress,
}

/// The outcome of an attempt, and its provider.
#[derive(Debug, Clone, PartialEq)]
pub struct AttemptReport {
    /// The provider that was called, or that was unavailable. `None` if there was no candidate.
    pub provider: Option<String>,
    /// The outcome. Text from the provider is reduced to one bounded line, without control characters or secrets.
    pub outcome: ProviderOutcome,
}

/// Why a send is not admitted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AdmissionBlocker {
    /// The provider that it waits for, if there is one.
    pub provider: Option<String>,
    /// A human-readable explanation.
    pub reason: String,
}

impl AdmissionBlocker {
    /// The reason of a send that only waits for its provider's rate limit, which is no fault.
    pub const RATE_LIMIT: &str = "the provider's rate limit has been reached";
}

impl From<AdmissionBlocker> for AttemptReport {
    fn from(AdmissionBlocker { provider, reason }: AdmissionBlocker) -> Self {
        Self { provider, outcome: ProviderOutcome::NotAttempted { reason, after: None } }
    }
}

//! Sends: what went out, what did not, and what became of it afterwards.

use std::collections::BTreeMap;

use baton_model::attempted::Attempted;
use baton_model::ids::{SendId, ShardId};
use baton_model::opt_out::{Number, OptOut};
use baton_model::send::{MessageStatus, Send as SendRecord};
use baton_model::text_id::{ChannelId, CustomerId, JourneyId, Owner};
use futures::future::BoxFuture;
use jiff::Timestamp;

use super::{AskError, ClusterError};
use crate::channel::Rendered;

/// Questions about sends.
pub trait Messages: Send + Sync {
    /// Sends that match: those of one customer the newest first, else in order of shard, customer and send id.
    fn list(&self, filter: MessageFilter) -> BoxFuture<'_, Result<MessagePage, AskError>>;

    /// What a send says to the customer.
    fn content(&self, customer: CustomerId, send: SendId) -> BoxFuture<'_, Result<MessageContent, AskError>>;

    /// Takes a report about a send that was attempted. The same report twice changes nothing.
    fn report(&self, report: OutcomeReport) -> BoxFuture<'_, Result<(), AskError>>;

    /// The sends that a provider knows by these ids, in the shards that this node leads.
    fn find(&self, provider: String, ids: Vec<String>) -> BoxFuture<'_, Result<FoundSends, AskError>>;

    /// What was said last for a number.
    fn opt_out(&self, number: Number) -> BoxFuture<'_, Result<Option<OptOut>, ClusterError>>;

    /// Takes what is said for a number, unless something later is known; gives what holds, and whether that turns it. Only the leader of the
    /// system group can.
    fn set_opt_out(&self, request: OptOutRequest) -> BoxFuture<'_, Result<(OptOut, bool), ClusterError>>;

    /// A national phone number with the code of the cluster's default country; `None` if it needs none, or there is none.
    fn completed(&self, _phone: &str) -> Option<String> {
        None
    }

    /// Retries or drops a dead send, or retries a failed one. For a failed one, returns its retry and whether that existed already.
    fn redeliver(&self, request: Redelivery) -> BoxFuture<'_, Result<Option<(SendView, bool)>, AskError>>;

    /// Has a message sent again that was accepted; gives the new one as it stands then. The same request again gives the same one.
    fn resend(&self, request: ResendRequest) -> BoxFuture<'_, Result<SendView, AskError>>;
}

/// Sends by the ids that their provider gave them.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct FoundSends {
    /// Those that are known.
    pub sends: BTreeMap<String, (CustomerId, SendId)>,
    /// Where they were looked for.
    pub shards: Vec<ShardId>,
}

/// Somebody says stop or start for a number.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OptOutRequest {
    /// Which.
    pub number: Number,
    /// Stop, or start.
    pub is_stopped: bool,
    /// When; `None` is now.
    pub at: Option<Timestamp>,
    /// Who.
    pub by: Owner,
    /// The same each time that this is said; `None` for a new statement.
    pub id: Option<String>,
}

/// Which sends to list.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct MessageFilter {
    /// Only those of this customer. Without one, every shard is walked.
    pub customer: Option<CustomerId>,
    /// Only those of this journey.
    pub journey: Option<JourneyId>,
    /// Only those on this channel.
    pub channel: Option<ChannelId>,
    /// Only those in this state, such as `deferred`, or with this report, such as `bounced`.
    pub state: Option<String>,
    /// Where the last page ended.
    pub after: Option<MessagePlace>,
    /// The most sends of one page.
    pub limit: usize,
}

/// Where a page of sends ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum MessagePlace {
    /// In the order of shard, customer and send id. Those of one customer come so, too, where a list has begun so: while some node knows no
    /// other order.
    ById(ShardId, CustomerId, SendId),
    /// Among the sends of one customer, the newest first: at that decision.
    ByTime(Timestamp, SendId),
}

/// Some sends.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct MessagePage {
    /// In order.
    pub sends: Vec<SendView>,
    /// Where to go on; `None` when there are no more.
    pub next: Option<MessagePlace>,
}

impl MessagePage {
    /// The most attempts that the sends of a page may have together, which keeps answers below 4 MiB. A page with more ends sooner.
    pub const ATTEMPTS_MAX: usize = 2_000;

    /// How many sends fit on a page, given how many attempts each has. One always does.
    pub fn fitting(attempts: impl IntoIterator<Item = usize>) -> usize {
        let sums = attempts.into_iter().scan(0, |sum, attempts| {
            *sum += attempts;
            Some(*sum)
        });
        sums.take_while(|sum| *sum <= Self::ATTEMPTS_MAX).count().max(1)
    }
}

/// One send with its customer.
#[derive(Debug, Clone, PartialEq)]
pub struct SendView {
    /// The shard that holds the customer.
    pub shard: ShardId,
    /// Whose.
    pub customer: CustomerId,
    /// The send.
    pub send: SendRecord,
    /// The attempts at it, oldest first.
    pub attempts: Vec<Attempted>,
    /// The message that it repeats, if somebody asked for it.
    pub resend_of: Option<SendId>,
    /// Its newest retry.
    pub retried_as: Option<SendId>,
}

/// What a send says.
#[derive(Debug, Clone, PartialEq)]
pub struct MessageContent {
    /// As it goes out.
    pub message: Rendered,
    /// The mailbox that it comes from, if it is a mail.
    pub from: Option<String>,
    /// When the sender was permitted the attempt at which it was taken, or the last one. `None`: it waits, and this is what it would say
    /// now.
    pub attempted_at: Option<Timestamp>,
}

/// What is to become of a send whose retries are exhausted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Redelivery {
    /// Whose send.
    pub customer: CustomerId,
    /// Which.
    pub send: SendId,
    /// It is tried again, or given up.
    pub retry: bool,
    /// Who asks.
    pub by: Owner,
}

/// Which message is to be sent again.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ResendRequest {
    /// Whose.
    pub customer: CustomerId,
    /// Which.
    pub send: SendId,
    /// What the asker calls this wish: it is granted once.
    pub request_id: String,
    /// Who asks.
    pub by: Owner,
    /// Why.
    pub reason: String,
}

/// What somebody says became of a send.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OutcomeReport {
    /// Whose send.
    pub customer: CustomerId,
    /// Which.
    pub send: SendId,
    /// What became of it.
    pub status: MessageStatus,
    /// When it happened; `None` is now.
    pub at: Option<Timestamp>,
    /// What the provider said, for reading.
    pub detail: String,
}

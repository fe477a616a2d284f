//! Limits and timeouts of the shard and customer actors.

use std::time::Duration;

/// The limits and timeouts of a node's actors. A *call* is one request with events for a shard, and a *send* is one
/// outbound message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ActorsConfig {
    /// The most commands that may wait for one customer, so that a busy customer delays no others. Further ones get
    /// `retry: customer_busy`.
    pub customer_queue_max: usize,
    /// The most commands that may be queued or in flight in one shard, so that memory stays bounded under overload.
    /// Further ones get `retry: shard_busy`.
    pub shard_queue_max: usize,
    /// While a shard has this many commands in flight, further calls are queued in order of arrival.
    pub commands_in_flight_max: usize,
    /// The most small calls that may be in flight after overtaking that queue.
    pub overtaking_calls_max: usize,
    /// How long a call may be queued before it gets `retry: shard_busy`. The response must come before clients time out
    /// and retry, or an overload would sustain itself.
    pub call_wait_max: Duration,
    /// The most customers in memory per shard. Above it, the next to expire are evicted; no command is rejected.
    pub active_customers_max: usize,
    /// A customer that was idle for this long is evicted.
    pub idle_max: Duration,
    /// The most Raft proposals of one shard in flight: enough to hide disk latency, few enough to batch well.
    pub proposals_in_flight_max: usize,
    /// The most decisions in one proposal. Further ones wait for the next.
    pub batch_decisions_max: usize,
    /// The most bytes of rows in one proposal. A single decision may exceed it.
    pub batch_bytes_max: usize,
    /// If a proposal is not applied within this time, the leader stops deciding and activates the shard again, because
    /// it may be partitioned.
    pub proposal_timeout: Duration,
    /// The most timers of one shard in memory. Later ones stay on disk until they are nearly due.
    pub near_timers_max: usize,
    /// How long before their due time timers are read into memory.
    pub near_window: Duration,
    /// The most customers of one shard whose timers fire at once, so that a backlog after an outage does not starve
    /// events.
    pub wakes_in_flight_max: usize,
    /// The most delivery attempts in flight per outbox queue. A shard has one queue for each channel and category.
    pub attempts_in_flight_max: usize,
    /// The most sends of one outbox queue in memory (about 4 MB by default). The rest stay on disk until half of these
    /// are gone.
    pub queued_sends_max: usize,
    /// The wait before the second attempt of a send; each further one doubles it.
    pub retry_wait: Duration,
    /// The longest wait between two attempts.
    pub retry_wait_max: Duration,
    /// The number of attempts after which a send is `dead` and waits for an operator.
    pub attempts_max: u32,
}

impl Default for ActorsConfig {
    fn default() -> Self {
        Self {
            customer_queue_max: 64,
            shard_queue_max: 8_192,
            commands_in_flight_max: 256,
            overtaking_calls_max: 8,
            call_wait_max: Duration::from_secs(7),
            active_customers_max: 20_000,
            idle_max: Duration::from_mins(5),
            proposals_in_flight_max: 4,
            batch_decisions_max: 1_024,
            batch_bytes_max: 1 << 20,
            proposal_timeout: Duration::from_secs(5),
            near_timers_max: 50_000,
            near_window: Duration::from_mins(10),
            wakes_in_flight_max: 256,
            attempts_in_flight_max: 64,
            queued_sends_max: 16_384,
            retry_wait: Duration::from_secs(1),
            retry_wait_max: Duration::from_hours(1),
            attempts_max: 80,
        }
    }
}

//! A pool of connections to one SMTP relay, which finds out how many the relay allows.
//!
//! If the relay refuses a connection while others are open, their number becomes the limit. Attempts that were
//! already admitted queue for them, and the provider's gate admits no more than the limit. Only a refusal of the pool's
//! sole connection is an outcome. The pool probes with one more connection after each [`PROBE_PAUSE`], and at once
//! after a probe has succeeded.
//!
//! lettre's own pool hides the phase in which a transaction failed, which determines whether the outcome is *retry* or
//! *unknown*.

use std::sync::{Arc, Mutex, MutexGuard, Once, PoisonError, Weak};
use std::time::Duration;

use baton_ports::channel::ProviderOutcome;
use jiff::Timestamp;
use lettre::transport::smtp::commands::Rset;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep, timeout, timeout_at};

use super::connector::{OpenError, SmtpConnector, SmtpSession};

/// A connection that was idle for longer is discarded. A firewall may have dropped it silently, and an attempt would
/// then wait for a reply that never comes.
const IDLE_FOR_MAX: Duration = Duration::from_mins(1);

/// How long after a refusal the pool opens no connection beyond the limit.
const PROBE_PAUSE: Duration = Duration::from_secs(5);

/// How many new connections one attempt may be refused before it gives up.
const REFUSALS_MAX: usize = 5;

pub(super) struct SmtpConnectionPool {
    connector: SmtpConnector,
    state: Arc<Mutex<PoolState>>,
    /// Serves attempts in the order of their arrival. The provider's slots bound the queue.
    queue: tokio::sync::Mutex<()>,
    /// Wakes the first attempt in the queue.
    changed: Notify,
    expiry_task: Once,
}

struct PoolState {
    idle: Vec<IdleConnection>,
    /// The connections that attempts are using or opening.
    leased: usize,
    /// How many connections the relay is known to allow.
    limit: usize,
    probe_at: Instant,
}

struct IdleConnection {
    session: SmtpSession,
    since: Instant,
}

/// A connection that is ready for a transaction. Dropping it closes it.
pub(super) struct PooledConnection<'p> {
    pub(super) session: SmtpSession,
    /// Whether it was idle before, so that the relay may have closed it.
    pub(super) is_reused: bool,
    lease: Lease<'p>,
}

/// Counts one connection towards the limit, until it is dropped.
struct Lease<'p> {
    pool: &'p SmtpConnectionPool,
    /// Whether the connection exceeds the earlier limit.
    is_probe: bool,
    is_refused: bool,
}

impl SmtpConnectionPool {
    pub(super) fn new(connector: SmtpConnector) -> Self {
        let state = PoolState { idle: Vec::new(), leased: 0, limit: usize::MAX, probe_at: Instant::now() };
        Self {
            connector,
            state: Arc::new(Mutex::new(state)),
            queue: tokio::sync::Mutex::default(),
            changed: Notify::new(),
            expiry_task: Once::new(),
        }
    }

    /// Returns how many attempts can have a connection, including a probe if one is due. `None` if none was refused.
    pub(super) fn limit(&self) -> Option<u32> {
        let state = self.state();
        state.limit.checked_add(usize::from(Instant::now() >= state.probe_at))?.try_into().ok()
    }

    /// Returns an idle or a new connection, and waits for one until `deadline`. A new one takes the place of `closed`,
    /// so that its attempt does not queue again. The error is the attempt's outcome, and is never *unknown*.
    pub(super) async fn take<'p>(
        &'p self,
        closed: Option<PooledConnection<'p>>,
        now: Timestamp,
        deadline: Instant,
    ) -> Result<PooledConnection<'p>, ProviderOutcome> {
        let mut kept = closed.map(|closed| closed.lease);
        for _ in 0..REFUSALS_MAX {
            let is_replacement = kept.is_some();
            let (mut lease, idle) = match kept.take() {
                Some(lease) => (lease, None),
                None => timeout_at(deadline, self.next_lease()).await.map_err(|_| all_busy())?,
            };
            if let Some(session) = idle {
                return Ok(PooledConnection { session, is_reused: true, lease });
            }
            match self.connector.open(now).await {
                Ok(session) => {
                    if std::mem::take(&mut lease.is_probe) {
                        self.state().probe_at = Instant::now();
                        self.changed.notify_one();
                    }
                    return Ok(PooledConnection { session, is_reused: false, lease });
                }
                Err(OpenError::Refused(reason)) => {
                    lease.is_refused = true;
                    let mut state = self.state();
                    if is_replacement {
                        // The relay may have stopped, and then the other idle connections are closed too.
                        state.idle.clear();
                    }
                    if state.connections() == 1 {
                        return Err(ProviderOutcome::RetryLater { reason, after: None });
                    }
                }
                Err(OpenError::Failed(outcome)) => return Err(outcome),
            }
        }
        Err(all_busy())
    }

    /// Waits until a connection is idle, or until another may be opened.
    async fn next_lease(&self) -> (Lease<'_>, Option<SmtpSession>) {
        // Without a limit nobody waits, and passing the turn between busy threads could outlast the deadline.
        let is_limited = self.state().limit != usize::MAX;
        let _turn = if is_limited { Some(self.queue.lock().await) } else { None };
        loop {
            let probe_at = {
                let mut state = self.state();
                state.close_expired();
                let idle = state.idle.pop().map(|idle| idle.session);
                let is_probe = idle.is_none() && state.leased >= state.limit;
                if !is_probe || Instant::now() >= state.probe_at {
                    state.leased += 1;
                    if is_probe {
                        state.limit = state.leased;
                        state.probe_at = Instant::now() + PROBE_PAUSE;
                    }
                    return (Lease { pool: self, is_probe, is_refused: false }, idle);
                }
                state.probe_at
            };
            // `notify_one` remembers a change that happens before this wait begins.
            let _ = timeout_at(probe_at, self.changed.notified()).await;
        }
    }

    /// Keeps a connection whose transaction has ended. The provider's slots bound the pool, because a connection is
    /// opened only when none is idle.
    pub(super) fn put_back(&self, connection: PooledConnection<'_>) {
        self.state().idle.push(IdleConnection { session: connection.session, since: Instant::now() });
        self.expiry_task.call_once(|| drop(tokio::spawn(keep_closing_expired(Arc::downgrade(&self.state)))));
    }

    /// Resets a refused transaction and returns the connection to the pool, because relays reject clients that open too
    /// many.
    pub(super) async fn abort_transaction(&self, mut connection: PooledConnection<'_>) {
        if let Ok(Ok(_)) = timeout(self.connector.config.connect_timeout, connection.session.smtp.command(Rset)).await {
            self.put_back(connection);
        }
    }

    fn state(&self) -> MutexGuard<'_, PoolState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl PoolState {
    fn connections(&self) -> usize {
        self.leased + self.idle.len()
    }

    fn close_expired(&mut self) {
        let now = Instant::now();
        self.idle.retain(|idle| now - idle.since <= IDLE_FOR_MAX && idle.session.renew_at.is_none_or(|at| now < at));
    }
}

impl Drop for Lease<'_> {
    fn drop(&mut self) {
        let mut state = self.pool.state();
        state.leased -= 1;
        if self.is_refused {
            state.limit = state.connections().max(1);
            state.probe_at = Instant::now() + PROBE_PAUSE;
        }
        self.pool.changed.notify_one();
    }
}

/// Closes expired connections until the pool is dropped, because they count towards the relay's limit.
async fn keep_closing_expired(pool: Weak<Mutex<PoolState>>) {
    loop {
        sleep(IDLE_FOR_MAX / 4).await;
        let Some(state) = pool.upgrade() else { return };
        state.lock().unwrap_or_else(PoisonError::into_inner).close_expired();
    }
}

/// The outcome of an attempt that got no connection. It costs the message no attempt, and is no failure of the relay.
fn all_busy() -> ProviderOutcome {
    let reason = "all connections that the SMTP relay allows are busy".to_owned();
    ProviderOutcome::Throttled { reason, after: Duration::ZERO }
}

#[cfg(test)]
mod tests;

//! Enforces the spending budgets of journeys across nodes.
//!
//! The system group (the Raft group for cluster-wide state) records how much of each budget has been *drawn*, that is,
//! reserved. A node draws a *portion*, pays for its delivery attempts from it, and returns the rest within a second.
//!
//! Invariant: money is recorded as drawn before it is spent, and a node gives it up locally before returning it. So a
//! crash or a lost response can leave part of a budget unspent, but cannot overspend it. A node's portions start at one
//! message and double while it is busy, up to an eighth of the remaining budget.

use std::collections::BTreeMap;
use std::sync::{Arc, PoisonError};
use std::time::Duration;

use baton_model::budget::{BudgetAccount, BudgetCharge};
use baton_model::money::Money;
use baton_ports::budgets::{BudgetError, Budgets};
use baton_rpc::peer::PeerChannels;
use baton_rpc::peer::budgets::draw_budget;
use baton_storage::records::budgets::{drawn_amount, drawn_write};
use baton_wire::pb::peer::v1::{BudgetDraw, BudgetGrant};
use futures::FutureExt;
use futures::future::BoxFuture;
use tokio::sync::Mutex;
use tokio::time::{Instant, sleep, timeout};

use crate::draw_error::DrawError;
use crate::suppression::writing::LeaderLocation;
use crate::system::SystemGroup;

/// How often a node returns what it has not spent.
const RETURN_INTERVAL: Duration = Duration::from_secs(1);

/// How long other nodes wait for a node to return the rest of its portion, before they consider the budget used up.
const RETURN_WAIT_MAX: Duration = Duration::from_secs(3);

const DRAW_TIMEOUT: Duration = Duration::from_secs(2);

/// The delay before a node draws again while other nodes hold the rest of the budget.
const DRAW_RETRY_DELAY: Duration = Duration::from_millis(100);

/// The most messages that one portion pays for. This bounds the amount that a crash leaves unspent.
const PORTION_MESSAGES_MAX: u32 = 256;

/// A portion is at most the remaining budget divided by this, rounded up to whole messages.
const PORTION_DIVISOR: u64 = 8;

/// Holds this node's portions. On the leader of the system group, it also grants portions to all nodes.
pub struct NodeBudgets {
    system: Arc<SystemGroup>,
    peers: PeerChannels,
    portions: std::sync::Mutex<BTreeMap<BudgetAccount, Arc<Mutex<Portion>>>>,
    /// When a node last drew for more than one message, by account and node id. Removed when the node returns the rest.
    holders: std::sync::Mutex<BTreeMap<(BudgetAccount, u64), Instant>>,
}

/// The money that this node has drawn from one budget.
#[derive(Default)]
struct Portion {
    left: Money,
    /// The number of messages that the last draw requested. Reset at every `RETURN_INTERVAL`.
    messages: u32,
    /// The last draw, if it failed. Until the reset, charges of at least the same cost fail without another request.
    last_failure: Option<(BudgetCharge, BudgetError)>,
}

impl NodeBudgets {
    /// Creates the budgets of a node that holds no portions yet.
    pub fn new(system: Arc<SystemGroup>, peers: PeerChannels) -> Arc<Self> {
        Arc::new(Self { system, peers, portions: std::sync::Mutex::default(), holders: std::sync::Mutex::default() })
    }

    /// Periodically gives unspent money back, until the node stops.
    pub async fn run_returns(self: Arc<Self>) {
        loop {
            sleep(RETURN_INTERVAL).await;
            let portions = self.portions.lock().unwrap_or_else(PoisonError::into_inner).clone();
            for (account, portion) in portions {
                let Portion { left, .. } = std::mem::take(&mut *portion.lock().await);
                if left > Money::ZERO
                    && let Err(error) = self.draw(BudgetDraw { returned: left.0, ..self.request(&account) }).await
                {
                    tracing::warn!(
                        journey = %account.journey,
                        amount = %left,
                        %error,
                        "a part of a budget may stay unspent"
                    );
                }
            }
            let is_used = |portion: &mut Arc<Mutex<Portion>>| {
                Arc::get_mut(portion).is_none_or(|portion| portion.get_mut().left > Money::ZERO)
            };
            self.portions.lock().unwrap_or_else(PoisonError::into_inner).retain(|_, portion| is_used(portion));
        }
    }

    /// Credits the returned money and grants a new portion.
    pub async fn grant(&self, draw: BudgetDraw) -> Result<BudgetGrant, DrawError> {
        let BudgetDraw { journey, period, limit, cost, messages, returned, node } = draw;
        let account = BudgetAccount { journey: journey.parse()?, period };
        let mut writer = self.system.writer().await?;
        let account_copy = account.clone();
        let read = self.system.read(move |records| {
            let before = drawn_amount(records, &account_copy)?.minus(Money(returned));
            let affordable = Money(limit).minus(before).0.checked_div(cost).unwrap_or(0);
            let amount = cost * affordable.div_ceil(PORTION_DIVISOR).min(messages.into());
            let drawn = (account_copy.period.as_str(), before.plus(Money(amount)));
            Ok((amount, drawn_write(records, &account_copy.journey, [drawn])?))
        });
        let (amount, row) = read.await?;
        if amount > 0 || returned > 0 {
            writer.write(vec![row], writer.version()).await?;
        }
        let mut holders = self.holders.lock().unwrap_or_else(PoisonError::into_inner);
        holders.retain(|holder, since| since.elapsed() < RETURN_WAIT_MAX && (&holder.0, holder.1) != (&account, node));
        let others_hold = holders.keys().any(|(held, _)| *held == account);
        if amount > cost {
            holders.insert((account, node), Instant::now());
        }
        Ok(BudgetGrant { amount, others_hold })
    }

    fn portion(&self, account: &BudgetAccount) -> Arc<Mutex<Portion>> {
        Arc::clone(self.portions.lock().unwrap_or_else(PoisonError::into_inner).entry(account.clone()).or_default())
    }

    /// Draws a portion that covers the charge, in exchange for what is left of the last one.
    async fn refill(&self, portion: &mut Portion, charge: &BudgetCharge) -> Result<(), BudgetError> {
        portion.messages = (portion.messages * 2).clamp(1, PORTION_MESSAGES_MAX);
        let limit = charge.budget.amount.0;
        let cost = charge.cost.0;
        let deadline = Instant::now() + RETURN_WAIT_MAX;
        loop {
            let messages = portion.messages;
            let Money(returned) = std::mem::take(&mut portion.left);
            let draw = BudgetDraw { limit, cost, messages, returned, ..self.request(&charge.account) };
            match self.draw(draw).await.map_err(|error| BudgetError::Unavailable(error.to_string()))? {
                BudgetGrant { amount: 0, others_hold: true } if Instant::now() < deadline => {
                    sleep(DRAW_RETRY_DELAY).await;
                }
                BudgetGrant { amount: 0, .. } => return Err(BudgetError::Exhausted),
                BudgetGrant { amount, .. } => {
                    portion.left = Money(amount);
                    return Ok(());
                }
            }
        }
    }

    fn request(&self, BudgetAccount { journey, period }: &BudgetAccount) -> BudgetDraw {
        BudgetDraw {
            journey: journey.to_string(),
            period: period.clone(),
            node: self.system.node().0,
            ..Default::default()
        }
    }

    async fn draw(&self, draw: BudgetDraw) -> Result<BudgetGrant, DrawError> {
        let response = async {
            match LeaderLocation::for_group(self.system.group()) {
                LeaderLocation::Local => self.grant(draw).await,
                LeaderLocation::Remote(address) => Ok(draw_budget(&self.peers, &address, draw).await?),
                LeaderLocation::Unknown => Err(DrawError::NoLeader),
            }
        };
        timeout(DRAW_TIMEOUT, response).await.unwrap_or(Err(DrawError::TimedOut))
    }
}

impl Budgets for NodeBudgets {
    fn reserve<'a>(&'a self, charge: &'a BudgetCharge) -> BoxFuture<'a, Result<(), BudgetError>> {
        let take = async move {
            let portion = self.portion(&charge.account);
            let mut portion = portion.lock().await;
            if portion.left < charge.cost {
                let would_fail_again =
                    |refused: &BudgetCharge| refused.budget == charge.budget && refused.cost <= charge.cost;
                if let Some((_, error)) = portion.last_failure.as_ref().filter(|(refused, _)| would_fail_again(refused))
                {
                    return Err(error.clone());
                }
                let refilled = self.refill(&mut portion, charge).await;
                portion.last_failure = refilled.clone().err().map(|error| (charge.clone(), error));
                refilled?;
            }
            portion.left = portion.left.minus(charge.cost);
            Ok(())
        };
        take.boxed()
    }

    fn refund<'a>(&'a self, charge: &'a BudgetCharge) -> BoxFuture<'a, ()> {
        let refund = async move {
            let portion = self.portion(&charge.account);
            let mut portion = portion.lock().await;
            portion.left = portion.left.plus(charge.cost);
        };
        refund.boxed()
    }
}

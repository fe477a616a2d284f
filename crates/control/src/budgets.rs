//! Budgets that are never exceeded. The system group records how much of each has been drawn. A node draws a portion, pays for its attempts
//! from that, and returns the rest within a second.
//!
//! Invariant: money is recorded as drawn before it is spent, and a node forgets it before it returns it. So a crash or a lost response
//! can leave part of a budget unspent, but cannot overspend it. A node's portions begin at one message and double while it is busy, and
//! none is more than an eighth of what is left.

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

use crate::suppression::writing::Leader;
use crate::system::SystemGroup;

/// How often a node returns what it has not spent.
const RETURN_EVERY: Duration = Duration::from_secs(1);

/// For how long after a node drew a portion others wait for its rest, before they take the budget for used up.
const HELD_MAX: Duration = Duration::from_secs(3);

/// How long a draw may take.
const DRAW_MAX: Duration = Duration::from_secs(2);

/// The wait before a node draws again while others hold the rest.
const DRAW_AGAIN_AFTER: Duration = Duration::from_millis(100);

/// The most messages of one portion, which is the most that a crash leaves unspent.
const MESSAGES_MAX: u32 = 256;

/// The largest part of the rest of a budget that one portion takes, unless one message needs more.
const PARTS: u64 = 8;

/// This node's portions and, while it leads the system group, the drawing of all nodes.
pub struct NodeBudgets {
    system: Arc<SystemGroup>,
    peers: PeerChannels,
    portions: std::sync::Mutex<BTreeMap<BudgetAccount, Arc<Mutex<Portion>>>>,
    /// When each node last drew for more than one message, unless it has returned the rest.
    holders: std::sync::Mutex<BTreeMap<(BudgetAccount, u64), Instant>>,
}

#[derive(Default)]
struct Portion {
    left: Money,
    /// The messages of the last draw since money was last returned.
    messages: u32,
    /// The last draw that failed since then. Those that wait behind it need not ask again.
    refused: Option<(BudgetCharge, BudgetError)>,
}

impl NodeBudgets {
    /// Budgets that are recorded in that group.
    pub fn new(system: Arc<SystemGroup>, peers: PeerChannels) -> Arc<Self> {
        Arc::new(Self { system, peers, portions: std::sync::Mutex::default(), holders: std::sync::Mutex::default() })
    }

    /// Returns unspent money, until the node stops.
    pub async fn keep_returning(self: Arc<Self>) {
        loop {
            sleep(RETURN_EVERY).await;
            let portions = self.portions.lock().unwrap_or_else(PoisonError::into_inner).clone();
            for (account, portion) in portions {
                let Portion { left, .. } = std::mem::take(&mut *portion.lock().await);
                if left > Money::ZERO
                    && let Err(error) = self.draw(BudgetDraw { returned: left.0, ..self.request(&account) }).await
                {
                    tracing::warn!(journey = %account.journey, amount = %left, error, "a part of a budget may stay unspent");
                }
            }
            let is_used = |portion: &mut Arc<Mutex<Portion>>| {
                Arc::get_mut(portion).is_none_or(|portion| portion.get_mut().left > Money::ZERO)
            };
            self.portions.lock().unwrap_or_else(PoisonError::into_inner).retain(|_, portion| is_used(portion));
        }
    }

    /// Takes money back and grants a portion. Only the leader of the system group can. The error is for people.
    pub async fn grant(&self, draw: BudgetDraw) -> Result<BudgetGrant, String> {
        let BudgetDraw { journey, period, limit, cost, messages, returned, node } = draw;
        let account = BudgetAccount { journey: journey.parse().map_err(|error| format!("{error}"))?, period };
        let mut writer = self.system.writer().await.map_err(|error| error.to_string())?;
        let asked = account.clone();
        let read = self.system.read(move |records| {
            let before = drawn_amount(records, &asked)?.minus(Money(returned));
            let affordable = Money(limit).minus(before).0.checked_div(cost).unwrap_or(0);
            let amount = cost * affordable.div_ceil(PARTS).min(messages.into());
            Ok((amount, drawn_write(records, &asked, before.plus(Money(amount)))?))
        });
        let (amount, row) = read.await.map_err(|error| error.to_string())?;
        if amount > 0 || returned > 0 {
            writer.write(vec![row], writer.version()).await.map_err(|error| error.to_string())?;
        }
        let mut holders = self.holders.lock().unwrap_or_else(PoisonError::into_inner);
        holders.retain(|holder, since| since.elapsed() < HELD_MAX && (&holder.0, holder.1) != (&account, node));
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
        portion.messages = (portion.messages * 2).clamp(1, MESSAGES_MAX);
        let limit = charge.budget.amount.0;
        let cost = charge.cost.0;
        let end = Instant::now() + HELD_MAX;
        loop {
            let messages = portion.messages;
            let Money(returned) = std::mem::take(&mut portion.left);
            let draw = BudgetDraw { limit, cost, messages, returned, ..self.request(&charge.account) };
            match self.draw(draw).await.map_err(BudgetError::Unavailable)? {
                BudgetGrant { amount: 0, others_hold: true } if Instant::now() < end => sleep(DRAW_AGAIN_AFTER).await,
                BudgetGrant { amount: 0, .. } => return Err(BudgetError::UsedUp),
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

    async fn draw(&self, draw: BudgetDraw) -> Result<BudgetGrant, String> {
        let asked = async {
            match Leader::of(self.system.group()) {
                Leader::Here => self.grant(draw).await,
                Leader::At(address) => draw_budget(&self.peers, &address, draw).await,
                Leader::Unknown => Err("the system group has no leader".to_owned()),
            }
        };
        timeout(DRAW_MAX, asked)
            .await
            .unwrap_or_else(|_| Err("the leader of the system group is not responding".to_owned()))
    }
}

impl Budgets for NodeBudgets {
    fn take<'a>(&'a self, charge: &'a BudgetCharge) -> BoxFuture<'a, Result<(), BudgetError>> {
        let take = async move {
            let portion = self.portion(&charge.account);
            let mut portion = portion.lock().await;
            if portion.left < charge.cost {
                let is_like = |refused: &BudgetCharge| refused.budget == charge.budget && refused.cost <= charge.cost;
                if let Some((_, error)) = portion.refused.as_ref().filter(|(refused, _)| is_like(refused)) {
                    return Err(error.clone());
                }
                let refilled = self.refill(&mut portion, charge).await;
                portion.refused = refilled.clone().err().map(|error| (charge.clone(), error));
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

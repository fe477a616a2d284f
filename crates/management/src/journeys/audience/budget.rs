//! Applies a journey's budget to the totals of an audience. Shards only count what their messages would cost, and when.

use std::collections::BTreeMap;
use std::ops::Range;

use baton_model::budget::Budget;
use baton_model::money::Money;
use baton_model::reason::ReasonCode;
use baton_ports::errors::QueryError;
use baton_rpc::deadline::{CALL_TIMEOUT_MAX, CallDeadline};
use baton_rpc::status::RpcError;
use baton_storage::records::budgets::drawn_amount;
use baton_wire::pb::v1 as pb;
use futures::FutureExt;
use jiff::Timestamp;
use jiff::tz::TimeZone;

use crate::journeys::JourneyService;
use crate::journeys::rows::add_counts;

/// A message is assumed to expire after waiting for so many periods.
const PERIODS_MAX: usize = 400;

/// What one customer's message needs from the budget.
pub(super) struct BudgetDemand {
    /// The start of the period of its attempt.
    from: Timestamp,
    /// The number of periods that can pay for it before it expires.
    periods: usize,
    pub cost: Money,
}

impl BudgetDemand {
    pub(super) fn new(budget: Budget, lifetime: Range<Timestamp>, zone: &TimeZone) -> Self {
        let from = budget.period(lifetime.start, zone).map_or(Timestamp::UNIX_EPOCH, |period| period.start);
        Self {
            from,
            periods: period_starts(budget, from, zone).take_while(|start| *start < lifetime.end).count().max(1),
            cost: Money::ZERO,
        }
    }

    /// Encodes the demand as the name of a count. `held` is the reason for which the message waits, and may be empty.
    /// It is `None` for an earlier step, which pays first and is not part of the result.
    pub(super) fn name(&self, held: Option<&str>) -> String {
        serde_json::json!([self.from.as_second(), self.periods, self.cost.0, held]).to_string()
    }

    fn parse(name: &str) -> Option<(Self, Option<String>)> {
        let (from, periods, cost, held) = serde_json::from_str(name).ok()?;
        Some((Self { from: Timestamp::from_second(from).ok()?, periods, cost: Money(cost) }, held))
    }
}

impl JourneyService {
    /// Moves the messages that the budget delays or does not cover to the reason `budget`. A sample gets a proportional
    /// share of the budget.
    pub(super) async fn apply_budget(
        &self,
        request: &pb::GetAudienceRequest,
        audience: &mut pb::Audience,
    ) -> Result<(), RpcError> {
        let mut demands: Vec<_> =
            audience.charges.drain(..).filter_map(|it| Some((BudgetDemand::parse(&it.name)?, it.count))).collect();
        if demands.is_empty() {
            return Ok(());
        }
        demands.sort_by_key(|((demand, held), _)| (demand.from, held.clone(), demand.periods, demand.cost));
        let snapshot = self.snapshot_for(&request.files).await?;
        let journey = snapshot.library.current().journeys.get(request.journey.as_str());
        let Some((id, budget)) = journey.and_then(|journey| Some((&journey.id, journey.budget?))) else {
            return Ok(());
        };
        let sample = audience.sample.unwrap_or_default();
        let mut customers = sample.customers.max(1);
        if sample.is_partial {
            let stats = self
                .stats_across_shards(CallDeadline::after(CALL_TIMEOUT_MAX), &pb::StatsRequest::default())
                .boxed()
                .await?;
            customers = customers.max(stats.customers);
        }
        let zone = snapshot.settings.zone_at(snapshot.at);
        let current = budget.account(id, snapshot.at, zone);
        let account = current.clone();
        let spent =
            self.system.read(move |records| drawn_amount(records, &account)).await.map_err(QueryError::internal)?;
        let available = |start| {
            let left =
                if budget.account(id, start, zone) == current { budget.amount.minus(spent) } else { budget.amount };
            u64::try_from(u128::from(left.0) * u128::from(sample.customers) / u128::from(customers)).unwrap_or(u64::MAX)
        };
        let mut balances = BTreeMap::new();
        for ((demand, held), mut unpaid) in demands {
            for start in period_starts(budget, demand.from, zone).take(demand.periods) {
                let balance = balances.entry(start).or_insert_with(|| available(start));
                let paid = balance.checked_div(demand.cost.0).map_or(unpaid, |affordable| affordable.min(unpaid));
                *balance -= paid * demand.cost.0;
                unpaid -= paid;
                if start > demand.from {
                    let delayed = subtract_messages(audience, held.as_deref(), paid);
                    add_counts(&mut audience.held, delayed);
                }
            }
            let expired = subtract_messages(audience, held.as_deref(), unpaid);
            add_counts(&mut audience.not_sent, expired);
        }
        Ok(())
    }
}

fn period_starts(budget: Budget, from: Timestamp, zone: &TimeZone) -> impl Iterator<Item = Timestamp> {
    std::iter::successors(Some(from), move |start| Some(budget.period(*start, zone)?.end)).take(PERIODS_MAX)
}

/// Removes messages from their count. Their customers are unknown, so the count loses its examples.
fn subtract_messages(audience: &mut pb::Audience, held: Option<&str>, count: u64) -> Option<pb::Count> {
    let held = held?;
    let counts = if held.is_empty() { &mut audience.sent } else { &mut audience.held };
    let known = counts.iter_mut().find(|known| known.name == held && count > 0)?;
    known.count = known.count.saturating_sub(count);
    known.customer_ids.clear();
    counts.retain(|known| known.count > 0);
    Some(pb::Count { name: ReasonCode::Budget.as_str().to_owned(), count, ..Default::default() })
}

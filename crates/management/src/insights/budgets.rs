//! How much of each journey's budget is used.

use baton_model::reason::ReasonCode;
use baton_ports::errors::QueryError;
use baton_storage::records::budgets::drawn_amount;
use baton_wire::instant;
use baton_wire::pb::v1 as pb;

use super::InsightService;

impl InsightService {
    /// Reads the use of budgets from this node's replica of the system group. `rows` are the statistics of all
    /// journeys.
    pub(crate) async fn budgets(&self, rows: &[pb::Figures]) -> Result<Vec<pb::BudgetUse>, QueryError> {
        let library = self.0.definitions.newest();
        let calendar = self.0.customers.calendar();
        let mut all = Vec::new();
        for (id, budget) in library.current().journeys.iter().filter_map(|(id, journey)| Some((id, journey.budget?))) {
            let zone = baton_stats::zone_at(&calendar.former_zones, &calendar.zone, calendar.now);
            let account = budget.account(id, calendar.now, zone);
            let times = budget.period(calendar.now, zone);
            let held = rows.iter().filter(|row| row.journey == id.as_str()).flat_map(|row| &row.held_now);
            all.push(pb::BudgetUse {
                journey: id.to_string(),
                amount: budget.amount.amount(),
                period: account.period.clone(),
                start_time: times.as_ref().map(|times| instant::to_pb(times.start)),
                end_time: times.map(|times| instant::to_pb(times.end)),
                waiting: held.filter(|held| held.name == ReasonCode::Budget.as_str()).map(|held| held.count).sum(),
                used: self
                    .0
                    .system
                    .read(move |records| drawn_amount(records, &account))
                    .await
                    .map_err(QueryError::internal)?
                    .amount(),
            });
        }
        Ok(all)
    }
}

//! Collects the statistics of all journeys for the daily review.

use std::sync::Arc;

use baton_control::definitions::requests::DocumentView;
use baton_jobs::results::activity::JourneyActivity;
use baton_jobs::results::earnings::journey_insight;
use baton_jobs::review::{JourneyResults, RECENT_DAYS, ReviewBackend, ReviewEvidence, UNUSED_DAYS};
use baton_journey::document::DocumentKind;
use baton_journey::journey::Journey;
use baton_model::send::Category;
use baton_rpc::deadline::CallDeadline;
use baton_rpc::status::RpcError;
use baton_wire::pb::v1 as pb;
use futures::future::BoxFuture;

use super::ProposalService;
use crate::insights::conflicts::held_back;

impl ReviewBackend for ProposalService {
    fn evidence(&self, deadline: CallDeadline) -> BoxFuture<'_, Result<ReviewEvidence, RpcError>> {
        Box::pin(self.collect(deadline))
    }

    fn propose(
        &self,
        deadline: CallDeadline,
        proposal: pb::Proposal,
        files: Vec<pb::DocumentFile>,
    ) -> BoxFuture<'_, Result<pb::Proposal, RpcError>> {
        Box::pin(self.complete_and_store(deadline, proposal, files))
    }
}

impl ProposalService {
    async fn collect(&self, deadline: CallDeadline) -> Result<ReviewEvidence, RpcError> {
        let rows = async |days| {
            let request = pb::StatsRequest { days, ..Default::default() };
            self.insights.0.stats_across_shards(deadline, &request).await.map(|stats| stats.rows)
        };
        let library = self.store().newest();
        let calendar = self.insights.0.customers.calendar();
        let views = self.store().views().await?;
        let ever = rows(0).await?;
        let quarter = rows(UNUSED_DAYS).await?;
        let month = rows(RECENT_DAYS).await?;
        let budgets = self.insights.budgets(&ever).await?;
        let mut journeys = Vec::new();
        for document in views.into_iter().filter(|view| view.kind == DocumentKind::Journey.name()) {
            let Some(journey) = library.current().journeys.get(document.id.as_str()) else { continue };
            if journey.category == Category::Transactional || journey.valid.has_ended(calendar.now, &calendar.zone) {
                continue;
            }
            let row =
                |rows: &[pb::Figures]| rows.iter().find(|row| row.journey == document.id).cloned().unwrap_or_default();
            let ever = row(&ever);
            let quarter = row(&quarter);
            let month = row(&month);
            let budget = budgets.iter().find(|budget| budget.journey == document.id).cloned();
            journeys.push(JourneyResults {
                quarter,
                month,
                budget,
                ..self.observe(deadline, journey, document, ever).await?
            });
        }
        Ok(ReviewEvidence { journeys, held_back: held_back(&month, library.current()) })
    }

    async fn observe(
        &self,
        deadline: CallDeadline,
        journey: &Arc<Journey>,
        document: DocumentView,
        ever: pb::Figures,
    ) -> Result<JourneyResults, RpcError> {
        let stats = async |by: &[pb::Dimension], await_refunds| {
            let by = by.iter().map(|dimension| (*dimension).into()).collect();
            let request = pb::StatsRequest { journey: document.id.clone(), by, await_refunds, ..Default::default() };
            self.insights.0.stats_across_shards(deadline, &request).await
        };
        let mut experiments = Vec::new();
        let mut latest = pb::StatsResponse::default();
        if ever.entered > 0 && !journey.experiments().is_empty() {
            experiments = stats(&[pb::Dimension::Segment], true).await?.experiments;
            latest = stats(&[pb::Dimension::Version, pb::Dimension::Variant, pb::Dimension::Channel], false).await?;
        }
        let is_triggered = ever.entered > 0 && journey.entry.schedule.is_none();
        let days = if is_triggered { stats(&[pb::Dimension::Day], false).await?.rows } else { Vec::new() };
        Ok(JourneyResults {
            journey: Arc::clone(journey),
            awaits_fit: self.store().newest().current().unfitted_entry_scores(journey).next().is_some(),
            insight: journey_insight(&ever, &experiments, pb::Attribution::LastTouch),
            document,
            experiments,
            latest_experiments: latest.experiments,
            variants: latest.rows,
            activity: JourneyActivity::from_rows(days.iter(), self.insights.0.customers.calendar().now),
            all_time: ever,
            quarter: pb::Figures::default(),
            month: pb::Figures::default(),
            budget: None,
        })
    }
}

//! The checks and warnings of a publish that need the statistics of shards.

use std::sync::Arc;
use std::time::Duration;

use baton_control::definitions::requests::{ApplyReport, ApplyRequest, PublishConsequences};
use baton_journey::document::DocumentKind;
use baton_ports::errors::DefinitionsError;
use baton_rpc::deadline::CallDeadline;
use baton_wire::pb::v1 as pb;

use super::JourneyService;
use super::event_names::from_pb;

const WAIT_MAX: Duration = Duration::from_secs(2);

impl JourneyService {
    /// What publishing would do, with all warnings.
    pub(crate) async fn dry_run(&self, mut request: ApplyRequest) -> Result<ApplyReport, DefinitionsError> {
        request.dry_run = true;
        request.received_names =
            Box::pin(self.event_names(CallDeadline::after(WAIT_MAX))).await.ok().map(from_pb).map(Arc::new);
        let mut report = Box::pin(self.apply(request)).await?;
        self.warn_about_running(&mut report.consequences).await;
        self.omit_finished_broadcasts(&mut report).await;
        Ok(report)
    }

    /// Publishes documents, or only validates them.
    pub(crate) async fn apply(&self, mut request: ApplyRequest) -> Result<ApplyReport, DefinitionsError> {
        let kinds = [DocumentKind::Revenue, DocumentKind::Values].map(DocumentKind::name);
        if request.sources.iter().any(|file| kinds.iter().any(|kind| file.text.contains(kind))) {
            request.has_revenue = Box::pin(self.may_have_revenue()).await;
        }
        self.definitions.apply(&request).await
    }

    async fn may_have_revenue(&self) -> bool {
        let stats = self.stats_across_shards(CallDeadline::after(WAIT_MAX), &pb::StatsRequest::default()).await;
        let has_value = |row: &pb::Figures| row.goal_value != 0.0 || row.last_touch.is_some_and(|it| it.value != 0.0);
        stats.ok().is_none_or(|stats| stats.rows.iter().any(has_value))
    }

    /// A change to a policy, a segment or a template does not make a finished broadcast send anything.
    async fn omit_finished_broadcasts(&self, ApplyReport { changed, consequences, .. }: &mut ApplyReport) {
        let is_changed = |message: &pb::MessageStep| {
            changed.iter().any(|change| change.name.strip_prefix("Journey/") == Some(&message.journey))
        };
        if !consequences.messages.iter().all(is_changed) {
            let finished = Box::pin(self.finished_broadcasts()).await;
            consequences.messages.retain(|message| is_changed(message) || !finished.contains(&message.journey));
        }
    }

    /// Adds the warnings about those journeys that customers are still in.
    pub(crate) async fn warn_about_running(&self, consequences: &mut PublishConsequences) {
        if consequences.if_running.is_empty() {
            return;
        }
        let request = pb::StatsRequest { by: vec![pb::Dimension::Step.into()], ..Default::default() };
        let stats = Box::pin(self.stats_across_shards(CallDeadline::after(WAIT_MAX), &request)).await.ok();
        for (journey, warning) in std::mem::take(&mut consequences.if_running) {
            let is_running =
                |row: &pb::Figures| row.journey == journey.as_str() && row.waiting + pending_messages(row) > 0;
            if stats.as_ref().is_none_or(|stats| stats.rows.iter().any(is_running)) {
                consequences.warnings.push(warning);
            }
        }
    }
}

/// The messages that are queued, deferred or dead letters.
pub(crate) fn pending_messages(row: &pb::Figures) -> u64 {
    row.underway + row.dead + row.held_now.iter().map(|held| held.count).sum::<u64>()
}

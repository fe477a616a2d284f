//! The warnings about a publish that need the statistics of shards. They are left out if a shard takes too long.

use std::sync::Arc;
use std::time::Duration;

use baton_control::definitions::requests::{ApplyReport, ApplyRequest, OutdatedSteps, PublishConsequences};
use baton_model::plural::counted;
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
        let mut report = Box::pin(self.definitions.apply(&request)).await?;
        self.count_outdated(&mut report.consequences).await;
        self.omit_finished_broadcasts(&mut report).await;
        Ok(report)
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

    /// Adds a warning for each journey with customers who keep an earlier text.
    pub(crate) async fn count_outdated(&self, consequences: &mut PublishConsequences) {
        if consequences.outdated.is_empty() {
            return;
        }
        let request = pb::StatsRequest { by: vec![pb::Dimension::Step.into()], ..Default::default() };
        let Ok(stats) = Box::pin(self.stats_across_shards(CallDeadline::after(WAIT_MAX), &request)).await else {
            return;
        };
        for OutdatedSteps { journey, steps, mut warning } in std::mem::take(&mut consequences.outdated) {
            let rows = || stats.rows.iter().filter(|row| row.journey == journey.as_str());
            let messages: u64 = rows().filter(|row| steps.contains(&row.step)).map(pending_messages).sum();
            let enrolments: u64 = rows().map(|row| row.waiting).sum();
            if messages + enrolments > 0 {
                warning.message = format!(
                    "{} and {} of `{journey}` keep the old text: to correct them, {}",
                    counted(messages, "waiting message"),
                    counted(enrolments, "enrolment"),
                    warning.message
                );
                consequences.warnings.push(warning);
            }
        }
    }
}

/// The messages that are queued, deferred or dead letters.
pub(crate) fn pending_messages(row: &pb::Figures) -> u64 {
    row.underway + row.dead + row.held_now.iter().map(|held| held.count).sum::<u64>()
}

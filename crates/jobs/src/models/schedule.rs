//! What the leader of the system group does by itself: it checks guardrails, fits the models that are due, and deletes
//! unused fits.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use baton_control::definitions::requests::{ApplyRequest, DeleteSelection};
use baton_journey::document::DocumentKind;
use baton_model::text_id::FitId;
use baton_rpc::audit_actor::AuditActor;
use baton_rpc::deadline::{CALL_TIMEOUT_MAX, CallDeadline, SCAN_TIMEOUT_MAX};
use baton_rpc::status::RpcError;
use baton_stats::StatsCalendar;
use baton_wire::instant;
use baton_wire::pb::v1 as pb;
use baton_wire::proposal::{LEARNING, OPEN};
use baton_worker::job_runner::Job;
use jiff::{SignedDuration, Timestamp};

use super::publishing::proposals_of;
use super::{FitOutcome, LearnedModel, ModelFitter, ModelKind, engagement};
use crate::today;

/// How often a node checks whether a job is due.
const POLL_EVERY: Duration = Duration::from_secs(10);

/// How often guardrails are checked, in customer time.
const GUARD_EVERY: SignedDuration = SignedDuration::from_mins(5);

/// A fit that no document uses is deleted at this age. Until then, the variants that it has stopped stay stopped for
/// enrolments of earlier versions.
const UNUSED_AFTER: SignedDuration = SignedDuration::from_hours(24 * 400);

impl ModelFitter {
    /// Returns the jobs for guardrails and for fitting. They are separate, so that a long fit does not delay the
    /// guardrails.
    pub fn jobs(self: &Arc<Self>) -> [Job; 2] {
        let system = &self.customers.system;
        [
            Job::scheduled("guardrails", system, POLL_EVERY, self, Self::guard_occasion, Self::check_all_guardrails),
            // Observation windows end by the day, so models are fitted when a day begins.
            Job::scheduled("model-fits", system, POLL_EVERY, self, |this| Some(today(&this.customers)), Self::fit_all),
        ]
    }

    fn guard_occasion(&self) -> Option<String> {
        let is_guarded =
            |model: &LearnedModel<'_>| model.split().is_some_and(|split| !split.adaptation.guardrails.is_empty());
        let period = self.customers.clock.now().as_second() / GUARD_EVERY.as_secs();
        LearnedModel::all(self.store().newest().current()).iter().any(is_guarded).then(|| period.to_string())
    }

    async fn check_all_guardrails(self: Arc<Self>) -> Result<(), String> {
        let library = self.store().newest();
        let mut result = Ok(());
        for model in LearnedModel::all(library.current()) {
            let guarded = self.check_guardrails(CallDeadline::after(CALL_TIMEOUT_MAX), &model).await;
            result = result.and(guarded.map_err(|failure| format!("model {}: {failure}", model.id)));
        }
        result
    }

    /// A model that fails does not keep the others from being fitted.
    async fn fit_all(self: Arc<Self>) -> Result<(), String> {
        let calendar = self.customers.calendar();
        let ids: Vec<_> =
            LearnedModel::all(self.store().newest().current()).into_iter().map(|model| model.id).collect();
        let mut attempts = self.attempts.lock().await;
        attempts.retain(|id, _| ids.contains(id));
        let mut result = Ok(());
        for id in &ids {
            let fitted = Box::pin(self.fit_if_due(id, &calendar, &mut attempts)).await;
            result = result.and(fitted.map_err(|failure| format!("model {id}: {failure}")));
        }
        result.and(self.delete_unused(&ids, calendar.now).await.map_err(|failure| failure.to_string()))
    }

    async fn fit_if_due(
        &self,
        id: &FitId,
        calendar: &StatsCalendar,
        attempts: &mut BTreeMap<FitId, Timestamp>,
    ) -> Result<(), RpcError> {
        let library = self.store().newest();
        let Some((model, every)) = LearnedModel::find(library.current(), id.as_str())
            .ok()
            .and_then(|it| it.fit_interval().map(|every| (it, every)))
        else {
            return Ok(());
        };
        let fits = self.store().fits(id.as_str(), 1).await?;
        let proposals = self.store().proposals().await?;
        let proposed = proposals_of(&model, &proposals);
        let made = proposed.iter().filter_map(|proposal| instant::from_pb(proposal.create_time?).ok());
        let last = fits.iter().map(|(view, _)| view.published_at).chain(made).chain(attempts.get(id).copied()).max();
        // The score's fit no longer matches its document, so its segments are empty until the next fit.
        let is_void =
            matches!(model.learner, ModelKind::Score(it) if model.fit().is_some() && it.points(model.fit()).is_none());
        let last = last.filter(|_| !is_void);
        let is_due =
            last.is_none_or(|last| calendar.day(every.after(last, &calendar.zone)) <= calendar.day(calendar.now));
        let deadline = CallDeadline::after(SCAN_TIMEOUT_MAX);
        let waits = !model.is_automatic() && proposed.iter().any(|proposal| proposal.state == OPEN);
        if !is_due || waits || !self.is_in_use(deadline, &model).await? {
            return Ok(());
        }
        let fitted = self.fit_model(deadline, &model).await?;
        // History may be imported any day, and a score or recommender does nothing until its first fit.
        let awaits_first_fit =
            model.fit().is_none() && matches!(model.learner, ModelKind::Score(_) | ModelKind::Recommender(_));
        if awaits_first_fit && matches!(fitted, FitOutcome::TooLittleData(_)) {
            return Ok(());
        }
        if matches!(fitted, FitOutcome::New { is_different: true, .. } | FitOutcome::WithTable { .. }) {
            self.submit(&model, fitted).await?;
        }
        attempts.insert(id.clone(), calendar.now);
        Ok(())
    }

    /// Customers are not scanned for journeys that have never had a message.
    async fn is_in_use(&self, deadline: CallDeadline, model: &LearnedModel<'_>) -> Result<bool, RpcError> {
        if !matches!(model.learner, ModelKind::Engagement) {
            return Ok(true);
        }
        let rows = self.backend.stats(deadline, &pb::StatsRequest::default()).await?.rows;
        let has_sent = |id: &str| rows.iter().any(|row| row.journey == id && row.decided > 0);
        Ok(engagement::journeys_using(model.definitions).any(|journey| has_sent(journey.as_str())))
    }

    async fn delete_unused(&self, used: &[FitId], now: Timestamp) -> Result<(), RpcError> {
        let library = self.store().newest();
        for id in library.current().fits.keys() {
            let is_old = async || {
                let fits = self.store().fits(id.as_str(), 1).await;
                fits.is_ok_and(|fits| fits.iter().any(|(view, _)| now.duration_since(view.published_at) > UNUSED_AFTER))
            };
            if !used.contains(id) && is_old().await {
                let delete = DeleteSelection::Named(vec![(DocumentKind::Fit.name().to_owned(), id.to_string())]);
                self.backend
                    .publish(ApplyRequest { delete, by: AuditActor::component(LEARNING), ..ApplyRequest::default() })
                    .await?;
            }
        }
        Ok(self.store().sweep_tables().await?)
    }
}

//! What the leader of the system group does by itself: it checks guardrails, fits the models that are due, and deletes unused fits.

use std::collections::BTreeMap;
use std::time::Duration;

use baton_control::definitions::requests::{ApplyRequest, Deleting};
use baton_journey::document::Kind;
use baton_model::format::Format;
use baton_model::text_id::FitId;
use baton_ports::routing::Route;
use baton_rpc::deadline::{CALL_MAX, Deadline, WALK_MAX};
use baton_rpc::status::Failure;
use baton_stats::Calendar;
use baton_wire::instant;
use baton_wire::pb::v1 as pb;
use baton_wire::proposal::{LEARNING, OPEN};
use jiff::{SignedDuration, Timestamp};
use tonic::Status;

use super::publishing::proposals_of;
use super::{Fitted, Learner, Model, ModelService, engagement};

/// How often a node looks whether something is due.
const LOOK_EVERY: Duration = Duration::from_secs(10);

/// How often guardrails are checked, in customer time.
const GUARD_EVERY: SignedDuration = SignedDuration::from_mins(5);

/// The wait before failed fits are repeated.
const RETRY_AFTER: Duration = Duration::from_mins(10);

/// A fit that no document uses is deleted at this age. Until then, its stops protect the enrolments of earlier versions.
const UNUSED_AFTER: SignedDuration = SignedDuration::from_hours(24 * 400);

impl ModelService {
    /// Runs until the node stops. A long fit does not delay the guardrails.
    pub(crate) async fn learn_regularly(self) {
        futures::join!(Box::pin(self.guard_regularly()), Box::pin(self.fit_daily()));
    }

    fn leads(&self) -> bool {
        matches!(self.publisher.forwarder.routing.system(), Route::Here)
            && self.publisher.system.format() >= Format::LEARNING
    }

    async fn guard_regularly(&self) {
        let mut checked: Option<Timestamp> = None;
        loop {
            tokio::time::sleep(LOOK_EVERY).await;
            let (now, library) = (self.journeys.clock.now(), self.store().newest());
            if !self.leads() || checked.is_some_and(|checked| now.duration_since(checked).abs() < GUARD_EVERY) {
                continue;
            }
            checked = Some(now);
            for model in Model::all(library.current()) {
                if let Err(failure) = self.guard(Deadline::after(CALL_MAX), &model).await {
                    tracing::warn!(model = %model.id, error = Status::from(failure).message(), "guardrails could not be checked");
                }
            }
        }
    }

    /// Observation windows end by the day, so models are fitted when a day begins. A node that becomes the leader catches up on that day.
    async fn fit_daily(&self) {
        let (mut done, mut attempts) = (None, BTreeMap::new());
        loop {
            tokio::time::sleep(LOOK_EVERY).await;
            let calendar = self.journeys.calendar();
            let today = Some(calendar.day(calendar.now));
            if !self.leads() || done == today {
                continue;
            }
            let ids: Vec<_> = Model::all(self.store().newest().current()).into_iter().map(|model| model.id).collect();
            attempts.retain(|id, _| ids.contains(id));
            let mut has_failed = false;
            for id in &ids {
                if let Err(failure) = self.fit_if_due(id, &calendar, &mut attempts).await {
                    tracing::warn!(model = %id, error = Status::from(failure).message(), "a fit failed and will be repeated");
                    has_failed = true;
                }
            }
            if let Err(failure) = self.delete_unused(&ids, calendar.now).await {
                tracing::warn!(error = Status::from(failure).message(), "unused fits could not be deleted");
            }
            if has_failed {
                tokio::time::sleep(RETRY_AFTER).await;
            } else {
                done = today;
            }
        }
    }

    /// `attempts` has when each model was last fitted by this node, also without a result.
    async fn fit_if_due(
        &self,
        id: &FitId,
        calendar: &Calendar,
        attempts: &mut BTreeMap<FitId, Timestamp>,
    ) -> Result<(), Failure> {
        let library = self.store().newest();
        let Some((model, every)) =
            Model::named(library.current(), id.as_str()).ok().and_then(|it| it.every().map(|every| (it, every)))
        else {
            return Ok(());
        };
        let (fits, proposals) = (self.store().fits(id.as_str(), 1).await?, self.store().proposals().await?);
        let proposed = proposals_of(&model, &proposals);
        let made = proposed.iter().filter_map(|proposal| instant::from_pb(proposal.create_time?).ok());
        let last = fits.iter().map(|(view, _)| view.published_at).chain(made).chain(attempts.get(id).copied()).max();
        // Its segments are empty until the next fit.
        let is_void =
            matches!(model.learner, Learner::Score(it) if model.fit().is_some() && it.points(model.fit()).is_none());
        let last = last.filter(|_| !is_void);
        let is_due =
            last.is_none_or(|last| calendar.day(every.after(last, &calendar.zone)) <= calendar.day(calendar.now));
        let deadline = Deadline::after(WALK_MAX);
        let waits = !model.is_automatic() && proposed.iter().any(|proposal| proposal.state == OPEN);
        if !is_due || waits || !self.is_in_use(deadline, &model).await? {
            return Ok(());
        }
        let fitted = self.fit_model(deadline, &model).await?;
        // History may be imported any day, and a score or recommender does nothing until its first fit.
        let awaits_first_fit =
            model.fit().is_none() && matches!(model.learner, Learner::Score(_) | Learner::Recommender(_));
        if awaits_first_fit && matches!(fitted, Fitted::TooLittleData(_)) {
            return Ok(());
        }
        if matches!(fitted, Fitted::New { is_different: true, .. } | Fitted::WithTable { .. }) {
            self.submit(&model, fitted).await?;
        }
        attempts.insert(id.clone(), calendar.now);
        Ok(())
    }

    /// Customers are not scanned for journeys that have never had a message.
    async fn is_in_use(&self, deadline: Deadline, model: &Model<'_>) -> Result<bool, Failure> {
        if !matches!(model.learner, Learner::Engagement) {
            return Ok(true);
        }
        let rows = self.journeys.stats_of_all(deadline, &pb::StatsRequest::default()).await?.rows;
        let has_sent = |id: &str| rows.iter().any(|row| row.journey == id && row.decided > 0);
        Ok(engagement::users(model.definitions).any(|journey| has_sent(journey.as_str())))
    }

    async fn delete_unused(&self, used: &[FitId], now: Timestamp) -> Result<(), Failure> {
        let library = self.store().newest();
        for id in library.current().fits.keys() {
            let is_old = async || {
                let fits = self.store().fits(id.as_str(), 1).await;
                fits.is_ok_and(|fits| fits.iter().any(|(view, _)| now.duration_since(view.published_at) > UNUSED_AFTER))
            };
            if !used.contains(id) && is_old().await {
                let delete = Deleting::Named(vec![(Kind::Fit.name().to_owned(), id.to_string())]);
                self.publisher
                    .publish(ApplyRequest { delete, by: LEARNING.to_owned(), ..ApplyRequest::default() })
                    .await?;
            }
        }
        Ok(self.store().sweep_tables().await?)
    }
}

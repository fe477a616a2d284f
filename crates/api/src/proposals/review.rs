//! The daily review: collects the statistics of all journeys, stores its new findings, and withdraws those that no longer hold.

use std::sync::Arc;
use std::time::Duration;

use baton_control::definitions::requests::DocumentView;
use baton_journey::document::Kind;
use baton_journey::journey::Journey;
use baton_model::format::Format;
use baton_model::send::Category;
use baton_ports::errors::DefinitionsError;
use baton_ports::routing::Route;
use baton_rpc::deadline::{Deadline, WALK_MAX};
use baton_rpc::request::RequestError;
use baton_rpc::status::Failure;
use baton_wire::pb::v1 as pb;
use baton_wire::proposal::{DAILY_REVIEW, OPEN, OUTDATED};
use tonic::Status;

use super::ProposalService;
use super::findings::{self, Finding, Observed, UNUSED_DAYS};
use crate::insights::conflicts::{DAYS_DEFAULT, held_back};
use crate::insights::earnings::journey_insight;

/// How often a node looks whether a new day has begun.
const LOOK_EVERY: Duration = Duration::from_secs(10);

/// The wait before a failed review is repeated.
const RETRY_AFTER: Duration = Duration::from_mins(10);

/// The most proposals that one review adds. Each has every customer evaluated for its preview.
const ADDED_MAX: usize = 10;

const WITHDRAWN: &str = "The statistics no longer support this proposal.";

impl ProposalService {
    /// Reviews when a day begins, if this node leads the system group then, until the node stops.
    pub(crate) async fn review_daily(self) {
        let today = || {
            let calendar = self.insights.0.calendar();
            calendar.day(calendar.now)
        };
        let mut reviewed = today();
        loop {
            tokio::time::sleep(LOOK_EVERY).await;
            let (day, route) = (today(), self.publisher.forwarder.routing.system());
            if day == reviewed || matches!(route, Route::NoLeader { .. }) {
                continue;
            }
            if matches!(route, Route::Here)
                && self.publisher.system.check_format(Format::ANALYTICS).is_ok()
                && let Err(failure) = Box::pin(self.review_here(Deadline::after(WALK_MAX))).await
            {
                tracing::warn!(error = Status::from(failure).message(), "the daily review failed and will be repeated");
                tokio::time::sleep(RETRY_AFTER).await;
                continue;
            }
            reviewed = day;
        }
    }

    /// Gives the proposals that it has added, newest first.
    pub(super) async fn review_here(&self, deadline: Deadline) -> Result<Vec<pb::Proposal>, Failure> {
        let _alone = self.reviewing.lock().await;
        let (base_version, known) = (self.store().version().0, self.store().proposals().await?);
        let mut found = self.findings(deadline).await?;
        self.withdraw(&known, &found).await?;
        found.retain(|finding| is_new(&finding.about, &known));
        let mut added = Vec::new();
        for Finding { about, title, documents, files, details } in found {
            if added.len() == ADDED_MAX {
                break;
            }
            let subject = about.subject.clone();
            let proposal = pb::Proposal {
                title,
                author: DAILY_REVIEW.to_owned(),
                documents,
                base_version,
                is_note: files.is_empty(),
                finding: Some(about),
                details: Some(details),
                ..Default::default()
            };
            match self.file(deadline, proposal, files).await {
                Ok(proposal) => added.insert(0, pb::Proposal { details: None, ..proposal }),
                Err(Failure::Definitions(DefinitionsError::Proposal { reason })) => {
                    tracing::warn!(reason, "the daily review cannot store its findings");
                    break;
                }
                // The journey has just been published, is too large, or cannot take the change. Others are not affected.
                Err(
                    failure @ (Failure::Request(RequestError::Field { .. })
                    | Failure::Definitions(
                        DefinitionsError::Overtaken { .. } | DefinitionsError::Invalid { .. },
                    )),
                ) => {
                    tracing::warn!(
                        subject,
                        error = Status::from(failure).message(),
                        "the daily review has skipped a finding"
                    );
                }
                Err(failure) => return Err(failure),
            }
        }
        Ok(added)
    }

    /// Rejects the review's open proposals that are not among the current findings.
    async fn withdraw(&self, known: &[pb::Proposal], found: &[Finding]) -> Result<(), DefinitionsError> {
        for proposal in known.iter().filter(|proposal| proposal.state == OPEN && proposal.author == DAILY_REVIEW) {
            let Some(earlier) = &proposal.finding else { continue };
            if !found.iter().any(|finding| is_same(&finding.about, earlier)) {
                match self.store().reject(proposal.number, DAILY_REVIEW.to_owned(), WITHDRAWN.to_owned()).await {
                    // Somebody has just approved it.
                    Ok(_) | Err(DefinitionsError::Proposal { .. }) => {}
                    Err(error) => return Err(error),
                }
            }
        }
        Ok(())
    }

    async fn findings(&self, deadline: Deadline) -> Result<Vec<Finding>, Failure> {
        let rows = async |days| {
            let request = pb::StatsRequest { days, ..Default::default() };
            self.insights.0.stats_of_all(deadline, &request).await.map(|stats| stats.rows)
        };
        let (library, calendar, views) =
            (self.store().newest(), self.insights.0.calendar(), self.store().views().await?);
        let (ever, quarter, month) = (rows(0).await?, rows(UNUSED_DAYS).await?, rows(DAYS_DEFAULT).await?);
        let (budgets, mut journeys) = (self.insights.budgets(&ever).await?, Vec::new());
        for document in views.into_iter().filter(|view| view.kind == Kind::Journey.name()) {
            let Some(journey) = library.current().journeys.get(document.id.as_str()) else { continue };
            if journey.category == Category::Transactional || journey.valid.has_ended(calendar.now, &calendar.zone) {
                continue;
            }
            let row =
                |rows: &[pb::Figures]| rows.iter().find(|row| row.journey == document.id).cloned().unwrap_or_default();
            let (ever, quarter, month) = (row(&ever), row(&quarter), row(&month));
            let budget = budgets.iter().find(|budget| budget.journey == document.id).cloned();
            journeys.push(Observed {
                quarter,
                month,
                budget,
                ..self.observe(deadline, journey, document, ever).await?
            });
        }
        Ok(findings::find(&journeys, &held_back(&month, library.current()), &calendar))
    }

    async fn observe(
        &self,
        deadline: Deadline,
        journey: &Arc<Journey>,
        document: DocumentView,
        ever: pb::Figures,
    ) -> Result<Observed, Failure> {
        let stats = async |by: pb::Dimension| {
            let (journey, by) = (document.id.clone(), vec![by.into()]);
            let request = pb::StatsRequest { journey, by, closed_windows_only: true, ..Default::default() };
            self.insights.0.stats_of_all(deadline, &request).await
        };
        let (mut experiments, mut variants) = (Vec::new(), Vec::new());
        if ever.entered > 0 && !journey.experiments().is_empty() {
            experiments = stats(pb::Dimension::Segment).await?.experiments;
            variants = stats(pb::Dimension::Variant).await?.rows;
        }
        Ok(Observed {
            journey: Arc::clone(journey),
            awaits_fit: self.store().newest().current().unfitted_entry_scores(journey).next().is_some(),
            insight: journey_insight(&ever, &experiments, pb::Attribution::LastTouch),
            document,
            experiments,
            variants,
            ever,
            quarter: pb::Figures::default(),
            month: pb::Figures::default(),
            budget: None,
        })
    }
}

/// Whether no open proposal says it, and its evidence has doubled since a person decided about it.
fn is_new(finding: &pb::ReviewFinding, known: &[pb::Proposal]) -> bool {
    known.iter().all(|proposal| match &proposal.finding {
        Some(earlier) if is_same(earlier, finding) && proposal.reviewer != DAILY_REVIEW => {
            match proposal.state.as_str() {
                OPEN => false,
                OUTDATED => true,
                _ => finding.observations >= earlier.observations.max(1) * 2,
            }
        }
        _ => true,
    })
}

fn is_same(one: &pb::ReviewFinding, other: &pb::ReviewFinding) -> bool {
    (&one.kind, &one.subject) == (&other.kind, &other.subject)
}

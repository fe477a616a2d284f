//! The daily review: collects the statistics of all journeys, stores its new findings, and withdraws those that no
//! longer hold.

mod findings;
mod notes;
#[cfg(test)]
mod simulation;

use std::sync::Arc;
use std::time::Duration;

use baton_ports::errors::DefinitionsError;
use baton_rpc::audit_actor::AuditActor;
use baton_rpc::deadline::{CallDeadline, SCAN_TIMEOUT_MAX};
use baton_rpc::request::RequestError;
use baton_rpc::status::RpcError;
use baton_wire::pb::v1 as pb;
use baton_wire::proposal::{DAILY_REVIEW, OPEN, OUTDATED};
use baton_worker::customers::LocalCustomers;
use baton_worker::job_runner::Job;
use futures::future::BoxFuture;
use tonic::Status;

use self::findings::ProposedFinding;
pub use self::findings::{JourneyResults, RECENT_DAYS, UNUSED_DAYS};
use crate::today;

/// How often a node checks whether a new day has begun.
const POLL_EVERY: Duration = Duration::from_secs(10);

/// The most proposals that one review adds. Each has every customer evaluated for its preview.
const ADDED_MAX: usize = 10;

const WITHDRAWN: &str = "The statistics no longer support this proposal.";

/// What a review needs of the services.
pub trait ReviewBackend: Send + Sync {
    /// The statistics of all shards.
    fn evidence(&self, deadline: CallDeadline) -> BoxFuture<'_, Result<ReviewEvidence, RpcError>>;

    /// Completes a proposal with its changes and preview, and stores it.
    fn propose(
        &self,
        deadline: CallDeadline,
        proposal: pb::Proposal,
        files: Vec<pb::DocumentFile>,
    ) -> BoxFuture<'_, Result<pb::Proposal, RpcError>>;
}

/// What a review draws its conclusions from.
pub struct ReviewEvidence {
    /// The results of each journey.
    pub journeys: Vec<JourneyResults>,
    /// Which journeys' messages were recently held back by which other journeys.
    pub held_back: Vec<pb::HeldBack>,
}

/// Reviews the journeys, on the leader of the system group.
pub struct Reviewer {
    /// The customers on this node.
    pub customers: Arc<LocalCustomers>,
    /// Held during a review, because two at once would both add a finding.
    pub reviewing: Arc<tokio::sync::Mutex<()>>,
}

impl Reviewer {
    /// Reviews once a day.
    pub fn job(self, backend: Box<dyn ReviewBackend>) -> Job {
        let system = Arc::clone(&self.customers.system);
        let occasion = |(this, _): &(Self, _)| Some(today(&this.customers));
        Job::scheduled("daily-review", &system, POLL_EVERY, &Arc::new((self, backend)), occasion, |state| async move {
            let (this, backend) = &*state;
            this.review(&**backend, CallDeadline::after(SCAN_TIMEOUT_MAX)).await.map(drop)
        })
    }

    /// Runs a review, and returns the proposals that it added, newest first.
    pub async fn review(
        &self,
        backend: &dyn ReviewBackend,
        deadline: CallDeadline,
    ) -> Result<Vec<pb::Proposal>, RpcError> {
        let _alone = self.reviewing.lock().await;
        let base_version = self.customers.definitions.version().0;
        let known = self.customers.definitions.proposals().await?;
        let evidence = backend.evidence(deadline).await?;
        let mut found = findings::find(&evidence.journeys, &evidence.held_back, &self.customers.calendar());
        self.withdraw(&known, &found).await?;
        found.retain(|finding| is_new(&finding.about, &known));
        let mut added = Vec::new();
        for ProposedFinding { about, title, documents, files, details } in found {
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
            match backend.propose(deadline, proposal, files).await {
                Ok(proposal) => added.insert(0, pb::Proposal { details: None, ..proposal }),
                Err(RpcError::Definitions(DefinitionsError::Proposal { reason })) => {
                    tracing::warn!(reason, "the daily review cannot store its findings");
                    break;
                }
                // The journey has just been published, is too large, or cannot take the change. Others are not
                // affected.
                Err(
                    failure @ (RpcError::Request(RequestError::InvalidField { .. })
                    | RpcError::Definitions(
                        DefinitionsError::EditConflict { .. } | DefinitionsError::Invalid { .. },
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
    async fn withdraw(&self, known: &[pb::Proposal], found: &[ProposedFinding]) -> Result<(), DefinitionsError> {
        for proposal in known.iter().filter(|proposal| proposal.state == OPEN && proposal.author == DAILY_REVIEW) {
            let Some(earlier) = &proposal.finding else { continue };
            if !found.iter().any(|finding| is_same(&finding.about, earlier)) {
                match self
                    .customers
                    .definitions
                    .reject(proposal.number, &AuditActor::component(DAILY_REVIEW), WITHDRAWN.to_owned())
                    .await
                {
                    // The proposal has just been approved.
                    Ok(_) | Err(DefinitionsError::Proposal { .. }) => {}
                    Err(error) => return Err(error),
                }
            }
        }
        Ok(())
    }
}

/// Returns whether to propose a finding: no open proposal has it, and its evidence has doubled since a person last
/// decided about it.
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

//! Records an open or a click when a tracked link is followed.

use std::sync::Arc;

use baton_api::internal_client::InternalClient;
use baton_api::messages::reports::OutcomeReport;
use baton_delivery::links::MessageLinks;
use baton_delivery::tracked_links::TRACKED;
use baton_model::ids::SendId;
use baton_model::send::MessageStatus;
use baton_model::text_id::{CustomerId, PurposeId};
use baton_model::tracking::{ReportOrigin, link_name};
use baton_ports::tracker::{TrackedTarget, TrackingService};
use tokio::sync::Semaphore;

use crate::retries::retry;

/// How many opens and clicks are recorded concurrently. Further requests are served but not recorded.
const PENDING_REPORTS_MAX: usize = 4_096;

/// How much of a user agent is examined. It is not stored.
const USER_AGENT_CHARS_MAX: usize = 400;

/// Resolves tracked links and records their use.
pub struct LinkTracker {
    links: MessageLinks,
    calls: Arc<InternalClient>,
    permits: Arc<Semaphore>,
}

impl LinkTracker {
    /// Reports opens and clicks through `calls`.
    pub fn new(links: MessageLinks, calls: InternalClient) -> Self {
        Self { links, calls: Arc::new(calls), permits: Arc::new(Semaphore::new(PENDING_REPORTS_MAX)) }
    }

    fn record(&self, purpose: PurposeId, report: OutcomeReport) {
        let (Ok(permit), calls) = (Arc::clone(&self.permits).try_acquire_owned(), Arc::clone(&self.calls)) else {
            return;
        };
        tokio::spawn(async move {
            let note = async || {
                Ok(calls.has_consent(&report.customer, &purpose).await? && calls.report(report.clone()).await?)
            };
            if let Err(error) = retry(note).await {
                tracing::debug!(%error, "cannot record an open or a click");
            }
            drop(permit);
        });
    }
}

impl TrackingService for LinkTracker {
    fn follow(&self, link: &str, counts: bool, user_agent: &str) -> Option<TrackedTarget> {
        let contents = self.links.signer(TRACKED)?.open(link)?;
        let (send, texts) = contents.split_first_chunk()?;
        // Ids contain no control characters.
        let mut texts = str::from_utf8(texts).ok()?.splitn(3, '\0');
        let customer: CustomerId = texts.next()?.parse().ok()?;
        let purpose: PurposeId = texts.next()?.parse().ok()?;
        let page = texts.next()?;
        let (status, followed) = match page {
            "" => (MessageStatus::Opened, TrackedTarget::Image),
            page => (MessageStatus::Clicked, TrackedTarget::Page(page.to_owned())),
        };
        if counts {
            let send = SendId(u128::from_be_bytes(*send));
            let detail = link_name(page, &[&customer]).unwrap_or_default();
            let origin = ReportOrigin {
                user_agent: Some(user_agent.chars().take(USER_AGENT_CHARS_MAX).collect()),
                ..ReportOrigin::default()
            };
            self.record(purpose, OutcomeReport { detail, origin, ..OutcomeReport::new(customer, send, status) });
        }
        Some(followed)
    }
}

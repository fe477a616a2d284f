//! Notes an open or a click when a tracked link is followed.

use std::sync::Arc;

use baton_api::internal_client::InternalClient;
use baton_api::messages::reports::OutcomeReport;
use baton_delivery::links::Links;
use baton_delivery::tracked_links::TRACKED;
use baton_model::ids::SendId;
use baton_model::send::MessageStatus;
use baton_model::text_id::{CustomerId, PurposeId};
use baton_model::tracking::{ReportOrigin, link_name};
use baton_ports::tracker::{TrackedTarget, TrackingService};
use tokio::sync::Semaphore;

use crate::persist::retry;

/// Opens and clicks that are being noted. Further ones are answered, and not noted.
const NOTING_MAX: usize = 4_096;

/// So much of a user agent is examined. It is not stored.
const USER_AGENT_CHARS_MAX: usize = 400;

/// Follows the tracked links of a cluster.
pub struct LinkTracker {
    links: Links,
    calls: Arc<InternalClient>,
    places: Arc<Semaphore>,
}

impl LinkTracker {
    /// Reports opens and clicks through `calls`.
    pub fn new(links: Links, calls: InternalClient) -> Self {
        Self { links, calls: Arc::new(calls), places: Arc::new(Semaphore::new(NOTING_MAX)) }
    }

    fn note(&self, purpose: PurposeId, report: OutcomeReport) {
        let (Ok(place), calls) = (Arc::clone(&self.places).try_acquire_owned(), Arc::clone(&self.calls)) else {
            return;
        };
        tokio::spawn(async move {
            let note = async || {
                Ok(calls.has_consent(&report.customer, &purpose).await? && calls.report(report.clone()).await?)
            };
            if let Err(error) = retry(note).await {
                tracing::debug!(%error, "cannot record an open or a click");
            }
            drop(place);
        });
    }
}

impl TrackingService for LinkTracker {
    fn follow(&self, link: &str, counts: bool, user_agent: &str) -> Option<TrackedTarget> {
        let contents = self.links.signer(TRACKED)?.open(link)?;
        let (send, texts) = contents.split_first_chunk()?;
        // Ids hold no control characters.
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
            self.note(purpose, OutcomeReport { detail, origin, ..OutcomeReport::new(customer, send, status) });
        }
        Some(followed)
    }
}

//! Handles provider webhooks: applies delivery reports to their sends, and passes replies to their customers.

mod replies;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use baton_api::internal_client::{InternalCallError, InternalClient};
use baton_api::messages::reports::OutcomeReport;
use baton_control::definitions::DefinitionStore;
use baton_control::suppression::SuppressionList;
use baton_delivery::links::MessageLinks;
use baton_delivery::provider_health::ProviderHealth;
use baton_delivery::providers::RecipeAccount;
use baton_model::ids::SendId;
use baton_model::printable::one_line;
use baton_model::text_id::CustomerId;
use baton_ports::callbacks::{CallbackReceiver, CallbackRequest, CallbackResponse};
use baton_ports::webhooks::WebhookError;
use baton_provider_recipe::{
    ProviderStatusReport, ProviderWebhook, ReportedMessageRef, VerificationError, WebhookReport,
};
use baton_source::SignedRequest;
use futures::future::BoxFuture;
use futures::{FutureExt, StreamExt, TryStreamExt, stream};
use tokio::time::sleep;

use crate::retries::retry;

/// How long a report may arrive before its message's acceptance has been recorded.
const REPORT_LEAD_MAX: Duration = Duration::from_secs(1);

/// The reports of one request are applied concurrently, so that they are written in few batches.
const CONCURRENT_REPORTS_MAX: usize = 128;

/// The webhooks of this node's providers.
pub struct ProviderCallbacks {
    /// The providers and their health.
    pub providers: Arc<ProviderHealth>,
    /// The suppression list.
    pub list: Arc<SuppressionList>,
    /// The published documents.
    pub definitions: Arc<DefinitionStore>,
    /// Signs and reads the links in messages.
    pub links: MessageLinks,
    /// Calls the API, which routes to the leader.
    pub calls: InternalClient,
}

impl CallbackReceiver for ProviderCallbacks {
    fn serves(&self, provider: &str) -> bool {
        self.providers.accounts.get(provider).is_some_and(|known| known.account.has_webhook())
    }

    fn receive(&self, callback: CallbackRequest) -> BoxFuture<'_, Result<CallbackResponse, WebhookError>> {
        let take = async move {
            let provider = callback.provider.clone();
            let known = self.providers.accounts.get(&provider).ok_or(WebhookError::NoSource)?;
            let count = |result, count| self.providers.metrics.recipes.count(&provider, result, count);
            let WebhookReport { reports, replies, ignored, without_sender, subscribe_url } =
                match self.read(known, callback).await.inspect_err(|_| count("refused", 1))? {
                    ParsedCallback::Challenge(body) => {
                        return Ok(CallbackResponse { content_type: "text/plain".to_owned(), body });
                    }
                    ParsedCallback::WebhookReport(report) => report,
                };
            if let Some(url) = subscribe_url {
                tracing::warn!(
                    provider,
                    url = one_line(&url, 2_000),
                    "open this link to confirm the subscription; the provider sends no delivery reports until then"
                );
            }
            if without_sender > 0 {
                tracing::warn!(
                    provider,
                    without_sender,
                    "replies without a sender address were dropped, and may be opt-outs"
                );
            }
            let not_yet = |error: InternalCallError| WebhookError::Unavailable(error.reason);
            let parsed = reports.len();
            self.apply_replies(&provider, known, &replies).await.map_err(not_yet)?;
            let taken = self.apply_reports(&provider, reports).await.map_err(not_yet)?;
            count("report", taken);
            count("reply", replies.len());
            count("ignored", ignored + parsed - taken);
            let (content_type, body) =
                known.account.webhook_response().unwrap_or(("application/json", "{\"success\":true}\n"));
            Ok(CallbackResponse { content_type: content_type.to_owned(), body: body.to_owned() })
        };
        take.boxed()
    }
}

/// The contents of a verified webhook request.
enum ParsedCallback {
    /// A handshake with which the provider checks the URL. Contains the expected response.
    Challenge(String),
    WebhookReport(WebhookReport),
}

impl ProviderCallbacks {
    /// Verifies and parses a request off the async threads, because it may have a thousand items.
    async fn read(&self, known: &RecipeAccount, mut callback: CallbackRequest) -> Result<ParsedCallback, WebhookError> {
        callback.reference.take_if(|reference| self.links.open_reference(reference).is_none());
        let account = Arc::clone(&known.account);
        let now = self.providers.clock.wall_now();
        let read = tokio::task::spawn_blocking(move || {
            let CallbackRequest { reference, url, headers, password, body, .. } = &callback;
            let webhook = ProviderWebhook {
                signed: SignedRequest { url, headers, body },
                reference: reference.as_deref(),
                password: password.as_deref(),
            };
            account.challenge(&webhook).map_or_else(
                || account.parse_webhook(&webhook, now).map(ParsedCallback::WebhookReport),
                |response| Ok(ParsedCallback::Challenge(response)),
            )
        });
        read.await.map_err(|error| WebhookError::Unavailable(error.to_string()))?.map_err(|disbelief| match disbelief {
            VerificationError::NoWebhook => WebhookError::NoSource,
            VerificationError::Unauthenticated(reason) => WebhookError::Unauthenticated(reason),
            VerificationError::Malformed(reason) => WebhookError::Malformed(reason),
        })
    }

    /// Applies the reports, and returns how many concerned a message of this cluster.
    async fn apply_reports(
        &self,
        provider: &str,
        reports: Vec<ProviderStatusReport>,
    ) -> Result<usize, InternalCallError> {
        let by_id = self.sends_by_id(provider, &reports).await?;
        let found = |ProviderStatusReport { message, status, at, detail, origin }| {
            let (customer, send) = match &message {
                ReportedMessageRef::Reference(reference) => self.links.open_reference(reference)?,
                ReportedMessageRef::Id(id) => by_id.get(id)?.clone(),
            };
            Some(OutcomeReport { customer, send, status, at, detail, origin })
        };
        let reports: Vec<OutcomeReport> = reports.into_iter().filter_map(found).collect();
        let taken = stream::iter(reports).map(|report| retry(move || self.calls.report(report.clone())));
        taken
            .buffer_unordered(CONCURRENT_REPORTS_MAX)
            .try_fold(0, async |count, is_known| Ok(count + usize::from(is_known)))
            .await
    }

    async fn sends_by_id(
        &self,
        provider: &str,
        reports: &[ProviderStatusReport],
    ) -> Result<BTreeMap<String, (CustomerId, SendId)>, InternalCallError> {
        let id = |report: &ProviderStatusReport| {
            if let ReportedMessageRef::Id(id) = &report.message { Some(id.clone()) } else { None }
        };
        let ids: Vec<String> = reports.iter().filter_map(id).collect();
        let found = retry(|| self.calls.sends_of(provider, &ids)).await?;
        if ids.iter().all(|id| found.contains_key(id)) {
            return Ok(found);
        }
        sleep(REPORT_LEAD_MAX).await;
        retry(|| self.calls.sends_of(provider, &ids)).await
    }
}

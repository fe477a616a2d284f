//! What providers call back with: reports find their send, replies their customers.

mod replies;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use baton_api::internal_client::{InternalCallError, InternalClient};
use baton_api::messages::reports::OutcomeReport;
use baton_control::definitions::DefinitionStore;
use baton_control::suppression::SuppressionList;
use baton_delivery::links::Links;
use baton_delivery::provider_health::ProviderHealth;
use baton_delivery::providers::RecipeAccount;
use baton_model::ids::SendId;
use baton_model::printable::one_line;
use baton_model::text_id::CustomerId;
use baton_ports::callbacks::{CallbackReceiver, CallbackRequest, CallbackResponse};
use baton_ports::webhooks::WebhookError;
use baton_provider_recipe::{Disbelief, Named, Report, Webhook, WebhookReport};
use baton_source::Signed;
use futures::future::BoxFuture;
use futures::{FutureExt, StreamExt, TryStreamExt, stream};
use tokio::time::sleep;

use crate::persist::retry;

/// A report may overtake the record of the acceptance that it is about; not by more than this.
const OVERTAKES_BY: Duration = Duration::from_secs(1);

/// Reports of one request that are taken at once: they are written in few batches.
const REPORTS_AT_ONCE: usize = 128;

/// The webhooks of this node's providers.
pub struct ProviderCallbacks {
    /// The providers, and how they are doing.
    pub providers: Arc<ProviderHealth>,
    /// The suppression list.
    pub list: Arc<SuppressionList>,
    /// The published documents.
    pub definitions: Arc<DefinitionStore>,
    /// Signs and reads the links in messages.
    pub links: Links,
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
                    Told::Challenge(body) => {
                        return Ok(CallbackResponse { content_type: "text/plain".to_owned(), body });
                    }
                    Told::WebhookReport(report) => report,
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
            let told = reports.len();
            self.take_replies(&provider, known, &replies).await.map_err(not_yet)?;
            let taken = self.take_reports(&provider, reports).await.map_err(not_yet)?;
            count("report", taken);
            count("reply", replies.len());
            count("ignored", ignored + told - taken);
            let (content_type, body) = known.account.receipt().unwrap_or(("application/json", "{\"success\":true}\n"));
            Ok(CallbackResponse { content_type: content_type.to_owned(), body: body.to_owned() })
        };
        take.boxed()
    }
}

/// What a request is.
enum Told {
    /// The provider asks whether its address is served, and wants this answer.
    Challenge(String),
    WebhookReport(WebhookReport),
}

impl ProviderCallbacks {
    /// Verifies and reads a request, away from the threads that answer others: it may have a thousand items.
    async fn read(&self, known: &RecipeAccount, mut callback: CallbackRequest) -> Result<Told, WebhookError> {
        callback.reference.take_if(|reference| self.links.referred(reference).is_none());
        let account = Arc::clone(&known.account);
        let now = self.providers.clock.wall_now();
        let read = tokio::task::spawn_blocking(move || {
            let CallbackRequest { reference, url, headers, password, body, .. } = &callback;
            let webhook = Webhook {
                signed: Signed { url, headers, body },
                reference: reference.as_deref(),
                password: password.as_deref(),
            };
            account.challenge(&webhook).map_or_else(
                || account.news(&webhook, now).map(Told::WebhookReport),
                |answer| Ok(Told::Challenge(answer)),
            )
        });
        read.await.map_err(|error| WebhookError::Unavailable(error.to_string()))?.map_err(|disbelief| match disbelief {
            Disbelief::NoWebhook => WebhookError::NoSource,
            Disbelief::Unproven(reason) => WebhookError::Unauthenticated(reason),
            Disbelief::Unreadable(reason) => WebhookError::Malformed(reason),
        })
    }

    /// How many were about a message of this cluster.
    async fn take_reports(&self, provider: &str, reports: Vec<Report>) -> Result<usize, InternalCallError> {
        let by_id = self.sends_by_id(provider, &reports).await?;
        let found = |Report { message, status, at, detail, origin }| {
            let (customer, send) = match &message {
                Named::Reference(reference) => self.links.referred(reference)?,
                Named::Id(id) => by_id.get(id)?.clone(),
            };
            Some(OutcomeReport { customer, send, status, at, detail, origin })
        };
        let reports: Vec<OutcomeReport> = reports.into_iter().filter_map(found).collect();
        let taken = stream::iter(reports).map(|report| retry(move || self.calls.report(report.clone())));
        taken
            .buffer_unordered(REPORTS_AT_ONCE)
            .try_fold(0, async |count, is_known| Ok(count + usize::from(is_known)))
            .await
    }

    async fn sends_by_id(
        &self,
        provider: &str,
        reports: &[Report],
    ) -> Result<BTreeMap<String, (CustomerId, SendId)>, InternalCallError> {
        let id = |report: &Report| if let Named::Id(id) = &report.message { Some(id.clone()) } else { None };
        let ids: Vec<String> = reports.iter().filter_map(id).collect();
        let found = retry(|| self.calls.sends_of(provider, &ids)).await?;
        if ids.iter().all(|id| found.contains_key(id)) {
            return Ok(found);
        }
        sleep(OVERTAKES_BY).await;
        retry(|| self.calls.sends_of(provider, &ids)).await
    }
}

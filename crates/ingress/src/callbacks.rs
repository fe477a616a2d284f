//! Handles what comes back from providers, by webhook or mailbox: applies delivery reports to their sends, and passes
//! replies to their customers. Whatever has no effect is counted with its reason.

mod email_reports;
mod keywords;
mod mailbox;
mod replies;
mod unknown_senders;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use baton_api::NodeApi;
use baton_api::internal_client::{InternalCallError, InternalClient};
use baton_api::messages::reports::OutcomeReport;
use baton_control::definitions::DefinitionStore;
use baton_control::suppression::SuppressionList;
use baton_delivery::links::MessageLinks;
use baton_delivery::provider_health::ProviderHealth;
use baton_model::ids::SendId;
use baton_model::printable::one_line;
use baton_model::text_id::CustomerId;
use baton_ports::callbacks::{CallbackReceiver, CallbackRequest, CallbackResponse};
use baton_ports::webhooks::WebhookError;
use baton_provider_recipe::{
    ProviderStatusReport, ProviderWebhook, ReportedMessageRef, UnmatchedReason, VerificationError, WebhookReport,
};
use baton_source::SignedRequest;
use futures::future::BoxFuture;
use futures::{FutureExt, StreamExt, TryStreamExt, stream};
use tokio::time::sleep;

use self::unknown_senders::UnknownSenderRate;
use crate::retries::retry;

/// How long a report may arrive before its message's acceptance has been recorded.
const REPORT_LEAD_MAX: Duration = Duration::from_secs(1);

/// The reports of one request are applied concurrently, so that they are written in few batches.
const CONCURRENT_REPORTS_MAX: usize = 128;

/// How long a customer may take to be read.
const CALL_TIMEOUT: Duration = Duration::from_secs(3);

/// The webhooks and mailboxes of this node's providers.
pub struct ProviderCallbacks {
    providers: Arc<ProviderHealth>,
    list: Arc<SuppressionList>,
    definitions: Arc<DefinitionStore>,
    links: MessageLinks,
    calls: InternalClient,
    unknown_senders: UnknownSenderRate,
}

/// Whether an item has had its effect, or why it cannot have one.
type ItemResult = Result<(), UnmatchedReason>;

/// Whether Baton may have handled an item long ago.
#[derive(Clone, Copy, PartialEq, Eq)]
enum ItemAge {
    New,
    /// The email had arrived before the cluster was restored, so the old cluster may have read it.
    BeforeRestore,
    /// The email had arrived before its mailbox was last read, and has since been moved or renumbered.
    Earlier,
}

impl CallbackReceiver for ProviderCallbacks {
    fn serves(&self, provider: &str) -> bool {
        self.providers.accounts.get(provider).is_some_and(|known| known.account.has_webhook())
            || self.providers.relays.get(provider).is_some_and(|relay| relay.webhook_password.is_some())
    }

    fn receive(&self, callback: CallbackRequest) -> BoxFuture<'_, Result<CallbackResponse, WebhookError>> {
        let take = async move {
            let provider = callback.provider.clone();
            let count_refusal = |error: &WebhookError| {
                if *error != WebhookError::NoPassword {
                    self.providers.count_inbound(&provider, 0, 0, &[UnmatchedReason::Refused]);
                }
            };
            match self.read(callback).await.inspect_err(count_refusal)? {
                ParsedCallback::Challenge(body) => {
                    return Ok(CallbackResponse { content_type: "text/plain".to_owned(), body });
                }
                ParsedCallback::WebhookReport(report) => {
                    self.apply(&provider, report, ItemAge::New)
                        .await
                        .map_err(|error| WebhookError::Unavailable(error.reason))?;
                }
            }
            let own = self.providers.accounts.get(&provider).and_then(|known| known.account.webhook_response());
            let (content_type, body) = own.unwrap_or(("application/json", "{\"success\":true}\n"));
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
    /// Creates the handler of a node.
    pub fn new(api: &NodeApi) -> Self {
        Self {
            providers: Arc::clone(&api.providers),
            list: Arc::clone(&api.list),
            definitions: Arc::clone(&api.definitions),
            links: api.links.clone(),
            calls: api.internal_client(),
            unknown_senders: UnknownSenderRate::default(),
        }
    }

    /// Makes the effects of all items durable. After an error, it must be repeated, which is safe.
    async fn apply(&self, provider: &str, parsed: WebhookReport, age: ItemAge) -> Result<(), InternalCallError> {
        let WebhookReport { reports, email_reports, replies, mut unmatched, subscribe_url } = parsed;
        if let Some(url) = subscribe_url {
            tracing::warn!(
                provider,
                url = one_line(&url, 2_000),
                "open this link to confirm the subscription; the provider sends no delivery reports until then"
            );
        }
        let without_sender = unmatched.iter().filter(|reason| **reason == UnmatchedReason::NoSender).count();
        if without_sender > 0 {
            tracing::warn!(
                provider,
                without_sender,
                "replies without a sender address were dropped, and may be opt-outs"
            );
        }
        let replies = Box::pin(self.apply_replies(provider, replies, age)).await?;
        let mut reports = self.apply_reports(provider, reports).await?;
        for report in email_reports {
            reports.extend(Box::pin(self.apply_email_report(report)).await?);
        }
        unmatched.extend(replies.iter().chain(&reports).filter_map(|result| result.err()));
        let [reports, replies] = [reports, replies].map(|results| results.iter().flatten().count());
        self.providers.count_inbound(provider, reports, replies, &unmatched);
        Ok(())
    }

    /// Verifies and parses a request off the async threads, because it may have a thousand items.
    async fn read(&self, mut callback: CallbackRequest) -> Result<ParsedCallback, WebhookError> {
        callback.reference.take_if(|reference| self.links.open_reference(reference).is_none());
        let providers = Arc::clone(&self.providers);
        let read = tokio::task::spawn_blocking(move || {
            let CallbackRequest { provider, reference, url, headers, password, body } = &callback;
            let webhook = ProviderWebhook {
                signed: SignedRequest { url, headers, body },
                reference: reference.as_deref(),
                password: password.as_deref(),
            };
            let Some(known) = providers.accounts.get(provider) else {
                let secret = providers.relays.get(provider).and_then(|relay| relay.webhook_password.as_ref());
                return read_posted_email(&webhook, secret.ok_or(VerificationError::NoWebhook)?.expose());
            };
            known.account.challenge(&webhook).map_or_else(
                || known.account.parse_webhook(&webhook, providers.clock.wall_now()).map(ParsedCallback::WebhookReport),
                |response| Ok(ParsedCallback::Challenge(response)),
            )
        });
        read.await.map_err(|error| WebhookError::Unavailable(error.to_string()))?.map_err(|disbelief| match disbelief {
            VerificationError::NoWebhook => WebhookError::NoSource,
            VerificationError::NoPassword => WebhookError::NoPassword,
            VerificationError::Unauthenticated(reason) => WebhookError::Unauthenticated(reason),
            VerificationError::Malformed(reason) => WebhookError::Malformed(reason),
        })
    }

    async fn apply_reports(
        &self,
        provider: &str,
        reports: Vec<ProviderStatusReport>,
    ) -> Result<Vec<ItemResult>, InternalCallError> {
        let by_id = self.sends_by_id(provider, &reports).await?;
        let found = |ProviderStatusReport { message, status, at, detail, origin }| {
            let (customer, send) = match &message {
                ReportedMessageRef::Reference(reference) => self.links.open_reference(reference)?,
                ReportedMessageRef::Id(id) => by_id.get(id)?.clone(),
            };
            Some(OutcomeReport { customer, send, status, at, detail, origin })
        };
        let reports: Vec<Option<OutcomeReport>> = reports.into_iter().map(found).collect();
        let results = stream::iter(reports).map(|report| self.record(report));
        results.buffer_unordered(CONCURRENT_REPORTS_MAX).try_collect().await
    }

    /// Records a report, which is `None` if its message was not found.
    async fn record(&self, report: Option<OutcomeReport>) -> Result<ItemResult, InternalCallError> {
        let Some(report) = report else { return Ok(Err(UnmatchedReason::UnknownMessage)) };
        let has_effect = retry(|| self.calls.report(report.clone())).await?
            || retry(|| self.calls.report_without_message(&report)).await?;
        Ok(if has_effect { Ok(()) } else { Err(UnmatchedReason::UnknownMessage) })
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

/// Reads a request in which a mail server has posted one email.
fn read_posted_email(webhook: &ProviderWebhook<'_>, password: &str) -> Result<ParsedCallback, VerificationError> {
    if !webhook.has_password(password) {
        return Err(VerificationError::Unauthenticated("the password is missing or wrong".to_owned()));
    }
    let mut report = WebhookReport::default();
    report.add_email(webhook.signed.body);
    if report.unmatched == [UnmatchedReason::Unreadable] {
        let reason = "the body is not an email with a sender: post it whole, as with `curl --data-binary @-`";
        return Err(VerificationError::Malformed(reason.to_owned()));
    }
    Ok(ParsedCallback::WebhookReport(report))
}

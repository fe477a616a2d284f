//! Handles requests to webhook sources. A body is neither parsed nor stored before its sender is authenticated.

use std::collections::VecDeque;
use std::sync::Arc;

use baton_api::sources::batch::SourceBatch;
use baton_model::source::{ResolvedCustomers, SkippedItem, SkippedItemKind, SourceCounts, SourcePayload};
use baton_ports::webhooks::{SourceWebhooks, WebhookAuth, WebhookError, WebhookReceipt, WebhookRequest};
use baton_source::{SignatureScheme, SignedRequest, Source, SourceOrigin, WebhookSignature};
use futures::FutureExt;
use futures::future::BoxFuture;

use super::{SMALL_BYTES, SourceRuntime};

impl SourceWebhooks for SourceRuntime {
    fn required_auth(&self, source: &str) -> Result<WebhookAuth, WebhookError> {
        Ok(if signature(&*self.webhook(source)?).is_some() { WebhookAuth::Signature } else { WebhookAuth::Key })
    }

    fn receive(&self, request: WebhookRequest) -> BoxFuture<'_, Result<WebhookReceipt, WebhookError>> {
        let take = async move {
            let source = self.webhook(&request.source)?;
            let name = self.authenticate(&source, &request)?;
            if source.is_paused {
                return Err(WebhookError::Unavailable("the source is paused".to_owned()));
            }
            let has_id =
                SignatureScheme::has_request_id(signature(&source).map(|signed| &signed.scheme), &request.headers);
            let payload =
                SourcePayload { name, headers: request.headers, body: request.body, ..SourcePayload::default() };
            let mapped = Arc::clone(&source);
            let map = self.run_blocking(move || SourceBatch::map(&mapped, &mut VecDeque::from([payload]), u64::MAX));
            let mut batch = map.await.map_err(WebhookError::Unavailable)?;
            let large = u32::try_from(batch.bytes.saturating_sub(SMALL_BYTES)).unwrap_or(u32::MAX);
            let no_room = |_| WebhookError::Unavailable("this node is handling too many large requests".to_owned());
            let _held = self.buffered_bytes.try_acquire_many(large).map_err(no_room)?;
            batch
                .resolve_customers(&self.calls, &mut ResolvedCustomers::new())
                .await
                .map_err(|error| WebhookError::Unavailable(error.to_string()))?;
            if !has_id {
                batch.renew_opt_outs();
            }
            self.send(&mut batch).await.map_err(WebhookError::Unavailable)?;
            let receipt = self.record_batch(&source, &batch);
            batch.unreadable.map_or(Ok(receipt), |reason| Err(WebhookError::Malformed(reason)))
        };
        take.boxed()
    }
}

impl SourceRuntime {
    fn webhook(&self, id: &str) -> Result<Arc<Source>, WebhookError> {
        let source = self.customers.definitions.newest().current().event_source(id);
        source.filter(|source| matches!(source.origin, SourceOrigin::Webhook(_))).ok_or(WebhookError::NoSource)
    }

    /// Authenticates a request, and returns the fingerprint that identifies it across retries.
    fn authenticate(&self, source: &Source, request: &WebhookRequest) -> Result<String, WebhookError> {
        let signed = SignedRequest { url: &request.url, headers: &request.headers, body: &request.body };
        let Some(signature) = signature(source) else {
            let changed = || WebhookError::Unavailable("the source has just changed".to_owned());
            return (request.auth == WebhookAuth::Key)
                .then(|| SignatureScheme::request_fingerprint(None, signed))
                .ok_or_else(changed);
        };
        let secrets = self.credentials.secrets(signature).map_err(WebhookError::Unavailable)?;
        let now = self.customers.clock.wall_now();
        let verify = |body| signature.scheme.verify(SignedRequest { body, ..signed }, &secrets, now);
        // A sender may sign the body before or after compressing it.
        let verify_compressed =
            |error| request.compressed_body.as_deref().and_then(|compressed| verify(compressed).ok()).ok_or(error);
        let checked = verify(&request.body).or_else(verify_compressed);
        self.activity.with(&source.id, |activity| activity.record_signature_check(&checked, now));
        checked.map_err(|error| {
            self.metrics.sources.count(&source.id, SourceCounts::default(), 1);
            WebhookError::Unauthenticated(error.to_string())
        })?;
        Ok(SignatureScheme::request_fingerprint(Some(&signature.scheme), signed))
    }

    fn record_batch(&self, source: &Source, batch: &SourceBatch) -> WebhookReceipt {
        let counts = batch.counts();
        let leftovers = batch.skipped_items(self.customers.clock.wall_now(), false);
        let set_aside = leftovers.iter().filter(|leftover| leftover.kind == SkippedItemKind::SetAside);
        let set_aside = set_aside.map(|leftover| leftover.reason.clone()).collect();
        self.metrics.sources.count(&source.id, counts, 0);
        self.activity.with(&source.id, |activity| {
            activity.counts += counts;
            activity.follow_scrubs(&self.customers.system.topology().scrubs);
            SkippedItem::add_samples(&mut activity.skipped_items, leftovers);
        });
        WebhookReceipt { counts, set_aside }
    }
}

fn signature(source: &Source) -> Option<&WebhookSignature> {
    match &source.origin {
        SourceOrigin::Webhook(signature) => signature.as_ref(),
        SourceOrigin::Topic(_) => None,
    }
}

//! Requests to the sources that are webhooks. Nothing of a body is parsed or kept before its sender is known.

use std::collections::VecDeque;
use std::sync::Arc;

use baton_api::sources::batch::SourceBatch;
use baton_model::source::{ResolvedCustomers, SkippedItem, SkippedItemKind, SourceCounts, SourcePayload};
use baton_ports::webhooks::{SourceWebhooks, WebhookAuth, WebhookError, WebhookReceipt, WebhookRequest};
use baton_source::{Origin, Scheme, Signature, Signed, Source};
use futures::FutureExt;
use futures::future::BoxFuture;

use super::{SMALL_BYTES, Sources};

impl SourceWebhooks for Sources {
    fn required_auth(&self, source: &str) -> Result<WebhookAuth, WebhookError> {
        Ok(if signature(&*self.webhook(source)?).is_some() { WebhookAuth::Signature } else { WebhookAuth::Key })
    }

    fn receive(&self, request: WebhookRequest) -> BoxFuture<'_, Result<WebhookReceipt, WebhookError>> {
        let take = async move {
            let source = self.webhook(&request.source)?;
            let name = self.believe(&source, &request)?;
            if source.is_paused {
                return Err(WebhookError::Unavailable("the source is paused".to_owned()));
            }
            let has_id = Scheme::has_request_id(signature(&source).map(|signed| &signed.scheme), &request.headers);
            let payload =
                SourcePayload { name, headers: request.headers, body: request.body, ..SourcePayload::default() };
            let mapped = Arc::clone(&source);
            let format = self.customers.system.format();
            let map = self.aside(move || SourceBatch::map(&mapped, &mut VecDeque::from([payload]), u64::MAX, format));
            let mut batch = map.await.map_err(WebhookError::Unavailable)?;
            let large = u32::try_from(batch.bytes.saturating_sub(SMALL_BYTES)).unwrap_or(u32::MAX);
            let no_room = |_| WebhookError::Unavailable("this node is handling too many large requests".to_owned());
            let _held = self.held_bytes.try_acquire_many(large).map_err(no_room)?;
            batch
                .resolve_customers(&self.calls, &mut ResolvedCustomers::new())
                .await
                .map_err(WebhookError::Unavailable)?;
            if !has_id {
                batch.renew_opt_outs();
            }
            self.send(&mut batch).await.map_err(WebhookError::Unavailable)?;
            let receipt = self.note(&source, &batch);
            batch.unreadable.map_or(Ok(receipt), |reason| Err(WebhookError::Malformed(reason)))
        };
        take.boxed()
    }
}

impl Sources {
    fn webhook(&self, id: &str) -> Result<Arc<Source>, WebhookError> {
        let source = self.customers.definitions.newest().current().event_source(id);
        source.filter(|source| matches!(source.origin, Origin::Webhook(_))).ok_or(WebhookError::NoSource)
    }

    /// The name of a request whose sender is known.
    fn believe(&self, source: &Source, request: &WebhookRequest) -> Result<String, WebhookError> {
        let signed = Signed { url: &request.url, headers: &request.headers, body: &request.body };
        let Some(signature) = signature(source) else {
            let changed = || WebhookError::Unavailable("the source has just changed".to_owned());
            return (request.auth == WebhookAuth::Key).then(|| Scheme::name_of(None, signed)).ok_or_else(changed);
        };
        let secrets = self.credentials.secrets(signature).map_err(WebhookError::Unavailable)?;
        let now = self.customers.clock.wall_now();
        let verify = |body| signature.scheme.verify(Signed { body, ..signed }, &secrets, now);
        // A sender may sign before it packs, or after.
        let as_packed = |error| request.compressed_body.as_deref().and_then(|packed| verify(packed).ok()).ok_or(error);
        let checked = verify(&request.body).or_else(as_packed);
        self.activity.with(&source.id, |seen| seen.record_signature_check(&checked, now));
        checked.map_err(|error| {
            self.metrics.sources.count(&source.id, SourceCounts::default(), 1);
            WebhookError::Unauthenticated(error.to_string())
        })?;
        Ok(Scheme::name_of(Some(&signature.scheme), signed))
    }

    fn note(&self, source: &Source, batch: &SourceBatch) -> WebhookReceipt {
        let counts = batch.counts();
        let leftovers = batch.skipped_items(self.customers.clock.wall_now(), false);
        let set_aside = leftovers.iter().filter(|leftover| leftover.kind == SkippedItemKind::SetAside);
        let set_aside = set_aside.map(|leftover| leftover.reason.clone()).collect();
        self.metrics.sources.count(&source.id, counts, 0);
        self.activity.with(&source.id, |seen| {
            seen.counts += counts;
            seen.follow_scrubs(&self.customers.system.topology().scrubs);
            SkippedItem::add_samples(&mut seen.skipped_items, leftovers);
        });
        WebhookReceipt { counts, set_aside }
    }
}

fn signature(source: &Source) -> Option<&Signature> {
    match &source.origin {
        Origin::Webhook(signature) => signature.as_ref(),
        Origin::Topic(_) => None,
    }
}

//! The `Courier` through which shards deliver messages. It admits nothing while this node's opt-outs may be stale,
//! blocks suppressed addresses, and adds tracked links to emails.

use std::sync::Arc;
use std::time::Duration;

use baton_control::definitions::DefinitionStore;
use baton_control::suppression::{ScreeningRefusal, SuppressionError, SuppressionList};
use baton_model::queue::DeliveryRoute;
use baton_model::reason::{Reason, ReasonCode};
use baton_model::suppression::{
    CanonicalAddress, SuppressionAction, SuppressionCause, SuppressionScope, SuppressionStatement,
};
use baton_model::taxonomy::ChannelKind;
use baton_model::text_id::{ChannelId, CustomerId};
use baton_ports::channel::{DeliveryAttempt, ProviderOutcome};
use baton_ports::courier::{
    AdmissionBlocker, AttemptReport, BroadcastCopy, Courier, ProviderAdmission, ScreeningInput,
};
use baton_providers::ProviderSlot;
use baton_storage::records::suppression_list::token_deletion;
use futures::FutureExt;
use futures::future::BoxFuture;
use tokio::time::timeout;

use crate::links::MessageLinks;
use crate::provider_health::ProviderHealth;
use crate::tracked_links::track;

/// A provider would guess the country of such a number, and might reach a stranger.
const NO_COUNTRY_CODE: &str = "the phone number has no country code: store the number with `+`, or set the trait \
    `address.country` or `delivery.default_country`";

/// Makes the final checks in front of a node's providers. Clones share their state.
#[derive(Clone)]
pub struct NodeCourier(pub Arc<CourierParts>);

/// The dependencies of a [`NodeCourier`].
pub struct CourierParts {
    /// The providers and their health.
    pub providers: Arc<ProviderHealth>,
    /// The suppression list.
    pub list: Arc<SuppressionList>,
    /// The published documents.
    pub definitions: Arc<DefinitionStore>,
    /// Signs and reads the links in messages.
    pub links: MessageLinks,
}

/// Permission for one attempt. A message for an inbox needs no provider, and has no slot.
struct NodeAdmission {
    parts: Arc<CourierParts>,
    slot: Option<ProviderSlot>,
}

impl Courier for NodeCourier {
    fn try_admit(&self, route: &DeliveryRoute) -> Option<Box<dyn ProviderAdmission>> {
        if !self.0.list.allows(route.category) {
            return None;
        }
        let is_inbox = self.0.kind(&route.channel) == Some(ChannelKind::Inbox);
        Some(self.admission(if is_inbox { None } else { Some(self.0.providers.courier.try_admit(route)?) }))
    }

    fn admit(
        &self,
        route: DeliveryRoute,
        wanted: usize,
        patience: Duration,
    ) -> BoxFuture<'static, Vec<Box<dyn ProviderAdmission>>> {
        let this = self.clone();
        let admit = async move {
            let CourierParts { providers, list, .. } = &*this.0;
            if timeout(patience, list.wait_until_allowed(route.category)).await.is_err() {
                return Vec::new();
            }
            if this.0.kind(&route.channel) == Some(ChannelKind::Inbox) {
                return (0..wanted).map(|_| this.admission(None)).collect();
            }
            let slots = providers.courier.admit(&route, wanted, patience).await;
            slots.into_iter().filter(|_| list.allows(route.category)).map(|slot| this.admission(Some(slot))).collect()
        };
        admit.boxed()
    }

    fn blocker(&self, route: &DeliveryRoute) -> AdmissionBlocker {
        let list = &self.0.list;
        if list.allows(route.category) {
            self.0.providers.courier.admission_blocker(route)
        } else {
            AdmissionBlocker { provider: None, reason: list.staleness_reason().to_owned() }
        }
    }

    fn refusal<'a>(
        &'a self,
        customer: &'a CustomerId,
        channel: &'a ChannelId,
        screening: &'a ScreeningInput,
    ) -> BoxFuture<'a, Option<Reason>> {
        let library = self.0.definitions.newest();
        async move { self.0.list.refusal(customer, channel, screening, &library.current().taxonomy).await }.boxed()
    }

    fn claim_address<'a>(
        &'a self,
        copy: &'a BroadcastCopy,
        screening: &'a ScreeningInput,
        wait_max: Duration,
    ) -> BoxFuture<'a, Result<Option<Reason>, AdmissionBlocker>> {
        let library = self.0.definitions.newest();
        let claim = async move {
            match self.0.list.claim_address(copy, screening, &library.current().taxonomy, wait_max).await {
                Ok(()) => Ok(None),
                Err(ScreeningRefusal::Never(reason)) => Ok(Some(reason)),
                Err(ScreeningRefusal::Later(reason)) => Err(AdmissionBlocker { provider: None, reason }),
            }
        };
        claim.boxed()
    }

    fn reports_by_id(&self, provider: &str) -> bool {
        self.0.providers.accounts.get(provider).is_some_and(|known| known.account.reports_by_id())
    }
}

impl NodeCourier {
    fn admission(&self, slot: Option<ProviderSlot>) -> Box<dyn ProviderAdmission> {
        Box::new(NodeAdmission { parts: Arc::clone(&self.0), slot })
    }
}

impl ProviderAdmission for NodeAdmission {
    fn pace(&mut self, thread_wait: Duration) -> BoxFuture<'_, ()> {
        async move {
            if let Some(slot) = &mut self.slot {
                slot.pace(thread_wait).await;
            }
        }
        .boxed()
    }

    fn attempt(
        &mut self,
        mut delivery: DeliveryAttempt,
        screening: ScreeningInput,
    ) -> BoxFuture<'_, Result<AttemptReport, Reason>> {
        let attempt = async move {
            let parts = &*self.parts;
            let later = |reason| Ok(AdmissionBlocker { provider: None, reason }.into());
            let Some(slot) = &mut self.slot else { return later("the channel is no longer an inbox".to_owned()) };
            track(&parts.links, &mut delivery);
            let address = screening.destination.as_ref().map(|destination| destination.address.clone());
            let library = parts.definitions.newest();
            match parts.list.screen(&mut delivery, screening, &library.current().taxonomy).await {
                Ok(()) => {}
                Err(ScreeningRefusal::Later(reason)) => return later(reason),
                Err(ScreeningRefusal::Never(reason)) => return Err(reason),
            }
            if address.as_ref().is_some_and(is_national) {
                parts.providers.national_numbers.record(parts.providers.clock.machine_now());
                return Err(Reason::new(ReasonCode::Provider, NO_COUNTRY_CODE));
            }
            let send = delivery.send_id;
            let token = delivery.device.as_ref().map(|_| delivery.message.to().to_owned());
            let attempted = slot.deliver(delivery).await;
            if let ProviderOutcome::InvalidAddress { reason } = &attempted.outcome {
                let by = attempted.provider.clone().unwrap_or_default();
                let action = SuppressionAction::Suppress(SuppressionCause::Bounce, SuppressionScope::Everything);
                let bounce = address.map(|address| SuppressionStatement {
                    address,
                    action,
                    at: None,
                    id: format!("message {send}"),
                    by,
                    detail: reason.clone(),
                });
                if let Err(error) = parts.record_bad_address(bounce, token).await {
                    tracing::warn!(
                        %error,
                        "cannot suppress a bounced address; the bounce applies only to this customer"
                    );
                }
            }
            Ok(attempted)
        };
        attempt.boxed()
    }

    fn admit_next(&self, route: &DeliveryRoute) -> Option<Box<dyn ProviderAdmission>> {
        let slot = self.slot.as_ref().filter(|_| self.parts.list.allows(route.category))?.successor(route)?;
        Some(Box::new(Self { parts: Arc::clone(&self.parts), slot: Some(slot) }))
    }
}

impl CourierParts {
    fn kind(&self, channel: &ChannelId) -> Option<ChannelKind> {
        self.definitions.newest().current().taxonomy.channels.get(channel).map(|known| known.kind)
    }

    async fn record_bad_address(
        &self,
        bounce: Option<SuppressionStatement>,
        token: Option<String>,
    ) -> Result<(), SuppressionError> {
        let hasher = self.list.hasher()?;
        let forgotten = token.map(|token| token_deletion(hasher.token(&token)).into());
        self.list
            .write(bounce.map(|bounce| hasher.change(bounce)).into_iter().chain(forgotten).collect())
            .await
            .map(drop)
    }
}

fn is_national(address: &CanonicalAddress) -> bool {
    matches!(address.kind, ChannelKind::Sms | ChannelKind::Whatsapp) && !address.text.starts_with('+')
}

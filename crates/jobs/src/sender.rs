//! Sends the changes of a feed consumer or a sync to a provider, in order and one request at a time. A request that
//! fails is halved, until the change that makes it fail is alone.

use std::sync::Arc;
use std::time::Duration;

use baton_model::queue::DeliveryRoute;
use baton_model::send::Category;
use baton_providers::{ProviderCourier, ProviderSlot};

/// Admits the requests for a sequence of changes, and chooses their sizes.
pub(crate) struct ChangeSender {
    courier: Arc<ProviderCourier>,
    route: DeliveryRoute,
    /// The sizes of the remaining parts of a failed request, the next one last.
    parts: Vec<usize>,
}

impl ChangeSender {
    /// Creates a sender whose requests yield to transactional and service messages.
    pub(crate) fn new(courier: &Arc<ProviderCourier>, provider: String) -> Self {
        let route = DeliveryRoute {
            category: Category::Marketing,
            was_rejected_temporarily: true,
            ..DeliveryRoute::urgent("none".parse().expect("the id is valid"), vec![provider])
        };
        Self { courier: Arc::clone(courier), route, parts: Vec::new() }
    }

    /// Waits until the provider's limits allow a request. The error says why they do not.
    pub(crate) async fn admit(&self, wait_max: Duration) -> Result<ProviderSlot, String> {
        let admitted = self.courier.admit(&self.route, 1, wait_max).await.pop();
        let mut slot = admitted.ok_or_else(|| self.courier.admission_blocker(&self.route).reason)?;
        slot.pace(Duration::ZERO).await;
        Ok(slot)
    }

    /// How many of the `pending` changes, from the first, go into the next request.
    pub(crate) fn next_size(&self, pending: usize) -> usize {
        self.parts.last().map_or(pending, |size| pending.min(*size))
    }

    /// Records that the changes of the last request are no longer pending.
    pub(crate) fn advance(&mut self) {
        self.parts.pop();
    }

    /// Halves a failed request of `size` changes. Returns `false` if it had only one.
    pub(crate) fn narrow(&mut self, size: usize) -> bool {
        if size > 1 {
            self.parts.pop();
            self.parts.extend([size - size / 2, size / 2]);
        }
        size > 1
    }
}

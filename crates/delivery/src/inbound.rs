//! Counts what arrives from providers, and warns when bounces or replies cannot arrive or are lost.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, MutexGuard, PoisonError};

use baton_journey::definitions::Definitions;
use baton_model::send::Category;
use baton_provider_recipe::UnmatchedReason;
use jiff::{SignedDuration, Timestamp};

use crate::provider_health::ProviderHealth;

/// How long health mentions a reason after its latest item.
const WARNED_FOR: SignedDuration = SignedDuration::from_hours(24);

/// A failing mailbox is tried more often than this. An older error is from when this node still read it.
const MAILBOX_ERROR_SHOWN_FOR: SignedDuration = SignedDuration::from_mins(3);

/// What has arrived on this node since it started, by provider.
#[derive(Debug, Default)]
pub struct InboundActivity(Mutex<BTreeMap<String, InboundCounts>>);

/// What has arrived from one provider's webhook or mailbox.
#[derive(Debug, Clone, Default)]
pub struct InboundCounts {
    /// The reports that concerned a message.
    pub reports: u64,
    /// The replies that had an effect.
    pub replies: u64,
    /// How many items had no effect, and when the latest arrived.
    pub unmatched: BTreeMap<UnmatchedReason, (u64, Timestamp)>,
    /// Why the mailbox cannot be read, and when that was last tried.
    pub mailbox_error: Option<(String, Timestamp)>,
}

impl ProviderHealth {
    /// Counts the items of one webhook request or email.
    pub fn count_inbound(&self, provider: &str, reports: usize, replies: usize, unmatched: &[UnmatchedReason]) {
        let metrics = &self.metrics.recipes;
        let refused = unmatched.iter().filter(|reason| **reason == UnmatchedReason::Refused).count();
        for (result, count) in
            [("report", reports), ("reply", replies), ("ignored", unmatched.len() - refused), ("refused", refused)]
        {
            metrics.count(provider, result, count);
        }
        let mut all = self.inbound_counts();
        let counts = all.entry(provider.to_owned()).or_default();
        counts.reports += reports as u64;
        counts.replies += replies as u64;
        for reason in unmatched {
            metrics.count_unmatched(provider, reason.code());
            // The counts do not survive a restart.
            if reason.warning_threshold().is_some() {
                tracing::warn!(provider, reason = reason.code(), "a reply or a report had no effect");
            }
            let (count, last) = counts.unmatched.entry(*reason).or_default();
            *count += 1;
            *last = self.clock.wall_now();
        }
    }

    /// Notes whether the latest attempt to read a provider's mailbox has failed.
    pub fn set_mailbox_error(&self, provider: &str, error: Option<String>) {
        self.inbound_counts().entry(provider.to_owned()).or_default().mailbox_error =
            error.map(|error| (error, self.clock.wall_now()));
    }

    /// Returns what has arrived from a provider.
    pub fn inbound_of(&self, provider: &str) -> InboundCounts {
        let mut counts = self.inbound_counts().get(provider).cloned().unwrap_or_default();
        counts.mailbox_error.take_if(|(_, at)| self.clock.wall_now().duration_since(*at) > MAILBOX_ERROR_SHOWN_FOR);
        counts
    }

    /// Describes the recent items that someone should look at, and the relays whose bounces cannot arrive.
    pub fn inbound_warnings(&self, published: &Definitions) -> Vec<String> {
        let now = self.clock.wall_now();
        let mut warnings = Vec::new();
        for (provider, counts) in self.inbound_counts().iter() {
            for (reason, (count, last)) in &counts.unmatched {
                if reason.warning_threshold().is_some_and(|min| *count >= min) && now.duration_since(*last) < WARNED_FOR
                {
                    warnings.push(format!("provider {provider} has received {count} × {}", reason.description()));
                }
            }
        }
        warnings.extend(self.marketing_relays_without_inbound(published).into_iter().map(|provider| {
            format!(
                "provider {provider} sends marketing over SMTP, but its bounces, complaints and replies cannot reach \
                 Baton: set `imap_host` or `webhook_password`"
            )
        }));
        warnings
    }

    fn marketing_relays_without_inbound(&self, published: &Definitions) -> BTreeSet<String> {
        let lacks_inbound = |name: &String| self.relays.get(name).is_some_and(|relay| !relay.is_configured());
        let mut found = BTreeSet::new();
        if !self.relays.keys().any(lacks_inbound) {
            return found;
        }
        for journey in published.journeys.values().filter(|journey| journey.category == Category::Marketing) {
            for (_, step) in journey.messages() {
                for channel in step.channels.iter().filter_map(|id| published.taxonomy.channels.get(id)) {
                    let named = if step.providers.is_empty() { &channel.providers } else { &step.providers };
                    found.extend(self.courier.providers_of(&channel.id, named).into_iter().filter(lacks_inbound));
                }
            }
        }
        found
    }

    fn inbound_counts(&self) -> MutexGuard<'_, BTreeMap<String, InboundCounts>> {
        self.inbound.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

//! Counts the [recent outcomes](baton_stats::delivery) of messages by provider. The ledger does not keep a message's
//! provider, so these are counted during the decision.

use baton_governance::AttemptOutcome;
use baton_journey::step::call::CALL_CHANNEL;
use baton_model::format::DataFormat;
use baton_model::ids::SendId;
use baton_model::kill_switch::{KillSwitchScope, OUTCOME_WINDOW};
use baton_model::reason::ReasonCode;
use baton_model::send::{MessageStatus, OutboundMessage};
use baton_stats::delivery::{DeliveryOutcome, bucket_start};
use baton_stats::{CounterDelta, CounterKey, CounterKind, CounterValue, StatsScope, StatsSubject};

use crate::turn::Turn;

impl Turn<'_> {
    /// Counts an attempt that the provider has accepted or refused.
    pub(crate) fn count_attempt(&mut self, send: SendId, provider: &str, outcome: &AttemptOutcome) {
        let failure = match outcome {
            AttemptOutcome::Accepted => None,
            AttemptOutcome::Refused(reason) if reason.code == ReasonCode::Provider => {
                Some(DeliveryOutcome::Undelivered)
            }
            AttemptOutcome::Refused(reason) if reason.code == ReasonCode::Unreachable => Some(DeliveryOutcome::Bounced),
            _ => return,
        };
        let Some(send) = self.counted_send(send, provider) else { return };
        self.count_delivery(&send, provider, DeliveryOutcome::Sent, 1);
        if let Some(failure) = failure {
            self.count_failure(&send, provider, failure);
        }
    }

    /// Counts the first report with this status. Call it before the report is applied.
    pub(crate) fn count_report(&mut self, send: SendId, provider: &str, status: MessageStatus) {
        let is_new = |send: &OutboundMessage| send.reached_at(status).is_none() && !send.state.is_failure();
        let Some(send) = self.counted_send(send, provider).filter(is_new) else { return };
        match status {
            MessageStatus::Undelivered => self.count_failure(&send, provider, DeliveryOutcome::Undelivered),
            MessageStatus::Bounced => self.count_failure(&send, provider, DeliveryOutcome::Bounced),
            MessageStatus::Complained => self.count_delivery(&send, provider, DeliveryOutcome::Complained, 1),
            MessageStatus::Delivered => self.count_delivery(&send, provider, DeliveryOutcome::Delivered, 1),
            _ => {}
        }
    }

    /// Returns the message, if its outcomes count.
    fn counted_send(&self, send: SendId, provider: &str) -> Option<OutboundMessage> {
        if provider.is_empty() || !self.supports(DataFormat::DELIVERY_REVIEW) {
            return None;
        }
        self.state.ledger.get(send).filter(|send| send.kind.channel.as_str() != CALL_CHANNEL)
    }

    /// One full mailbox must not stop a journey, so only a customer's first failure in the window counts. A further one
    /// says nothing about the provider, and its message is taken out of the counts. The end of a stop begins a new
    /// window, because the earlier failures no longer count.
    fn count_failure(&mut self, send: &OutboundMessage, provider: &str, failure: DeliveryOutcome) {
        let scope =
            KillSwitchScope::Delivery { journey: send.kind.journey.clone(), provider: Some(provider.to_owned()) };
        let cleared = self.environment.settings.cleared_kill_switches.get(&scope);
        let has_failed = |other: OutboundMessage| {
            let failures = [MessageStatus::Failed, MessageStatus::Undelivered, MessageStatus::Bounced];
            let mut times = failures.into_iter().filter_map(|status| other.reached_at(status));
            other.id != send.id
                && (&other.kind.journey, &other.kind.channel) == (&send.kind.journey, &send.kind.channel)
                && times.any(|at| {
                    self.at.duration_since(at) < OUTCOME_WINDOW && cleared.is_none_or(|cleared| at > *cleared)
                })
        };
        let is_repeat = self.state.ledger.sends().iter().any(has_failed);
        let (outcome, count) = if is_repeat { (DeliveryOutcome::Sent, -1) } else { (failure, 1) };
        self.count_delivery(send, provider, outcome, count);
    }

    fn count_delivery(&mut self, send: &OutboundMessage, provider: &str, outcome: DeliveryOutcome, count: i64) {
        let sent_at = send.counted_at().unwrap_or(self.at);
        let Some(start) = bucket_start(sent_at, self.at) else { return };
        let measure = CounterKind::Delivery { provider: provider.to_owned(), start, outcome };
        let is_failure = !matches!(outcome, DeliveryOutcome::Sent | DeliveryOutcome::Delivered);
        self.output.counted.push(CounterDelta {
            subject: StatsSubject::unversioned(StatsScope::Delivery(send.kind.journey.clone())),
            at: None,
            key: CounterKey { channel: Some(send.kind.channel.clone()), ..CounterKey::new(measure) },
            amount: CounterValue {
                count,
                value: if is_failure { self.at.duration_since(sent_at).as_secs_f64() } else { 0.0 },
                // The reason is in this customer's history, where an erasure reaches it.
                last_customer: (outcome == DeliveryOutcome::Undelivered).then(|| self.id.clone()),
            },
        });
    }
}

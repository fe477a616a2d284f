//! Checks that the statistics that a scenario's decisions have counted agree with the customer's actual enrolments and
//! messages.

use std::collections::{BTreeMap, BTreeSet};

use baton_customer::{Customer, Decision, StatsBaseline};
use baton_journey::library::DefinitionsLibrary;
use baton_journey::step::call::CALL_CHANNEL;
use baton_model::decision::DecisionOutcome;
use baton_model::ids::SendId;
use baton_model::send::{MessageStatus, OutboundMessage, SendState};
use baton_stats::{CounterDelta, CounterKind, CounterValue, StatsJournalEntry};

/// The counted statistics, and the messages that they are checked against.
#[derive(Default)]
pub(super) struct StatsChecker {
    facts: Vec<CounterDelta>,
    /// Each message as it was last seen.
    messages: BTreeMap<SendId, OutboundMessage>,
    /// Messages that were seen in a state in which they may have been delivered.
    maybe_delivered: BTreeSet<SendId>,
    /// Visits to message steps that created no message.
    without_send: usize,
}

impl StatsChecker {
    pub(super) fn record(
        &mut self,
        before: &StatsBaseline,
        customer: &Customer,
        decision: &Decision,
        library: &DefinitionsLibrary,
    ) {
        self.facts.extend(customer.facts(before, decision, library));
        let sends = customer.sections().ledger.sends().iter();
        self.messages
            .extend(sends.filter(|send| send.kind.channel.as_str() != CALL_CHANNEL).map(|send| (send.id, send)));
        let is_unknown = |send: &&OutboundMessage| {
            matches!(send.state, SendState::Unknown { .. } | SendState::Dead { maybe_delivered: true, .. })
        };
        self.maybe_delivered.extend(self.messages.values().filter(is_unknown).map(|send| send.id));
        self.without_send +=
            decision.records.iter().filter(|record| matches!(record.verdict, DecisionOutcome::NoSend { .. })).count();
    }

    pub(super) fn check(&self, customer: &Customer, library: &DefinitionsLibrary) -> Result<(), String> {
        if self.facts.is_empty() {
            return Ok(());
        }
        let mut lacking = StatsJournalEntry::default();
        lacking.extend(customer.gauges(library));
        let gauges = self.facts.iter().filter(|fact| fact.key.measure.is_gauge());
        lacking.extend(
            gauges.map(|fact| CounterDelta { amount: CounterValue::from_count(-fact.amount.count), ..fact.clone() }),
        );
        if let Some(lacking) = lacking.without_zeros() {
            return Err(format!("the gauges lack {lacking:?}"));
        }
        let counted = |is_it: &dyn Fn(&CounterKind) -> bool| -> i64 {
            let facts = self
                .facts
                .iter()
                .filter(|fact| fact.key.variant.is_none() && fact.key.segment.is_none() && is_it(&fact.key.measure));
            facts.map(|fact| fact.amount.count).sum()
        };
        let status = |status| counted(&|measure| *measure == CounterKind::Message(status));
        let messages =
            |is_it: &dyn Fn(&OutboundMessage) -> bool| self.messages.values().filter(|send| is_it(send)).count();
        let is_sent = |send: &OutboundMessage| matches!(send.state, SendState::Accepted { .. });
        let is_unknown = |send: &OutboundMessage| !is_sent(send) && self.maybe_delivered.contains(&send.id);
        let live = counted(&|measure| *measure == CounterKind::Entered)
            - counted(&|measure| matches!(measure, CounterKind::Exited(_)));
        let not_sent = counted(&|measure| matches!(measure, CounterKind::NotSent(_)));
        let sums = [
            ("enrolments that have not ended", live, customer.sections().enrolments.live.len()),
            ("decided", status(MessageStatus::Decided), self.messages.len() + self.without_send),
            ("sent", status(MessageStatus::Accepted), messages(&is_sent)),
            ("unknown", counted(&|measure| *measure == CounterKind::Unknown), messages(&is_unknown)),
            (
                "not sent",
                not_sent,
                messages(&|send| send.is_final() && !is_sent(send) && !is_unknown(send)) + self.without_send,
            ),
            ("opened", status(MessageStatus::Opened), messages(&|send| send.engagement.get().opened.is_some())),
            ("bounced", status(MessageStatus::Bounced), messages(&|send| send.engagement.get().bounced.is_some())),
        ];
        let wrong = sums.into_iter().find(|(_, counted, actual)| usize::try_from(*counted) != Ok(*actual));
        wrong.map_or(Ok(()), |(what, counted, actual)| {
            Err(format!("the statistics count {counted} as {what}, but the customer's state has {actual}"))
        })
    }
}

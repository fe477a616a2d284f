//! The figures of a life against the life itself: all that its decisions have counted must add up.

use std::collections::{BTreeMap, BTreeSet};

use baton_customer::{Customer, Decision, StatsBaseline};
use baton_journey::library::DefinitionsLibrary;
use baton_journey::step::call::CALL_CHANNEL;
use baton_model::decision::DecisionOutcome;
use baton_model::ids::SendId;
use baton_model::send::{MessageStatus, OutboundMessage, SendState};
use baton_stats::{Amount, Fact, JournalEntry, Measure};

/// What was counted, and what it is held against.
#[derive(Default)]
pub(super) struct Books {
    facts: Vec<Fact>,
    /// Each message as it was last seen.
    messages: BTreeMap<SendId, OutboundMessage>,
    /// Messages that were seen in a state in which they may have been delivered.
    were_in_doubt: BTreeSet<SendId>,
    /// Visits to message steps that made none.
    without_send: usize,
}

impl Books {
    pub(super) fn take(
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
        let in_doubt = |send: &&OutboundMessage| {
            matches!(send.state, SendState::Unknown { .. } | SendState::Dead { maybe_delivered: true, .. })
        };
        self.were_in_doubt.extend(self.messages.values().filter(in_doubt).map(|send| send.id));
        self.without_send +=
            decision.records.iter().filter(|record| matches!(record.verdict, DecisionOutcome::NoSend { .. })).count();
    }

    pub(super) fn check(&self, customer: &Customer, library: &DefinitionsLibrary) -> Result<(), String> {
        if self.facts.is_empty() {
            return Ok(());
        }
        let mut lacking = JournalEntry::default();
        lacking.extend(customer.gauges(library));
        let gauges = self.facts.iter().filter(|fact| fact.figure.measure.is_gauge());
        lacking.extend(gauges.map(|fact| Fact { amount: Amount::of(-fact.amount.count), ..fact.clone() }));
        if let Some(lacking) = lacking.settled() {
            return Err(format!("the gauges lack {lacking:?}"));
        }
        let counted = |is_it: &dyn Fn(&Measure) -> bool| -> i64 {
            let facts = self.facts.iter().filter(|fact| {
                fact.figure.variant.is_none() && fact.figure.segment.is_none() && is_it(&fact.figure.measure)
            });
            facts.map(|fact| fact.amount.count).sum()
        };
        let status = |status| counted(&|measure| *measure == Measure::Message(status));
        let messages =
            |is_it: &dyn Fn(&OutboundMessage) -> bool| self.messages.values().filter(|send| is_it(send)).count();
        let is_sent = |send: &OutboundMessage| matches!(send.state, SendState::Accepted { .. });
        let is_unknown = |send: &OutboundMessage| !is_sent(send) && self.were_in_doubt.contains(&send.id);
        let live = counted(&|measure| *measure == Measure::Entered)
            - counted(&|measure| matches!(measure, Measure::Exited(_)));
        let not_sent = counted(&|measure| matches!(measure, Measure::NotSent(_)));
        let sums = [
            ("enrolments that have not ended", live, customer.sections().enrolments.live.len()),
            ("decided", status(MessageStatus::Decided), self.messages.len() + self.without_send),
            ("sent", status(MessageStatus::Accepted), messages(&is_sent)),
            ("unknown", counted(&|measure| *measure == Measure::Unknown), messages(&is_unknown)),
            (
                "not sent",
                not_sent,
                messages(&|send| send.is_final() && !is_sent(send) && !is_unknown(send)) + self.without_send,
            ),
            ("opened", status(MessageStatus::Opened), messages(&|send| send.engagement.get().opened.is_some())),
            ("bounced", status(MessageStatus::Bounced), messages(&|send| send.engagement.get().bounced.is_some())),
        ];
        let wrong = sums.into_iter().find(|(_, counted, are)| usize::try_from(*counted) != Ok(*are));
        wrong.map_or(Ok(()), |(what, counted, are)| {
            Err(format!("the figures have {counted} as {what}, and there are {are}"))
        })
    }
}

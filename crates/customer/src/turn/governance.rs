//! Calls governance (the consent and policy checks) during a decision, and turns its results into decision records and
//! outbox rows.

use std::sync::Arc;

use baton_governance::{OutboxChange, PolicyContext, SendDecision, SendLedger, SendPauses};
use baton_model::conversation::Conversation;
use baton_model::decision::{DecisionOutcome, SendStatusChange};
use baton_model::ids::{EnrolmentId, SendId, Visit};
use baton_model::reason::{Reason, ReasonCode};
use baton_model::taxonomy::ChannelKind;
use baton_model::text_id::StepId;
use baton_rules::DecisionBudget;

use baton_stats::{CounterKind, CounterValue};
use jiff::Timestamp;

use super::Turn;
use crate::Enrolment;
use crate::commands::permit;
use crate::state::CustomerState;

impl Turn<'_> {
    /// Runs a governance operation on the customer's ledger of sends. Only the ledger can change, and all other facts
    /// stay as they were before the call.
    pub fn govern<T>(
        &mut self,
        operation: impl FnOnce(&mut Arc<SendLedger>, &PolicyContext<'_>, &mut DecisionBudget) -> T,
    ) -> T {
        let merging_until = self.merging_until();
        let CustomerState { ledger, profile, segments, live_journeys, zone, enrolments, .. } = &mut self.state;
        let settings = self.environment.settings;
        let before = Arc::clone(ledger);
        let policy_context = PolicyContext {
            customer: self.id,
            profile,
            history: &*self.log,
            segments: &segments.members,
            undecided: &segments.undecided,
            live_journeys,
            upcoming: &[],
            taxonomy: &self.current.taxonomy,
            policies: &self.current.policies,
            engagement: self.current.engagement(),
            messages: &self.messages,
            provenance: &|id| enrolments.live.get(&id).map_or_default(Enrolment::provenance),
            capabilities: &settings.capabilities,
            pauses: SendPauses {
                conversation: enrolments.conversation.as_deref().and_then(Conversation::pause),
                cluster: settings.cluster_pause.as_ref(),
                journeys: &settings.journey_pauses,
                channels: &settings.channel_pauses,
                merging_until,
            },
            zone: zone.get().unwrap_or(&settings.fallback_zone),
            zone_assumed: zone.get().is_none(),
            cluster_zone: settings.zone_at(self.at),
            erased: false,
            cluster: settings.lineage.unwrap_or(self.environment.cluster),
            format: settings.format,
            epoch: self.environment.epoch,
            at: self.at,
        };
        let result = operation(ledger, &policy_context, &mut self.budget);
        self.changed_facts.sends |= !Arc::ptr_eq(&before, ledger);
        result
    }

    /// Returns until when messages wait for a merge. In the catch-up after a restore, a merge in progress defers none.
    /// A deferred message would not be dropped as already sent, and could go out twice.
    fn merging_until(&self) -> Option<Timestamp> {
        let identity = &self.state.identity;
        let as_primary = (self.starts_merge || !identity.claims.is_empty()).then_some(Timestamp::MAX);
        let claimed =
            as_primary.or(identity.claimed_by.as_ref().map(|(_, until)| *until)).filter(|_| !self.is_catch_up);
        claimed.max(crate::catch_up::sign_in_wait_end(self.id, self.at, self.environment.settings))
    }

    /// Turns the results of governance into decision records, outbox changes and statistics.
    pub fn record_send_decisions(&mut self, all: impl IntoIterator<Item = SendDecision>) {
        for decided in all {
            if let DecisionOutcome::NoSend { enrolled, reason, .. } = &decided.verdict {
                self.no_send_reasons.insert(enrolled.enrolment, reason.clone());
            }
            if let DecisionOutcome::Send { send, fate: SendStatusChange::Unknown | SendStatusChange::Dead(_), .. } =
                decided.verdict
            {
                Arc::make_mut(&mut self.state.ledger).count_if_unknown(send);
            }
            if let DecisionOutcome::Send { send, .. } = decided.verdict {
                for journey in decided.blocked_by {
                    self.count_message(send, self.at, CounterKind::HeldBy(journey), CounterValue::from_count(1));
                }
            }
            if let Some(OutboxChange::Release(send)) = decided.outbox {
                self.reserve_inbox_slot(send);
                if self.has_attachments(send) {
                    self.output.with_attachments.push(send);
                }
            }
            if let DecisionOutcome::Send {
                send,
                fate: SendStatusChange::Dropped(reason) | SendStatusChange::Cancelled(reason),
                ..
            } = &decided.verdict
                && reason.code == ReasonCode::SuppressionList
            {
                let unsent = permit::preview_permit(self, *send).filter(|unsent| unsent.enrolment_data.is_some());
                self.output.suppressed.extend(unsent);
            }
            self.output.outbox.extend(decided.outbox);
            self.record(decided.verdict, decided.checks, decided.next_wake);
        }
    }

    fn has_attachments(&self, id: SendId) -> bool {
        let kind = self.state.ledger.pending().find(|send| send.id == id).map(|send| &send.kind);
        let template = kind.and_then(|kind| self.environment.library.template(kind));
        template.is_some_and(|template| !template.content.email.attachments.is_empty())
    }

    fn reserve_inbox_slot(&mut self, id: SendId) -> Option<()> {
        let kind = &self.state.ledger.pending().find(|send| send.id == id)?.kind;
        let is_inbox = self.current.taxonomy.channels.get(&kind.channel)?.kind == ChannelKind::Inbox;
        if is_inbox {
            let lifetime =
                self.environment.library.message_step(kind.version, &kind.journey, &kind.step)?.expires_after;
            let zone = self.state.zone.get().unwrap_or(&self.environment.settings.fallback_zone);
            let expires_at = lifetime.map(|lifetime| lifetime.after(self.at, zone));
            Arc::make_mut(&mut self.state.ledger).reserve_inbox_position(id, self.at, expires_at);
        }
        Some(())
    }

    /// Ends the pending sends of an enrolment that ended.
    pub fn cancel_sends(&mut self, enrolment: EnrolmentId, reason: &Reason) {
        let decided = self
            .govern(|ledger, policy_context, _| baton_governance::cancel(enrolment, reason, ledger, policy_context));
        self.record_send_decisions(decided);
    }

    /// Ends the pending sends of one visit to a step.
    pub fn cancel_visit(&mut self, enrolment: EnrolmentId, step: &StepId, visit: Visit, reason: &Reason) {
        let decided = self.govern(|ledger, policy_context, _| {
            baton_governance::cancel_visit(enrolment, step, visit, reason, ledger, policy_context)
        });
        self.record_send_decisions(decided);
    }
}

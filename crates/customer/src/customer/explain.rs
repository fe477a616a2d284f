//! Read-only queries about a customer: explanations of rules, and previews of messages.
//!
//! A *permit* allows one delivery attempt, and has the data to render the message.

use std::sync::Arc;

use baton_governance::{cap_uses, expires_at};
use baton_journey::journey::EntryTrigger;
use baton_model::cap_usage::CapUsage;
use baton_model::decision::{CheckRecord, DecisionRecord};
use baton_model::ids::SendId;
use baton_model::send::{OutboundMessage, SendState};
use baton_model::text_id::{JourneyId, SegmentId};
use jiff::Timestamp;
use jiff::tz::TimeZone;

use super::Customer;
use crate::commands::permit;
use crate::phases::entries::{self, ignored};
use crate::phases::segments;
use crate::turn::Turn;
use crate::turn::evaluate::EvaluationView;
use crate::{DecisionEnvironment, DeliveryPermit, DeliveryPlan, HistoryRow};

impl Customer {
    /// Evaluates and explains a segment's rule. Returns `None` if the segment is not published. All events must be in
    /// memory.
    pub fn explain_segment(
        &mut self,
        segment: &SegmentId,
        environment: &DecisionEnvironment<'_>,
    ) -> Option<CheckRecord> {
        let mut turn = self.dry_run_turn(environment);
        let current = Arc::clone(&turn.current);
        let segment = current.segments.iter().find(|known| known.id == *segment)?;
        let rule = segments::rule_in_effect(&turn, segment);
        Some(turn.check_rule("segment", &rule, EvaluationView::default()))
    }

    /// Returns the checks that an entry would face now, or `None` if the journey is not published. All events must be
    /// in memory.
    pub fn explain_entry(
        &mut self,
        journey: &JourneyId,
        environment: &DecisionEnvironment<'_>,
    ) -> Option<Vec<CheckRecord>> {
        let mut turn = self.dry_run_turn(environment);
        let journey = turn.current.journeys.get(journey).cloned()?;
        Some(entries::explain_entry(&mut turn, &journey))
    }

    /// Reconstructs the entry refusals that were not stored because journeys ignored the event in `row`. Without a
    /// `journey`, it covers all journeys.
    pub fn explain_ignored(
        &mut self,
        row: &HistoryRow,
        journey: Option<&JourneyId>,
        environment: &DecisionEnvironment<'_>,
    ) -> Vec<DecisionRecord> {
        let Some(event) = ignored::event_of(row) else { return Vec::new() };
        let library = environment.library;
        // An earlier version may have to be loaded, which an unchanged journey does not need.
        let is_unchanged = journey.is_some_and(|id| library.last_changed(id, library.current().version) <= row.version);
        let Some(then) = (if is_unchanged { Some(library.current()) } else { library.version(row.version) }) else {
            return Vec::new();
        };
        let triggered = then.entered_by(&EntryTrigger::Event(event.name.clone())).iter();
        let selected = triggered.filter(|one| journey.is_none_or(|id| *id == one.id));
        selected.filter_map(|journey| ignored::refusal(&mut self.dry_run_turn(environment), journey, row)).collect()
    }

    /// Returns when a waiting message expires, or `None` if it is not waiting.
    pub fn explain_expiry(
        &mut self,
        send: &OutboundMessage,
        environment: &DecisionEnvironment<'_>,
    ) -> Option<Timestamp> {
        self.dry_run_turn(environment).govern(|_, policy_context, _| expires_at(send, policy_context))
    }

    /// Returns the customer's usage of each frequency cap.
    pub fn explain_caps(&mut self, environment: &DecisionEnvironment<'_>) -> Vec<CapUsage> {
        self.dry_run_turn(environment).govern(|ledger, policy_context, _| cap_uses(ledger, policy_context))
    }

    /// Returns the customer's own time zone, if it is known.
    pub fn own_zone(&self) -> Option<&TimeZone> {
        self.state.zone.get()
    }

    /// Returns the time zone in which to show the customer's times: their own, else the journey's, else the cluster's.
    pub fn explain_zone(&mut self, journey: Option<&JourneyId>, environment: &DecisionEnvironment<'_>) -> TimeZone {
        let turn = self.dry_run_turn(environment);
        let journey = journey.and_then(|journey| turn.current.journeys.get(journey));
        let own = || turn.state.zone.get().unwrap_or(&environment.settings.fallback_zone).clone();
        journey.map_or_else(own, |journey| turn.zone_for(journey))
    }

    /// Returns what a permit would contain now, even if the message is deferred. Returns `None` if there is no such
    /// message. All events must be in memory.
    pub fn preview_permit(&mut self, send: SendId, environment: &DecisionEnvironment<'_>) -> Option<DeliveryPermit> {
        let mut turn = self.dry_run_turn(environment);
        permit::correction::apply(&mut turn, send);
        permit::preview_permit(&mut turn, send)
    }

    /// Returns the route and deadline that a sender needs before it requests a permit, or `None` if the send certainly
    /// gets none now. Changes nothing.
    pub fn plan(&mut self, send: SendId, environment: &DecisionEnvironment<'_>) -> Option<DeliveryPlan> {
        permit::plan(&mut self.begin_turn(environment), send)
    }

    /// Returns the data that a sender needs to fetch the catalog items of a send. It allows no attempt, and changes
    /// nothing. Returns `None` if it depends on events that are only on disk, or if the guard is false whatever the
    /// items are.
    pub fn item_request(&mut self, send: SendId, environment: &DecisionEnvironment<'_>) -> Option<DeliveryPermit> {
        let mut turn = self.begin_turn(environment);
        // The send is about to move to a newer template. Only a permit stores that move, and it would discard any items
        // that were fetched before it.
        if permit::correction::apply(&mut turn, send).is_some() {
            return None;
        }
        // Once a send has been attempted, an outcome is accepted only under a permit. Items that a move to a newer
        // template has discarded must therefore be fetched under one.
        if matches!(turn.state.ledger.get(send)?.state, SendState::Attempting { attempts: 1.., .. }) {
            return None;
        }
        let mut request =
            permit::preview_permit(&mut turn, send).filter(|_| !permit::is_guard_false(&mut turn, send))?;
        request.attempt.number = 0;
        (!turn.log.take_missed()).then_some(request)
    }

    /// Begins a decision that is never committed, in which rules are evaluated as of now.
    pub(super) fn dry_run_turn<'a>(&'a mut self, environment: &'a DecisionEnvironment<'a>) -> Turn<'a> {
        let mut turn = self.begin_turn(environment);
        turn.due = turn.at;
        turn
    }
}

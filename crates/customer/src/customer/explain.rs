//! What rules say of a customer right now, for whoever asks. Nothing is decided, and nothing changes.

use std::sync::Arc;

use baton_governance::{cap_uses, expires_at};
use baton_journey::journey::Trigger;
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
use crate::turn::evaluate::View;
use crate::{Environment, HistoryRow, Permitted, Plan};

impl Customer {
    /// What the rule of a published segment says; `None` if there is no such segment. All events must be in memory.
    pub fn explain_segment(&mut self, segment: &SegmentId, environment: &Environment<'_>) -> Option<CheckRecord> {
        let mut turn = self.turn_for_now(environment);
        let current = Arc::clone(&turn.current);
        let segment = current.segments.iter().find(|known| known.id == *segment)?;
        let rule = segments::rule_in_effect(&turn, segment);
        Some(turn.check_rule("segment", &rule, View::default()))
    }

    /// What entering a published journey would meet; `None` if there is no such journey. All events must be in memory.
    pub fn explain_entry(&mut self, journey: &JourneyId, environment: &Environment<'_>) -> Option<Vec<CheckRecord>> {
        let mut turn = self.turn_for_now(environment);
        let journey = turn.current.journeys.get(journey).cloned()?;
        Some(entries::outlook(&mut turn, &journey))
    }

    /// The refusals that were not stored for an input, because journeys ignored its event: of one journey, or of all.
    pub fn explain_ignored(
        &mut self,
        row: &HistoryRow,
        journey: Option<&JourneyId>,
        environment: &Environment<'_>,
    ) -> Vec<DecisionRecord> {
        let Some(event) = ignored::event_of(row) else { return Vec::new() };
        let library = environment.library;
        // An earlier version may have to be loaded, which an unchanged journey does not need.
        let is_unchanged = journey.is_some_and(|id| library.since(id, library.current().version) <= row.version);
        let Some(then) = (if is_unchanged { Some(library.current()) } else { library.version(row.version) }) else {
            return Vec::new();
        };
        let triggered = then.entered_by(&Trigger::Event(event.name.clone())).iter();
        let asked = triggered.filter(|one| journey.is_none_or(|id| *id == one.id));
        asked.filter_map(|journey| ignored::refusal(&mut self.turn_for_now(environment), journey, row)).collect()
    }

    /// When a message has waited for too long; `None` if it does not wait.
    pub fn explain_expiry(&mut self, send: &OutboundMessage, environment: &Environment<'_>) -> Option<Timestamp> {
        self.turn_for_now(environment).govern(|_, world, _| expires_at(send, world))
    }

    /// The caps under which the customer's messages take places.
    pub fn explain_caps(&mut self, environment: &Environment<'_>) -> Vec<CapUsage> {
        self.turn_for_now(environment).govern(|ledger, world, _| cap_uses(ledger, world))
    }

    /// The clock on which the customer is told times: that of a journey, if it is about one.
    pub fn explain_zone(&mut self, journey: Option<&JourneyId>, environment: &Environment<'_>) -> TimeZone {
        let turn = self.turn_for_now(environment);
        let journey = journey.and_then(|journey| turn.current.journeys.get(journey));
        let own = || turn.state.zone.get().unwrap_or(&environment.settings.fallback_zone).clone();
        journey.map_or_else(own, |journey| turn.zone_for(journey))
    }

    /// What would come with a permit if that message went out now, whatever holds it; `None` if there is no such message. All events must
    /// be in memory.
    pub fn permit_now(&mut self, send: SendId, environment: &Environment<'_>) -> Option<Permitted> {
        let mut turn = self.turn_for_now(environment);
        permit::correction::apply(&mut turn, send);
        permit::outlook(&mut turn, send)
    }

    /// What a sender must know before it asks for a permit; `None` if the send certainly gets none now. Changes nothing.
    pub fn plan(&mut self, send: SendId, environment: &Environment<'_>) -> Option<Plan> {
        permit::plan(&mut self.turn(environment), send)
    }

    /// What a sender needs to read the catalog items of a send. It is no permit, and changes nothing. `None` if it depends on events that
    /// are only on disk, or if its guard is false whatever the items are.
    pub fn item_request(&mut self, send: SendId, environment: &Environment<'_>) -> Option<Permitted> {
        let mut turn = self.turn(environment);
        // Only a permit stores a correction, which would discard the items that are read before it.
        if permit::correction::apply(&mut turn, send).is_some() {
            return None;
        }
        // After an attempt, only the outcome of a permit counts. Items are missing then if a correction has discarded them.
        if matches!(turn.state.ledger.get(send)?.state, SendState::Attempting { attempts: 1.., .. }) {
            return None;
        }
        let mut request = permit::outlook(&mut turn, send).filter(|_| !permit::is_ruled_out(&mut turn, send))?;
        request.attempt.number = 0;
        (!turn.log.take_missed()).then_some(request)
    }

    /// A turn that nobody finishes, in which everything is due that would be.
    pub(super) fn turn_for_now<'a>(&'a mut self, environment: &'a Environment<'a>) -> Turn<'a> {
        let mut turn = self.turn(environment);
        turn.due = turn.at;
        turn
    }
}

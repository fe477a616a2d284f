//! Tracks which facts about a customer have changed, so that only the rules that read them are evaluated again.
//!
//! Only a *pass*, which runs one input through all journeys, consumes the changes. Any that remain after a decision are
//! handled with the customer's next input.

use std::collections::BTreeSet;

use baton_journey::index::ReadersByFact;
use baton_model::profile::Profile;
use baton_model::text_id::{EventName, JourneyId, SegmentId};
use baton_rules::RuleReads;

use crate::profile::zone_differs;

/// The facts that have changed since the last pass.
#[derive(Debug, Clone, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "each is an independent fact, named as in `RuleReads`")]
pub(crate) struct ChangedFacts {
    /// Anything may have changed: there are new documents, or the last decision left changes unhandled.
    pub all: bool,
    /// Events of these names were added.
    pub events: Vec<EventName>,
    /// Segments were entered or left.
    pub segments: BTreeSet<SegmentId>,
    /// Journeys were entered or left.
    pub journeys: BTreeSet<JourneyId>,
    /// Traits.
    pub traits: bool,
    /// Consents.
    pub consents: bool,
    /// Subscriptions.
    pub subscriptions: bool,
    /// Addresses, devices, suppressions.
    pub addresses: bool,
    /// Tickets.
    pub tickets: bool,
    /// Sends.
    pub sends: bool,
    /// The time zone.
    pub zone: bool,
    /// The context of an enrolment. That enrolment's rules are marked as due separately.
    pub context: bool,
    /// Treats every rule as affected, for tests.
    exhaustive: bool,
}

impl ChangedFacts {
    /// Creates the set with which a decision begins: everything if `all` is set, and otherwise empty.
    pub fn new(all: bool, exhaustive: bool) -> Self {
        Self {
            all,
            events: Vec::new(),
            segments: BTreeSet::new(),
            journeys: BTreeSet::new(),
            traits: false,
            consents: false,
            subscriptions: false,
            addresses: false,
            tickets: false,
            sends: false,
            zone: false,
            context: false,
            exhaustive,
        }
    }

    /// Creates a set that affects every rule.
    pub fn everything() -> Self {
        Self::new(true, false)
    }

    /// Takes the changes for a pass, and leaves the set empty.
    pub(super) fn take(&mut self) -> Self {
        let none = Self::new(false, self.exhaustive);
        std::mem::replace(self, none)
    }

    /// Whether nothing changed.
    pub fn is_empty(&self) -> bool {
        let facts = [
            self.all,
            self.traits,
            self.consents,
            self.subscriptions,
            self.addresses,
            self.tickets,
            self.sends,
            self.zone,
            self.context,
        ];
        !facts.contains(&true) && self.events.is_empty() && self.segments.is_empty() && self.journeys.is_empty()
    }

    /// Whether a rule that reads these facts may have another value.
    pub fn affects(&self, reads: &RuleReads) -> bool {
        self.all || self.exhaustive || self.has_changed(reads)
    }

    /// Whether any fact in `reads` is known to have changed.
    pub fn has_changed(&self, reads: &RuleReads) -> bool {
        (self.traits && reads.traits)
            || (self.consents && reads.consents)
            || (self.subscriptions && reads.subscriptions)
            || (self.addresses && reads.addresses)
            || (self.tickets && reads.tickets)
            || (self.sends && reads.sends)
            || (self.zone && reads.zone)
            || (!self.segments.is_empty() && reads.all_segments)
            || self.events.iter().any(|event| reads.all_events || reads.events.contains(event))
            || self.segments.iter().any(|segment| reads.segments.contains(segment))
            || self.journeys.iter().any(|journey| reads.journeys.contains(journey))
    }

    /// Returns the positions below `end` of all segments or schedules for which [`ChangedFacts::affects`] may be true,
    /// without visiting the others.
    pub fn readers(&self, readers: &ReadersByFact, end: usize) -> BTreeSet<usize> {
        if self.all || self.exhaustive {
            return (0..end).collect();
        }
        let mut found = BTreeSet::new();
        if end == 0 || self.is_empty() {
            return found;
        }
        let mut add = |positions: &Vec<usize>| found.extend(positions.iter().take_while(|position| **position < end));
        add(&readers.wildcard);
        self.events.iter().filter_map(|event| readers.by_event.get(event)).for_each(&mut add);
        self.segments.iter().filter_map(|segment| readers.by_segment.get(segment)).for_each(&mut add);
        self.journeys.iter().filter_map(|journey| readers.by_journey.get(journey)).for_each(&mut add);
        if self.traits || self.consents || self.subscriptions || self.addresses || self.tickets || self.zone {
            add(&readers.profile);
        }
        if self.sends {
            add(&readers.sends);
        }
        found
    }

    /// Whether enrolments that wait for messages may be able to advance.
    pub fn affects_sends(&self) -> bool {
        self.sends || self.all || self.exhaustive
    }

    /// Whether the customer's local times may now map to other instants.
    pub fn affects_local_times(&self) -> bool {
        self.zone || self.all || self.exhaustive
    }

    /// Whether a deadline may have moved, because it is a local time or is computed from the facts in `dates`.
    pub fn affects_deadlines(&self, dates: Option<&RuleReads>) -> bool {
        let moves = |dates| self.has_changed(dates) || (self.context && dates.context);
        self.affects_local_times() || dates.is_some_and(moves)
    }

    /// Adds what differs between two profiles.
    pub fn note_profile(&mut self, before: &Profile, after: &Profile) {
        let traits = before.traits != after.traits;
        self.traits |= traits;
        self.consents |= before.consents != after.consents;
        self.subscriptions |= before.subscriptions != after.subscriptions;
        self.addresses |= traits || before.devices != after.devices || before.suppressed != after.suppressed;
        self.addresses |= before.unsigned != after.unsigned;
        self.tickets |= before.tickets != after.tickets;
        self.zone |= zone_differs(before, after);
    }
}

//! A customer's state, divided into *sections* whose changes are tracked separately.
//!
//! Sections are copied on write. A failed decision therefore needs no undo, and comparing pointers shows which sections
//! a decision has changed.

pub(crate) mod analytics;
pub(crate) mod conversions;
pub(crate) mod enrolment;
pub(crate) mod enrolments;
pub(crate) mod experiments;
pub(crate) mod head;
pub(crate) mod identity;
pub(crate) mod marks;
pub(crate) mod participant;
pub(crate) mod run_counts;
pub(crate) mod segments;
pub(crate) mod time_zone;
pub(crate) mod timers;
pub(crate) mod waiting;
pub(crate) mod weight;

use std::collections::BTreeSet;
use std::sync::Arc;

use baton_governance::SendLedger;
use baton_model::profile::Profile;
use baton_model::text_id::JourneyId;
use baton_rules::StoredRuleState;
use time_zone::CustomerTimeZone;

use crate::CustomerIdentity;
use crate::{
    ArmedTimers, CustomerHead, DecisionFailures, DedupEntry, Enrolments, EventEntry, EventsOnDisk, RetentionMarks,
    SectionSet, SegmentMemberships,
};

/// The sections of a customer, for encoding.
#[derive(Debug, Clone, Copy)]
pub struct CustomerSections<'a> {
    /// Counters.
    pub head: &'a CustomerHead,
    /// Traits, consents, subscriptions and devices.
    pub profile: &'a Profile,
    /// Segment memberships.
    pub segments: &'a SegmentMemberships,
    /// Live enrolments and run counters.
    pub enrolments: &'a Enrolments,
    /// Sends.
    pub ledger: &'a SendLedger,
    /// Row numbers by time, for retention.
    pub marks: &'a RetentionMarks,
    /// The armed timers.
    pub timers: &'a ArmedTimers,
    /// Decisions that failed.
    pub failures: &'a DecisionFailures,
    /// Other ids of the same person.
    pub identity: &'a CustomerIdentity,
}

/// A customer as stored: what [`Customer::restore`](crate::Customer::restore) takes.
#[derive(Debug, Clone, Default)]
pub struct StoredCustomer {
    /// The sections.
    pub sections: StoredSections,
    /// The older events that are kept, without their contents.
    pub on_disk: EventsOnDisk,
    /// The newer events, in order.
    pub events: Vec<EventEntry>,
    /// Message ids whose events were removed, in order.
    pub dedup_entries: Vec<DedupEntry>,
    /// The incremental state of rules.
    pub rules: StoredRuleState,
}

/// How a customer's state is stored once all their decisions are applied. Only storage reads this, to compute the next
/// delta.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub enum StateRows {
    /// Nothing has been written.
    #[default]
    None,
    /// Each section has its own row, as up to format 8.
    Legacy,
    /// A base row has the whole state, and a delta row may have later changes.
    Base {
        /// The value of the base row.
        base: Box<[u8]>,
        /// The value of the delta row, if there is one.
        delta: Option<Box<[u8]>>,
    },
}

impl StateRows {
    pub(crate) fn memory(&self) -> usize {
        match self {
            Self::None | Self::Legacy => 0,
            Self::Base { base, delta } => base.len() + delta.as_deref().map_or(0, <[u8]>::len),
        }
    }
}

/// The sections of a customer, decoded. One that was never written is its default.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct StoredSections {
    /// Counters.
    pub head: CustomerHead,
    /// Traits, consents, subscriptions and devices.
    pub profile: Profile,
    /// Segment memberships.
    pub segments: SegmentMemberships,
    /// Live enrolments and run counters.
    pub enrolments: Enrolments,
    /// Sends.
    pub ledger: SendLedger,
    /// Row numbers by time, for retention.
    pub marks: RetentionMarks,
    /// The armed timers.
    pub timers: ArmedTimers,
    /// Decisions that failed.
    pub failures: DecisionFailures,
    /// Other ids of the same person.
    pub identity: CustomerIdentity,
}

/// The copy-on-write sections of a customer, and values derived from them. It excludes the history.
#[derive(Debug, Clone, Default)]
pub(crate) struct CustomerState {
    pub head: CustomerHead,
    pub profile: Arc<Profile>,
    pub segments: Arc<SegmentMemberships>,
    pub enrolments: Arc<Enrolments>,
    pub ledger: Arc<SendLedger>,
    pub marks: Arc<RetentionMarks>,
    pub timers: Arc<ArmedTimers>,
    pub failures: Arc<DecisionFailures>,
    pub identity: Arc<CustomerIdentity>,
    /// The journeys of the live enrolments.
    pub live_journeys: Arc<BTreeSet<JourneyId>>,
    /// The time zone from the profile.
    pub zone: Arc<CustomerTimeZone>,
}

impl CustomerState {
    /// Builds the state from decoded sections.
    pub fn from_sections(sections: StoredSections) -> Self {
        let mut state = Self {
            head: sections.head,
            zone: Arc::new(CustomerTimeZone::from_profile(&sections.profile)),
            profile: Arc::new(sections.profile),
            segments: Arc::new(sections.segments),
            enrolments: Arc::new(sections.enrolments),
            ledger: Arc::new(sections.ledger),
            marks: Arc::new(sections.marks),
            timers: Arc::new(sections.timers),
            failures: Arc::new(sections.failures),
            identity: Arc::new(sections.identity),
            live_journeys: Arc::default(),
        };
        state.refresh_live_journeys();
        state
    }

    /// The sections, for encoding.
    pub fn sections(&self) -> CustomerSections<'_> {
        CustomerSections {
            head: &self.head,
            profile: &self.profile,
            segments: &self.segments,
            enrolments: &self.enrolments,
            ledger: &self.ledger,
            marks: &self.marks,
            timers: &self.timers,
            failures: &self.failures,
            identity: &self.identity,
        }
    }

    /// Replaces the profile, and updates the cached time zone.
    pub fn set_profile(&mut self, profile: Profile) {
        crate::invariants::opt_outs_survive(&self.profile, &profile);
        if !self.zone.is_current_for(&profile) {
            self.zone = Arc::new(CustomerTimeZone::from_profile(&profile));
        }
        self.profile = Arc::new(profile);
    }

    /// Recomputes `live_journeys`. Call it after an enrolment begins or ends.
    pub fn refresh_live_journeys(&mut self) {
        let journeys = self.enrolments.live.values().map(|enrolment| enrolment.journey.clone());
        self.live_journeys = Arc::new(journeys.collect());
    }

    /// Returns the sections that have changed since `before`.
    pub fn changed_since(&self, before: &Self) -> SectionSet {
        let parts = [
            (self.head != before.head, SectionSet::HEAD),
            (!Arc::ptr_eq(&self.profile, &before.profile), SectionSet::PROFILE),
            (!Arc::ptr_eq(&self.segments, &before.segments), SectionSet::SEGMENTS),
            (!Arc::ptr_eq(&self.enrolments, &before.enrolments), SectionSet::ENROLMENTS),
            (!Arc::ptr_eq(&self.ledger, &before.ledger), SectionSet::LEDGER),
            (!Arc::ptr_eq(&self.marks, &before.marks), SectionSet::MARKS),
            (!Arc::ptr_eq(&self.timers, &before.timers), SectionSet::TIMERS),
            (!Arc::ptr_eq(&self.failures, &before.failures), SectionSet::FAILURES),
            (!Arc::ptr_eq(&self.identity, &before.identity), SectionSet::IDENTITY),
        ];
        let changed = parts.into_iter().filter(|(changed, _)| *changed);
        changed.fold(SectionSet::default(), |all, (_, section)| all.with(section))
    }
}

//! What a decision adds to the change feed, and the snapshot with which a consumer starts.
//!
//! States are compared before and after the decision, so no command or step can forget to report a change.
//!
//! An *alias* is the id of a customer who was merged into another. A *sync* copies customers to an external system.

use std::fmt::Display;
use std::sync::Arc;

use baton_governance::SendLedger;
use baton_model::conversation::{AgentAction, channel_type_of};
use baton_model::decision::{DecisionOutcome, EnrolmentRef};
use baton_model::history::{InputNumber, StoredEvent};
use baton_model::profile::Profile;
use baton_model::send::OutboundMessage;
use baton_model::small_map::SmallMap;
use baton_model::text_id::SegmentId;

use crate::{CommandResponse, Customer, Decision, Enrolments, HistoryInput, MergeStep, SectionSet};

/// One change of a customer. Events, reports, traits and other ids are not copied, but read when the change is
/// delivered.
#[derive(Debug, Clone, PartialEq)]
pub enum FeedItem {
    /// An event arrived, and is stored in the history under this number.
    Event(InputNumber),
    /// A delivery report arrived, and is stored in the history under this number.
    Outcome(InputNumber),
    /// A message has a new state.
    Message(MessageState),
    /// Consents, subscriptions, bounces or the pause have changed.
    Permissions(PermissionState),
    /// Traits, devices or former addresses have changed.
    Profile,
    /// The customer has entered a segment.
    SegmentEntered(SegmentId),
    /// The customer has left a segment.
    SegmentLeft(SegmentId),
    /// An enrolment has begun, or has come from an alias.
    JourneyEntered(EnrolmentRef),
    /// An enrolment has ended.
    JourneyExited {
        /// The enrolment.
        enrolled: EnrolmentRef,
        /// The reason for the exit.
        reason: String,
        /// Whether it reached the goal.
        goal: bool,
    },
    /// The customer has absorbed the alias at this index of their aliases.
    Merged(u32),
    /// The customer has become an alias.
    MergedInto,
    /// The customer was erased.
    Erased,
    /// Something else has changed that syncs depend on, such as whether failures have suspended the customer's
    /// decisions.
    Eligibility,
    /// The conversation has changed, by the event of this input if there is one.
    Conversation(Option<InputNumber>),
}

/// A message after a change.
#[derive(Debug, Clone, PartialEq)]
pub struct MessageState(pub Box<OutboundMessage>);

/// A customer's permissions after a change.
#[derive(Debug, Clone, PartialEq)]
pub struct PermissionState {
    /// What has changed, such as `consent:ads`.
    pub changed: Vec<String>,
    /// A profile with nothing but the permissions.
    pub profile: Box<Profile>,
}

/// The parts of a customer's state before a decision that the feed compares.
#[derive(Debug, Default)]
pub struct FeedBaseline {
    profile: Arc<Profile>,
    ledger: Arc<SendLedger>,
    enrolments: Arc<Enrolments>,
    alias_count: usize,
}

impl Customer {
    /// Captures the baseline for [`Customer::feed_items`]. Call it before the decision.
    pub fn feed_baseline(&self) -> FeedBaseline {
        FeedBaseline {
            profile: Arc::clone(&self.state.profile),
            ledger: Arc::clone(&self.state.ledger),
            enrolments: Arc::clone(&self.state.enrolments),
            alias_count: self.state.identity.aliases.len(),
        }
    }

    /// Returns the changes of the last decision. The list may be empty if only the history has grown, because exports
    /// follow that too. Returns `None` if there is nothing to report.
    pub fn feed_items(&self, before: &FeedBaseline, decision: &Decision) -> Option<Vec<FeedItem>> {
        if matches!(decision.response, CommandResponse::Erased(_)) {
            return (!decision.history_removed.is_empty()).then(|| vec![FeedItem::Erased]);
        }
        let mut items = Vec::new();
        for row in &decision.history {
            items.extend(match &row.input {
                HistoryInput::Event { .. }
                | HistoryInput::Emitted { .. }
                | HistoryInput::SetAside { event: Some(_), .. } => Some(FeedItem::Event(row.number)),
                HistoryInput::Merge(step) if self.is_alias() && matches!(**step, MergeStep::Seal { .. }) => {
                    Some(FeedItem::MergedInto)
                }
                _ => row.report().map(|_| FeedItem::Outcome(row.number)),
            });
        }
        // The state of an alias is emptied, which must not look like the end of its opt-outs.
        if !self.is_alias() {
            self.add_state_changes(before, decision, &mut items);
        }
        (!items.is_empty() || !decision.history.is_empty() || !decision.records.is_empty()).then_some(items)
    }

    /// The current state, as the changes that would lead to it.
    pub fn feed_snapshot(&self) -> Vec<FeedItem> {
        if self.is_alias() {
            return vec![FeedItem::MergedInto];
        }
        let state = &self.state;
        let mut items = vec![FeedItem::Profile, permissions(&state.profile, Vec::new())];
        items.extend(state.segments.members.keys().cloned().map(FeedItem::SegmentEntered));
        items.extend(state.enrolments.live.values().map(|live| FeedItem::JourneyEntered(live.enrolled())));
        items.extend(state.ledger.sends().iter().map(message));
        items.extend(state.enrolments.conversation.as_ref().map(|_| FeedItem::Conversation(None)));
        items
    }

    fn add_state_changes(&self, before: &FeedBaseline, decision: &Decision, items: &mut Vec<FeedItem>) {
        let state = &self.state;
        let has_changed = |section| decision.sections.contains(section);
        if has_changed(SectionSet::IDENTITY) {
            items.extend((0..).take(state.identity.aliases.len()).skip(before.alias_count).map(FeedItem::Merged));
        }
        if has_changed(SectionSet::PROFILE) {
            add_profile_changes(&before.profile, &state.profile, items);
        }
        if has_changed(SectionSet::IDENTITY) || has_changed(SectionSet::FAILURES) {
            items.push(FeedItem::Eligibility);
        }
        for membership in &decision.memberships {
            let item = if membership.entered { FeedItem::SegmentEntered } else { FeedItem::SegmentLeft };
            items.push(item(membership.segment.clone()));
        }
        items.extend(decision.records.iter().filter_map(|record| match &record.verdict {
            DecisionOutcome::Entered(enrolled) => Some(FeedItem::JourneyEntered(enrolled.clone())),
            DecisionOutcome::Exited { enrolled, reason, goal, .. } => {
                Some(FeedItem::JourneyExited { enrolled: enrolled.clone(), reason: reason.clone(), goal: *goal })
            }
            _ => None,
        }));
        if has_changed(SectionSet::IDENTITY) {
            for absorbed in state.enrolments.live.values().filter(|live| !before.enrolments.live.contains_key(&live.id))
            {
                let item = FeedItem::JourneyEntered(absorbed.enrolled());
                if !items.contains(&item) {
                    items.push(item);
                }
            }
        }
        if state.enrolments.conversation != before.enrolments.conversation {
            let is_conversation_event = |event: &StoredEvent| {
                channel_type_of(event).is_some() || AgentAction::from_event(&event.name, &event.context).is_some()
            };
            let cause = decision
                .history
                .iter()
                .find(|row| matches!(&row.input, HistoryInput::Event { event, .. } if is_conversation_event(event)));
            items.push(FeedItem::Conversation(cause.map(|row| row.number)));
        }
        if has_changed(SectionSet::LEDGER) {
            items.extend(state.ledger.sends().changed_since(before.ledger.sends()).map(message));
        }
    }
}

impl FeedItem {
    /// Whether it can change what a sync sends for the customer.
    pub fn affects_syncs(&self) -> bool {
        !matches!(
            self,
            Self::Event(_)
                | Self::Outcome(_)
                | Self::Message(_)
                | Self::Conversation(_)
                | Self::JourneyEntered(_)
                | Self::JourneyExited { .. }
        )
    }
}

fn add_profile_changes(old: &Profile, new: &Profile, items: &mut Vec<FeedItem>) {
    if old.traits != new.traits
        || old.former_addresses != new.former_addresses
        || !old.devices.keys().eq(new.devices.keys())
    {
        items.push(FeedItem::Profile);
    } else if old.unsigned != new.unsigned {
        items.push(FeedItem::Eligibility);
    }
    let changed: Vec<_> = differences("consent", &old.consents, &new.consents)
        .chain(differences("subscription", &old.subscriptions, &new.subscriptions))
        .chain(differences("suppressed", &old.suppressed, &new.suppressed))
        .chain((old.pause != new.pause).then(|| "pause".to_owned()))
        .collect();
    if !changed.is_empty() {
        items.push(permissions(new, changed));
    }
}

fn differences<'a, K: Ord + Display, V: PartialEq>(
    kind: &'a str,
    old: &'a SmallMap<K, V>,
    new: &'a SmallMap<K, V>,
) -> impl Iterator<Item = String> {
    let removed = old.keys().filter(|id| !new.contains_key(*id));
    new.keys().filter(|id| old.get(*id) != new.get(*id)).chain(removed).map(move |id| format!("{kind}:{id}"))
}

fn permissions(profile: &Profile, changed: Vec<String>) -> FeedItem {
    let profile = Box::new(Profile {
        consents: profile.consents.clone(),
        subscriptions: profile.subscriptions.clone(),
        suppressed: profile.suppressed.clone(),
        pause: profile.pause.clone(),
        ..Profile::default()
    });
    FeedItem::Permissions(PermissionState { changed, profile })
}

fn message(send: OutboundMessage) -> FeedItem {
    FeedItem::Message(MessageState(Box::new(send)))
}

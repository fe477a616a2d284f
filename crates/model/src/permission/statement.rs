//! *Statements* are a person's opt-ins and opt-outs. This module decides which of two conflicting statements applies.
//! [`Profile::record`] is the only way to store one.

use crate::confirmation::covers_channel;
use crate::event::confirmed_on;
use crate::ids::EnrolmentId;
use crate::profile::{ALL_TOPICS, Consent, Profile, StatedFact, Subscription};
use crate::small_map::SmallMap;
use crate::suppression::ImportId;
use crate::taxonomy::ChannelKind;
use crate::text_id::{PurposeId, TopicId};

/// Appended to the source of an anonymous visitor's opt-in. Before data format 9, this suffix is the only record that
/// its basis is [`StatementBasis::Visitor`].
const VISITOR_SUFFIX: &str = "(as a visitor)";

/// A preference with its time, source and basis.
pub type PreferenceStatement = StatedFact<Preference>;

/// What a person allows or refuses.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Preference {
    /// Consent to a purpose.
    Consent(PurposeId, Consent),
    /// A subscription to a topic or to [`ALL_TOPICS`], optionally on one type of channel.
    Subscription(TopicId, Subscription),
}

/// How a statement was obtained, which determines whether an opt-in can reverse an opt-out. It is stored in the field
/// `authority`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub enum StatementBasis {
    /// Made by the recipient, support or a service at the time of its arrival. Such statements apply in arrival order.
    #[default]
    Live,
    /// Carries the time at which the recipient acted, and reverses an older opt-out.
    Dated,
    /// Made by a step of this journey run. Like `Dated`, but it also reverses an opt-out made by the same run.
    Step(EnrolmentId),
    /// An import of contacts, an imported event without a date or a scheduled journey made it. It reverses no opt-out.
    Undated,
    /// It was made in a browser that another person may have been using. It reverses no opt-out.
    Visitor,
    /// Like `Undated`, with the [id of the import](crate::suppression::ImportId) of contacts, so that it can be undone.
    Imported(u64),
    /// A refusal of a consent that the customer has never given. It is no opt-out of their addresses.
    Unticked,
}

impl StatementBasis {
    /// Returns whether the statement's time is when the recipient acted.
    pub fn proves_recipient_action(self) -> bool {
        !matches!(self, Self::Undated | Self::Visitor | Self::Imported(_))
    }

    /// Returns whether an import can have made the statement.
    pub fn is_imported(self) -> bool {
        matches!(self, Self::Undated | Self::Imported(_))
    }

    /// Infers the basis of a statement that was stored without one.
    pub fn from_source(source: &str) -> Self {
        if source.ends_with(VISITOR_SUFFIX) { Self::Visitor } else { Self::Live }
    }
}

impl Preference {
    /// Returns whether this denies consent or unsubscribes.
    pub fn is_opt_out(&self) -> bool {
        matches!(self, Self::Consent(_, Consent::Denied) | Self::Subscription(_, Subscription::Unsubscribed))
    }
}

impl<T> StatedFact<T> {
    /// Returns whether this opt-in takes precedence over an opt-out.
    pub fn reverses(&self, opt_out: &Self) -> bool {
        match self.authority {
            StatementBasis::Live => self.at >= opt_out.at,
            StatementBasis::Dated => self.at > opt_out.at,
            StatementBasis::Step(_) => self.at > opt_out.at || self.authority == opt_out.authority,
            StatementBasis::Undated
            | StatementBasis::Visitor
            | StatementBasis::Imported(_)
            | StatementBasis::Unticked => false,
        }
    }

    /// Returns whether this is an opt-in from the import of contacts with that name. A statement of data format 9
    /// has the name only in its default source.
    pub fn is_from_import(&self, name: &str) -> bool {
        match self.authority {
            StatementBasis::Imported(import) => ImportId(import) == ImportId::from_name(name),
            basis => basis == StatementBasis::Undated && self.source.strip_prefix("import of ") == Some(name),
        }
    }

    fn become_withdrawal(&mut self) {
        if self.authority == StatementBasis::Unticked {
            self.authority = StatementBasis::Live;
        }
    }

    pub(super) fn with_value<V>(&self, value: V) -> StatedFact<V> {
        StatedFact {
            value,
            at: self.at,
            source: self.source.clone(),
            authority: self.authority,
            confirmed_on: self.confirmed_on,
        }
    }
}

impl Profile {
    /// Stores a statement, unless another takes precedence.
    pub fn record(&mut self, mut statement: PreferenceStatement) {
        let is_opt_out = statement.value.is_opt_out();
        if statement.authority == StatementBasis::Visitor && !is_opt_out && !statement.source.ends_with(VISITOR_SUFFIX)
        {
            format!("{} {VISITOR_SUFFIX}", statement.source).trim_start().clone_into(&mut statement.source);
        }
        if is_opt_out && !matches!(statement.authority, StatementBasis::Step(_) | StatementBasis::Unticked) {
            // The basis of such an opt-out makes no difference, and the default takes no storage.
            statement.authority = StatementBasis::Live;
        }
        match &statement.value {
            Preference::Consent(purpose, value) => {
                merge_statement(&mut self.consents, purpose, statement.with_value(*value), &Consent::Granted);
            }
            Preference::Subscription(topic, value) => {
                if is_opt_out && topic.as_str() == ALL_TOPICS {
                    self.demote_tied_subscriptions(statement.at);
                }
                merge_statement(
                    &mut self.subscriptions,
                    topic,
                    statement.with_value(*value),
                    &Subscription::Subscribed,
                );
            }
        }
    }

    /// Returns whether the customer can have consented to a purpose, now or earlier.
    pub fn may_have_consented(&self, purpose: &PurposeId) -> bool {
        self.consents.get(purpose).is_some_and(|stated| stated.authority != StatementBasis::Unticked)
    }

    /// Leaves only what data format 10 can store: the proof that a statement's source names, and no unticked consent.
    pub fn reduce_to_format_10(&mut self) {
        self.consents.iter_mut().for_each(|(_, stated)| stated.become_withdrawal());
        self.consents.iter_mut().for_each(|(_, stated)| stated.confirmed_on = confirmed_on(&stated.source));
        self.subscriptions.iter_mut().for_each(|(_, stated)| stated.confirmed_on = confirmed_on(&stated.source));
    }

    /// Returns when the latest opt-in without a timestamp arrived that this opt-out contradicts.
    pub fn live_opt_in_against(&self, opt_out: &Preference) -> Option<jiff::Timestamp> {
        let is_contradicted = |stated: &Preference| match (stated, opt_out) {
            (Preference::Consent(id, _), Preference::Consent(denied, _)) => id == denied,
            (Preference::Subscription(id, _), Preference::Subscription(left, _)) => {
                id == left || left.as_str() == ALL_TOPICS
            }
            _ => false,
        };
        let live = self.statements().filter(|it| it.authority == StatementBasis::Live && !it.value.is_opt_out());
        live.filter(|it| is_contradicted(&it.value)).map(|it| it.at).max()
    }

    /// Returns all consents and subscriptions.
    pub fn statements(&self) -> impl Iterator<Item = PreferenceStatement> {
        let consents =
            self.consents.iter().map(|(id, stated)| stated.with_value(Preference::Consent(id.clone(), stated.value)));
        let subscriptions = self
            .subscriptions
            .iter()
            .map(|(id, stated)| stated.with_value(Preference::Subscription(id.clone(), stated.value)));
        consents.chain(subscriptions)
    }

    /// Returns the statement about the purpose or topic of a preference.
    pub fn statement_about(&self, preference: &Preference) -> Option<PreferenceStatement> {
        match preference {
            Preference::Consent(id, _) => {
                self.consents.get(id).map(|it| it.with_value(Preference::Consent(id.clone(), it.value)))
            }
            Preference::Subscription(id, _) => {
                self.subscriptions.get(id).map(|it| it.with_value(Preference::Subscription(id.clone(), it.value)))
            }
        }
    }

    /// Returns the id and the time of each denied purpose, and of each topic that the customer has left.
    pub fn opt_outs(&self) -> impl Iterator<Item = (&str, jiff::Timestamp)> {
        let denied = self.consents.iter().filter(|(_, stated)| stated.value == Consent::Denied);
        let left = self.subscriptions.iter().filter(|(_, stated)| stated.value == Subscription::Unsubscribed);
        denied.map(|(id, stated)| (id.as_str(), stated.at)).chain(left.map(|(id, stated)| (id.as_str(), stated.at)))
    }

    /// Returns whether an opt-out applies to the purpose or topic of a preference.
    pub fn has_opted_out(&self, preference: &Preference) -> bool {
        match preference {
            Preference::Consent(purpose, _) => self.consents.get(purpose).is_some_and(|it| it.value == Consent::Denied),
            Preference::Subscription(topic, _) => {
                self.subscription(Some(topic)).is_some_and(|it| it.value == Subscription::Unsubscribed)
            }
        }
    }

    /// Returns the topic's own statement, unless an unsubscribe from all topics takes precedence. Without a topic,
    /// returns only such an unsubscribe.
    pub fn subscription(&self, topic: Option<&TopicId>) -> Option<&StatedFact<Subscription>> {
        let from_all = self.subscriptions.get(ALL_TOPICS).filter(|stated| stated.value == Subscription::Unsubscribed);
        let own = topic.and_then(|topic| self.subscriptions.get(topic));
        own.filter(|own| from_all.is_none_or(|from_all| own.reverses(from_all))).or(from_all)
    }

    /// Returns the subscription to a topic, or else to all topics, if it can reverse an opt-out on this type of
    /// channel.
    pub(super) fn opt_in(&self, topic: Option<&TopicId>, kind: ChannelKind) -> Option<&StatedFact<Subscription>> {
        let stated = if topic.is_some() { self.subscription(topic) } else { self.subscriptions.get(ALL_TOPICS) };
        stated.filter(|stated| stated.value == Subscription::Subscribed && covers_channel(stated.confirmed_on, kind))
    }

    /// Makes the existing subscriptions with time `at` lose the tie against an unsubscribe from all topics, which
    /// arrived after them.
    fn demote_tied_subscriptions(&mut self, at: jiff::Timestamp) {
        for (_, stated) in self.subscriptions.iter_mut() {
            if stated.at == at && stated.value == Subscription::Subscribed && stated.authority == StatementBasis::Live {
                stated.authority = StatementBasis::Dated;
            }
        }
    }
}

/// Stores `new` under `id`, unless the existing statement takes precedence. `opt_in` is the value of `T` that permits
/// messages.
fn merge_statement<Id: Ord + Clone, T: PartialEq>(
    all: &mut SmallMap<Id, StatedFact<T>>,
    id: &Id,
    mut new: StatedFact<T>,
    opt_in: &T,
) {
    let Some(existing) = all.get_mut(id) else {
        all.insert(id.clone(), new);
        return;
    };
    let replaces = match (new.value == *opt_in, existing.value == *opt_in) {
        (true, true) => {
            (new.authority.proves_recipient_action(), new.at)
                >= (existing.authority.proves_recipient_action(), existing.at)
        }
        (true, false) => {
            if new.at <= existing.at {
                existing.become_withdrawal();
            }
            new.reverses(existing)
        }
        (false, true) => {
            if existing.at <= new.at {
                new.become_withdrawal();
            }
            new.at >= existing.at || !existing.reverses(&new)
        }
        (false, false) => {
            if new.authority != existing.authority {
                // The opt-out no longer comes from a single journey run, so no run may reverse it as its own.
                new.authority = StatementBasis::Live;
                existing.authority = StatementBasis::Live;
            }
            new.at >= existing.at
        }
    };
    if replaces {
        *existing = new;
    }
}

//! The state of a customer's conversation with support agents. The content is stored in the customer's events and
//! messages.

use jiff::{SignedDuration, Timestamp};

use crate::event::{CLASSIFIERS, MESSAGE_RECEIVED, UNVERIFIED_MESSAGE_RECEIVED};
use crate::history::StoredEvent;
use crate::ids::SendId;
use crate::profile::SendingPause;
use crate::send::{Category, OutboundMessage, SendState};
use crate::text_id::{EventName, JourneyId, Owner};
use crate::value::{EncodedFields, Value};

/// The placeholder journey id and template id of an agent's reply.
pub const AGENT_REPLY_ID: &str = "baton:reply";

/// The context field that marks an event as an agent's action. Baton removes it from incoming events.
pub const ACTION_MARK: &str = "$agent";

/// The property of a received message that only answers a survey.
pub const SURVEY_ANSWER: &str = "survey_answer";

/// The types of channels on which customers write and agents reply.
pub const CHANNEL_TYPES: [&str; 4] = ["email", "sms", "whatsapp", "chat"];

/// For how long after a customer's message `WhatsApp` accepts free text.
pub const WHATSAPP_WINDOW: SignedDuration = SignedDuration::from_hours(24);

/// One customer's conversation.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Conversation {
    /// Whose turn it is.
    pub state: ConversationState,
    /// When the conversation entered its current state.
    pub since: Timestamp,
    /// Grows with every change that an agent must have seen before they act.
    pub revision: u64,
    /// The agent who has taken the conversation.
    pub owner: Option<Owner>,
    /// The latest escalation (hand-over to a support team), until it ends.
    pub escalation: Option<Escalation>,
    /// The customer's latest message.
    pub latest: Option<MessageSummary>,
    /// When the customer last wrote on `WhatsApp`, and their phone number at that time.
    pub whatsapp: Option<(Timestamp, String)>,
    /// The latest reply by an agent since the conversation was opened.
    pub last_reply: Option<SendId>,
}

/// Whose turn it is in a conversation. The discriminants are part of storage keys.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub enum ConversationState {
    /// An agent has to respond.
    Open = 1,
    /// Support is waiting for the customer.
    Waiting = 2,
    /// No response is expected.
    #[default]
    Closed = 3,
}

/// A hand-over of the customer to a support team, by a journey's `escalate` step.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Escalation {
    /// The team that takes over.
    pub team: String,
    /// The journey that escalated.
    pub journey: JourneyId,
    /// When the journey escalated.
    pub at: Timestamp,
    /// Pauses all of the customer's messages except transactional ones.
    pub pause: Option<SendingPause>,
}

/// The summary of a customer's message in the agents' queue.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MessageSummary {
    /// When it was written.
    pub at: Timestamp,
    /// One of [`CHANNEL_TYPES`].
    pub channel_type: String,
    /// The start of the text.
    pub excerpt: Excerpt,
    /// Its labels, from all classifiers.
    pub labels: Vec<String>,
}

/// A customer's words, which must not reach a log.
#[derive(Clone, PartialEq, Eq)]
pub struct Excerpt {
    /// The words.
    pub text: String,
}

/// A conversation's entry in the shard's index, which is the agents' queue.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConversationQueueEntry {
    /// See [`Conversation::state`].
    pub state: ConversationState,
    /// See [`Conversation::since`].
    pub since: Timestamp,
    /// See [`Conversation::owner`].
    pub owner: Option<Owner>,
    /// The team to which it is handed over.
    pub team: Option<String>,
}

/// What an agent can do. Each action is an event of the customer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AgentAction {
    /// Become the owner.
    Take,
    /// Stop being the owner.
    Release,
    /// Send the customer a message.
    Reply,
    /// Leave a note for colleagues.
    Note,
    /// End the conversation and its hand-over.
    Close,
}

impl Conversation {
    /// Returns the pause of the hand-over, which may have expired.
    pub fn pause(&self) -> Option<&SendingPause> {
        self.escalation.as_ref()?.pause.as_ref()
    }

    /// Returns the conversation's index entry.
    pub fn queue_entry(&self) -> ConversationQueueEntry {
        ConversationQueueEntry {
            state: self.state,
            since: self.since,
            owner: self.owner.clone(),
            team: self.escalation.as_ref().map(|escalation| escalation.team.clone()),
        }
    }

    /// Changes the state. Setting the current state again does not reset `since`.
    pub fn set_state(&mut self, state: ConversationState, at: Timestamp) {
        if self.state != state {
            self.last_reply.take_if(|_| self.state == ConversationState::Closed);
            self.state = state;
            self.since = at;
        }
    }

    /// Adds a hand-over. It never shortens the pause of an earlier one.
    pub fn escalate(&mut self, escalation: Escalation) {
        let pause = self
            .pause()
            .cloned()
            .into_iter()
            .chain(escalation.pause)
            .max_by_key(|pause| pause.until.unwrap_or(Timestamp::MAX));
        self.escalation = Some(Escalation { pause, ..escalation });
    }

    /// Adds the conversation of a merged customer.
    pub fn absorb(&mut self, other: Self) {
        if self.revision == 0 || (other.state, other.since) < (self.state, self.since) {
            self.state = other.state;
            self.since = other.since;
        }
        self.revision = self.revision.max(other.revision);
        self.owner = self.owner.take().or(other.owner);
        self.latest = self.latest.take().into_iter().chain(other.latest).max_by_key(|latest| latest.at);
        self.whatsapp = self.whatsapp.take().max(other.whatsapp);
        self.last_reply = self.last_reply.or(other.last_reply);
        if let Some(escalation) = other.escalation {
            self.escalate(escalation);
        }
    }
}

impl ConversationState {
    /// Every state, in the order of the queue.
    pub const ALL: [Self; 3] = [Self::Open, Self::Waiting, Self::Closed];

    /// Returns the state's name in the API.
    pub fn name(self) -> &'static str {
        match self {
            Self::Open => "open",
            Self::Waiting => "waiting",
            Self::Closed => "closed",
        }
    }
}

impl ConversationQueueEntry {
    /// Sorts by state, then hand-overs first, then by the longest wait. Closed conversations begin with the newest.
    pub fn rank(&self) -> u64 {
        const MILLIS_MAX: i64 = (1 << 48) - 1;
        let millis = self.since.as_millisecond().clamp(0, MILLIS_MAX);
        let time = if self.state == ConversationState::Closed { MILLIS_MAX - millis } else { millis };
        ((self.state as u64) << 56) | (u64::from(self.team.is_none()) << 48) | time.unsigned_abs()
    }
}

impl AgentAction {
    /// Every action.
    pub const ALL: [Self; 5] = [Self::Take, Self::Release, Self::Reply, Self::Note, Self::Close];

    /// Returns the name of the event that records this action.
    pub fn event_name(self) -> &'static str {
        match self {
            Self::Take => "Conversation Taken",
            Self::Release => "Conversation Released",
            Self::Reply => "Conversation Replied",
            Self::Note => "Conversation Note Added",
            Self::Close => "Conversation Closed",
        }
    }

    /// Returns the action that an event represents, if the event is marked as an agent's action.
    pub fn from_event(name: &EventName, context: &EncodedFields) -> Option<Self> {
        Self::ALL
            .into_iter()
            .find(|action| action.event_name() == name.as_str())
            .filter(|_| context.contains(ACTION_MARK))
    }
}

impl std::fmt::Debug for Excerpt {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} bytes", self.text.len())
    }
}

/// Returns whether a program has written the received message with these properties.
pub fn is_automatic(properties: &EncodedFields) -> bool {
    properties.get("automatic") == Some(Value::Bool(true))
}

/// Returns the type of the channel on which a customer has written this event, if it is a message that belongs in their
/// conversation.
pub fn channel_type_of(event: &StoredEvent) -> Option<&str> {
    if event.name.as_str() != MESSAGE_RECEIVED && unverified_sender(event).is_none() {
        return None;
    }
    Some(event.properties.text("type").unwrap_or("chat")).filter(|kind| CHANNEL_TYPES.contains(kind))
}

/// Returns the address from which a received message came, if that is not the customer's.
pub fn unverified_sender(event: &StoredEvent) -> Option<&str> {
    (event.name.as_str() == UNVERIFIED_MESSAGE_RECEIVED).then(|| event.properties.text("from")).flatten()
}

/// Returns the labels that all classifiers have given an event.
pub fn labels_of(event: &StoredEvent) -> Vec<String> {
    let Some(Value::Map(classifiers)) = event.context.get(CLASSIFIERS) else { return Vec::new() };
    let lists = classifiers
        .values()
        .filter_map(|result| if let Value::List(labels) = result.at(["labels"])? { Some(labels) } else { None });
    lists.flatten().filter_map(Value::as_str).map(str::to_owned).collect()
}

/// Returns whether an agent who closes the conversation can cancel this message: it waits, and is not transactional.
pub fn is_cancellable(send: &OutboundMessage) -> bool {
    send.kind.category != Category::Transactional
        && matches!(send.state, SendState::Deferred { .. } | SendState::Attempting { hold: Some(_), .. })
}

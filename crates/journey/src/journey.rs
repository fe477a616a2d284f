//! A compiled journey: who enters, who leaves, and the steps between.
//!
//! Every target is the index of a step of the same journey, every rule is compiled, every id names something that was
//! published with it.

use std::collections::BTreeMap;

use baton_model::budget::Budget;
use baton_model::form_link::FormLink;
use baton_model::send::Category;
use baton_model::span::CalendarSpan;
use baton_model::text_id::{ChannelId, EventName, JourneyId, Owner, PolicyId, PurposeId, SegmentId, StepId, TopicId};
use baton_model::value::{EncodedFields, Fields, Value};
use baton_rules::{Expression, Moment, Rule};
use jiff::Timestamp;
use jiff::tz::TimeZone;

use crate::broadcast::Broadcast;
use crate::design::Designs;
use crate::digest::Digest;
use crate::due_date::DueDate;
use crate::experiment::Holdout;
use crate::goal::Goal;
use crate::schedule::{Calendar, Schedule};
use crate::step::message::Message;
use crate::step::{Step, StepIndex, StepKind, Target};

/// One journey of one version.
#[derive(Debug, Clone)]
pub struct Journey {
    /// Its id.
    pub id: JourneyId,
    /// Who answers for it.
    pub owner: Option<Owner>,
    /// Which checks its messages pass.
    pub category: Category,
    /// The topic of its messages, unless a step names another.
    pub topic: Option<TopicId>,
    /// The purpose of its messages.
    pub purpose: Option<PurposeId>,
    /// 0–100; higher wins.
    pub priority: u8,
    /// What lets a customer in.
    pub entry: Entry,
    /// The properties of its entry event that only the recipient may see.
    pub sensitive: Vec<String>,
    /// Who may enter at all, tested at entry.
    pub audience: Option<Rule>,
    /// The customers who are kept out, to compare with.
    pub holdout: Holdout,
    /// Who may come back.
    pub reentry: Reentry,
    /// What ends an enrolment early, tested on every input, in order.
    pub exits: Vec<ExitRule>,
    /// What the journey is for.
    pub goal: Option<Goal>,
    /// The segments by which its statistics are broken down.
    pub compare: Vec<SegmentId>,
    /// The most that its messages may cost. A transactional journey has none.
    pub budget: Option<Budget>,
    /// Why recipients get its messages, in words for them.
    pub why: Option<String>,
    /// The policies its messages pass besides those that apply to all.
    pub policies: Vec<PolicyId>,
    /// How long and how often.
    pub limits: Limits,
    /// When customers may enter.
    pub valid: Validity,
    /// The zone of customers whose own is not known.
    pub timezone: Option<TimeZone>,
    /// How long a message may wait, from its first decision.
    pub max_defer: CalendarSpan,
    /// What it means for enrolments of the versions before.
    pub running: Running,
    /// What its document says.
    pub digest: Digest,
    /// What its experiments test.
    pub designs: Designs,
    /// The steps, in list order; never empty. The first is where an enrolment starts.
    pub steps: Vec<Step>,
}

impl Journey {
    /// Where an enrolment starts.
    pub const FIRST_STEP: StepIndex = StepIndex(0);

    /// What the template of a step sees in `message` beside the facts of the send: `why`, `confirm_url`, and the survey's `question` and
    /// `answers`. `link` gives the URL of a form, if there is a public one.
    pub fn message_fields(&self, step: &StepId, link: impl Fn(FormLink) -> Option<String>) -> Fields {
        let mut fields: Fields = self.why.iter().map(|why| ("why".to_owned(), Value::from(why.as_str()))).collect();
        let Some((_, Step { kind: StepKind::Message(message), .. })) = self.find(step) else { return fields };
        let confirm_url = message.confirm.as_ref().and_then(|_| link(FormLink::Confirmation));
        fields.extend(confirm_url.map(|url| ("confirm_url".to_owned(), Value::String(url))));
        if let Some(ask) = &message.ask {
            let answer = |answer: u8| {
                let url = link(FormLink::Answer(answer)).map(|url| ("url".to_owned(), Value::String(url)));
                Value::Map([("value".to_owned(), Value::Int(answer.into()))].into_iter().chain(url).collect())
            };
            fields.insert("question".to_owned(), Value::from(ask.question.as_str()));
            fields.insert("answers".to_owned(), Value::List(ask.answers().map(answer).collect()));
        }
        fields
    }

    /// Whether it has a message step.
    pub fn sends(&self) -> bool {
        self.steps.iter().any(|step| matches!(step.kind, StepKind::Message(_)))
    }

    /// Its message steps.
    pub fn messages(&self) -> impl Iterator<Item = (&StepId, &Message)> {
        self.steps.iter().filter_map(|step| match &step.kind {
            StepKind::Message(message) => Some((&step.id, &**message)),
            _ => None,
        })
    }

    /// Whether it is a broadcast that sends at most one message to each customer, without waiting first.
    pub fn is_single_mailing(&self) -> bool {
        let ends = |target| match target {
            Target::End => true,
            Target::Step(next) => self.step(next).is_some_and(|next| matches!(next.kind, StepKind::Exit(_))),
        };
        self.entry.broadcast().is_some()
            && self.steps.iter().all(|step| match step.kind {
                StepKind::Message(_) => ends(step.next),
                StepKind::Split(_) | StepKind::Branch(_) | StepKind::Exit(_) => true,
                _ => false,
            })
    }

    /// The step of this version that takes over the waiting messages of an `earlier` one on a channel. There is none if
    /// enrolments keep their version, or if it would be another kind of message.
    pub fn correction(&self, earlier: &Self, step: &StepId, channel: &ChannelId) -> Option<&Message> {
        if self.entry.broadcast().is_none() && self.running.policy == RunningPolicy::Pin {
            return None;
        }
        let (_, old) = earlier.messages().find(|(id, _)| *id == step)?;
        let (_, new) = self.messages().find(|(id, _)| *id == step)?;
        (self.category == earlier.category && new.role == old.role && new.channels.contains(channel)).then_some(new)
    }

    /// The step at `index`; `None` only for an index of another journey or version.
    pub fn step(&self, index: StepIndex) -> Option<&Step> {
        self.steps.get(usize::from(index.0))
    }

    /// The step of that id.
    pub fn find(&self, id: &StepId) -> Option<(StepIndex, &Step)> {
        let place = self.steps.iter().position(|step| step.id == *id)?;
        Some((StepIndex(u16::try_from(place).ok()?), &self.steps[place]))
    }
}

/// The event that starts the journey which its property [`STARTED_JOURNEY`] names. Services send it, and steps.
pub const JOURNEY_STARTED: &str = "Journey Started";
/// The property that names the journey.
pub const STARTED_JOURNEY: &str = "journey";

/// The journey that the event is to start; `None` for any other event.
pub fn started(event: &EventName, properties: &EncodedFields) -> Option<JourneyId> {
    let journey = || properties.text(STARTED_JOURNEY).and_then(|id| JourneyId::new(id.trim()).ok());
    if event.as_str() == JOURNEY_STARTED { journey() } else { None }
}

/// What may let a customer in.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Trigger {
    /// An event of that name.
    Event(EventName),
    /// [`JOURNEY_STARTED`] with the id of this journey.
    Started(JourneyId),
    /// Its schedule says so.
    Scheduled,
    /// The customer enters or leaves a segment.
    Segment {
        /// Which.
        segment: SegmentId,
        /// In or out.
        entered: bool,
    },
}

/// What lets a customer in.
#[derive(Debug, Clone)]
pub struct Entry {
    /// What happens.
    pub on: Trigger,
    /// Which of its events; all without one.
    pub filter: Option<Rule>,
    /// The part of the filter that reads only the event. An event that fails it leaves no record.
    pub event_filter: Option<Rule>,
    /// Tells the enrolments of one customer apart: computed from the event. Without one, one enrolment per customer.
    pub key: Option<Expression>,
    /// When, for [`Trigger::Scheduled`].
    pub schedule: Option<Schedule>,
    /// Who is in the segment when the journey is published enters, too.
    pub existing: Option<Existing>,
}

impl Entry {
    /// The date of the customer that lets them in, if it is one.
    pub fn own_date(&self) -> Option<&DueDate> {
        match &self.schedule.as_ref()?.calendar {
            Calendar::Own(date) => Some(date),
            Calendar::Common(_) | Calendar::Once(_) => None,
        }
    }

    /// Its time, if the journey is a broadcast.
    pub fn broadcast(&self) -> Option<&Broadcast> {
        if let Calendar::Once(broadcast) = &self.schedule.as_ref()?.calendar { Some(broadcast) } else { None }
    }

    /// Whether its schedule is a date, as opposed to a recurrence.
    pub fn is_dated(&self) -> bool {
        self.own_date().is_some() || self.broadcast().is_some()
    }
}

/// The entries of those who were in the segment already.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Existing {
    /// Over how long they are spread; all at once without one.
    pub spread: Option<CalendarSpan>,
}

/// What a publish means for the enrolments of earlier versions.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Running {
    /// What becomes of them.
    pub policy: RunningPolicy,
    /// For steps of earlier versions, where their enrolments go.
    pub redirects: BTreeMap<StepId, StepId>,
    /// When those that stay on their version end.
    pub drain_by: Option<Moment>,
}

/// Which version active enrolments continue on after a journey is published again.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, serde::Deserialize, serde::Serialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum RunningPolicy {
    /// They finish on the version that they are on.
    #[default]
    Pin,
    /// They move to the new step with the same id and type, or else to their redirect. If there is neither, they end.
    Follow,
    /// They move to the new version, and `redirects` must list every step of the old one.
    Migrate,
}

/// An event that a wait, an exit or a goal looks for.
#[derive(Debug, Clone)]
pub struct EventPattern {
    /// The event.
    pub event: EventName,
    /// Which of its events; all without one.
    pub filter: Option<Rule>,
    /// Only an event whose value at the entry's key equals the enrolment's key. True only if the entry has a key.
    pub match_key: bool,
}

/// Who may come back.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Reentry {
    /// Whether a key may enter again.
    pub policy: ReentryPolicy,
    /// The least time between two entries of one key.
    pub min_interval: Option<CalendarSpan>,
    /// The most live enrolments of this journey one customer may have, over all keys.
    pub max_concurrent: Option<u32>,
    /// What an entry does while one with its key is live.
    pub on_duplicate_key: OnDuplicateKey,
}

/// Whether a customer can enter a journey again.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, serde::Deserialize, serde::Serialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum ReentryPolicy {
    /// A customer enters only once.
    Never,
    /// A customer can enter again once the previous enrolment has ended.
    #[default]
    AfterExit,
}

/// What a trigger does while an enrolment with the same correlation key is active.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, serde::Deserialize, serde::Serialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum OnDuplicateKey {
    /// The enrolment continues, and the new entry is recorded as refused.
    #[default]
    Ignore,
    /// The enrolment ends with the reason `restarted`, and a new one starts.
    Restart,
    /// The enrolment stays at its step, and the new event replaces its `event` and `context`.
    Update,
}

/// One way out, open at every step.
#[derive(Debug, Clone)]
pub struct ExitRule {
    /// What opens it.
    pub trigger: ExitTrigger,
    /// What the enrolment's end is called.
    pub reason: String,
    /// Leaving by it is the goal.
    pub goal: bool,
}

/// What opens a way out.
#[derive(Debug, Clone)]
pub enum ExitTrigger {
    /// An event arrives.
    Event(EventPattern),
    /// A rule holds. One that holds at entry refuses the entry.
    When(Rule),
}

/// How long and how often.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Limits {
    /// The most visits to one step; one more exits `max_visits`.
    pub max_visits: Option<u32>,
    /// The longest life of an enrolment, from its entry; then it exits `max_age`.
    pub max_age: Option<CalendarSpan>,
}

/// When customers may enter: `[from, until)`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Validity {
    /// Not before.
    pub from: Option<Moment>,
    /// No longer from here on.
    pub until: Option<Moment>,
}

impl Validity {
    /// Whether no customer in that zone can enter at that instant or later.
    pub fn has_ended(&self, at: Timestamp, zone: &TimeZone) -> bool {
        self.until.is_some_and(|until| until.instant(zone) <= at)
    }

    /// Whether an entry at that instant is in time, for a customer in that zone.
    pub fn contains(&self, at: Timestamp, zone: &TimeZone) -> bool {
        self.from.is_none_or(|from| from.instant(zone) <= at) && self.until.is_none_or(|until| at < until.instant(zone))
    }
}

//! A compiled journey: its entry, exit rules and steps. An *enrolment* is one customer's run through it.
//!
//! Every target is the index of a step of the same journey, every rule is compiled, and every id refers to a document
//! of the same version.

use std::collections::{BTreeMap, BTreeSet};

use baton_model::budget::Budget;
use baton_model::form_link::FormLink;
use baton_model::format::DataFormat;
use baton_model::language::{Language, TranslatedText};
use baton_model::send::Category;
use baton_model::span::CalendarSpan;
use baton_model::text_id::{
    ChannelId, EventName, JourneyId, Owner, PolicyId, PurposeId, SegmentId, StepId, TemplateId, TopicId,
};
use baton_model::value::{EncodedFields, Fields, Value};
use baton_rules::{DateOrInstant, Expression, Rule};
use jiff::Timestamp;
use jiff::tz::TimeZone;

use crate::broadcast::Broadcast;
use crate::design::ExperimentDesigns;
use crate::digest::DocumentDigest;
use crate::due_date::DueDate;
use crate::experiment::Holdout;
use crate::goal::Goal;
use crate::publish::graph::{reachable_steps, successors};
use crate::schedule::{EntrySchedule, ScheduleKind};
use crate::step::message::MessageStep;
use crate::step::{JourneyStep, StepIndex, StepKind, StepTarget};

/// The field of the template variable `message` that links to the browser view of an email.
pub const VIEW_URL: &str = "view_url";

/// One journey of one version.
#[derive(Debug, Clone)]
pub struct Journey {
    /// Its id.
    pub id: JourneyId,
    /// The responsible person or team.
    pub owner: Option<Owner>,
    /// Which checks its messages pass.
    pub category: Category,
    /// The topic of its messages, unless a step names another.
    pub topic: Option<TopicId>,
    /// The purpose of its messages.
    pub purpose: Option<PurposeId>,
    /// 0–100; higher wins.
    pub priority: u8,
    /// The trigger and conditions that enrol a customer.
    pub entry: JourneyEntry,
    /// The properties of its entry event that only the recipient may see.
    pub sensitive: Vec<String>,
    /// A rule that a customer must match at entry.
    pub audience: Option<Rule>,
    /// The customers who are kept out, to compare with.
    pub holdout: Holdout,
    /// Whether and how often a customer can enter again.
    pub reentry: ReentryRules,
    /// The rules that end an enrolment early. They are evaluated in order on every input.
    pub exits: Vec<ExitRule>,
    /// What counts as a conversion.
    pub goal: Option<Goal>,
    /// The segments by which its statistics are broken down.
    pub compare: Vec<SegmentId>,
    /// The most that its messages may cost. A transactional journey has none.
    pub budget: Option<Budget>,
    /// Why recipients get its messages, in words for them.
    pub why: Option<TranslatedText>,
    /// The policies its messages pass besides those that apply to all.
    pub policies: Vec<PolicyId>,
    /// Limits on an enrolment's age and on its visits to one step.
    pub limits: EnrolmentLimits,
    /// When customers may enter.
    pub valid: ValidityPeriod,
    /// The time zone for customers whose own is unknown.
    pub timezone: Option<TimeZone>,
    /// How long a message may wait, from its first decision.
    pub max_defer: CalendarSpan,
    /// What happens to the active enrolments of earlier versions.
    pub running: RunningEnrolments,
    /// The content hash of the journey's document.
    pub digest: DocumentDigest,
    /// Hashes of the parts of the journey that its experiments test.
    pub designs: ExperimentDesigns,
    /// The ids of the steps in its document, which are those that rules can name. Compilation can add further steps.
    pub written_steps: BTreeSet<StepId>,
    /// The ids of those written steps that have no `next`.
    pub(crate) steps_without_next: BTreeSet<StepId>,
    /// The steps, in list order; never empty. The first is where an enrolment starts.
    pub steps: Vec<JourneyStep>,
}

impl Journey {
    /// Where an enrolment starts.
    pub const FIRST_STEP: StepIndex = StepIndex(0);

    /// The `entry.key` of a journey that allows `MessageService/Send`.
    pub const DIRECT_KEY: &str = "event.properties.idempotency_key";

    /// Returns the extra fields of the template variable `message` for a step: `why`, `confirm_url`, the survey's
    /// `question` and `answers`, and `view_url` if the message `has_view`. `link` returns the public URL of a page, if
    /// there is one. `language` is that of the template's translation.
    pub fn message_fields(
        &self,
        step: &StepId,
        language: Option<&Language>,
        has_view: bool,
        link: impl Fn(FormLink) -> Option<String>,
    ) -> Fields {
        let mut fields: Fields = self.why.iter().map(|why| ("why".to_owned(), why.get(language).into())).collect();
        let Some((_, JourneyStep { kind: StepKind::Message(message), .. })) = self.find(step) else { return fields };
        let confirm_url = message.confirm.as_ref().and_then(|_| link(FormLink::Confirmation));
        fields.extend(confirm_url.map(|url| ("confirm_url".to_owned(), Value::String(url))));
        // A browser view would lack the sensitive values and the links to forms, which only the recipient may have.
        if has_view && self.sensitive.is_empty() && message.confirm.is_none() && message.question.is_none() {
            fields.extend(link(FormLink::BrowserView).map(|url| (VIEW_URL.to_owned(), Value::String(url))));
        }
        if let Some(ask) = &message.question {
            let answer = |answer: u8| {
                let url = link(FormLink::Answer(answer)).map(|url| ("url".to_owned(), Value::String(url)));
                Value::Map([("value".to_owned(), Value::Int(answer.into()))].into_iter().chain(url).collect())
            };
            fields.insert("question".to_owned(), Value::from(ask.question.as_str()));
            fields.insert("answers".to_owned(), Value::List(ask.answers().map(answer).collect()));
        }
        fields
    }

    /// Whether each event gets an enrolment of its own, although the entry has no key. Refusing a second event while
    /// the first one's message waits would lose receipts, notices and the items of a digest at random.
    pub fn runs_for_each_event(&self, format: DataFormat) -> bool {
        if format < DataFormat::NO_IGNORED_EVENTS {
            return self.category == Category::Transactional && self.is_plain_notice();
        }
        let needs_each_event = || match self.category {
            Category::Transactional => true,
            Category::Service => !self.has_wait() || self.has_digest(),
            Category::Marketing => self.has_digest(),
        };
        self.entry.is_keyless_event() && self.reentry.is_default && needs_each_event()
    }

    /// What a trigger does while an enrolment with the same key is live. Unless the author has chosen, it restarts a
    /// journey whose date it may have moved.
    pub fn on_duplicate_key(&self, format: DataFormat) -> OnDuplicateKey {
        self.reentry.on_duplicate_key.unwrap_or_else(|| {
            let restarts =
                format >= DataFormat::NO_IGNORED_EVENTS && self.has_movable_date() && !self.runs_for_each_event(format);
            if restarts { OnDuplicateKey::Restart } else { OnDuplicateKey::Ignore }
        })
    }

    /// Whether it waits for a date in its entry event, or for the date in a trait at which customers also enter.
    pub(crate) fn has_movable_date(&self) -> bool {
        let enters_on_date = self.entry.customer_date().is_some_and(|date| !date.yearly);
        let mut dates = self.steps.iter().filter_map(JourneyStep::date_reads);
        dates.any(|reads| (reads.context && !self.entry.events.is_empty()) || (reads.traits && enters_on_date))
    }

    /// Whether it answers an event without waiting, and its author has not said what a second event should do.
    pub fn is_plain_notice(&self) -> bool {
        self.entry.is_keyless_event() && self.reentry.is_default && !self.has_wait()
    }

    /// Whether it has a step that waits, such as a delay.
    pub fn has_wait(&self) -> bool {
        self.steps.iter().any(|step| step.kind.is_wait())
    }

    /// The template that `MessageService/Send` may send through this journey.
    pub fn direct_template(&self) -> Option<&TemplateId> {
        let StepKind::Message(message) = &self.step(Self::FIRST_STEP)?.kind else { return None };
        let allows_the_call = self.category == Category::Transactional
            && matches!(self.entry.on, EntryTrigger::Started(_))
            && self.entry.key.as_ref().is_some_and(|key| key.source().trim() == Self::DIRECT_KEY);
        allows_the_call.then_some(&message.template)
    }

    /// The events that its exits look for.
    pub fn exit_events(&self) -> impl Iterator<Item = &EventPattern> {
        self.exits.iter().filter_map(|exit| match &exit.trigger {
            ExitTrigger::Event(pattern) => Some(pattern),
            ExitTrigger::When(_) => None,
        })
    }

    /// Whether a late event enrols a customer, so that the journey's `list` steps run. Such an enrolment ends at the
    /// first step that does not [run late](StepKind::runs_late). No `list` step may come after that one, or an addition
    /// would run without its removal.
    pub fn follows_late_events(&self, format: DataFormat) -> bool {
        // If a late event can restart an enrolment that waits, the new one must go on.
        if format < DataFormat::EXACT_LISTS
            || (self.has_wait() && self.on_duplicate_key(format) != OnDuplicateKey::Ignore)
        {
            return false;
        }
        let edges = self.steps.iter().map(|step| if step.kind.runs_late() { successors(step) } else { Vec::new() });
        let reached = reachable_steps(&edges.collect::<Vec<_>>(), 0, &[]);
        let is_list = |index: &usize| matches!(self.steps[*index].kind, StepKind::List(_));
        let late_lists = reached.into_iter().filter(is_list).count();
        late_lists > 0 && late_lists == (0..self.steps.len()).filter(is_list).count()
    }

    /// Whether one of its `digest` steps adds up this property.
    pub(crate) fn has_sum(&self, name: &str) -> bool {
        self.steps
            .iter()
            .any(|step| matches!(&step.kind, StepKind::Digest(digest) if digest.sums.iter().any(|it| it == name)))
    }

    /// Whether it has a `digest` step.
    pub fn has_digest(&self) -> bool {
        self.steps.iter().any(|step| matches!(step.kind, StepKind::Digest(_)))
    }

    /// Whether it has a message step.
    pub fn has_message_step(&self) -> bool {
        self.steps.iter().any(|step| matches!(step.kind, StepKind::Message(_)))
    }

    /// Its message steps.
    pub fn messages(&self) -> impl Iterator<Item = (&StepId, &MessageStep)> {
        self.steps.iter().filter_map(|step| match &step.kind {
            StepKind::Message(message) => Some((&step.id, &**message)),
            _ => None,
        })
    }

    /// Whether it is a broadcast that sends at most one message to each customer, without waiting first.
    pub fn is_single_message_broadcast(&self) -> bool {
        let ends = |target| match target {
            StepTarget::End => true,
            StepTarget::Step(next) => self.step(next).is_some_and(|next| matches!(next.kind, StepKind::Exit(_))),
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
    pub fn replacement_message_step(&self, earlier: &Self, step: &StepId, channel: &ChannelId) -> Option<&MessageStep> {
        if self.entry.broadcast().is_none() && self.running.policy == RunningPolicy::Pin {
            return None;
        }
        let (_, old) = earlier.messages().find(|(id, _)| *id == step)?;
        let (_, new) = self.messages().find(|(id, _)| *id == step)?;
        (self.category == earlier.category && new.role == old.role && new.channels.contains(channel)).then_some(new)
    }

    /// The step at `index`; `None` only for an index of another journey or version.
    pub fn step(&self, index: StepIndex) -> Option<&JourneyStep> {
        self.steps.get(usize::from(index.0))
    }

    /// The step of that id.
    pub fn find(&self, id: &StepId) -> Option<(StepIndex, &JourneyStep)> {
        let index = self.steps.iter().position(|step| step.id == *id)?;
        Some((StepIndex(u16::try_from(index).ok()?), &self.steps[index]))
    }
}

/// The event that starts the journey named in its property [`JOURNEY_PROPERTY`]. Services and `start_journey` steps
/// send it.
pub const JOURNEY_STARTED: &str = "Journey Started";
/// The property that names the journey.
pub const JOURNEY_PROPERTY: &str = "journey";

/// The journey that the event is to start; `None` for any other event.
pub fn journey_started_by(event: &EventName, properties: &EncodedFields) -> Option<JourneyId> {
    let journey = || properties.text(JOURNEY_PROPERTY).and_then(|id| JourneyId::new(id.trim()).ok());
    if event.as_str() == JOURNEY_STARTED { journey() } else { None }
}

/// The occurrence that can enrol a customer.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum EntryTrigger {
    /// An event of that name.
    Event(EventName),
    /// [`JOURNEY_STARTED`] with the id of this journey.
    Started(JourneyId),
    /// The journey's schedule fires.
    Scheduled,
    /// The customer enters or leaves a segment.
    Segment {
        /// The segment.
        segment: SegmentId,
        /// `true` for entering the segment, and `false` for leaving it.
        entered: bool,
    },
}

/// The trigger and conditions that enrol a customer in a journey.
#[derive(Debug, Clone)]
pub struct JourneyEntry {
    /// The trigger, or the first of several events.
    pub on: EntryTrigger,
    /// All events that trigger it. Empty for other kinds of trigger.
    pub events: Vec<EventName>,
    /// A rule that must be true for the trigger to count.
    pub filter: Option<Rule>,
    /// The part of the filter that reads only the event. An event that fails it leaves no record.
    pub event_filter: Option<Rule>,
    /// Computes the correlation key, which distinguishes a customer's enrolments, from the event. Without it, a
    /// customer has at most one active enrolment, unless the journey
    /// [runs for each event](Journey::runs_for_each_event).
    pub key: Option<Expression>,
    /// The schedule, for [`EntryTrigger::Scheduled`].
    pub schedule: Option<EntrySchedule>,
    /// If set, customers who are already in the segment when the journey is published also enter.
    pub existing: Option<ExistingMembers>,
}

impl JourneyEntry {
    /// Whether events trigger it, and no key distinguishes them.
    pub(crate) fn is_keyless_event(&self) -> bool {
        self.key.is_none() && matches!(self.on, EntryTrigger::Event(_) | EntryTrigger::Started(_))
    }

    /// Returns each of its triggers.
    pub fn triggers(&self) -> impl Iterator<Item = EntryTrigger> {
        std::iter::once(self.on.clone()).chain(self.events.iter().skip(1).cloned().map(EntryTrigger::Event))
    }

    /// Returns the per-customer date at which customers enter, if the schedule uses one.
    pub fn customer_date(&self) -> Option<&DueDate> {
        match &self.schedule.as_ref()?.kind {
            ScheduleKind::CustomerDate(date) => Some(date),
            ScheduleKind::Recurring(_) | ScheduleKind::Once(_) => None,
        }
    }

    /// Its time, if the journey is a broadcast.
    pub fn broadcast(&self) -> Option<&Broadcast> {
        if let ScheduleKind::Once(broadcast) = &self.schedule.as_ref()?.kind { Some(broadcast) } else { None }
    }

    /// Whether its schedule is a date, as opposed to a recurrence.
    pub fn is_dated(&self) -> bool {
        self.customer_date().is_some() || self.broadcast().is_some()
    }
}

/// How to enrol the customers who are already in the entry segment.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ExistingMembers {
    /// The period over which their entries are spread. With `None`, all enter at once.
    pub spread: Option<CalendarSpan>,
}

/// What happens to the active enrolments of earlier versions when a journey is published.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct RunningEnrolments {
    /// Which version they continue on.
    pub policy: RunningPolicy,
    /// Maps step ids of earlier versions to the steps at which their enrolments continue.
    pub redirects: BTreeMap<StepId, StepId>,
    /// When enrolments that are still on an earlier version are ended.
    pub drain_by: Option<DateOrInstant>,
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
    /// A rule that the event must match.
    pub filter: Option<Rule>,
    /// Whether the event's correlation key must equal the enrolment's. It can be true only if the entry has a key.
    pub match_key: bool,
}

/// Whether and how often a customer can enter a journey again.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReentryRules {
    /// Whether a key may enter again.
    pub policy: ReentryPolicy,
    /// The least time between two entries of one key.
    pub min_interval: Option<CalendarSpan>,
    /// The most live enrolments of this journey one customer may have, over all keys.
    pub max_concurrent: Option<u32>,
    /// What the document says. Decisions use [`Journey::on_duplicate_key`].
    pub(crate) on_duplicate_key: Option<OnDuplicateKey>,
    /// Whether the document has no `reentry`.
    pub is_default: bool,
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

/// A condition that ends an enrolment at any step.
#[derive(Debug, Clone)]
pub struct ExitRule {
    /// The event or rule that causes the exit.
    pub trigger: ExitTrigger,
    /// The exit reason.
    pub reason: String,
    /// Whether the exit counts as a conversion.
    pub goal: bool,
}

/// The cause of an early exit.
#[derive(Debug, Clone)]
pub enum ExitTrigger {
    /// An event arrives.
    Event(EventPattern),
    /// A rule is true. If it is already true at entry, the customer does not enter.
    When(Rule),
}

/// Limits on one enrolment.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EnrolmentLimits {
    /// The maximum number of visits to one step. One more ends the enrolment with the reason `max_visits`.
    pub max_visits: Option<u32>,
    /// The maximum time since entry, after which the enrolment ends with the reason `max_age`.
    pub max_age: Option<CalendarSpan>,
}

/// When customers may enter: `[from, until)`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct ValidityPeriod {
    /// The inclusive start.
    pub from: Option<DateOrInstant>,
    /// The exclusive end.
    pub until: Option<DateOrInstant>,
}

impl ValidityPeriod {
    /// Whether no customer in that zone can enter at that instant or later.
    pub fn has_ended(&self, at: Timestamp, zone: &TimeZone) -> bool {
        self.until.is_some_and(|until| until.instant(zone) <= at)
    }

    /// Whether an entry at that instant is in time, for a customer in that zone.
    pub fn contains(&self, at: Timestamp, zone: &TimeZone) -> bool {
        self.from.is_none_or(|from| from.instant(zone) <= at) && self.until.is_none_or(|until| at < until.instant(zone))
    }
}

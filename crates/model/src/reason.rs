//! The reasons why a message, an event, a merge or an enrolment (a run through a journey) was refused, deferred or
//! ended. Each has a stable code for searches and dashboards, and a free-text detail.

use std::fmt;

use crate::format::DataFormat;
use crate::suppression::SuppressionCause;

/// A reason code with a detail.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Reason {
    /// The stable code.
    pub code: ReasonCode,
    /// Why the address is suppressed, for the code [`SuppressionList`](ReasonCode::SuppressionList).
    pub cause: Option<SuppressionCause>,
    /// Text for people, such as the policy, the purpose or the provider's response.
    pub detail: String,
}

impl Reason {
    /// Creates a reason. The detail may be empty.
    pub fn new(code: ReasonCode, detail: impl Into<String>) -> Self {
        Self { code, cause: None, detail: detail.into() }
    }

    /// Creates the reason for a message whose address is suppressed.
    pub fn suppressed(cause: SuppressionCause, detail: impl Into<String>) -> Self {
        Self { cause: Some(cause), ..Self::new(ReasonCode::SuppressionList, detail) }
    }

    /// Creates the reason for a further copy of a broadcast to the same address.
    pub fn shared_address() -> Self {
        Self::new(ReasonCode::SharedAddress, "another customer with this address gets the broadcast")
    }

    /// Leaves only what a cluster with this data format can store.
    #[must_use]
    pub fn in_format(self, format: DataFormat) -> Self {
        Self { cause: self.cause.filter(|_| format >= DataFormat::TYPED_CAUSES), ..self }
    }

    /// Returns the cause. A reason from before data format 11 has it only in the words that it was stored with.
    pub fn suppression_cause(&self) -> Option<SuppressionCause> {
        if self.cause.is_some() || self.code != ReasonCode::SuppressionList {
            return self.cause;
        }
        // The provider's own words follow the first parenthesis.
        let ours = self.detail.split(" (").next()?;
        if ours.ends_with("`: bounced") || ours.contains("the address bounced") {
            Some(SuppressionCause::Bounce)
        } else if ours.ends_with("`: complained") || ours.contains("the recipient complained") {
            Some(SuppressionCause::Complaint)
        } else {
            None
        }
    }

    /// Creates the reason for a refusal by the policy check `name`. Programs compare codes, and some checks share the
    /// code of a related check. Their detail starts with `name`.
    pub fn for_check(code: ReasonCode, name: &str, detail: impl fmt::Display) -> Self {
        let detail = if name == code.as_str() { detail.to_string() } else { format!("{name}: {detail}") };
        Self::new(code, detail)
    }

    /// Returns the name that users know: the check's name in its policy, or else the code.
    pub fn name(&self) -> &str {
        let name = self.detail.split_once(": ").map(|(name, _)| name);
        name.filter(|name| SHARED_CODE_CHECKS.contains(&(self.code, name))).unwrap_or(self.code.as_str())
    }
}

/// The checks that share the code of another check. Like codes, these names are stored and must not change.
const SHARED_CODE_CHECKS: [(ReasonCode, &str); 4] = [
    (ReasonCode::TooOld, "superseded"),
    (ReasonCode::SuppressWhile, "require_before"),
    (ReasonCode::MinGap, "spacing"),
    (ReasonCode::FrequencyCap, "charter"),
];

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self.name(), self.detail.as_str()) {
            (name, "") => f.write_str(name),
            (name, detail) if name == self.code.as_str() => write!(f, "{name}: {detail}"),
            // The detail already starts with the name.
            (_, detail) => f.write_str(detail),
        }
    }
}

/// Declares `ReasonCode` with its conversions to and from strings.
macro_rules! reason_codes {
    ($($(#[$doc:meta])* $name:ident = $text:literal,)*) => {
        /// A stable reason code. Its string form is part of the API and of stored records.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum ReasonCode {
            $($(#[$doc])* $name,)*
        }

        impl ReasonCode {
            /// Every code.
            pub const ALL: &'static [Self] = &[$(Self::$name,)*];

            /// Returns the code's string form.
            pub fn as_str(self) -> &'static str {
                match self {
                    $(Self::$name => $text,)*
                }
            }
        }

        impl std::str::FromStr for ReasonCode {
            type Err = ParseReasonCodeError;

            fn from_str(text: &str) -> Result<Self, Self::Err> {
                match text {
                    $($text => Ok(Self::$name),)*
                    _ => Err(ParseReasonCodeError { text: text.to_owned() }),
                }
            }
        }
    };
}

impl ReasonCode {
    /// Whether something that the whole cluster shares has run out, which only a delivery attempt discovers.
    pub fn is_shortage(self) -> bool {
        matches!(self, Self::Budget | Self::NoCode)
    }
}

/// A string is not a known reason code.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("reason `{text}` is unknown to this release")]
pub struct ParseReasonCodeError {
    /// The invalid input.
    pub text: String,
}

reason_codes! {
    // Checks of messages, in the order in which they run.
    /// The cluster's kill switch is on, or any pause defers a support agent's reply. The message can expire meanwhile.
    KillSwitch = "kill_switch",
    /// A person paused the customer, the journey or the channel.
    Paused = "paused",
    /// No address for the channel, or it bounced.
    Unreachable = "unreachable",
    /// The channel does not carry messages of this role.
    ChannelRole = "channel_role",
    /// The customer was erased.
    Erased = "erased",
    /// The address is suppressed because of a bounce, a complaint or an operator's entry.
    SuppressionList = "suppression_list",
    /// The purpose is not consented to.
    Consent = "consent",
    /// The topic is not subscribed.
    Unsubscribed = "unsubscribed",
    /// A `suppress_while` condition, such as an open ticket, is true, or a `require_before` condition is not met yet.
    SuppressWhile = "suppress_while",
    /// Too close to another message: `min_gap` or `spacing`.
    MinGap = "min_gap",
    /// The customer reacts more often at another hour.
    SendTime = "send_time",
    /// Outside the hours in which the customer may be disturbed.
    QuietHours = "quiet_hours",
    /// The limit of a `frequency_cap` or `charter` check is reached.
    FrequencyCap = "frequency_cap",
    /// A message of higher priority took this message's reservation under a frequency cap.
    Outranked = "outranked",
    /// The journey's budget does not cover the message.
    Budget = "budget",
    /// The customer is being merged with another, whose consent and earlier messages count too.
    Merging = "merging",
    /// A policy depends on a segment that has no membership until the model of its score is trained.
    Rebuilding = "rebuilding",
    /// Waited longer than `max_defer`.
    MaxDefer = "max_defer",
    /// An operator dropped it.
    Operator = "operator",
    /// The message's guard was false.
    Guard = "guard",
    /// A provider refused it.
    Provider = "provider",
    /// The template could not be rendered.
    Render = "render",
    // Refused journey entries.
    /// The entry's `where` or `audience` was false.
    EntryWhere = "entry_where",
    /// The correlation key is missing, or is neither a string nor a number.
    MissingKey = "missing_key",
    /// An enrolment with this key is live.
    AlreadyLive = "already_live",
    /// The journey allows only one run per customer.
    ReentryNever = "reentry_never",
    /// Sooner than `reentry.min_interval`.
    MinInterval = "min_interval",
    /// `reentry.max_concurrent` enrolments of this journey are live.
    MaxConcurrent = "max_concurrent",
    /// The customer is in the hold-out, the journey's control group.
    Holdout = "holdout",
    /// The customer is in another journey of an `exclusive_group`.
    ExclusiveGroup = "exclusive_group",
    /// The customer is in as many journeys as a `journey_concurrency` allows.
    JourneyConcurrency = "journey_concurrency",
    /// An `exit.when` condition is already true.
    ExitHolds = "exit_holds",
    /// Outside the journey's `valid` time.
    NotValid = "not_valid",
    // Ends of enrolments.
    /// An exit rule matched.
    ExitRule = "exit_rule",
    /// The enrolment reached its end.
    Completed = "completed",
    /// A publish removed the enrolment's current step.
    WorkflowChanged = "workflow_changed",
    /// A new entry with the same key restarted it.
    Restarted = "restarted",
    /// A step was visited more often than `max_visits`.
    MaxVisits = "max_visits",
    /// One decision ran more steps than allowed.
    StepBudget = "step_budget",
    /// One decision generated more internal inputs than allowed.
    InnerBudget = "inner_budget",
    /// Older than `limits.max_age`.
    MaxAge = "max_age",
    /// A step failed, and its `on_error` is `exit`.
    StepError = "step_error",
    /// An operator or a service ended the enrolment.
    OnRequest = "on_request",
    /// After a merge, the customer was in the journey twice or against its rules.
    MergedDuplicate = "merged_duplicate",

    // Merges.
    /// The customer was merged into another.
    Merged = "merged",
    /// One of the ids is a placeholder that many people share.
    IllegalId = "illegal_id",
    /// The id was merged into a different customer.
    AlreadyMerged = "already_merged",
    /// The customer has too many ids, or got too many in a day.
    TooManyIds = "too_many_ids",
    /// Another customer is being merged into the id.
    Busy = "busy",

    // Per-customer limits.
    /// The profile or another part of the customer's state exceeds its size limit.
    CustomerTooLarge = "customer_too_large",
    /// The data of an enrolment exceeds its size limit.
    ContextTooLarge = "context_too_large",
    /// The customer has the maximum number of active enrolments.
    LiveEnrolments = "live_enrolments",
    /// The customer has the maximum number of timers.
    ArmedTimers = "armed_timers",
    /// The customer has the maximum number of pending messages.
    PendingSends = "pending_sends",
    // Events.
    /// The client's timestamp is older than history is kept, or the event is too old to enter a journey.
    TooOld = "too_old",
    /// A field of a reserved event is missing or invalid.
    InvalidEvent = "invalid_event",
    /// An event with another name has the same message id.
    IdReused = "id_reused",
    /// An internal error. The detail names the dead letter, which is the record of the failed input.
    Internal = "internal",
    /// A message of higher priority is about to go out.
    LookAhead = "look_ahead",
    /// The message needs a single-use code, and its pool has none left.
    NoCode = "no_code",
    /// The received message that triggers the journey may be an autoresponder's.
    MailLoop = "mail_loop",
    /// The broadcast reaches the address through another customer who has it.
    SharedAddress = "shared_address",
}

#[cfg(test)]
mod tests {
    //! Tests how a reason shows its code and the name of its policy check.

    use super::*;

    #[test]
    fn only_an_old_reason_has_its_cause_in_its_words() {
        use SuppressionCause::{Bounce, Complaint, Manual};
        let old = |detail| Reason::new(ReasonCode::SuppressionList, detail);
        for (reason, expected) in [
            (Reason::suppressed(Complaint, "marked as spam"), Some(Complaint)),
            (Reason::suppressed(Manual, "suppressed by the address bounced"), Some(Manual)),
            (Reason::suppressed(Complaint, "marked as spam").in_format(DataFormat(10)), None),
            (old("`email`: bounced (550)"), Some(Bounce)),
            (old("the recipient complained at 2026-01-05T09:00:00Z, by report"), Some(Complaint)),
            (old("`sms`: STOP (the address bounced)"), None),
            (Reason::new(ReasonCode::Provider, "the address bounced"), None),
        ] {
            assert_eq!(reason.suppression_cause(), expected, "{reason}");
        }
    }

    #[test]
    fn reason_keeps_its_code_and_shows_the_check_name() {
        let check = |reason: Reason, code: &str, name: &str, text: &str| {
            assert_eq!((reason.code.as_str(), reason.name(), &*reason.to_string()), (code, name, text));
        };
        let for_check = Reason::for_check;
        check(
            for_check(ReasonCode::SuppressWhile, "suppress_while", "`a`"),
            "suppress_while",
            "suppress_while",
            "suppress_while: `a`",
        );
        check(
            for_check(ReasonCode::SuppressWhile, "require_before", "`a`"),
            "suppress_while",
            "require_before",
            "require_before: `a`",
        );
        check(for_check(ReasonCode::MinGap, "spacing", "`a`"), "min_gap", "spacing", "spacing: `a`");
        check(for_check(ReasonCode::FrequencyCap, "charter", "`a`"), "frequency_cap", "charter", "charter: `a`");
        // A stored reason can lack the check's name.
        check(
            Reason::new(ReasonCode::SuppressWhile, "`a` resumes"),
            "suppress_while",
            "suppress_while",
            "suppress_while: `a` resumes",
        );
        check(Reason::new(ReasonCode::MinGap, ""), "min_gap", "min_gap", "min_gap");
        // A provider's response is not mistaken for the name of a check.
        check(Reason::new(ReasonCode::Provider, "charter: full"), "provider", "provider", "provider: charter: full");
    }
}

//! The codes of errors and warnings about documents. Programs compare these, because the wording can change.

/// What an error or a warning is about.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum DiagnosticCode {
    /// The file is not valid YAML or JSON, or is too large.
    Syntax,
    /// A field is unknown, missing or of the wrong type.
    InvalidField,
    /// A value, rule or expression is not allowed there.
    InvalidValue,
    /// The Liquid or MJML cannot be rendered for any customer.
    InvalidTemplate,
    /// The document refers to another that does not exist.
    UnknownDocument,
    /// A rule looks back further than events and messages are kept.
    WindowTooLong,
    /// A feature needs a newer data format than the cluster has.
    FormatTooOld,
    /// Baton has a bug.
    Internal,
    /// A field or document has no effect.
    Ignored,
    /// The document is valid, but probably not what its author meant.
    LikelyMistake,
    /// No event, property or trait of this name has arrived.
    UnseenName,
    /// The node's configuration lacks something that the document needs.
    NotConfigured,
    /// A link or image has a placeholder address, or one that cannot work in an inbox.
    PlaceholderLink,
    /// The text has another product's merge tag.
    ForeignMergeTag,
    /// A condition, goal or experiment depends on something that is not measured.
    Unmeasurable,
    /// The change makes an experiment start again.
    VerdictRestarts,
    /// A score has no applicable fit (learned weights).
    UnfittedScore,
    /// The change affects journeys that are not changed themselves.
    AffectsOthers,
    /// Enrolments or stored events have a name of an event that the documents do not use.
    EventRenamed,
    /// The next dates of a schedule, for its author to check.
    NextDates,
    /// Items, list members or learned weights are removed.
    DataRemoved,
    /// The files cannot change a document without a refusal, or the cluster cannot protect edits.
    OtherSource,
    /// Publishing starts a broadcast immediately.
    BroadcastStarts,
    /// A broadcast has begun before, so it does not reach its whole audience again.
    BroadcastBegun,
    /// A broadcast's time has passed in some time zone.
    BroadcastLate,
    /// A broadcast is cancelled, and sends nothing.
    BroadcastCancelled,
    /// A broadcast is paused.
    BroadcastPaused,
}

impl DiagnosticCode {
    /// Returns the code's name in the API.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Syntax => "syntax",
            Self::InvalidField => "invalid_field",
            Self::InvalidValue => "invalid_value",
            Self::InvalidTemplate => "invalid_template",
            Self::UnknownDocument => "unknown_document",
            Self::WindowTooLong => "window_too_long",
            Self::FormatTooOld => "format_too_old",
            Self::Internal => "internal",
            Self::Ignored => "ignored",
            Self::LikelyMistake => "likely_mistake",
            Self::UnseenName => "unseen_name",
            Self::NotConfigured => "not_configured",
            Self::PlaceholderLink => "placeholder_link",
            Self::ForeignMergeTag => "foreign_merge_tag",

            Self::Unmeasurable => "unmeasurable",
            Self::VerdictRestarts => "verdict_restarts",
            Self::UnfittedScore => "unfitted_score",
            Self::AffectsOthers => "affects_others",
            Self::EventRenamed => "event_renamed",
            Self::NextDates => "next_dates",
            Self::DataRemoved => "data_removed",
            Self::OtherSource => "other_source",
            Self::BroadcastStarts => "broadcast_starts",
            Self::BroadcastBegun => "broadcast_begun",
            Self::BroadcastLate => "broadcast_late",
            Self::BroadcastCancelled => "broadcast_cancelled",
            Self::BroadcastPaused => "broadcast_paused",
        }
    }

    /// Returns the command that helps with a warning. Messages name no commands, because the console shows them too.
    pub fn command(self) -> Option<&'static str> {
        match self {
            Self::UnseenName => Some("baton event names"),
            Self::UnfittedScore => Some("baton model fit"),
            Self::BroadcastLate => Some("baton journey audience"),
            Self::BroadcastCancelled | Self::BroadcastPaused => Some("baton broadcast resume"),
            _ => None,
        }
    }
}

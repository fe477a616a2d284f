//! Compiles the event patterns of waits, exit rules and goals.

use baton_model::text_id::EventName;
use baton_rules::{RuleDocument, RuleSite};

use crate::document::journey::EnrolmentMatch;
use crate::journey::EventPattern;
use crate::publish::compile_context::CompileContext;
use crate::text::path::DocumentPath;

/// A pattern as it was written; `path` is the map that holds its fields.
pub(crate) struct EventPatternDocument<'a> {
    pub(crate) event: &'a EventName,
    pub(crate) filter: Option<&'a RuleDocument>,
    pub(crate) matching: Option<EnrolmentMatch>,
    pub(crate) path: &'a DocumentPath,
}

/// Compiles a pattern. If a customer can have several enrolments, `match` must specify which of them the event applies
/// to.
pub(crate) fn compile(pattern: &EventPatternDocument<'_>, cx: &mut CompileContext<'_>) -> Option<EventPattern> {
    cx.reporter.add_event_reference(&pattern.path.field("event"), pattern.event);
    let has_key = cx.journey.entry.key.is_some();
    match pattern.matching {
        None if has_key => {
            let message = format!(
                "`match` is required because a customer can have several enrolments waiting for `{}`: add `match: key` \
                 for the enrolment whose correlation key the event carries, or `match: any` for all of them",
                pattern.event
            );
            cx.error(pattern.path, message);
        }
        Some(EnrolmentMatch::Key) if !has_key => {
            let message = "`match: key` needs a correlation key: add `key` to the journey's `entry`, or remove `match`";
            cx.error(&pattern.path.field("match"), message);
        }
        None | Some(_) => (),
    }
    let filter = cx.optional_rule(pattern.filter, RuleSite::WHERE, &pattern.path.field("where")).ok()?;
    let match_key = has_key && pattern.matching == Some(EnrolmentMatch::Key);
    Some(EventPattern { event: pattern.event.clone(), filter, match_key })
}

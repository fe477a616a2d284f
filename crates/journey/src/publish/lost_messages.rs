//! Warnings about documents under which messages would be missing or late.

use baton_model::diagnostic::DiagnosticCode;
use baton_model::send::Category;
use baton_model::taxonomy::ChannelKind;

use crate::definitions::Definitions;
use crate::error::DocumentReporter;
use crate::journey::Journey;
use crate::schedule::ScheduleKind;
use crate::step::JourneyStep;
use crate::text::node::YamlNode;
use crate::text::path::DocumentPath;

/// Reports a journey that ignores a second event while the customer is still enrolled, although it probably needs it.
pub(super) fn ignored_events(journey: &Journey, reporter: &mut DocumentReporter<'_>) {
    let is_keyless = journey.entry.is_keyless_event();
    let waits_for_date = journey.steps.iter().filter_map(JourneyStep::date_reads).any(|reads| reads.context);
    let enters_on_date = journey
        .entry
        .schedule
        .as_ref()
        .is_some_and(|schedule| matches!(&schedule.kind, ScheduleKind::CustomerDate(date) if !date.yearly));
    let follows_trait = journey.steps.iter().filter_map(JourneyStep::date_reads).any(|reads| reads.traits);
    let message = if is_keyless && journey.has_digest() {
        "the digest gets only one item, because a customer can be enrolled only once without a key: add \
         the item's id, as in `key: event.properties.id`"
    } else if !journey.reentry.is_default {
        return;
    } else if is_keyless && journey.category == Category::Transactional && !journey.runs_for_each_event() {
        "a second event gets no message while the first one waits: add a `key` such as `event.properties.id`, or \
         `reentry: {on_duplicate_key: ignore}` if this is intended"
    } else if waits_for_date && !journey.entry.events.is_empty() {
        "an event with a new date is ignored while the journey waits for the old one: add \
         `reentry: {on_duplicate_key: restart}`, or `ignore` if the date never changes"
    } else if enters_on_date && follows_trait {
        "if the date changes, a delay follows it, so the customer is still enrolled when they should enter for the new \
         date: add `reentry: {on_duplicate_key: restart}`, or `ignore` if the date never changes"
    } else {
        return;
    };
    reporter.add_coded(DiagnosticCode::LikelyMistake, &DocumentPath::root().field("entry"), message);
}

/// Reports a second journey for the same template of `MessageService/Send`, which then refuses every call.
pub(super) fn ambiguous_send(journey: &Journey, set: &Definitions, reporter: &mut DocumentReporter<'_>) {
    let Some(template) = journey.direct_template() else { return };
    if let Some(other) = set.journeys.values().find(|it| it.id != journey.id && it.direct_template() == Some(template))
    {
        let message = format!(
            "every `Send` call for `{template}` fails, because the journey `{}` sends it too: delete one of the two, \
             or give each its own template",
            other.id
        );
        reporter.add_coded(DiagnosticCode::LikelyMistake, &DocumentPath::root().field("entry"), message);
    }
}

/// Reports quiet hours that apply to an inbox only because they name no channels.
pub(super) fn quiet_inbox(policy: &YamlNode, set: &Definitions, reporter: &mut DocumentReporter<'_>) {
    let Some(inbox) = set.taxonomy.channels.values().find(|channel| channel.kind == ChannelKind::Inbox) else { return };
    for (index, check) in policy.get("checks").map_or_default(YamlNode::items).iter().enumerate() {
        if check.get("quiet_hours").is_some_and(|hours| hours.get("channels").is_none()) {
            let message = format!(
                "quiet hours also keep the inbox `{}` empty, although it disturbs nobody: list the `channels` that \
                 they apply to",
                inbox.id
            );
            reporter.add_coded(
                DiagnosticCode::LikelyMistake,
                &DocumentPath::root().field("checks").item(index),
                message,
            );
        }
    }
}

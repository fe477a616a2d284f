//! Warnings about conditions and goals that depend on opens or clicks which Baton does not track.

use baton_model::diagnostic::DiagnosticCode;
use baton_model::send::MessageStatus;
use baton_model::taxonomy::ChannelKind;
use baton_rules::ReferenceTarget;

use crate::definitions::Definitions;
use crate::document::Document;
use crate::error::DocumentReporter;
use crate::step::message::MessageStep;

pub(super) fn check(document: &Document, set: &Definitions, reporter: &mut DocumentReporter<'_>) {
    for (location, referent) in set.references.for_document(&document.name()) {
        let ReferenceTarget::Reports { journey, step, statuses } = referent else { continue };
        let journeys = set.journeys.values().filter(|known| journey.as_ref().is_none_or(|id| *id == known.id));
        let steps = journeys.flat_map(|known| known.messages());
        let mut messages = steps.filter(|(id, _)| step.as_ref().is_none_or(|step| step == *id)).peekable();
        let Some(template) = messages.peek().map(|(_, message)| &message.template) else { continue };
        if !messages.any(|(_, message)| statuses.iter().any(|status| is_reported(*status, message, set))) {
            let statuses = statuses.iter().map(|status| status.name()).collect::<Vec<_>>().join(" or ");
            let message = format!(
                "Baton cannot tell whether `{template}` was {statuses}, unless your provider reports it: send an email \
                 with an HTML body and `track`"
            );
            reporter.add_coded(DiagnosticCode::Unmeasurable, &location.path, message);
        }
    }
}

/// Whether the message can be reported to have `status`. Statuses other than opens and clicks, and all statuses on app
/// and chat channels, are reported externally and need no tracking.
fn is_reported(status: MessageStatus, message: &MessageStep, set: &Definitions) -> bool {
    let tracking = set.templates.get(&message.template).and_then(|template| template.tracking.as_ref());
    let is_tracked = match status {
        MessageStatus::Opened => tracking.is_some_and(|tracking| tracking.opens),
        MessageStatus::Clicked => tracking.is_some_and(|tracking| tracking.clicks),
        _ => return true,
    };
    message.channels.iter().filter_map(|id| set.taxonomy.channels.get(id)).any(|channel| match channel.kind {
        ChannelKind::Email => is_tracked,
        ChannelKind::Sms | ChannelKind::Voice => false,
        _ => true,
    })
}

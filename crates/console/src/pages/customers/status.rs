//! Shows whether a customer gets marketing by email.

use baton_model::permission::EmailState;
use baton_wire::pb::v1 as pb;
use maud::{Html, html};

use crate::components::clock::TimeFormatter;

pub(super) fn label(state: EmailState) -> &'static str {
    match state {
        EmailState::NoAddress => "No address",
        EmailState::Complained => "Reported spam",
        EmailState::Bounced => "Bounced",
        EmailState::Unsubscribed => "Unsubscribed",
        EmailState::Subscribed => "Subscribed",
        EmailState::NotSubscribed => "Not subscribed",
    }
}

/// Returns `None` if the node could not read the suppression list.
pub(super) fn state(status: Option<&pb::EmailStatus>) -> Option<EmailState> {
    EmailState::from_name(&status?.state)
}

pub(super) fn pill(status: Option<&pb::EmailStatus>) -> Html {
    let state = state(status);
    let tone = match state {
        Some(EmailState::Subscribed) => "good",
        Some(EmailState::Bounced) => "wait",
        Some(EmailState::Complained) => "bad",
        _ => "off",
    };
    html! { span class={ "pill " (tone) } { (state.map_or("Unknown", label)) } }
}

/// Says how the status came about, and what can change it.
pub(super) fn explanation(status: Option<&pb::EmailStatus>, clock: &TimeFormatter) -> Html {
    let origin = html! { @if let Some(status) = status {
        " on " (clock.date(status.time)) @if !status.source.is_empty() { " (" bdi { (status.source) } ")" } ". "
    } };
    html! { p.hint { @match state(status) {
        Some(EmailState::Subscribed) => { "Agreed to marketing email" (origin) },
        Some(EmailState::Unsubscribed) => { "Opted out" (origin) "Adding, importing or editing them does not undo this." },
        Some(EmailState::Complained) => { "Reported an email as spam" (origin) "Adding, importing or editing them does not undo this." },
        Some(EmailState::Bounced) => { "The address bounced" (origin) "Correct it below if it is mistyped." },
        Some(EmailState::NotSubscribed) => "Has not agreed to marketing email.",
        Some(EmailState::NoAddress) => "Has no email address.",
        None => "The suppression list is unavailable. Reload the page to try again.",
    } } }
}

//! The sidebar of a customer's page: their current state, and the actions that change it.

use baton_model::profile::ALL_TOPICS;
use baton_wire::pb::v1 as pb;
use maud::{Html, html};

use super::timeline::explain_link;
use crate::actions::FormAction;
use crate::api::display_name;
use crate::components::clock::TimeFormatter;
use crate::components::forms::{PageContext, document_options};
use crate::components::message_status;
use crate::components::text::{fields, object};
use crate::page_url::PageUrl;

/// Renders the sidebar. `documents` are all published documents.
pub(super) fn show(
    context: PageContext<'_>,
    customer: &pb::Customer,
    clock: &TimeFormatter,
    documents: &[pb::Definition],
) -> Html {
    let id = customer.customer_id.as_str();
    let traits = object(customer.traits.as_ref(), &customer.traits_json);
    let for_how_long = html! {
        label { "Duration" select name="hours" {
            option value="" { "until resumed" }
            @for (hours, words) in [(24, "1 day"), (168, "1 week"), (720, "30 days")] { option value=(hours) { (words) } }
        } }
    };
    html! {
        aside aria-label="Current status" {
            section #journeys.sheet data-region { (journeys(context, customer, clock, documents)) }
            div #standing data-region {
                @if let Some(conversation) = &customer.conversation {
                    section.sheet {
                        h2 { a href=(PageUrl::conversation(id)) { "Conversation" } " " span.pill { (conversation.state) } }
                        p { bdi { (conversation.excerpt) } }
                    }
                }
                (pending_messages(customer, clock))
                (caps(&customer.caps))
                (consents_and_subscriptions(customer, clock, documents))
                (aliases(&customer.aliases, clock))
                section.sheet {
                    h2 { "Profile" }
                    @if traits.is_empty() { p.soft { "No traits yet. Send an identify event to set them." } }
                    (fields(&traits))
                    @if !customer.segments.is_empty() {
                        p.onward {
                            "Segments: "
                            @for (index, one) in customer.segments.iter().enumerate() {
                                @if index > 0 { ", " } (explain_link(id, "Segment", &one.segment, documents))
                            }
                        }
                    }
                }
            }
            (explain_forms(id, documents))
            div #acts.acts data-region {
                @if customer.pause.is_none() { (context.with_reason(FormAction::Pause, &[("customer", id)], "Pause", &for_how_long)) }
            }
        }
    }
}

fn aliases(aliases: &[pb::Alias], clock: &TimeFormatter) -> Html {
    html! {
        @if !aliases.is_empty() {
            section.sheet {
                h2 { "Other IDs" }
                @for alias in aliases.iter().rev() {
                    div.item {
                        p { code { bdi { (alias.customer_id) } } }
                        p.soft {
                            (if alias.in_progress { "Being merged since " } else { "Merged " }) (clock.full(alias.time))
                            @if !alias.by.is_empty() { " by " bdi { (alias.by) } ": " bdi { (alias.reason) } }
                        }
                    }
                }
            }
        }
    }
}

fn journeys(
    context: PageContext<'_>,
    customer: &pb::Customer,
    clock: &TimeFormatter,
    documents: &[pb::Definition],
) -> Html {
    let id = customer.customer_id.as_str();
    html! {
        h2 { "Journeys" }
        @if customer.enrolments.is_empty() { p.soft { "Not currently in any journey." } }
        @for one in &customer.enrolments {
            div.item {
                p { b { (explain_link(id, "Journey", &one.journey, documents)) } " " code.soft { bdi { (one.key) } } }
                p.soft {
                    "At step " bdi { (one.step) }
                    @if one.queued { ", waiting for a place" }
                    @if one.deadline.is_some() {
                        " until " (clock.full(one.deadline))
                    } @else {
                        " since " (clock.full(one.step_time))
                    }
                }
                (context.with_reason(FormAction::EndJourney, &[("customer", id), ("id", &one.journey), ("key", &one.key)], "End journey", &html! {}))
            }
        }
        @if customer.next_deadline.is_some() { p.onward.soft { "Next timer: " (clock.full(customer.next_deadline)) } }
    }
}

pub(crate) fn pending_messages(customer: &pb::Customer, clock: &TimeFormatter) -> Html {
    html! {
        @if !customer.pending_messages.is_empty() {
            section.sheet {
                h2 { "Pending messages" }
                @for message in &customer.pending_messages {
                    div.item {
                        p {
                            a href=(PageUrl::message(&customer.customer_id, &message.id)) {
                                bdi { (message.channel) } " " bdi { (message.template) }
                            }
                            " " (message_status::pill(message))
                        }
                        p.soft {
                            (message_status::reason(message))
                            @if message.state == "deferred" && message.state_time.is_some() {
                                ", until " (clock.full(message.state_time))
                            }
                        }
                    }
                }
            }
        }
    }
}

fn caps(caps: &[pb::CapUse]) -> Html {
    html! {
        @if !caps.is_empty() {
            section.sheet {
                h2 { "Frequency caps" }
                @for pb::CapUse { policy, used, limit, scope } in caps {
                    p.apart { bdi { (policy) } span.soft { (used) " of " (limit) " " (scope) } }
                    progress.full[used >= limit] value=(used) max=(limit) aria-label=(policy) {}
                }
            }
        }
    }
}

pub(super) fn consents_and_subscriptions(
    customer: &pb::Customer,
    clock: &TimeFormatter,
    documents: &[pb::Definition],
) -> Html {
    let kinds =
        [("Channel", &customer.suppressed), ("Purpose", &customer.consents), ("Topic", &customer.subscriptions)];
    let stated = kinds.into_iter().flat_map(|(kind, all)| all.iter().map(move |statement| (kind, statement)));
    html! {
        section.sheet {
            h2 { "Consent and subscriptions" }
            @if stated.clone().next().is_none() {
                p.soft { "Nothing is recorded: no consent has been given, and each topic uses its default." }
            }
            @for (kind, pb::Statement { subject, value, time, source, .. }) in stated {
                @let name = if subject == ALL_TOPICS { "All marketing" } else { display_name(documents, kind, subject) };
                @let tone = if matches!(value.as_str(), "granted" | "subscribed") { "good" } else { "bad" };
                div.item {
                    p.apart { bdi { (name) } span class={ "pill " (tone) } { (value) } }
                    p.soft { (clock.full(*time)) @if !source.is_empty() { " · " bdi { (source) } } }
                }
            }
            @for ticket in &customer.tickets {
                p.item.apart { span { "Ticket " bdi { (ticket.ticket_id) } " " bdi.soft { (ticket.severity) } } span.pill.wait { "open" } }
            }
        }
    }
}

/// Renders forms that explain any journey or segment, including those that the customer never entered and that the
/// timeline therefore lacks.
fn explain_forms(customer: &str, documents: &[pb::Definition]) -> Html {
    let journeys = document_options(documents, "Journey");
    let segments = document_options(documents, "Segment");
    html! {
        @if !journeys.is_empty() || !segments.is_empty() {
            section.sheet {
                h2 { "Why, or why not?" }
                @for (kind, label, options) in [("journey", "Journey", journeys), ("segment", "Segment", segments)] {
                    @if !options.is_empty() {
                        form.question action=(PageUrl::new("why")) {
                            input type="hidden" name="customer" value=(customer);
                            label { (label) select name=(kind) { @for (id, name) in options { option value=(id) { (name) } } } }
                            button aria-label={ "Explain this " (kind) } { "Explain" }
                        }
                    }
                }
            }
        }
    }
}

//! Formats decisions, messages and timelines as text, without calling a server.

mod attempts;
mod decision;
mod timeline;

pub use attempts::{attempts, provider_response};
pub use decision::{decision, explanation};
pub use timeline::timeline;

use baton_wire::instant;
use baton_wire::pb::google;
use baton_wire::pb::v1 as pb;

/// Returns the lines that say why a replay may differ from what happened. Each begins with a line break.
pub(crate) fn replay_notes(begins_late: bool, approximate: bool) -> String {
    let notes = [
        (
            begins_late,
            "\nthis customer's earliest events are no longer stored, so the decisions that they caused are missing",
        ),
        (approximate, "\nthis is approximate: inputs from before data format 10 were replayed with today's rules"),
    ];
    notes.into_iter().filter_map(|(applies, note)| applies.then_some(note)).collect()
}

/// Formats a timestamp. Returns an empty string if it is missing or invalid.
pub fn format_time(instant: Option<google::Timestamp>) -> String {
    instant.and_then(|instant| instant::from_pb(instant).ok()).map_or_default(|instant| instant.to_string())
}

/// Formats an error like `journeys/welcome.yaml:12:5 steps[2].next: there is no step …`.
pub fn document_error(error: &pb::DocumentError) -> String {
    let pb::DocumentError { file, line, column, path, message, .. } = error;
    if *line == 0 {
        return message.clone();
    }
    let path = if path.is_empty() { String::new() } else { format!("{path}: ") };
    format!("{file}:{line}:{column} {path}{message}")
}

/// Formats a template that is stored at the provider, like `order_shipped in en_US, {{1}} Ada, {{2}} A-7`.
pub(crate) fn format_provider_template(held: &pb::HeldTemplate) -> String {
    let pb::HeldTemplate { name, language, parameters, image, links } = held;
    let placeholders = (1..).zip(parameters).map(|(number, text)| format!(", {{{{{number}}}}} {text}"));
    let image = (!image.is_empty()).then(|| format!(", image {image}"));
    let links = links.iter().map(|(button, suffix)| format!(", button {button} {suffix}"));
    std::iter::once(format!("{name} in {language}")).chain(placeholders).chain(image).chain(links).collect()
}

//! Shows the validation errors of a draft, each at its line in a numbered listing.

use baton_wire::pb::v1 as pb;
use maud::{Html, html};

use crate::components::text::{count_with_noun, prose};

/// For a longer file, only the lines near errors are shown.
const WHOLE_LINES_MAX: usize = 120;
const CONTEXT_LINES: u64 = 5;

pub(super) fn render(files: &[pb::DocumentFile], errors: &[pb::DocumentError]) -> Html {
    html! {
        div.note.alarm.bad role="alert" {
            p { b { (count_with_noun(errors.len() as u64, "error")) } " must be fixed before you can publish." }
            ul { @for error in errors { li {
                @let location = html! { bdi { (error.file) } ":" (error.line) };
                @match files.iter().position(|file| file.name == error.file) {
                    Some(file) => { a href={ "#line" (file) "-" (error.line) } { (location) } " " code { (error.path) } },
                    // The error is in a published document that the draft would make invalid.
                    None => { "In the published document " (location) " " (error_message(error)) },
                }
            } } }
        }
        @for (number, file) in files.iter().enumerate() {
            @let own: Vec<_> = errors.iter().filter(|error| error.file == file.name).collect();
            @if !own.is_empty() { section.sheet { h2 { bdi { (file.name) } } (annotated_listing(number, &file.text, &own)) } }
        }
    }
}

/// Renders a file with its errors. An error beyond the end appears at the last line.
pub(super) fn annotated_listing(file: usize, text: &str, errors: &[&pb::DocumentError]) -> Html {
    let lines = text.lines().count();
    let line_of = |error: &pb::DocumentError| error.line.clamp(1, lines.max(1) as u64);
    let is_shown = |number: u64| {
        lines <= WHOLE_LINES_MAX
            || errors.is_empty()
            || errors.iter().any(|error| line_of(error).abs_diff(number) <= CONTEXT_LINES)
    };
    html! { ol.copy { @for (number, line) in (1_u64..).zip(text.lines()).filter(|(number, _)| is_shown(*number)) {
        @let here: Vec<_> = errors.iter().filter(|error| line_of(error) == number).collect();
        li.wrong[!here.is_empty()] id={ "line" (file) "-" (number) } {
            span.line { (number) } code { (line) }
            @for error in here { p { "Column " (error.column) ": " (error_message(error)) } }
        }
    } } }
}

fn error_message(error: &pb::DocumentError) -> Html {
    html! { @if !error.path.is_empty() { code { (error.path) } ": " } (prose(&error.message)) }
}

//! The errors of a draft, each at its line in a numbered copy.

use baton_wire::pb::v1 as pb;
use maud::{Markup, html};

use crate::parts::text::{counted, prose};

/// Of a file with more lines only those near errors are shown.
const WHOLE_LINES_MAX: usize = 120;
const NEAR: u64 = 5;

pub(super) fn of(files: &[pb::DocumentFile], errors: &[pb::DocumentError]) -> Markup {
    html! {
        div.note.alarm.bad role="alert" {
            p { b { (counted(errors.len() as u64, "error")) } " must be fixed before you can publish." }
            ul { @for error in errors { li {
                @let place = html! { bdi { (error.file) } ":" (error.line) };
                @match files.iter().position(|file| file.name == error.file) {
                    Some(file) => { a href={ "#line" (file) "-" (error.line) } { (place) } " " code { (error.path) } },
                    // It is in a published document that the draft no longer fits.
                    None => { "In the published document " (place) " " (told(error)) },
                }
            } } }
        }
        @for (number, file) in files.iter().enumerate() {
            @let own: Vec<_> = errors.iter().filter(|error| error.file == file.name).collect();
            @if !own.is_empty() { section.sheet { h2 { bdi { (file.name) } } (copy(number, &file.text, &own)) } }
        }
    }
}

/// An error behind the end stands at the last line.
pub(super) fn copy(file: usize, text: &str, errors: &[&pb::DocumentError]) -> Markup {
    let lines = text.lines().count();
    let line_of = |error: &pb::DocumentError| error.line.clamp(1, lines.max(1) as u64);
    let is_shown = |number: u64| {
        lines <= WHOLE_LINES_MAX
            || errors.is_empty()
            || errors.iter().any(|error| line_of(error).abs_diff(number) <= NEAR)
    };
    html! { ol.copy { @for (number, line) in (1_u64..).zip(text.lines()).filter(|(number, _)| is_shown(*number)) {
        @let here: Vec<_> = errors.iter().filter(|error| line_of(error) == number).collect();
        li.wrong[!here.is_empty()] id={ "line" (file) "-" (number) } {
            span.line { (number) } code { (line) }
            @for error in here { p { "Column " (error.column) ": " (told(error)) } }
        }
    } } }
}

fn told(error: &pb::DocumentError) -> Markup {
    html! { @if !error.path.is_empty() { code { (error.path) } ": " } (prose(&error.message)) }
}

//! Reads `!str` as `!!str`, and likewise for the other standard types. Releases up to 0.4.0 have stored documents with
//! that spelling, and their versions must still load.

use serde_saphyr::granit_parser::Parser;

const TYPES: [&str; 8] = ["binary", "bool", "float", "int", "map", "null", "seq", "str"];

/// Returns the text with a second `!` in each such tag, or `None` if it has none.
pub(super) fn expand(text: &str) -> Option<String> {
    let starts = Parser::new_from_str(text).map_while(Result::ok).filter_map(|(event, span)| {
        let (handle, name) = event.tag()?.original_parts();
        (handle == "!" && TYPES.contains(&name)).then_some(span.tag_start()?.byte_offset()?)
    });
    let mut parts = Vec::new();
    let mut done = 0;
    for start in starts {
        parts.push(text.get(done..start)?);
        done = start;
    }
    parts.push(&text[done..]);
    (parts.len() > 1).then(|| parts.join("!"))
}

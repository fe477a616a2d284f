//! Detects characters that look like YAML syntax in an editor but are not, such as no-break spaces and curly quotes.

/// Returns advice about the first look-alike character in the text that an error quotes.
pub(crate) fn advice(text: &str) -> Option<String> {
    text.chars().find_map(|character| match character {
        _ if is_odd_space(character) => Some(odd_space(character)),
        _ if is_curly_quote(character) => Some(curly_quote(character)),
        _ => None,
    })
}

/// Returns a byte offset and advice for a line of invalid YAML, if it has a look-alike where a space or a quote
/// belongs.
pub(crate) fn advice_for_line(line: &str) -> Option<(usize, String)> {
    let is_in_place_of_space = |at: usize| {
        let before = line[..at].trim_end();
        before.ends_with(':') || before.chars().all(|character| character == '-')
    };
    let space = line.char_indices().find(|(at, character)| is_odd_space(*character) && is_in_place_of_space(*at));
    let quote = || value_starts(line).find(|(_, value)| value.starts_with(is_curly_quote));
    let quote = || quote().and_then(|(at, value)| Some((at, curly_quote(value.chars().next()?))));
    space.map(|(at, character)| (at, odd_space(character))).or_else(quote)
}

/// Returns the byte offset and the text at each point where a value may start: after a colon, dash, comma or bracket.
pub(crate) fn value_starts(line: &str) -> impl Iterator<Item = (usize, &str)> {
    let opens = |(at, sign): (usize, char)| match sign {
        ':' | '-' | ',' => line[at + 1..].starts_with(' ').then_some(at + 1),
        '[' | '{' => Some(at + 1),
        _ => None,
    };
    let value = |at: usize| (line.len() - line[at..].trim_start().len(), line[at..].trim_start());
    line.char_indices().filter_map(opens).map(value)
}

/// Whether a character is blank or invisible, but is not white space to YAML.
fn is_odd_space(character: char) -> bool {
    is_invisible(character) || character.is_whitespace() && !character.is_ascii_whitespace()
}

fn is_invisible(character: char) -> bool {
    matches!(character, '\u{200b}'..='\u{200f}' | '\u{2060}' | '\u{feff}' | '\u{ad}')
}

fn is_curly_quote(character: char) -> bool {
    matches!(character, '‘'..='‟' | '«' | '»' | '‹' | '›' | '＂')
}

fn odd_space(character: char) -> String {
    let code = u32::from(character);
    match character {
        '\u{a0}' | '\u{202f}' | '\u{2007}' => {
            format!("found a no-break space, U+{code:04X}: replace it with a regular space")
        }
        _ if is_invisible(character) => format!("found an invisible character, U+{code:04X}: remove it"),
        _ => format!("found a non-standard space, U+{code:04X}: replace it with a regular space"),
    }
}

fn curly_quote(character: char) -> String {
    format!("`{character}` is a typographic quotation mark: replace it with `\"`")
}

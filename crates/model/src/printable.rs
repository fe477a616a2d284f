//! Sanitises untrusted text, such as an SMTP server's response, for printing.

/// Returns the text as one line of at most `chars_max` characters. Each run of whitespace, control characters and
/// invisible characters between words becomes one space.
pub fn one_line(text: &str, chars_max: usize) -> String {
    let mut line = String::new();
    let mut chars = 0;
    for word in text.split(|c: char| c.is_whitespace() || c.is_control() || is_invisible(c)) {
        let space = !line.is_empty() && !word.is_empty();
        for c in space.then_some(' ').into_iter().chain(word.chars()) {
            if chars == chars_max {
                line.pop();
                line.push('…');
                return line;
            }
            line.push(c);
            chars += 1;
        }
    }
    line
}

/// Returns whether `c` has no glyph, such as a direction mark, a joiner or a tag.
fn is_invisible(c: char) -> bool {
    matches!(c,
        '\u{ad}' | '\u{61c}' | '\u{180e}' | '\u{200b}'..='\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2060}'..='\u{206f}'
        | '\u{feff}' | '\u{fff9}'..='\u{fffb}' | '\u{e0000}'..='\u{e007f}')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn untrusted_text_becomes_one_bounded_printable_line() {
        for (text, line) in [
            ("550 5.1.1 no such user", "550 5.1.1 no such user"),
            ("  two\r\nlines\t ", "two lines"),
            ("\u{1b}[2J\u{1b}]0;title\u{7}gone", "[2J ]0;title gone"),
            ("c1 \u{9b}31m", "c1 31m"),
            ("user \u{202e}drowssap", "user drowssap"),
            ("žluťoučký 漢字 🎟", "žluťoučký 漢字 🎟"),
            ("123456789012345678901234567890", "123456789012345678901234567890"),
            ("1234567890123456789012345678901", "12345678901234567890123456789…"),
            ("", ""),
        ] {
            assert_eq!(one_line(text, 30), line, "{text:?}");
        }
    }
}

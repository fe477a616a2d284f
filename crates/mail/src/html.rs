//! Converts the HTML of an email to plain text, in which the lines of a `blockquote` begin with `>`.

use html5gum::{DefaultEmitter, Token, Tokenizer};

/// How much HTML is read. The rest is ignored.
const HTML_BYTES_MAX: usize = 1 << 20;

/// The elements that begin and end a line.
const BLOCKS: [&str; 12] = ["blockquote", "div", "h1", "h2", "h3", "h4", "hr", "li", "p", "pre", "table", "tr"];

/// The elements whose text is not shown.
const HIDDEN: [&str; 3] = ["script", "style", "title"];

/// Returns the text that an email client would show, with the address of each link after its text.
pub fn html_to_text(html: &str) -> String {
    let mut emitter = DefaultEmitter::default();
    emitter.naively_switch_states(true);
    let mut lines = Lines::default();
    let mut is_hidden = false;
    let mut link = None;
    for Ok(token) in Tokenizer::new_with_emitter(&html[..html.floor_char_boundary(HTML_BYTES_MAX)], emitter) {
        let (name, is_start) = match &token {
            Token::String(text) if !is_hidden => {
                lines.current.push_str(&String::from_utf8_lossy(text));
                continue;
            }
            Token::StartTag(tag) => (String::from_utf8_lossy(&tag.name), true),
            Token::EndTag(tag) => (String::from_utf8_lossy(&tag.name), false),
            _ => continue,
        };
        if name == "br" || (BLOCKS.contains(&&*name) && !lines.current.trim().is_empty()) {
            lines.end_line();
        }
        match (&*name, &token) {
            ("blockquote", _) if is_start => lines.quotations += 1,
            ("blockquote", _) => lines.quotations = lines.quotations.saturating_sub(1),
            ("td" | "th", _) => lines.current.push(' '),
            ("a", Token::StartTag(tag)) => {
                let href =
                    tag.attributes.get(b"href".as_slice()).map(|href| String::from_utf8_lossy(href).into_owned());
                link = href.filter(|href| href.starts_with("http") && lines.quotations == 0);
            }
            ("a", _) => {
                if let Some(url) = link.take().filter(|url| !lines.current.trim_end().ends_with(url.as_str())) {
                    lines.current.extend([" (", &url, ")"]);
                }
            }
            (name, _) if HIDDEN.contains(&name) => is_hidden = is_start,
            _ => {}
        }
    }
    lines.end_line();
    lines.finished.trim().to_owned()
}

#[derive(Default)]
struct Lines {
    finished: String,
    current: String,
    /// The number of open `blockquote` elements.
    quotations: usize,
}

impl Lines {
    fn end_line(&mut self) {
        let mark = (self.quotations > 0 && !self.current.trim().is_empty()).then_some(">");
        let words: Vec<_> = mark.into_iter().chain(self.current.split_whitespace()).collect();
        self.finished.extend([&words.join(" "), "\n"]);
        self.current.clear();
    }
}

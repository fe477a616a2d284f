//! Converts the HTML of an email to plain text, in which the lines of a `blockquote` begin with `>`.

use html5gum::{DefaultEmitter, StartTag, Token, Tokenizer};

/// How much HTML is read. The rest is ignored.
const HTML_BYTES_MAX: usize = 1 << 20;

/// The elements that begin and end a line.
const BLOCKS: [&str; 14] =
    ["blockquote", "div", "h1", "h2", "h3", "h4", "h5", "h6", "hr", "li", "p", "pre", "table", "tr"];

/// The elements whose text is not shown.
const HIDDEN: [&str; 3] = ["script", "style", "title"];

/// Returns the text that an email client would show, with the address of each link after its text.
pub fn html_to_text(html: &str) -> String {
    let mut emitter = DefaultEmitter::default();
    emitter.naively_switch_states(true);
    let mut lines = Lines::default();
    // The hidden element, and how many elements of its name are open in it.
    let mut hidden: Option<(String, usize)> = None;
    let mut link = None;
    for Ok(token) in Tokenizer::new_with_emitter(&html[..html.floor_char_boundary(HTML_BYTES_MAX)], emitter) {
        let (name, is_start) = match &token {
            Token::String(text) if hidden.is_none() => {
                lines.current.push_str(&String::from_utf8_lossy(text));
                continue;
            }
            Token::StartTag(tag) => (String::from_utf8_lossy(&tag.name), true),
            Token::EndTag(tag) => (String::from_utf8_lossy(&tag.name), false),
            _ => continue,
        };
        if let Some((element, open)) = &mut hidden {
            *open = if *element != name {
                *open
            } else if is_start {
                *open + 1
            } else {
                *open - 1
            };
            hidden.take_if(|(_, open)| *open == 0);
            continue;
        }
        if matches!(&token, Token::StartTag(tag) if is_hidden(&name, tag)) {
            hidden = Some((name.into_owned(), 1));
            continue;
        }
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
                link = href.filter(|href| is_web_link(href) && lines.quotations == 0);
            }
            ("a", _) => {
                if let Some(url) = link.take().filter(|url| !lines.current.trim_end().ends_with(url.as_str())) {
                    lines.current.extend([" (", &url, ")"]);
                }
            }
            ("img", Token::StartTag(tag)) if link.is_some() => {
                lines.current.extend(tag.attributes.get(b"alt".as_slice()).map(|alt| String::from_utf8_lossy(alt)));
                lines.current.push(' ');
            }
            _ => {}
        }
    }
    lines.end_line();
    lines.finished.trim().to_owned()
}

/// Whether the address of a link is worth showing. Any but these may lead to a page or an app.
pub fn is_web_link(href: &str) -> bool {
    !href.is_empty()
        && !["#", "/", "mailto:", "tel:", "cid:", "data:", "javascript:"].iter().any(|it| href.starts_with(it))
}

/// Whether an element is not shown, as the preview text of a newsletter is not.
fn is_hidden(name: &str, tag: &StartTag<()>) -> bool {
    let style = tag.attributes.get(b"style".as_slice()).filter(|_| ["div", "span", "table"].contains(&name));
    let has_no_display = |style: &[u8]| String::from_utf8_lossy(style).replace(' ', "").contains("display:none");
    HIDDEN.contains(&name) || style.is_some_and(|style| has_no_display(style))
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

//! Converts the Markdown of an email block to HTML and plain text. Liquid values pass through untouched, so a
//! customer's data is never read as Markdown.

use pulldown_cmark::{Event, LinkType, Parser, Tag, TagEnd};

pub(crate) const INVALID_LINK: &str = "expected a link that begins with `https://`, `mailto:`, `tel:` or a value";
const UNSUPPORTED: &str = "a text can have paragraphs, bold, italic, links and lists: use another block for a \
    heading, an image or a line, and put `\\` before a character that is meant literally";

/// Surrounds the index of a value while the rest is parsed. Markdown treats this private-use character like a letter.
const MARK: char = '\u{f8f0}';

/// The result of a conversion. Both strings are Liquid.
#[derive(Default)]
pub(crate) struct ConvertedMarkdown {
    pub(crate) html: String,
    pub(crate) plain: String,
}

/// A string whose Liquid values are replaced by numbered placeholders.
struct MaskedText<'t> {
    text: String,
    values: Vec<&'t str>,
}

pub(crate) fn convert(markdown: &str, link_colour: &str) -> Result<ConvertedMarkdown, &'static str> {
    let masked = MaskedText::new(markdown);
    let mut out = ConvertedMarkdown::default();
    // Mailchimp's merge tags must stay recognisable for their warning.
    let source = escape_multiplications(&masked.text).replace("*|", "\\*|").replace("|*", "|\\*");
    let mut list_depth = 0;
    let mut link = String::new();
    for (event, range) in Parser::new(&source).into_offset_iter() {
        match event {
            Event::Text(text) | Event::InlineHtml(text) | Event::Html(text) => out.push(&escape(&text), &text),
            Event::SoftBreak | Event::HardBreak => out.push("<br />", "\n"),
            Event::Start(Tag::Paragraph | Tag::HtmlBlock) => out.push("<p style=\"margin:0 0 12px\">", ""),
            Event::End(TagEnd::Paragraph | TagEnd::HtmlBlock) => out.push("</p>", "\n\n"),
            Event::Start(Tag::Strong) => out.push("<strong>", ""),
            Event::End(TagEnd::Strong) => out.push("</strong>", ""),
            Event::Start(Tag::Emphasis) => out.push("<em>", ""),
            Event::End(TagEnd::Emphasis) => out.push("</em>", ""),
            Event::Start(Tag::Link { link_type, dest_url, .. }) => {
                link = if link_type == LinkType::Email { format!("mailto:{dest_url}") } else { dest_url.into_string() };
                if !is_link(&masked.restore(&link)) {
                    return Err(INVALID_LINK);
                }
                out.push(&format!("<a href=\"{}\" style=\"color:{link_colour}\">", escape(&link)), "");
            }
            Event::End(TagEnd::Link) if out.plain.ends_with(link.trim_start_matches("mailto:")) => out.push("</a>", ""),
            Event::End(TagEnd::Link) => out.push("</a>", &format!(" ({link})")),
            Event::Start(Tag::List(start)) => {
                let tag = if start.is_some() { "ol" } else { "ul" };
                out.push(&format!("<{tag} style=\"margin:0 0 12px\">"), if list_depth == 0 { "" } else { "\n" });
                list_depth += 1;
            }
            Event::End(TagEnd::List(is_numbered)) => {
                out.push(if is_numbered { "</ol>" } else { "</ul>" }, "\n");
                list_depth -= 1;
            }
            // A number stays as it was typed, because it may be a date.
            Event::Start(Tag::Item) => match source[range].trim_start().split(['.', ')']).next().map(str::parse::<u32>)
            {
                Some(Ok(number)) => out.push(&format!("<li value=\"{number}\">"), &format!("{number}. ")),
                _ => out.push("<li>", "- "),
            },
            Event::End(TagEnd::Item) => out.push("</li>", if out.plain.ends_with('\n') { "" } else { "\n" }),
            _ => return Err(UNSUPPORTED),
        }
    }
    Ok(ConvertedMarkdown { html: masked.restore(&out.html), plain: masked.restore(out.plain.trim_end()) })
}

pub(crate) fn is_link(link: &str) -> bool {
    ["https://", "http://", "mailto:", "tel:", "{{"]
        .iter()
        .any(|start| link.trim().strip_prefix(start).is_some_and(|rest| !rest.is_empty()))
}

/// Escapes plain text for HTML, and leaves its Liquid values untouched.
pub(crate) fn escape_plain_text(words: &str) -> String {
    let masked = MaskedText::new(words.trim());
    masked.restore(&escape(&masked.text))
}

/// The Liquid that prints a string as it is.
pub(crate) fn literal(text: &str) -> String {
    text.replace('{', "{{ '{' }}")
}

/// Escapes each `*` between two digits, so that `2*50g or 3*100g` has no italics.
fn escape_multiplications(markdown: &str) -> String {
    let mut escaped = String::new();
    for (index, piece) in markdown.split('*').enumerate() {
        if index > 0 {
            let is_digit = |sign: char| sign.is_ascii_digit();
            escaped += if escaped.ends_with(is_digit) && piece.starts_with(is_digit) { "\\*" } else { "*" };
        }
        escaped += piece;
    }
    escaped
}

fn escape(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;").replace('"', "&quot;")
}

impl ConvertedMarkdown {
    fn push(&mut self, html: &str, plain: &str) {
        self.html.push_str(html);
        self.plain.push_str(plain);
    }
}

impl<'t> MaskedText<'t> {
    fn new(source: &'t str) -> Self {
        let mut masked = Self { text: String::new(), values: Vec::new() };
        for piece in source.split_inclusive("}}") {
            let (words, value) = piece.split_at(piece.find("{{").unwrap_or(piece.len()));
            masked.text += &words.replace(MARK, "");
            if !value.is_empty() {
                masked.text.push(MARK);
                masked.text += &masked.values.len().to_string();
                masked.text.push(MARK);
                masked.values.push(value);
            }
        }
        masked
    }

    fn restore(&self, text: &str) -> String {
        let value = |index: &str| self.values.get(index.parse::<usize>().ok()?).copied();
        text.split(MARK)
            .enumerate()
            .map(|(position, piece)| if position % 2 == 1 { value(piece).unwrap_or(piece) } else { piece })
            .collect()
    }
}

//! Converts the Markdown of an email block to HTML and plain text. It supports paragraphs, bold, italic, links and
//! lists, and sends everything else as it was typed. Liquid values pass through untouched, so a customer's data is
//! never read as Markdown.

mod masks;

use pulldown_cmark::{Event, LinkType, Parser, Tag, TagEnd};

use self::masks::{Mask, MaskedText, Piece, value_at};

pub(crate) const INVALID_LINK: &str = "expected a link that begins with `https://`, `mailto:`, `tel:` or a value";

/// The result of a conversion. Both strings are Liquid.
#[derive(Default)]
pub(crate) struct ConvertedMarkdown {
    pub(crate) html: String,
    pub(crate) plain: String,
}

pub(crate) fn convert(markdown: &str, link_colour: &str) -> Result<ConvertedMarkdown, &'static str> {
    let masked = MaskedText::new(markdown);
    let open_link = |url: &str| format!("<a href=\"{}\" style=\"color:{link_colour}\">", escape_plain_text(url));
    let mut out = ConvertedMarkdown::default();
    let mut list_depth = 0;
    let mut link = None;
    for (event, range) in Parser::new(&masked.text).into_offset_iter() {
        match event {
            Event::Text(text) | Event::InlineHtml(text) | Event::Html(text) => {
                for piece in masked.pieces(&text) {
                    let plain = typed(piece);
                    match piece {
                        Piece::Masked(Mask::Address(_)) if link.is_none() => {
                            let url =
                                if plain.starts_with("www.") { format!("https://{plain}") } else { plain.clone() };
                            out.push(&format!("{}{}</a>", open_link(&url), escape_plain_text(&plain)), &plain);
                        }
                        Piece::Masked(Mask::Value(value)) => out.push(value, value),
                        Piece::Masked(Mask::Address(_)) => out.push(&escape_plain_text(&plain), &plain),
                        // Only indented lines and those that begin with a tag come with their line break.
                        _ => out.push(&escape(&plain).replace('\n', "<br />"), &plain),
                    }
                }
            }
            Event::SoftBreak | Event::HardBreak => out.push("<br />", "\n"),
            Event::Start(Tag::Paragraph | Tag::HtmlBlock | Tag::CodeBlock(_)) => {
                out.push("<p style=\"margin:0 0 12px\">", "");
            }
            Event::End(TagEnd::Paragraph | TagEnd::HtmlBlock | TagEnd::CodeBlock) => {
                out.html.truncate(out.html.trim_end_matches("<br />").len());
                out.plain.truncate(out.plain.trim_end_matches('\n').len());
                out.push("</p>", "\n\n");
            }
            Event::Start(Tag::Strong) => out.push("<strong>", ""),
            Event::End(TagEnd::Strong) => out.push("</strong>", ""),
            Event::Start(Tag::Emphasis) => out.push("<em>", ""),
            Event::End(TagEnd::Emphasis) => out.push("</em>", ""),
            Event::Start(Tag::Link { link_type, dest_url, .. }) => {
                let scheme = if link_type == LinkType::Email { "mailto:" } else { "" };
                let url = scheme.to_owned() + &masked.pieces(&dest_url).map(typed).collect::<String>();
                if !is_link(&url) {
                    return Err(INVALID_LINK);
                }
                out.push(&open_link(&url), "");
                link = Some(url);
            }
            Event::End(TagEnd::Link) => {
                let url = link.take().filter(|url| !out.plain.ends_with(url.trim_start_matches("mailto:")));
                out.push("</a>", &url.map_or_default(|url| format!(" ({url})")));
            }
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
            Event::Start(Tag::Item) => {
                match masked.text[range].trim_start().split(['.', ')']).next().map(str::parse::<u32>) {
                    Some(Ok(number)) => out.push(&format!("<li value=\"{number}\">"), &format!("{number}. ")),
                    _ => out.push("<li>", "- "),
                }
            }
            Event::End(TagEnd::Item) => out.push("</li>", if out.plain.ends_with('\n') { "" } else { "\n" }),
            // The masks hide all other syntax.
            _ => {}
        }
    }
    out.plain.truncate(out.plain.trim_end().len());
    Ok(out)
}

/// Whether a text has syntax that a node with data format 10 refuses.
pub(crate) fn has_unsupported_markdown(markdown: &str) -> bool {
    Parser::new(markdown).any(|event| {
        matches!(
            event,
            Event::Code(_)
                | Event::Rule
                | Event::Start(Tag::Heading { .. } | Tag::BlockQuote(_) | Tag::CodeBlock(_) | Tag::Image { .. })
        )
    })
}

pub(crate) fn is_link(link: &str) -> bool {
    ["https://", "http://", "mailto:", "tel:", "{{"]
        .iter()
        .any(|start| link.trim().strip_prefix(start).is_some_and(|rest| !rest.is_empty()))
}

/// Escapes plain text for HTML, and leaves its Liquid values untouched.
pub(crate) fn escape_plain_text(words: &str) -> String {
    let mut escaped = String::new();
    let mut rest = words.trim();
    while let Some(start) = rest.find("{{") {
        let value = value_at(&rest[start..]).unwrap_or_default();
        escaped.extend([&escape(&rest[..start]), value]);
        rest = &rest[start + value.len()..];
    }
    escaped + &escape(rest)
}

/// The Liquid that prints a string as it is.
pub(crate) fn literal(text: &str) -> String {
    text.replace('{', "{{ '{' }}")
}

/// Returns the text that a piece stands for. An address loses the escapes that Markdown allows in it.
fn typed(piece: Piece<'_>) -> String {
    match piece {
        Piece::Text(text) | Piece::Masked(Mask::Value(text) | Mask::Literal(text)) => text.to_owned(),
        Piece::Masked(Mask::Address(url)) => url.replace("\\_", "_").replace("\\*", "*").replace("&amp;", "&"),
    }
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

#[cfg(test)]
mod tests {
    use super::*;

    fn html(markdown: &str) -> String {
        let html = convert(markdown, "").unwrap().html;
        html.replace(" style=\"color:\"", "").replace(" style=\"margin:0 0 12px\"", "")
    }

    #[test]
    fn what_is_not_formatting_is_sent_as_it_was_typed() {
        for text in [
            "Liebe Kund*innen und Leser*innen",
            "2*50g or {{ vars.n }}*100g",
            "Follow https://social.example/_teehaus_ and www.shop.example/*/a*b.",
            "# 1 in tea\n## Green",
            "Yours\n--\nAda",
            "Title\n=====",
            "***",
            "> We love it",
            "Use `TEA10` or ```TEA20```",
            "```\nTEA10\n```",
            "~~~\nTEA10",
            "![Pot](https://shop.example/pot.png)",
            "[1]: https://shop.example/terms",
            "- # one\n- > two",
            "<b>one\ntwo</b>",
            "Hi *|FNAME|* and *|LNAME|*",
        ] {
            assert_eq!(convert(text, "").unwrap().plain, text);
        }
        assert_eq!(html("Dear Ada\n\n    Indented\n    twice"), "<p>Dear Ada</p><p>Indented<br />twice</p>");
    }

    #[test]
    fn a_pasted_address_becomes_a_link_without_the_punctuation_around_it() {
        for (text, expected) in [
            ("See https://a.example/_b_.", "See [https://a.example/_b_]https://a.example/_b_</a>."),
            ("(https://a.example/b_(c))", "([https://a.example/b_(c)]https://a.example/b_(c)</a>)"),
            ("**www.a.example**", "<strong>[https://www.a.example]www.a.example</a></strong>"),
            ("_see https://a.example_", "<em>see [https://a.example]https://a.example</a></em>"),
            ("<https://a.example?b=1&c=2>", "[https://a.example?b=1&amp;c=2]https://a.example?b=1&amp;c=2</a>"),
            ("https://a.example/{{ vars.b }}!", "[https://a.example/{{ vars.b }}]https://a.example/{{ vars.b }}</a>!"),
            ("[https://a.example](https://b.example/c.)", "[https://b.example/c.]https://a.example</a>"),
            ("[Shop][1]\n\n[1]: https://a.example", "[https://a.example]Shop</a>"),
            ("*very* **good**", "<em>very</em> <strong>good</strong>"),
        ] {
            assert_eq!(
                html(text).replace("<a href=\"", "[").replace("\">", "]"),
                format!("<p>{expected}</p>"),
                "{text}"
            );
        }
    }
}

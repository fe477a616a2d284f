//! Finds and rewrites the links in the HTML of an email, and leaves all other bytes unchanged.

use std::fmt::Write;
use std::ops::Range;
use std::sync::Arc;

use baton_ports::channel::{EmailHtml, HtmlLink, HtmlPiece, SharedHtml};
use html5gum::{DefaultEmitter, StartTag, Token, Tokenizer};

use crate::html::finish as escaped;

/// The attribute with which an author excludes a link from tracking.
const UNTRACKED: &[u8] = b"data-no-track";

/// The elements that can be links. Those of VML are the buttons and pictures that only Outlook shows.
const LINK_ELEMENTS: [&str; 7] = ["a", "area", "v:roundrect", "v:rect", "v:oval", "v:shape", "v:image"];

/// Longer URLs are not tracked, because the tracking link would exceed the 2,083 characters at which Outlook truncates
/// links.
const URL_BYTES_MAX: usize = 1_200;

/// Rewrites the web links in `html`. `link` returns the replacement for a URL, or `None` to keep it. `image` is the URL
/// of a tracking pixel to add.
pub fn add_tracking(html: &mut EmailHtml, link: &dyn Fn(&str) -> Option<String>, image: Option<&str>) {
    let mut pieces = Vec::with_capacity(2 * html.0.len());
    let mut add = |piece: HtmlPiece| {
        if let HtmlPiece::Link(old) = &piece
            && old.url.len() <= URL_BYTES_MAX
            && let Some(url) = link(&old.url)
        {
            let html = ["<", old.element, " href=\"", &escaped(&url), "\""].concat();
            pieces.push(HtmlPiece::Link(Arc::new(HtmlLink { html, element: old.element, url, rest: None })));
            pieces.extend(old.rest.clone().map(HtmlPiece::Shared));
        } else {
            pieces.push(piece);
        }
    };
    for piece in html.0.drain(..) {
        match piece {
            HtmlPiece::Unsearched(html) => split_at_links(&html, &mut add),
            piece => add(piece),
        }
    }
    html.0 = pieces;
    if let Some(url) = image {
        append_to_body(html, format!(r#"<img src="{}" width="1" height="1" alt="" border="0">"#, escaped(url)));
    }
}

/// Adds markup at the end of the body. [`add_tracking`] must have searched the HTML for that place.
pub(crate) fn append_to_body(html: &mut EmailHtml, markup: String) {
    let end = html.0.iter().position(|piece| matches!(piece, HtmlPiece::BodyEnd)).unwrap_or(html.0.len());
    html.0.insert(end, HtmlPiece::Personal(markup));
}

/// Splits HTML into tokens with their positions. A conditional comment with a link, which Outlook shows, is split too.
pub(crate) fn tokens(html: &str) -> impl Iterator<Item = Token<usize>> {
    outer_tokens(html).flat_map(|token| {
        let inside = match &token {
            Token::Comment(text) if text.starts_with(b"[if") => {
                let start = text.span.start + "<!--".len();
                html.get(start..text.span.end.saturating_sub("-->".len())).map(|inside| (start, inside))
            }
            _ => None,
        };
        let inside = inside.filter(|(_, inside)| inside.contains("href") || inside.contains("HREF"));
        let inner = inside.into_iter().flat_map(|(start, inside)| {
            outer_tokens(inside).filter(|token| !matches!(token, Token::EndTag(_))).map(move |mut token| {
                if let Token::StartTag(tag) = &mut token {
                    (tag.span.start, tag.span.end) = (tag.span.start + start, tag.span.end + start);
                }
                token
            })
        });
        inside.is_none().then_some(token).into_iter().chain(inner)
    })
}

/// Splits HTML into tokens with their positions, as a browser reads it.
pub(crate) fn outer_tokens(html: &str) -> impl Iterator<Item = Token<usize>> {
    let mut emitter = DefaultEmitter::<usize>::new_with_span();
    emitter.naively_switch_states(true);
    Tokenizer::new_with_emitter(html, emitter).map(|Ok(token)| token)
}

/// If a token of `html` is a tracked link or the end of the body, returns its piece and the bytes that this replaces.
pub(crate) fn tracked_piece(html: &str, token: &Token<usize>) -> Option<(Range<usize>, HtmlPiece)> {
    match token {
        Token::StartTag(tag) => Some((tag.span.start..tag.span.end, HtmlPiece::Link(Arc::new(web_link(html, tag)?)))),
        Token::EndTag(tag) if tag.name.as_slice() == b"body" => {
            Some((tag.span.start..tag.span.start, HtmlPiece::BodyEnd))
        }
        _ => None,
    }
}

/// Returns the name of the tag's element, if that is a link.
pub(crate) fn link_element(tag: &StartTag<usize>) -> Option<&'static str> {
    LINK_ELEMENTS.into_iter().find(|name| name.as_bytes() == tag.name.as_slice())
}

fn split_at_links(html: &str, mut add: impl FnMut(HtmlPiece)) {
    let mut done = 0;
    for (bytes, piece) in tokens(html).filter_map(|token| tracked_piece(html, &token)) {
        if let Some(before) = html.get(done..bytes.start) {
            add(HtmlPiece::Personal(before.to_owned()));
            add(piece);
            done = bytes.end;
        }
    }
    add(HtmlPiece::Personal(html[done..].to_owned()));
}

/// Returns `None` unless the tag is a link that may be tracked.
fn web_link(html: &str, tag: &StartTag<usize>) -> Option<HtmlLink> {
    let element = link_element(tag).filter(|_| !tag.attributes.contains_key(UNTRACKED))?;
    // Strip white space from the URL as browsers do.
    let url =
        str::from_utf8(tag.attributes.get(b"href".as_slice())?).ok()?.trim_ascii().replace(['\t', '\n', '\r'], "");
    let lower = url.to_ascii_lowercase();
    let is_page = lower.starts_with("https://") || lower.starts_with("http://");
    if !is_page || lower.contains("unsubscribe") {
        return None;
    }
    let mut rest = String::new();
    for (name, value) in tag.attributes.iter().filter(|(name, _)| name.as_slice() != b"href") {
        write!(rest, r#" {}="{}""#, String::from_utf8_lossy(name), escaped(&String::from_utf8_lossy(value))).ok()?;
    }
    rest.push_str(if tag.self_closing { "/>" } else { ">" });
    Some(HtmlLink {
        html: html.get(tag.span.start..tag.span.end)?.to_owned(),
        element,
        url,
        rest: Some(SharedHtml::new(rest)),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tracked(html: &str, image: Option<&str>) -> String {
        let mut html = html.to_owned().into();
        add_tracking(&mut html, &|url| Some(format!("[{url}]")), image);
        html.to_string()
    }

    fn check(html: &str, expected: &str) {
        assert_eq!(tracked(html, None), expected);
    }

    #[test]
    fn links_to_pages_are_replaced_however_they_are_written() {
        check(
            r#"é <a href="https://a.example/?b=1&amp;c=2">é</a>"#,
            r#"é <a href="[https://a.example/?b=1&amp;c=2]">é</a>"#,
        );
        check(
            "<A\r\n title='\"a\" > b' HREF=HTTP://a.example>b",
            r#"<a href="[HTTP://a.example]" title="&quot;a&quot; &gt; b">b"#,
        );
        check("a\r\n<area href=' https://a.\nexample '/>\r\n", "a\r\n<area href=\"[https://a.example]\"/>\r\n");
    }

    #[test]
    fn both_halves_of_a_button_for_outlook_are_replaced() {
        let button = |url: &str| {
            format!(
                r#"é<!--[if mso]><v:roundrect href="{url}" arcsize="9%">é</v:roundrect><![endif]-->
                <!--[if !mso]><!--><a href="{url}">é</a><!--<![endif]--><!--[if mso]><a href="{url}"><![endif]-->"#
            )
        };
        check(&button("https://a.example"), &button("[https://a.example]"));
    }

    #[test]
    fn other_html_is_unchanged() {
        for html in [
            r##"<a href="mailto:a@b.example"><a href="#top"><a href="/b"><a href="app://b"><a name=b>"##,
            r#"<a href="https://a.example/Unsubscribe?b"><a data-no-track href="https://a.example">"#,
            r#"<!-- <a href="https://a.example"> --><style>/* <a href="https://a.example"> */</style>"#,
            r#"<link href="https://a.example/b.css">https://a.example <a href="https://a.example"#,
            &format!(r#"<a href="https://a.example/{}">"#, "b".repeat(URL_BYTES_MAX)),
        ] {
            check(html, html);
        }
    }

    #[test]
    fn tracking_pixel_is_added_at_the_end_of_the_body() {
        let image = r#"<img src="i" width="1" height="1" alt="" border="0">"#;
        assert_eq!(tracked("<body>a</BODY></html>", Some("i")), format!("<body>a{image}</BODY></html>"));
        assert_eq!(tracked("<p>a</p>", Some("i")), format!("<p>a</p>{image}"));
    }
}

//! Adds click and open tracking to the HTML of an email, and leaves all other bytes unchanged.

use std::fmt::Write;

use html5gum::{DefaultEmitter, StartTag, Token, Tokenizer};

use crate::html::finish as escaped;

/// The attribute with which an author excludes a link from tracking.
const UNTRACKED: &[u8] = b"data-no-track";

/// Longer URLs are not tracked, because the tracking link would exceed the 2,083 characters at which Outlook truncates
/// links.
const URL_BYTES_MAX: usize = 1_200;

/// Rewrites the web links in `html`. `link` returns the replacement for a URL, or `None` to keep it. `image` is the URL
/// of a tracking pixel to add.
pub fn add_tracking(html: &str, link: impl Fn(&str) -> Option<String>, image: Option<&str>) -> String {
    let image = image.map(|url| format!(r#"<img src="{}" width="1" height="1" alt="" border="0">"#, escaped(url)));
    let mut out = String::with_capacity(2 * html.len());
    let mut done = 0;
    let mut image = image;
    let mut emitter = DefaultEmitter::<usize>::new_with_span();
    emitter.naively_switch_states(true);
    for Ok(token) in Tokenizer::new_with_emitter(html, emitter) {
        let (start, end, new) = match token {
            Token::StartTag(tag) => (tag.span.start, tag.span.end, rewrite_link(&tag, &link)),
            Token::EndTag(tag) if tag.name.as_slice() == b"body" => (tag.span.start, tag.span.start, image.take()),
            _ => continue,
        };
        if let Some((new, before)) = new.zip(html.get(done..start)) {
            out.extend([before, &new]);
            done = end;
        }
    }
    out + &html[done..] + &image.unwrap_or_default()
}

/// Returns the tag with its link replaced, or `None` if the link is not tracked.
fn rewrite_link(tag: &StartTag<usize>, link: impl Fn(&str) -> Option<String>) -> Option<String> {
    if !matches!(tag.name.as_slice(), b"a" | b"area") || tag.attributes.contains_key(UNTRACKED) {
        return None;
    }
    // Strip white space from the URL as browsers do.
    let url =
        str::from_utf8(tag.attributes.get(b"href".as_slice())?).ok()?.trim_ascii().replace(['\t', '\n', '\r'], "");
    let lower = url.to_ascii_lowercase();
    let is_page = lower.starts_with("https://") || lower.starts_with("http://");
    if !is_page || lower.contains("unsubscribe") || url.len() > URL_BYTES_MAX {
        return None;
    }
    let mut new = format!(r#"<{} href="{}""#, String::from_utf8_lossy(&tag.name), escaped(&link(&url)?));
    for (name, value) in tag.attributes.iter().filter(|(name, _)| name.as_slice() != b"href") {
        write!(new, r#" {}="{}""#, String::from_utf8_lossy(name), escaped(&String::from_utf8_lossy(value))).ok()?;
    }
    Some(new + if tag.self_closing { "/>" } else { ">" })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(html: &str, expected: &str) {
        assert_eq!(add_tracking(html, |url| Some(format!("[{url}]")), None), expected);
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
        assert_eq!(add_tracking("<body>a</BODY></html>", |_| None, Some("i")), format!("<body>a{image}</BODY></html>"));
        assert_eq!(add_tracking("<p>a</p>", |_| None, Some("i")), format!("<p>a</p>{image}"));
    }
}

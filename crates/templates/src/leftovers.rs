//! Finds mistakes in a template. Links that cannot work in an inbox and foreign merge tags, which are left over from a
//! starter template or from another product, are refused. Lesser ones, such as an email that is too long for Gmail,
//! get warnings.

mod dead_links;
mod merge_tags;

use std::ops::Range;

use baton_journey::references::DocumentLocation;
use baton_model::diagnostic::DiagnosticCode;
use baton_model::printable::one_line;
use baton_model::text_id::TemplateId;

use crate::compiled_template::TemplatePart;
use crate::error::ERRORS_MAX;
use crate::part::MessagePart;
use crate::set::TemplateSet;

/// Hosts that lead to no real page. RFC 2606 reserves them.
const PLACEHOLDER_HOSTS: [&str; 3] = [".example.com", ".example.net", ".example.org"];

/// A host that is right only on a developer's machine.
const LOCAL_HOST: &str = ".localhost";

/// Gmail clips an email at about 102 KB. The difference leaves room for values, tracked links and the encoding.
const HTML_BYTES_ADVISED: usize = 90_000;

impl TemplateSet {
    /// A warning for each local link, each text that MJML ignores, each date or price that is not localised, and each
    /// body that is too long, in the template's own parts.
    pub fn likely_mistakes(&self, id: &TemplateId) -> Vec<(DocumentLocation, DiagnosticCode, String)> {
        let mut warnings = Vec::new();
        for part in
            self.templates.get(id).into_iter().flatten().flat_map(crate::compiled_template::CompiledTemplate::all_parts)
        {
            if let Some(bytes) = self.html_bytes(part).filter(|bytes| *bytes > HTML_BYTES_ADVISED) {
                let message = format!(
                    "the HTML has about {} KB before values and tracking are added, and Gmail clips an email at 102 \
                     KB, which hides its unsubscribe link: shorten it to {} KB",
                    bytes.div_ceil(1_000),
                    HTML_BYTES_ADVISED / 1_000
                );
                warnings.push((part.location(0), DiagnosticCode::LikelyMistake, message));
            }
            for (byte, host) in hosts(part.source(), &[LOCAL_HOST]).take(ERRORS_MAX) {
                let message = format!("`{host}` leads to the recipient's own machine: enter a public address");
                warnings.push((part.location(byte), DiagnosticCode::LikelyMistake, message));
            }
            for (byte, message) in crate::unlocalised::find(part).into_iter().take(ERRORS_MAX) {
                warnings.push((part.location(byte), DiagnosticCode::LikelyMistake, message.to_owned()));
            }
            if part.compiled.part == MessagePart::Mjml {
                let bodies = |id: &TemplateId| self.included_body(id, part.language, MessagePart::Mjml);
                for byte in crate::mjml::ignored_texts(&part.compiled.body, &bodies) {
                    let message =
                        "MJML leaves out what is between its components: move it into `<mj-text>`, or remove it";
                    warnings.push((part.location(byte), DiagnosticCode::LikelyMistake, message.to_owned()));
                }
            }
        }
        // Remove duplicates: an email block appears in both the HTML and the plain-text body.
        let is_first = |(index, warning): &(usize, &(DocumentLocation, DiagnosticCode, String))| {
            !warnings[..*index].contains(warning)
        };
        warnings.iter().enumerate().filter(is_first).map(|(_, warning)| warning.clone()).collect()
    }

    /// Estimates the size of a part's HTML, if it has any.
    fn html_bytes(&self, part: TemplatePart<'_>) -> Option<usize> {
        let kind = part.compiled.part;
        let bodies = |id: &TemplateId| self.templates.get(id)?.as_ref().ok()?.included_body(part.language, kind);
        match kind {
            MessagePart::Html => Some(part.source().len()),
            MessagePart::Mjml => crate::mjml::html_bytes(&part.compiled.body, &bodies),
            _ => None,
        }
    }
}

/// Returns what a part must not be published with, each with its byte and the reason.
pub(crate) fn refusals(part: TemplatePart<'_>) -> Vec<(usize, DiagnosticCode, String)> {
    refusals_in(part.source(), part.compiled.part.is_markup())
}

fn refusals_in(text: &str, is_markup: bool) -> Vec<(usize, DiagnosticCode, String)> {
    const KEEP: &str = "To send it as it is, put it between `{% raw %}` and `{% endraw %}`";
    let liquid = LiquidSpans::new(text);
    let placeholders = hosts(text, &PLACEHOLDER_HOSTS).map(|(byte, host)| (byte, host, dead_links::PLACEHOLDER));
    let links = placeholders.chain(is_markup.then(|| dead_links::find(text)).into_iter().flatten());
    let links = links.filter(|(byte, ..)| !liquid.is_verbatim(*byte));
    let mut refusals = Vec::new();
    for (byte, tag) in merge_tags::find(text).filter(|(byte, _)| !liquid.covers(*byte)).take(ERRORS_MAX) {
        let value = if tag.to_lowercase().contains("unsub") { "unsubscribe_url" } else { "customer.first_name" };
        let message = format!(
            "`{tag}` looks like another product's merge tag: use Liquid, such as `{{{{ {value} }}}}`. To send it as it \
             is, write `{{{{ '{tag}' }}}}`"
        );
        refusals.push((byte, DiagnosticCode::ForeignMergeTag, message));
    }
    let tags: Vec<_> = refusals.iter().map(|(byte, ..)| *byte).collect();
    let is_no_tag =
        |(byte, link, _): &(usize, &str, &str)| !tags.iter().any(|at| (*byte..byte + link.len()).contains(at));
    for (byte, link, fault) in links.filter(is_no_tag).take(ERRORS_MAX) {
        refusals.push((byte, DiagnosticCode::PlaceholderLink, format!("`{}` {fault}. {KEEP}", one_line(link, 100))));
    }
    refusals
}

/// The parts of a source that are not ordinary text, in order.
#[derive(Default)]
struct LiquidSpans {
    /// Comments and `raw` blocks.
    verbatim: Vec<Range<usize>>,
    /// Values and tags.
    code: Vec<Range<usize>>,
}

impl LiquidSpans {
    fn new(text: &str) -> Self {
        let mut spans = Self::default();
        let mut done = 0;
        for (start, _) in text.match_indices('{') {
            let rest = &text[start..];
            let Some((_, close)) = [("{{", "}}"), ("{%", "%}")].into_iter().find(|it| rest.starts_with(it.0)) else {
                continue;
            };
            if start < done {
                continue;
            }
            let name =
                rest[2..].trim_start_matches('-').trim_start().split(|sign: char| !sign.is_ascii_alphabetic()).next();
            let block = name.filter(|name| close == "%}" && ["raw", "comment"].contains(name));
            let end = block.map_or_else(|| close.to_owned(), |name| format!("end{name}"));
            done = rest.find(&end).map_or(text.len(), |length| start + length);
            if block.is_some() { &mut spans.verbatim } else { &mut spans.code }.push(start..done);
        }
        spans
    }

    fn is_verbatim(&self, byte: usize) -> bool {
        contains(&self.verbatim, byte)
    }

    fn covers(&self, byte: usize) -> bool {
        self.is_verbatim(byte) || contains(&self.code, byte)
    }
}

fn contains(spans: &[Range<usize>], byte: usize) -> bool {
    spans.get(spans.partition_point(|span| span.end <= byte)).is_some_and(|span| span.contains(&byte))
}

/// Returns the hosts of URLs that are in one of these domains.
fn hosts<'t>(text: &'t str, domains: &'static [&str]) -> impl Iterator<Item = (usize, &'t str)> {
    text.match_indices("://").filter_map(|(byte, separator)| {
        let start = byte + separator.len();
        let host = text[start..]
            .split(|sign: char| !sign.is_alphanumeric() && !".-".contains(sign))
            .next()?
            .trim_end_matches('.');
        let dotted = format!(".{}", host.to_lowercase());
        domains.iter().any(|domain| dotted.ends_with(domain)).then_some((start, host))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(text: &str, expected: &[&str]) {
        let refusals = refusals_in(text, true);
        let found: Vec<_> = refusals.iter().filter_map(|(.., message)| message.split('`').nth(1)).collect();
        assert_eq!(found, expected, "{text}");
    }

    #[test]
    fn links_that_cannot_work_in_an_inbox_are_refused() {
        check("See https://WWW.example.com. Or <a href='#'>", &["WWW.example.com", "href='#'"]);
        check("https://example.com.shop.test/ me@example.com <a href='#top'>", &[]);
        check("{% raw %}https://example.com <a href=/a>{%- endraw %} https://example.org", &["example.org"]);
        for attribute in [
            r#"src="images/logo.png""#,
            "SRC = 'cid:logo'",
            r#"src="//cdn.shop.test/a.png""#,
            r#"href="www.shop.test""#,
            "href=/sale",
            r#"href="/p/{{ vars.id }}""#,
            r#"href="file:///C:/a.html""#,
            r#"background-url="a.png""#,
        ] {
            check(&format!("<a\n{attribute}>"), &[attribute]);
        }
        check(r#"<a href=" {{ vars.url }}"><a href="shop://cart"><a href="TEL:1"><img src="data:image/png,">"#, &[]);
        check(r#"Write href="/a" <!-- <img src="old.png"> --> <img data-src="a.png" src="HTTPS://shop.test">"#, &[]);
        check(r#"<mj-navbar base-url="https://shop.test"><mj-navbar-link href="/tea">"#, &[]);
    }

    #[test]
    fn merge_tags_are_distinguished_from_ordinary_text() {
        for tag in [
            "*|FNAME|*",
            "%%first_name%%",
            "%recipient.name%",
            "{$name}",
            "{first_name}",
            "{contactfield=firstname}",
            r#"{first_name, "there"}"#,
            "[LINK_UNSUBSCRIBE]",
            "[unsubscribe]",
            "[name,fallback=you]",
            "*|DATE:d/m/y|*",
            "[[SHORT_PERMALINK]]",
        ] {
            check(&format!("Grüße {tag}!"), &[tag]);
            check(&format!("<a href='{tag}'>"), &[tag]);
            check(&format!("{{{{ '{tag}' }}}} {{% raw %}}{tag}{{% endraw %}}"), &[]);
        }
        check("<unsubscribe class=a>Leave</unsubscribe> <unsubscribe@shop.test>", &["<unsubscribe"]);
        check("https://shop.test/?a=*%7CEMAIL%7C*&b=%7B%7B%20name%20%7D%7D", &["*%7C", "%7B%7B"]);
        check("20%off, https://shop.test/%C3%BCber%20uns {%else%} ${{ vars.price }} {{ now | date: '%Y-%m-%d' }}", &[]);
        check(r#"<style>a{color:red}[data_x]{margin:0}</style> [URGENT] {{name}} {"name": 1} [if mso]"#, &[]);
    }
}

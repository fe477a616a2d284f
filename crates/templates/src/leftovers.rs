//! Finds mistakes in a template: placeholder links and foreign merge tags, left over from a starter template or from
//! another product, and an email that is too long for Gmail.

use baton_journey::references::DocumentLocation;
use baton_model::diagnostic::DiagnosticCode;
use baton_model::text_id::TemplateId;

use crate::compiled_template::TemplatePart;
use crate::error::ERRORS_MAX;
use crate::part::MessagePart;
use crate::set::TemplateSet;

/// Hosts that lead to no real page. RFC 2606 reserves them.
const PLACEHOLDER_HOSTS: [&str; 3] = [".example.com", ".example.net", ".example.org"];

/// A host that is right only on a developer's machine.
const LOCAL_HOST: &str = ".localhost";

const EMPTY_LINKS: [&str; 5] = ["href=\"\"", "href=''", "href=\"#\"", "href='#'", "src=\"\""];

/// What other products put around a merge tag. Tags in double braces are errors, because Liquid does not know their
/// names.
const MERGE_TAGS: [(&str, &str); 8] =
    [("<%= ", " %>"), ("*|", "|*"), ("<%", "%>"), ("%%", "%%"), ("%", "%"), ("[[", "]]"), ("{$", "}"), ("${", "}")];

/// Shorter names also occur in percent-encoded URLs.
const NAME_BYTES: std::ops::RangeInclusive<usize> = 3..=60;

/// Gmail clips an email at about 102 KB. The difference leaves room for values, tracked links and the encoding.
const HTML_BYTES_ADVISED: usize = 90_000;

impl TemplateSet {
    /// A warning for each leftover, each date or price that is not localised, and each body that is too long, in the
    /// template's own parts.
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
            for (byte, tag) in merge_tags(part.source()).take(ERRORS_MAX) {
                let liquid =
                    if tag.to_lowercase().contains("unsub") { "unsubscribe_url" } else { "customer.first_name" };
                let message = format!(
                    "`{tag}` looks like another product's merge tag, and is sent as it is: use Liquid, such as \
                     `{{{{ {liquid} }}}}`"
                );
                warnings.push((part.location(byte), DiagnosticCode::ForeignMergeTag, message));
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

/// Returns the placeholder links of a part, each with the reason for refusing it.
pub(crate) fn refused_links(part: TemplatePart<'_>) -> impl Iterator<Item = (usize, String)> {
    placeholder_links(part.source()).take(ERRORS_MAX).map(|(byte, link)| {
        let message = format!(
            "`{link}` is a placeholder: enter the real address, or remove the link or image. To send it as it is, put \
             it between `{{% raw %}}` and `{{% endraw %}}`"
        );
        (byte, message)
    })
}

/// Returns the links that lead nowhere, except for those in a comment or a `raw` block.
fn placeholder_links(text: &str) -> impl Iterator<Item = (usize, &str)> {
    let switch = |(byte, opening): (usize, &str)| {
        let tag = text[byte + opening.len()..].trim_start_matches('-').trim_start();
        let name = tag.split(|sign: char| !sign.is_ascii_alphabetic()).next()?;
        ["raw", "comment"].contains(&name.trim_start_matches("end")).then(|| (byte, !name.starts_with("end")))
    };
    let switches: Vec<_> = text.match_indices("{%").filter_map(switch).collect();
    let is_exempt =
        move |byte| switches[..switches.partition_point(|(at, _)| *at < byte)].last().is_some_and(|it| it.1);
    let empty = EMPTY_LINKS.into_iter().flat_map(|link| text.match_indices(link));
    hosts(text, &PLACEHOLDER_HOSTS).chain(empty).filter(move |(byte, _)| !is_exempt(*byte))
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

fn merge_tags(text: &str) -> impl Iterator<Item = (usize, &str)> {
    MERGE_TAGS.into_iter().flat_map(move |(open, close)| {
        text.match_indices(open).filter_map(move |(byte, _)| {
            let rest = &text[byte + open.len()..];
            let name = rest.split(|sign: char| !sign.is_ascii_alphanumeric() && !"_.:-".contains(sign)).next()?;
            let after = rest[name.len()..].strip_prefix(close)?;
            let is_name = NAME_BYTES.contains(&name.len()) && name.starts_with(char::is_alphabetic);
            // A single per cent sign also belongs to URLs, Liquid tags and the other delimiters.
            let is_part_of_more =
                open == "%" && after.starts_with(|sign: char| sign.is_alphanumeric() || "%}>".contains(sign));
            (is_name && !is_part_of_more).then(|| (byte, &text[byte..text.len() - after.len()]))
        })
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn leftovers_are_distinguished_from_ordinary_text() {
        let check = |text: &str, expected: &[&str]| {
            let found: Vec<_> = placeholder_links(text).chain(merge_tags(text)).map(|(_, found)| found).collect();
            assert_eq!(found, expected, "{text}");
        };
        check("See https://WWW.example.com. Or <a href='#'>", &["WWW.example.com", "href='#'"]);
        check("https://example.com.shop.test/ me@example.com <a href='#top'>", &[]);
        check("{% raw %}https://example.com{%- endraw %} https://example.org", &["example.org"]);
        check(
            "Grüße *|FNAME|*, %%first_name%% %recipient.name% {$name}",
            &["*|FNAME|*", "%%first_name%%", "%recipient.name%", "{$name}"],
        );
        check("20%off, https://shop.test/%C3%BCber%20uns {%else%} ${{ vars.price }} {{ now | date: '%Y-%m-%d' }}", &[]);
    }
}

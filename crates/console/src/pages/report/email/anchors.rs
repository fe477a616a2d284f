//! Finds the links in the HTML of an email, in order to label and rank them.
//!
//! It is no full parser, because nothing depends on it but labels: a link in unusual markup is listed by its address.
//! The texts are escaped again when they are shown.

use baton_model::tracking::link_name;

/// A longer text of a link is cut to this.
const TEXT_CHARS_MAX: usize = 80;

const ENTITIES: [(&str, &str); 7] =
    [("&lt;", "<"), ("&gt;", ">"), ("&quot;", "\""), ("&#39;", "'"), ("&#x27;", "'"), ("&nbsp;", " "), ("&amp;", "&")];

/// A link to a web page.
pub(super) struct Anchor {
    /// The offset at which attributes can be added to its tag.
    attributes_at: usize,
    /// The name under which statistics count its clicks.
    pub(super) name: String,
    /// Its text, or the description of its image. May be empty.
    pub(super) text: String,
}

pub(super) fn anchors(html: &str) -> Vec<Anchor> {
    let lower_case = html.to_ascii_lowercase();
    let anchor = |(at, opening): (usize, &str)| {
        let attributes_at = at + opening.len();
        let rest = Some(&html[attributes_at..]).filter(|rest| rest.starts_with(char::is_whitespace))?;
        let (tag, content) = rest[..lower_case[attributes_at..].find("</a>")?].split_once('>')?;
        let name = link_name(&attribute(tag, "href")?, &[])?;
        let text = visible_text(content).or_else(|| Some(format!("Image: {}", attribute(content, "alt")?)));
        Some(Anchor { attributes_at, name, text: text.unwrap_or_default().chars().take(TEXT_CHARS_MAX).collect() })
    };
    lower_case.match_indices("<a").filter_map(anchor).collect()
}

/// Adds the attribute `data-rank` to each link whose name has a rank.
pub(super) fn with_ranks(html: &str, rank_of: impl Fn(&str) -> Option<usize>) -> String {
    let mut ranked = html.to_owned();
    for anchor in anchors(html).iter().rev() {
        if let Some(rank) = rank_of(&anchor.name) {
            ranked.insert_str(anchor.attributes_at, &format!(" data-rank=\"{rank}\""));
        }
    }
    ranked
}

/// The value of a quoted attribute, unless it is empty.
fn attribute(tag: &str, name: &str) -> Option<String> {
    let mut rest = tag.split_once(&format!("{name}="))?.1.chars();
    let quote = rest.next().filter(|quote| matches!(quote, '"' | '\''))?;
    Some(unescaped(rest.as_str().split_once(quote)?.0)).filter(|value| !value.is_empty())
}

fn visible_text(content: &str) -> Option<String> {
    let text: String = content.split('<').map(|piece| piece.split_once('>').map_or(piece, |(_, text)| text)).collect();
    Some(unescaped(&text).split_whitespace().collect::<Vec<_>>().join(" ")).filter(|text| !text.is_empty())
}

fn unescaped(text: &str) -> String {
    ENTITIES.iter().fold(text.to_owned(), |text, (entity, sign)| text.replace(entity, sign))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn links_are_named_like_their_clicks_and_labelled_by_their_content() {
        let check = |html: &str, expected: &[(&str, &str)]| {
            let found = anchors(html);
            assert_eq!(found.iter().map(|it| (&*it.name, &*it.text)).collect::<Vec<_>>(), expected, "{html}");
        };
        check(
            "<A\nhref='https://a.example/tea?id=7'> Tea &amp;\n<b>cake</b></A>",
            &[("https://a.example/tea", "Tea & cake")],
        );
        check(r#"é<a href="http://a.example"><img alt="Grün"></a>"#, &[("http://a.example", "Image: Grün")]);
        check(r#"<a href="http://a.example"><img alt=""></a>"#, &[("http://a.example", "")]);
        check(r#"<article href="http://a.example"></a><a href="mailto:a@example.org">Write</a><a href="#, &[]);
    }

    #[test]
    fn every_link_with_a_ranked_name_is_marked() {
        let link = |attributes: &str, path: &str| format!(r#"<a{attributes} href="http://a.example/{path}">é</a>"#);
        let html = [link("", "tea"), link("", "cake"), link("", "tea?again")].concat();
        let rank = r#" data-rank="2""#;
        let expected = [link(rank, "tea"), link("", "cake"), link(rank, "tea?again")].concat();
        assert_eq!(with_ranks(&html, |name| name.ends_with("tea").then_some(2)), expected);
    }
}

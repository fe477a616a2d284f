//! Tests automatic escaping in HTML parts: customer data is escaped, and the author's markup is not.

use proptest::prelude::*;

use super::*;

/// Renders an HTML part with `name` as `customer.name`.
fn render(source: &str, name: &str) -> Result<String, RenderPartError> {
    let names = Value::List(vec![name.into(), "Bo".into()]);
    let customer = fields([("name", name.into()), ("names", names), (name, 1_i64.into())]);
    compile_part(MessagePart::Html, source).expect("the template is valid").render(
        &roots_of(&customer),
        &|_| None,
        None,
    )
}

fn check(source: &str, name: &str, expected: &str) {
    assert_eq!(render(source, name), Ok(expected.to_owned()), "{source}");
}

#[test]
fn customer_data_is_always_escaped() {
    let name = "<a href=\"x\">O'Neil & Co";
    let text = "&lt;a href=&quot;x&quot;&gt;O&#39;Neil &amp; Co";
    check("<p title=\"{{ customer.name }}\">{{ customer.name }}</p>", name, &format!("<p title=\"{text}\">{text}</p>"));
    check("{{ customer.name | append: '<br>' | prepend: \"<i>\" }}", name, &format!("<i>{text}<br>"));
    check("{{ customer.names | join: '<br>' }}", name, &format!("{text}<br>Bo"));
    check("{% for n in customer.names %}<li>{{ n }}{% endfor %}", name, &format!("<li>{text}<li>Bo"));
    check(
        "{% assign x = customer.name %}{% capture y %}<b>{{ x }}</b>{% endcapture %}{{ y }}",
        name,
        &format!("<b>{text}</b>"),
    );
    check(
        "{{ customer.nick | default: customer.name }}{{ customer.nick | default: '<i>you</i>' }}",
        name,
        &format!("{text}<i>you</i>"),
    );
    check("{{ customer.name | newline_to_br }}", "<\n>", "&lt;<br />\n&gt;");
    check("{{ '%3Cb%3E%02' | url_decode }}", name, "&lt;b&gt;");
    check("{{ customer.name }}", "\u{2}b\u{3}", "b");
    assert!(!render("{{ customer }}", "<b>").unwrap().contains('<'));
}

#[test]
fn values_are_not_escaped_twice() {
    let name = "<A&B>";
    for (filters, expected) in [
        ("escape", "&lt;A&amp;B&gt;"),
        ("escape_once", "&lt;A&amp;B&gt;"),
        ("escape | escape_once", "&lt;A&amp;B&gt;"),
        ("escape | escape", "&amp;lt;A&amp;amp;B&amp;gt;"),
        ("escape | append: \"<br>\"", "&lt;A&amp;B&gt;<br>"),
        ("escape | append: customer.name", "&lt;A&amp;B&gt;&lt;A&amp;B&gt;"),
        ("escape | downcase | replace: '&amp;', ' and '", "&lt;a and b&gt;"),
        ("url_encode", "%3CA%26B%3E"),
        ("escape | url_encode", "%26lt%3BA%26amp%3BB%26gt%3B"),
        (
            "prepend: 'https://shop.example/?a=1&b=' | url_encode",
            "https%3A%2F%2Fshop.example%2F%3Fa%3D1%26b%3D%3CA%26B%3E",
        ),
        ("strip_html | append: '&nbsp;!'", "&nbsp;!"),
        ("raw", "<A&B>"),
        ("raw | append: customer.name", "<A&B>&lt;A&amp;B&gt;"),
    ] {
        check(&format!("{{{{ customer.name | {filters} }}}}"), name, expected);
        check(&format!("{{% assign x = customer.name | {filters} %}}{{{{ x }}}}"), name, expected);
        check(
            &format!("{{% capture x %}}{{{{ customer.name | {filters} }}}}{{% endcapture %}}{{{{ x }}}}"),
            name,
            expected,
        );
    }
}

#[test]
fn searches_match_both_markup_and_text() {
    let name = "Home > R&D's";
    check("{{ customer.name | split: ' > ' | last }}", name, "R&amp;D&#39;s");
    check("{{ customer.name | replace: '&', ' and ' | remove: \"'\" }}", name, "Home &gt; R and Ds");
    check(
        "{% capture x %}<p>{{ customer.name }}</p>{% endcapture %}{{ x | remove: '<p>' | remove: '</p>' }}",
        "<p>",
        "&lt;p&gt;",
    );
    check("{% capture x %}<p>a &amp; {{ customer.name }}</p>{% endcapture %}{{ x | strip_html }}", "<i>b", "a &amp; b");
    check("{% capture x %}a & {{ customer.name }}{% endcapture %}{{ x | split: ' & ' | first }}", "b", "a");
    check("{% if customer.name == \"Home > R&D's\" and customer.name contains '>' %}yes{% endif %}", name, "yes");
    check("{% assign x = \"R&D's\" %}{% if customer.name contains x %}yes{% endif %}{{ x }}", name, "yesR&amp;D&#39;s");
    check("{% case customer.name %}{% when 'a>b' %}yes{% else %}no{% endcase %}", "a>b", "yes");
    check("{% assign x = 'a>b' %}{% if customer.name == x and x contains '>' %}yes{% endif %}", "a>b", "yes");
}

#[test]
fn authored_markup_is_preserved() {
    for source in [
        "<!--[if mso]><td width='1' title=\"a && b\"><![endif]--> &nbsp;&copy; R&D <style>a > b {}</style>",
        "it's {{ 'it' }}'s",
        "{% if customer.name %}<b class=\"x\">{% endif %}",
        "{{ '<a href=\"/?a=1&amp;b=2\">' }}",
        "{%- assign a = '}}<br>' -%}{{- a -}}",
        "a{% comment %}{{ 'b' }}{% if x == \"<\" %}{% endif %}{% endcomment %}<i>",
    ] {
        let text = compile(source).unwrap().render(&roots(), &|_| None, None).unwrap();
        check(source, "Ada", &text);
    }
    check("{% raw %}<b>{{ x }}</b>{% endraw %}{{ customer.name }}", "<", "<b>{{ x }}</b>&lt;");
    check("{% cycle '<i>', '<b>' %}{% echo '<u>' %}", "", "<i><u>");
    let table = "<tr class=\"row1\">\n<td class=\"col1\">&lt;</td></tr>\n";
    check("{% tablerow n in customer.names limit: 1 %}{{ n }}{% endtablerow %}", "<", table);
}

#[test]
fn escaping_does_not_lengthen_a_part_without_bound() {
    let source = "{% for a in customer.names %}{{ customer.name }}{% endfor %}";
    assert_eq!(render(source, &"'".repeat(BODY_BYTES_MAX / 4)), Err(RenderPartError::TooLong));
}

proptest! {
    /// Customer data stays escaped through any chain of filters and blocks, even those that cut it apart.
    #[test]
    fn no_markup_comes_from_a_customer(
        filters in prop::collection::vec(prop::sample::select(FILTERS), 0..6),
        name in "[<>&\"'b%2C3;\u{2} \n]{0,12}",
    ) {
        let chain = filters.iter().fold("customer.name".to_owned(), |chain, filter| chain + " | " + filter);
        for source in [
            format!("{{{{ {chain} }}}}"),
            format!("{{% assign x = {chain} %}}{{% capture y %}}{{{{ x }}}}{{% endcapture %}}{{{{ y }}}}"),
        ] {
            if let Ok(html) = render(&source, &name) {
                prop_assert!(!html.contains(['<', '>', '"', '\'']), "{source}: {html}");
            }
        }
    }
}

/// Filters that add no trusted markup.
const FILTERS: &[&str] = &[
    "append: customer.name",
    "prepend: 'x'",
    "upcase",
    "capitalize",
    "strip",
    "strip_html",
    "strip_newlines",
    "url_decode",
    "url_encode",
    "escape",
    "escape_once",
    "slice: 1, 9",
    "slice: -9, 5",
    "truncate: 9",
    "truncatewords: 2",
    "remove: 'b'",
    "replace: 'b', customer.name",
    "replace: '<', 'b'",
    "split: 'b' | join: customer.name",
    "split: '' | reverse | join",
    "split: '<' | last",
    "default: customer.name",
    "json",
    "base64_encode | base64_decode",
    "replace_last: 'b', customer.name",
    "newline_to_br | strip_html",
    "date: customer.name",
];

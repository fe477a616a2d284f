//! Tests the compile errors and the rendered HTML of MJML templates.

use std::collections::{BTreeMap, BTreeSet};

use baton_journey::template::TemplateContent;
use baton_model::ids::DefinitionsVersion;
use baton_model::value::{Fields, Value};
use baton_ports::channel::{MessageFormat, RenderRequest, RenderedMessage, TemplateVariables};
use proptest::prelude::*;

use super::*;
use crate::set::{TemplateSet, TemplateSource};

/// Compiles `mjml` as the template `mail`, together with shared templates that it can render.
fn compile(mjml: &str) -> TemplateSet {
    let some = |text: &str| Some(text.to_owned());
    let of_mjml = |mjml: &str| TemplateContent { mjml: some(mjml), ..TemplateContent::default() };
    let templates = [
        ("mail", TemplateContent { subject: some("Hello"), ..of_mjml(mjml) }),
        ("card", of_mjml("<mj-column><mj-text>card {{ card }}</mj-text></mj-column>{% assign card = 0 %}")),
        ("layout", of_mjml("<mjml><mj-body>{{ content }}</mj-body></mjml>{% assign content = 0 %}")),
        ("sign", TemplateContent { html: some("<i>Your shop</i>"), ..TemplateContent::default() }),
        ("plain", TemplateContent::default()),
    ];
    TemplateSet::compile(templates.map(|(id, content)| TemplateSource {
        id: id.parse().unwrap(),
        content,
        languages: BTreeMap::new(),
        variables: BTreeSet::new(),
        trusted_literals: BTreeSet::new(),
    }))
}

fn request(name: &str) -> RenderRequest {
    let fields = [("name", Value::from(name)), ("age", Value::from(3_i64))];
    let customer: Fields = fields.into_iter().map(|(name, value)| (name.to_owned(), value)).collect();
    RenderRequest {
        version: DefinitionsVersion(1),
        template: "mail".parse().unwrap(),
        form: MessageFormat::Email { from: None },
        to: "ada@example.org".to_owned(),
        language: None,
        unsubscribe_label: None,
        unsubscribe: None,
        variables: TemplateVariables { customer, ..TemplateVariables::default() },
    }
}

/// The HTML for a customer of that name.
fn render(mjml: &str, name: &str) -> Result<String, String> {
    let set = compile(mjml);
    assert_eq!(set.errors(), [], "{mjml}");
    match set.render(&request(name)).map_err(|error| error.to_string())? {
        RenderedMessage::Email(email) => Ok(email.html.unwrap().to_string()),
        other => panic!("expected an email: {other:?}"),
    }
}

fn in_body(mjml: &str) -> String {
    format!("<mjml><mj-body>\n{mjml}\n</mj-body></mjml>")
}

fn in_section(mjml: &str) -> String {
    format!("<mjml><mj-body><mj-section>\n{mjml}\n</mj-section></mj-body></mjml>")
}

fn in_column(mjml: &str) -> String {
    format!("<mjml><mj-body><mj-section><mj-column>\n{mjml}\n</mj-column></mj-section></mj-body></mjml>")
}

fn in_head(mjml: &str) -> String {
    format!("<mjml><mj-head>\n{mjml}\n</mj-head><mj-body/></mjml>")
}

#[test]
fn every_component_is_laid_out_as_by_mrml_alone() {
    let mjml = r#"<mjml lang="en"><mj-head><mj-title>Tea</mj-title><mj-preview>Soon</mj-preview><mj-breakpoint width="400px"/>
<mj-font name="Ink" href="https://shop.example/ink.css"/><mj-style>a > b { color: red }</mj-style><mj-raw><meta name="a" /></mj-raw>
<mj-attributes><mj-all font-family="'Ink', serif"/><mj-class name="big" font-size="30px"/><mj-text color="red"></mj-text>
<mj-body width="500px"/></mj-attributes></mj-head>
<mj-body><mj-hero><mj-text mj-class="big">Hi <b>you</b></mj-text></mj-hero>
<mj-wrapper><mj-section background-url="https://shop.example/a.png"><mj-group><mj-column><mj-divider/><mj-spacer></mj-spacer>
<mj-image src="a.png"/><mj-button href="https://shop.example/?a=1&amp;b=2">Buy</mj-button></mj-column>
<mj-column><mj-table><tr><td>1</td></tr></mj-table><mj-navbar><mj-navbar-link href="/a">A</mj-navbar-link></mj-navbar>
<mj-social><mj-social-element name="x" href="b">B</mj-social-element><mj-social-element name="github"></mj-social-element></mj-social>
<mj-carousel><mj-carousel-image src="c.png"/></mj-carousel><mj-accordion><mj-accordion-element>
<mj-accordion-title>Why</mj-accordion-title><mj-accordion-text>So</mj-accordion-text></mj-accordion-element></mj-accordion>
</mj-column></mj-group></mj-section></mj-wrapper></mj-body></mjml>"#;
    let expected = mrml::parse(mjml).unwrap().element.render(&RenderOptions::default()).unwrap();
    assert_eq!(render(mjml, "Ada").unwrap(), expected);
}

#[test]
fn liquid_is_allowed_in_the_usual_positions() {
    let check = |mjml: String, expected: &[&str]| {
        let html = render(&mjml, "Ada L").unwrap();
        for expected in expected {
            let (is_wanted, text) = expected.strip_prefix('!').map_or((true, *expected), |text| (false, text));
            assert_eq!(html.contains(text), is_wanted, "{expected} of\n{mjml}\nin\n{html}");
        }
    };
    let button =
        r#"<mj-button href="https://a.example/?q={{ customer.name | append: "!" | url_encode }}">Go</mj-button>"#;
    check(in_column(button), &[r#"href="https://a.example/?q=Ada+L%21""#]);
    check(in_column("<mj-text>{% if customer.age < 5 %}young{% else %}old{% endif %}</mj-text>"), &[">young<"]);
    check(in_column(r#"<mj-image src="a" {% if customer.age > 1 %}alt="b"{% endif %} />"#), &[r#"alt="b""#]);
    let columns = "{% for n in (1..4) %} <mj-column><mj-text>no {{ n }}</mj-text></mj-column> {% endfor %}";
    check(in_section(columns), &["mj-column-per-25", ">no 4<"]);
    check(in_section("<mj-column/>{% if customer.vip %}<mj-column/>{% endif %}"), &["per-100", "!per-50"]);
    let links = "<mj-navbar> {% for n in (1..2) %} <mj-navbar-link href='/{{ n }}'/> {% endfor %} </mj-navbar>";
    check(in_column(links), &[r#"href="/2""#]);
    let either = "{% if customer.vip %}<mj-section css-class='gold'>{% else %}<mj-section css-class='grey'>{% endif %}";
    check(in_body(&format!("{either}</mj-section>")), &["grey", "!gold"]);
    let raw = "<mj-social><mj-raw>{% if customer.vip %}</mj-raw><mj-social-element>vip</mj-social-element>\
               <mj-raw>{% endif %}</mj-raw></mj-social>";
    check(in_column(raw), &["!vip"]);
    check(in_section("{% render 'card' for (1..2) %}"), &["mj-column-per-50", ">card 2<"]);
    check(in_column("<mj-text>{% render 'sign' %}</mj-text>"), &["<i>Your shop</i>"]);
    let content = "{% capture all %}<mj-section css-class='mine'/>{% endcapture %}{% render 'layout', content: all %}";
    check(content.to_owned(), &["<!doctype html>", "mine"]);
    check(in_body("{% comment %}<p>{% endcomment %}<!-- <mj-old> -->"), &["!mj-old"]);
}

#[test]
fn content_and_attribute_values_are_preserved() {
    let check = |mjml: String, name: &str, expected: &str| {
        let html = render(&mjml, name).unwrap();
        assert!(html.contains(expected), "{expected} in\n{html}");
    };
    for content in ["Café > Menu", "<b>a</b>\n<i>b</i>", "<p>1 < 2<br><p class=a>`0`", "<!--[if mso]><td><![endif]-->"]
    {
        check(in_column(&format!("<mj-text>{content}</mj-text>")), "", content);
    }
    let text = in_column("<mj-text>{{ customer.name }}</mj-text>");
    check(text, "</mj-text><mj-raw>\u{1b}", "&lt;/mj-text&gt;&lt;mj-raw&gt;\u{1b}");
    let image = in_column(r#"<mj-image alt='the "{{ customer.name }}"'/>"#);
    let awkward = "कु\\`0`' x=\"";
    check(image.clone(), awkward, r#"alt="the &quot;कु\`0`&#39; x=&quot;&quot;""#);
    check(image.replace("alt", "srcset"), awkward, r#"srcset="the &#34;क&#2369;&#92;&#96;0&#96;&#39; x=&quot;&#34;""#);
    check(image, &"a".repeat(300), &format!(r#"alt="the &quot;{}&quot;""#, "a".repeat(300)));
    check(in_head(r#"<mj-title>"{{ customer.name }}"</mj-title>"#), "कु", r#"aria-label="&quot;कु&quot;""#);
    check(in_column("{{ customer.name | raw }}"), "<mj-text>ours</mj-text>", ">ours<");
}

#[test]
fn selectors_set_styles_and_attributes_and_stray_text_is_left_out() {
    let mjml = r#"<mjml owa="desktop"><mj-head>
<mj-style inline="inline">p.big { color: red } p { color: blue } a:hover { color: green }</mj-style>
<mj-html-attributes><mj-selector path=".lead p"><mj-html-attribute name="data-id">7</mj-html-attribute></mj-selector>
</mj-html-attributes></mj-head><mj-body>stray<mj-section><mj-column>
<mj-text css-class="lead"><p class="big" style="margin:0">A</p></mj-text><mj-text><p>B</p></mj-text>
</mj-column></mj-section></mj-body></mjml>"#;
    let html = render(mjml, "").unwrap();
    for expected in [
        r#"<p class="big" data-id="7" style="color: blue;color: red;margin:0">A"#,
        r#"<p style="color: blue">B"#,
        "a:hover{color: green}",
    ] {
        assert!(html.contains(expected), "{expected} in {html}");
    }
    assert!(!html.contains("stray"));
}

#[test]
fn errors_are_reported_at_publish_with_positions() {
    let check = |mjml: String, expected: &str| {
        let set = compile(&mjml);
        let [error] = set.errors() else { panic!("{mjml}: {:?}", set.errors()) };
        let found = format!("{}:{} {}", error.line, error.column, error.reason);
        assert!(error.part == "mjml" && found.starts_with(expected), "{mjml}: {found}");
    };
    check(in_column("<mj-text>é {{ custmer.name }}</mj-text>"), "2:15 unknown variable `custmer`");
    check(
        in_column("{% assign a =\n 'é' -%} <mj-txt/>"),
        "3:10 unknown MJML component `<mj-txt>`: did you mean `<mj-text>`?",
    );
    check(in_column("<p>Hi</p>"), "2:1 unknown MJML component `<p>`: put HTML inside `<mj-text>`");
    check(in_section("<mj-text/>"), "2:1 `<mj-text>` is not allowed in `<mj-section>`: move it into `<mj-column>` or");
    check(in_column("<mj-text>Hi\n<mj-divider/>"), "2:1 `<mj-text>` is not closed: `</mj-text>` is missing");
    check(in_column("<mj-image src='a'>"), "2:1 `<mj-image>` is not closed: end it with `/>`");
    check(in_section("<mj-column>\n<mj-column/>"), "2:1 `<mj-column>` is not closed");
    check(in_column("</mj-text>"), "2:1 `</mj-text>` has no matching opening tag");
    check(in_column("<mj-image src={{ customer.name }} />"), "2:11 invalid attribute: expected `name=\"value\"`");
    check(in_column("<mj-image src='a />\n<mj-image src='b'/>"), "2:11 invalid attribute: expected `name=\"value\"`");
    check(in_column("<{{ customer.name }}/>"), "2:1 expected the name of a component");
    check(in_column("<!-- a"), "2:1 the comment is not closed");
    check(in_body("<mj-include path='head.mjml'/>"), "2:1 `<mj-include>` cannot load files or URLs");
    check(in_body("<mj-raw><mj-include path='a'/></mj-raw>"), "2:9 `<mj-include>` cannot load files or URLs");
    check(in_body("</mj-body><mj-body>"), "2:11 duplicate `<mj-body>`");
    check(
        in_head("<mj-attributes><mj-class/></mj-attributes>"),
        "2:16 `<mj-class>` is missing a required attribute: add `name=",
    );
    check("<mj-section/>".to_owned(), "1:1 incomplete MJML document");
    check("<mjml/>".to_owned(), "1:1 incomplete MJML document");
    let nested = "{% if customer.a %}{% for b in customer.b %}{% else %}\n<mj-a/>{% endfor %}{% else %}{% endif %}";
    check(in_column(nested), "3:1 unknown MJML component `<mj-a>`");
    check(
        in_column("{% case customer.a %}{% when 1 %}{% when 2 %}\n<mj-a/>{% else %}{% endcase %}"),
        "3:1 unknown MJML component",
    );
    check(in_body("{% render 'card' %}"), "2:11 in template `card`: `<mj-column>` is not allowed in `<mj-body>`");
    check(in_body("{% render 'plain' %}"), "2:11 template `plain` has no `mjml`");
    check(in_body("{% render 'mail' %}"), "2:11 template `mail` would render itself");
}

#[test]
fn value_dependent_errors_fail_at_rendering() {
    let check = |mjml: String, name: &str, expected: &str| {
        let error = render(&mjml, name).unwrap_err();
        assert!(error.starts_with("mjml of template `mail`") && error.contains(expected), "{error}");
        assert!(!error.contains("Ada"), "{error}");
    };
    assert!(!render(&in_column("{{ customer.name }}"), "<mj-text>Ada</mj-text>").unwrap().contains("Ada"));
    check(in_column("<mj-image {{ customer.name }}/>"), "href='Ada'", "with both quotes");
    check(in_body("{{ customer.name | raw }}"), "<mj-include path='Ada'/>", "cannot load files");
    check(in_body("{% for n in (1..5000) %}<mj-wrapper>{% endfor %}</mj-wrapper>"), "", "is not closed");
    check(in_column("{% for n in (1..5000) %}<mj-text/>{% endfor %}"), "", "more than 2000 components");
    let carousel = "<mj-carousel>{% for n in (1..51) %}<mj-carousel-image/>{% endfor %}</mj-carousel>";
    check(in_column(carousel), "", "more than 50 images");
    let default = "<mjml><mj-head><mj-attributes><mj-all css-class='{{ customer.name }}'/></mj-attributes></mj-head>\
                   <mj-body>{% for n in (1..1900) %}<mj-section/>{% endfor %}</mj-body></mjml>";
    check(default.to_owned(), &"a".repeat(400_000), "524288 bytes");
}

#[test]
fn preview_renders_despite_missing_values() {
    let mjml = "{% for item in customer.items %}<mj-divider/>{% endfor %}<mj-text>{{ customer.city }}</mj-text>";
    let preview = compile(&in_column(mjml)).preview(&request("Ada")).unwrap();
    let holes: Vec<_> = preview.problems.iter().map(|hole| (&*hole.part, &*hole.variable)).collect();
    assert_eq!(holes, [("mjml", "customer.items"), ("mjml", "customer.city")]);
    assert!(preview.html.unwrap().contains(">{{ customer.city }}<"));
}

proptest! {
    #[test]
    fn no_value_changes_the_markup(name in r#"a([<>"'&`\\\x00-\x1f 0é\u{301}\u{ffff}]|</mj-text>|-->){0,12}"#) {
        let mjml = "<mjml><mj-head><mj-title>@</mj-title><mj-preview>@</mj-preview></mj-head><mj-body>\
                    <mj-section background-url='@'><mj-column css-class=\"@\"><mj-text color='\"@\"'>@</mj-text>\
                    <mj-button href='@'>@</mj-button></mj-column></mj-section></mj-body></mjml>";
        let markup = |name: &str| -> String {
            let html = render(&mjml.replace('@', "{{ customer.name }}"), name).unwrap();
            html.matches(['<', '>', '"', '\'']).collect()
        };
        prop_assert_eq!(markup(&name), markup("a"));
    }
}

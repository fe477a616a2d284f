//! Compares emails from shared layouts with previews, which are always rendered in full.

use std::collections::{BTreeMap, BTreeSet};

use baton_journey::template::{TemplateContent, TemplateTranslation};
use baton_model::ids::DefinitionsVersion;
use baton_model::language::Language;
use baton_model::value::Value;
use baton_ports::channel::{MessageFormat, RenderRequest, RenderedMessage, TemplateVariables};
use proptest::prelude::*;
use proptest::sample::select;

use super::*;
use crate::{TemplateSet, TemplateSource, add_tracking};

/// HTML whose layout is shared. `A` and `B` stand for a customer's values.
const ORDINARY: &[&str] = &[
    "A",
    "AB é\r\n",
    "&A;",
    "<p title='A'>Hello B</p>",
    "<a href=\"https://shop.example/?a=1&amp;b=2\" class=b>Tea</a>",
    "<a href=\"A\">B</a>",
    "<a title='B' href='https://shop.example/?q=A'>",
    "<!--[if mso]><a href=\"https://shop.example/A\"><![endif]-->",
    "<style>a { color: A }</style></body>",
    "{% if customer.a contains 'e' %}<a href='https://shop.example/e'>{% else %}B{% endif %}",
    "{% for item in customer.items %}<a href=\"https://shop.example/{{ item }}\">{{ forloop.index }}</a>{% endfor %}",
    "{% tablerow item in customer.items %}{{ item }}{% endtablerow %}",
    "{% capture card %}<b>A</b>{% endcapture %}{{ card }}",
    "{{ vars.offer }}",
];

/// HTML in which a value can change the structure.
const IRREGULAR: &[&str] = &[
    "{{ customer.a | raw }}",
    "{{ customer.b | newline_to_br }}",
    "<A href='https://shop.example'>",
    "<a href=A title='>'>",
    "<a A href='https://shop.example'>",
    "<!-- A>",
    "<style></A>",
    "<a href=\"",
    "-->",
    "<",
    "\u{6}0 \u{7}",
];

const COMPONENTS: &[&str] = &[
    "<mj-button href=\"A\">B</mj-button>",
    "<mj-image src='https://shop.example/A.png' alt=\"B\" href=\"https://shop.example\" />",
    "{% for item in customer.items %}</mj-column><mj-column><mj-text>{{ item }}</mj-text>{% endfor %}",
    "<mj-social><mj-social-element name=\"facebook\" href=\"A\" /></mj-social>",
    "<mj-navbar base-url=\"https://shop.example/\"><mj-navbar-link href=\"A\">B</mj-navbar-link></mj-navbar>",
];

const IRREGULAR_COMPONENTS: &[&str] = &["<mj-image src=\"a.png\" width=\"A\" />", "<mj-raw>A</mj-raw>B"];

const VALUES: &[&str] = &[
    "a",
    "style",
    "amp",
    "--",
    "=",
    " ",
    "\r",
    "\n",
    "40px",
    "Zoë हिंदी",
    "data-no-track",
    "https://other.example/?b&c",
    "unsubscribe",
    "<a href='https://other.example'>",
    "\"></mj-text>",
    "`0`\\",
    "\u{2}\u{6}0 \u{7}",
];

const OFFER: &str = "<a href=\"https://shop.example/offer\">Offer</a>";

fn content(body: &str) -> TemplateContent {
    let body = body.replace('A', "{{ customer.a }}").replace('B', "{{ customer.b }}");
    let content = TemplateContent { subject: Some("News".to_owned()), ..TemplateContent::default() };
    if !body.contains("<mj-") {
        return TemplateContent { html: Some(body), ..content };
    }
    let head = "<mj-head><mj-title>{{ customer.a }}</mj-title><mj-preview>{{ customer.b }}</mj-preview></mj-head>";
    let mjml = format!("<mjml>{head}<mj-body><mj-section><mj-column>{body}</mj-column></mj-section></mj-body></mjml>");
    TemplateContent { mjml: Some(mjml), ..content }
}

fn compile(body: &str, german_body: &str) -> TemplateSet {
    let german = TemplateTranslation { name: "de".to_owned(), content: content(german_body) };
    TemplateSet::parse([TemplateSource {
        id: "news".parse().unwrap(),
        content: content(body),
        languages: BTreeMap::from([(Language::new("de").unwrap(), german)]),
        variables: BTreeSet::from(["offer".to_owned()]),
        trusted_literals: BTreeSet::from([OFFER.to_owned()]),
    }])
}

/// The first two values are `A` and `B`, and the others are the items.
fn request(values: &[impl AsRef<str>], language: &str) -> RenderRequest {
    let values: Vec<_> = values.iter().map(|value| Value::from(value.as_ref())).collect();
    let customer = [("a", values[0].clone()), ("b", values[1].clone()), ("items", Value::List(values[2..].to_vec()))];
    RenderRequest {
        version: DefinitionsVersion(1),
        template: "news".parse().unwrap(),
        form: MessageFormat::Email { from: None },
        to: "ada@example.org".to_owned(),
        language: Language::new(language),
        unsubscribe_label: None,
        unsubscribe: None,
        variables: TemplateVariables {
            customer: customer.into_iter().map(|(name, value)| (name.to_owned(), value)).collect(),
            vars: [("offer".to_owned(), Value::from(OFFER))].into_iter().collect(),
            ..TemplateVariables::default()
        },
    }
}

fn render(set: &TemplateSet, request: &RenderRequest) -> Option<EmailHtml> {
    if let Ok(RenderedMessage::Email(email)) = set.render(request) { email.html } else { None }
}

/// Returns the HTML before and after tracking is added.
fn with_and_without_tracking(mut html: EmailHtml) -> [String; 2] {
    let untracked = html.to_string();
    add_tracking(&mut html, &|url| Some(format!("https://track.example/{url}")), Some("pixel"));
    [untracked, html.to_string()]
}

fn any_body() -> impl Strategy<Value = String> {
    let fragment = prop_oneof![6 => select(ORDINARY), 1 => select(IRREGULAR)];
    let html = prop::collection::vec(fragment, 1..5).prop_map(|fragments| fragments.concat());
    let component = prop_oneof![
        5 => html.clone().prop_map(|html| format!("<mj-text>{html}</mj-text>")),
        5 => select(COMPONENTS).prop_map(str::to_owned),
        1 => select(IRREGULAR_COMPONENTS).prop_map(str::to_owned),
    ];
    prop_oneof![2 => html, 1 => prop::collection::vec(component, 1..3).prop_map(|components| components.concat())]
}

fn any_request() -> impl Strategy<Value = (Vec<String>, &'static str)> {
    let value = prop::collection::vec(select(VALUES), 0..3).prop_map(|parts| parts.concat());
    (prop::collection::vec(value, 2..5), select(&["en", "de"][..]))
}

proptest! {
    #[test]
    fn shared_layout_gives_the_same_html_as_a_full_rendering(
        body in any_body(),
        german_body in any_body(),
        recipients in prop::collection::vec(any_request(), 3),
    ) {
        let set = compile(&body, &german_body);
        for (values, language) in recipients {
            let request = request(&values, language);
            let full = set.preview(&request).unwrap().html.map(EmailHtml::from);
            prop_assert_eq!(render(&set, &request).map(with_and_without_tracking), full.map(with_and_without_tracking));
        }
    }
}

#[test]
fn recipients_share_a_layout_that_has_none_of_their_values() {
    let in_mjml = format!("<mj-text>{}</mj-text>{}", ORDINARY.concat(), COMPONENTS.concat());
    for body in ORDINARY.iter().copied().chain([&*in_mjml]) {
        let set = compile(body, "");
        let first_piece = |name| match render(&set, &request(&[name; 3], "en")).unwrap().0.remove(0) {
            HtmlPiece::Shared(shared) => shared,
            _ => panic!("rendered in full: {body}"),
        };
        assert!(Arc::ptr_eq(&first_piece("<Lovelace>"), &first_piece("O'Hopper & co")), "{body}");
    }
    assert!(LAYOUTS.iter().all(|(frame, _)| !frame.text.contains("Lovelace") && !frame.text.contains("Hopper")));
}

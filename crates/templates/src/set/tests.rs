//! Tests compiling a `TemplateSet` and rendering whole messages from it.

use std::collections::BTreeSet;

use baton_journey::template::TemplateContent;
use baton_model::text_id::TemplateId;
use baton_model::value::{Fields, Value};
use baton_ports::channel::{EmailMessage, MessageFormat, ShortMessage, TemplateVariables};

use super::*;

fn id(text: &str) -> TemplateId {
    TemplateId::new(text).unwrap()
}

fn texts(subject: Option<&str>, text: &str, html: Option<&str>) -> TemplateContent {
    let [subject, html] = [subject, html].map(|text| text.map(str::to_owned));
    TemplateContent { subject, text: text.to_owned(), html, ..TemplateContent::default() }
}

fn source(name: &str, subject: Option<&str>, text: &str, html: Option<&str>) -> TemplateSource {
    TemplateSource {
        id: id(name),
        content: texts(subject, text, html),
        languages: BTreeMap::new(),
        variables: BTreeSet::from(["link".to_owned(), "list".to_owned()]),
        trusted_literals: BTreeSet::from(["<b>10 % off</b>".to_owned()]),
    }
}

fn compiled(sources: impl IntoIterator<Item = TemplateSource>) -> TemplateSet {
    let set = TemplateSet::compile(sources);
    assert_eq!(set.errors(), []);
    set
}

fn request(template: &str, form: MessageFormat) -> RenderRequest {
    let fields = |name: &str, value: &str| Fields::from_iter([(name.to_owned(), Value::from(value))]);
    let variables = TemplateVariables {
        customer: fields("name", "Ada & co").into_iter().chain(fields("id", "ada")).collect(),
        event: fields("name", "Order Completed"),
        context: fields("cart", "c-1"),
        vars: fields("link", "shop://cart"),
        message: fields("id", "m-1"),
    };
    RenderRequest {
        version: DefinitionsVersion(3),
        template: id(template),
        form,
        to: "ada@example.org".to_owned(),
        language: None,
        unsubscribe_label: None,
        unsubscribe: Some("https://shop.example/u/1".to_owned()),
        variables,
    }
}

const EMAIL: MessageFormat = MessageFormat::Email { from: None };

#[test]
fn one_template_renders_as_email_and_short_message() {
    let text = "{{ event.name }} {{ context.cart }} {{ message.id }}";
    let set = compiled([source(
        "cart",
        Some(" Hi {{ customer.name }}\n"),
        text,
        Some("<p>{{ customer.name | escape }}</p>"),
    )]);
    let email = EmailMessage {
        from: None,
        reply_to: None,
        to: "ada@example.org".to_owned(),
        unsubscribe: Some("https://shop.example/u/1".to_owned()),
        subject: "Hi Ada & co".to_owned(),
        text: Some("Order Completed c-1 m-1".to_owned()),
        html: Some("<p>Ada &amp; co</p>".to_owned().into()),
        extras: Box::default(),
    };
    assert_eq!(set.render(&request("cart", EMAIL)).unwrap(), RenderedMessage::Email(email));
    let note = ShortMessage {
        hosted_template: None,
        to: "ada@example.org".to_owned(),
        title: Some("Hi Ada & co".to_owned()),
        body: "Order Completed c-1 m-1".to_owned(),
        data: Fields::from_iter([("link".to_owned(), Value::from("shop://cart"))]),
    };
    assert_eq!(set.render(&request("cart", MessageFormat::Note)).unwrap(), RenderedMessage::Note(note));
}

#[test]
fn render_errors_name_their_cause() {
    let set = compiled([
        source("plain", None, "hello", None),
        source("missing", Some("{{ customer.first_name }}"), "x", None),
        source("long", Some("{{ customer.name }}"), "{% for x in vars.list %}{% endfor %}", None),
    ]);
    let check = |template: &str, expected: &str| {
        assert_eq!(set.render(&request(template, EMAIL)).unwrap_err().to_string(), expected);
    };
    check("plain", "subject of template `plain`: an email needs a subject; add `subject` to the template");
    check(
        "missing",
        "subject of template `missing`: `customer.first_name` has no value for customer `ada`: give it one, or write `| default: …` or `{% if %}`",
    );
    check("none", "template `none` is not in definitions version 3");
    assert!(set.render(&request("plain", MessageFormat::Note)).is_ok());
}

#[test]
fn html_escapes_customer_data_but_not_document_literals() {
    let html = "<p>{{ customer.name }} {{ vars.link }} {{ vars.list }}</p>";
    let set = compiled([source("offer", Some("{{ customer.name }}"), "{{ customer.name }}", Some(html))]);
    let mut request = request("offer", EMAIL);
    let name = Value::from("<a href='//evil.example'>Ada</a>\r\nBcc: all");
    request.variables.customer.insert("name".to_owned(), name);
    let offer = Value::from("<b>10 % off</b>");
    request.variables.vars.insert("link".to_owned(), offer.clone());
    request.variables.vars.insert("list".to_owned(), Value::List(vec![offer, Value::from("<b>free</b>")]));
    let RenderedMessage::Email(email) = set.render(&request).unwrap() else { panic!("expected an email") };
    assert_eq!(email.subject, "<a href='//evil.example'>Ada</a> Bcc: all");
    assert_eq!(email.text.unwrap(), "<a href='//evil.example'>Ada</a>\r\nBcc: all");
    assert_eq!(
        email.html.unwrap().to_string(),
        "<p>&lt;a href=&#39;//evil.example&#39;&gt;Ada&lt;/a&gt;\r\nBcc: all <b>10 % off</b> \
         <b>10 % off</b>&lt;b&gt;free&lt;/b&gt;</p>"
    );
}

#[test]
fn a_template_is_compiled_with_those_that_it_renders() {
    let with_footer = |footer: &'static str| {
        move |name: &TemplateId| match name.as_str() {
            "letter" => Some(source("letter", None, "{% if true %}{% render 'body' %}{% endif %}", None)),
            "body" => Some(source("body", None, "hello{% render 'footer' %}", None)),
            "footer" => Some(source("footer", None, footer, None)),
            other => panic!("`{other}` is not needed"),
        }
    };
    let set = TemplateSet::for_template(&id("letter"), &with_footer(", bye"));
    let whole = compiled([source("letter", None, "hello, bye", None)]);
    let request = request("letter", MessageFormat::Note);
    assert_eq!(set.render(&request).unwrap(), whole.render(&request).unwrap());
    assert!(set.is_compiled_from(&with_footer(", bye")));
    assert!(!set.is_compiled_from(&with_footer(", farewell")));
}

#[test]
fn all_errors_of_a_set_are_reported_together() {
    let sources = [
        source("good", None, "hello", None),
        source("bad", Some("{{ customer.name"), "line 1\n{{ customer.name | loud }}", Some("{% if %}")),
    ];
    let set = TemplateSet::compile(sources);
    let errors: Vec<String> = set.errors().iter().map(TemplateCompileError::to_string).collect();
    assert_eq!(errors.len(), 3, "{errors:?}");
    assert!(errors[0].starts_with("subject of template `bad`, line 1, column 1: "), "{errors:?}");
    assert!(errors[1].starts_with("text of template `bad`, line 2, column 20: "), "{errors:?}");
    assert!(errors[2].starts_with("html of template `bad`, line 1, column 6: "), "{errors:?}");
    // A published set keeps working, except for the template that cannot be parsed.
    assert!(set.render(&request("good", MessageFormat::Note)).is_ok());
    let error = set.render(&request("bad", MessageFormat::Note)).unwrap_err().to_string();
    assert!(error.starts_with("subject of template `bad`: "), "{error}");
}

#[test]
fn templates_render_shared_parts() {
    let html = Some("<i>{{ link }}</i> {{ customer.name }}");
    let letter = "Hi{% render 'footer', link: vars.link %}{% render 'row' for vars.list as row %}";
    let set = compiled([
        source("footer", None, "{% assign x = 1 %}-- {{ link }} {{ customer.name }}", html),
        source("row", None, " {{ forloop.index }}{{ row }}", Some("{{ row }}")),
        source("letter", Some("S"), letter, Some(letter)),
    ]);
    let mut request = request("letter", EMAIL);
    request.variables.vars.insert("list".to_owned(), Value::List(vec![Value::from("a"), Value::from("<b>")]));
    let RenderedMessage::Email(email) = set.render(&request).unwrap() else { panic!("expected an email") };
    assert_eq!(email.text.unwrap(), "Hi-- shop://cart Ada & co 1a 2<b>");
    assert_eq!(email.html.unwrap().to_string(), "Hi<i>shop://cart</i> Ada &amp; coa&lt;b&gt;");
}

#[test]
fn a_shared_part_that_cannot_be_rendered_is_refused() {
    let check = |text: &str, html: Option<&str>, expected: &str| {
        let mut bare = source("bare", None, text, html);
        bare.variables.clear();
        let other = source("other", None, "{{ vars.link }}{% render 'round' %}", None);
        let round = source("round", None, "{% render 'bare' %}", None);
        let set = TemplateSet::compile([bare, other, round]);
        let errors = set.errors();
        assert!(errors.iter().any(|error| error.reason == expected), "{text}: {errors:?}");
    };
    check("{% render 'footr' %}", None, "unknown template `footr`");
    check(
        "{% render 'other' %}",
        None,
        "template `other` needs `vars.link`: declare it under `vars` in this template too",
    );
    check("x", Some("{% render 'round' %}"), "template `round` has no `html`");
    check("{% render 'round' %}", None, "template `bare` would render itself in an endless loop");
}

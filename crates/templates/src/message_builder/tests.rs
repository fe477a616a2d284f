//! Tests senders, translations, provider templates and previews, by compiling and rendering whole templates.

use std::collections::BTreeSet;

use baton_journey::template::TemplateTranslation;
use baton_model::ids::DefinitionsVersion;
use baton_model::value::{Fields, Value};

use super::*;
use crate::set::TemplateSource;

const EMAIL: MessageFormat = MessageFormat::Email { from: None };

fn texts(from: &str, reply_to: &str, subject: &str, text: &str) -> TemplateContent {
    let [from, reply_to, subject] =
        [from, reply_to, subject].map(|text| Some(text.to_owned()).filter(|t| !t.is_empty()));
    TemplateContent { from, reply_to, subject, text: text.to_owned(), ..TemplateContent::default() }
}

fn template(id: &str, content: TemplateContent, languages: &[(&str, TemplateContent)]) -> TemplateSource {
    let variant = |(name, content): &(&str, TemplateContent)| {
        (Language::new(name).unwrap(), TemplateTranslation { name: (*name).to_owned(), content: content.clone() })
    };
    let languages = languages.iter().map(variant).collect();
    let variables = BTreeSet::from(["code".to_owned()]);
    TemplateSource {
        id: TemplateId::new(id).unwrap(),
        content,
        languages,
        variables,
        trusted_literals: BTreeSet::new(),
    }
}

fn request(customer: &[(&str, &str)], language: Option<&str>) -> RenderRequest {
    let fields = customer.iter().map(|(name, text)| ((*name).to_owned(), Value::from(*text)));
    let customer: Fields = fields.chain([("id".to_owned(), Value::from("ada"))]).collect();
    RenderRequest {
        version: DefinitionsVersion(1),
        template: TemplateId::new("hello").unwrap(),
        form: EMAIL,
        to: "ada@example.org".to_owned(),
        language: language.map(|tag| Language::new(tag).unwrap()),
        unsubscribe_label: None,
        unsubscribe: None,
        variables: TemplateVariables { customer, ..TemplateVariables::default() },
    }
}

fn compile(sources: impl IntoIterator<Item = TemplateSource>) -> TemplateSet {
    let set = TemplateSet::compile(sources);
    assert_eq!(set.errors(), []);
    set
}

fn render_email(set: &TemplateSet, request: &RenderRequest) -> Result<EmailMessage, String> {
    match set.render(request).map_err(|error| error.to_string())? {
        RenderedMessage::Email(email) => Ok(email),
        other => panic!("expected an email: {other:?}"),
    }
}

#[test]
fn a_time_that_is_labelled_as_utc_is_in_utc() {
    for (text, expected) in [
        ("{{ customer.at | date: '%Y%m%d' }}T{{ customer.at | date: '%H%M%S' }}Z", "20260312T030000Z"),
        ("{{ customer.at | date: '%-d %H:%M' }} (UTC)", "12 03:00 (UTC)"),
        ("{{ customer.at | date: '%-d' }} at {{ customer.at | date: '%R' }}</b> GMT.", "12 at 03:00</b> GMT."),
        ("{{ customer.at | date: '%T' | append: 'Z' }}", "03:00:00Z"),
        ("{{ customer.at | local_date: '%-d %R' }} ({{ customer.at | date: '%R' }} UTC)", "11 20:00 (03:00 UTC)"),
        ("{{ customer.at | date: '%-d %R' }} ({{ customer.at | date: '%R' }} UTC)", "11 20:00 (03:00 UTC)"),
        ("{{ customer.at | date: '%H' }} - {{ customer.at | date: '%R' }}&nbsp;UTC", "03 - 03:00&nbsp;UTC"),
        ("{{ customer.at | date: '%R' }} UTC on the {{ customer.at | date: '%-d' }}th", "03:00 UTC on the 12th"),
        ("At {{ customer.at | date: '%R' }}. Sent {{ customer.at | date: '%R' }} UTC", "At 20:00. Sent 03:00 UTC"),
        ("{{ customer.at | date: '%R' }} UTC-7", "20:00 UTC-7"),
        ("{{ customer.at | date: '%-d %H:%M' }} Zoom", "11 20:00 Zoom"),
        ("{{ customer.at | date: '%H:%M' }}, {{ customer.at | date: '%H:%M', 'UTC' }} UTC", "20:00, 03:00 UTC"),
    ] {
        let set = compile([template("hello", texts("", "", "Hello", text), &[])]);
        let mut request = request(&[("at", "2026-03-12T03:00:00Z")], None);
        request.variables.message.insert("timezone".to_owned(), "America/Los_Angeles".into());
        assert_eq!(render_email(&set, &request).unwrap().text.as_deref(), Some(expected));
    }
}

#[test]
fn the_time_of_sending_is_no_day_even_at_midnight_utc() {
    let text = "{{ now | date: '%-d' }} {{ 'now' | date: '%s' | plus: 86400 | date: '%-d' }}";
    let set = compile([template("hello", texts("", "", "Hello", text), &[])]);
    let mut request = request(&[], None);
    let message = [("timezone", "America/New_York"), ("time", "2026-03-12T00:00:00Z")];
    request.variables.message.extend(message.map(|(name, text)| (name.to_owned(), text.into())));
    assert_eq!(render_email(&set, &request).unwrap().text.as_deref(), Some("11 12"));
}

#[test]
fn values_cannot_inject_mailboxes_or_headers() {
    let check = |name: &str, case: &str, expected: Result<[Option<&str>; 2], &str>| {
        let reply_to = "{% if customer.case %}case-{{ customer.case }}@shop.example{% endif %}";
        let set = compile([template("hello", texts("{{ customer.name }} <a@shop.example>", reply_to, "S", "T"), &[])]);
        let mut request = request(&[("name", name), ("case", case)], None);
        if case.is_empty() {
            request.variables.customer.remove("case");
        }
        let found = render_email(&set, &request);
        let expected = expected.map(|mailboxes| mailboxes.map(|mailbox| mailbox.map(str::to_owned)));
        match (found.map(|email| [email.from, email.reply_to]), expected) {
            (Err(found), Err(expected)) => assert!(found.starts_with(expected), "{found}"),
            (found, expected) => assert_eq!(found, expected.map_err(str::to_owned)),
        }
    };
    check("Ada", "7", Ok([Some("Ada <a@shop.example>"), Some("case-7@shop.example")]));
    check("Ada", "", Ok([Some("Ada <a@shop.example>"), None]));
    check(
        "Eve <eve@evil.example>\r\nBcc: all@shop.example,",
        "7",
        Ok([Some(r#""Eve <eve@evil.example> Bcc: all@shop.example," <a@shop.example>"#), Some("case-7@shop.example")]),
    );
    let no_mailbox = "reply_to of template `hello`: invalid email address `case-";
    check("Ada", "7@evil.example, x", Err(no_mailbox));
    check("Ada", "7\r\nBcc: all", Err(no_mailbox));
}

#[test]
fn always_invalid_mailboxes_are_rejected() {
    let check = |from: &str, expected: &str| {
        let set = TemplateSet::compile([template("hello", texts(from, "", "S", "T"), &[])]);
        let errors: Vec<String> = set.errors().iter().map(ToString::to_string).collect();
        assert_eq!(errors, [format!("from of template `hello`, line 1, column {expected}")]);
    };
    check("Shop", "1: invalid email address `Shop`: expected `Name <user@host>` or `user@host`");
    check("  ", "1: the field is empty: add an address such as `Shop <hello@shop.example>`, or remove the field");
    check("{{ customer.x }} <a@b.example>, {{ customer.y }} <c@d.example>", "1: expected one address, found several");
    check("{{ custmer.x }}@b.example", "4: unknown variable `custmer`: did you mean `customer`?");
}

#[test]
fn content_and_shared_parts_use_the_nearest_language() {
    let footer = |text: &str| texts("", "", "", text);
    let hello = |word: &str| texts("", "", word, &format!("{word}{{% render 'footer' %}}"));
    let mut german = hello("Hallo");
    german.from = Some("Laden <a@laden.example>".to_owned());
    let default_content = TemplateContent { from: Some("a@shop.example".to_owned()), ..hello("Hello") };
    let languages = [("de", german), ("fr_CA", hello("Allô"))];
    let set = compile([
        template("hello", default_content, &languages),
        template("footer", footer(" shop"), &[("de", footer(" Laden")), ("es", footer(" tienda"))]),
    ]);
    let check = |language: Option<&str>, expected: [&str; 3]| {
        let email = render_email(&set, &request(&[], language)).unwrap();
        let found = [email.from.unwrap(), email.subject, email.text.unwrap()];
        assert_eq!(found, expected, "{language:?}");
    };
    check(None, ["a@shop.example", "Hello", "Hello shop"]);
    check(Some("de-AT"), ["Laden <a@laden.example>", "Hallo", "Hallo Laden"]);
    check(Some("fr-CA"), ["a@shop.example", "Allô", "Allô shop"]);
    check(Some("fr"), ["a@shop.example", "Hello", "Hello shop"]);
    // Only the footer has a Spanish translation, and using it would mix two languages.
    check(Some("es"), ["a@shop.example", "Hello", "Hello shop"]);
}

#[test]
fn every_language_is_checked() {
    let languages =
        [("de", texts("x", "", "S", "\n {{ custmer.name }}")), ("fr", texts("", "", "S", "{% render 'hello' %}"))];
    let set = TemplateSet::compile([template("hello", texts("", "", "S", "T"), &languages)]);
    let errors: Vec<String> = set.errors().iter().map(ToString::to_string).collect();
    let [sender, german, french] = &errors[..] else { panic!("{errors:?}") };
    assert!(
        sender.starts_with("languages.de.from of template `hello`, line 1, column 1: invalid email address `x`"),
        "{sender}"
    );
    assert!(
        german.starts_with("languages.de.text of template `hello`, line 2, column 5: unknown variable"),
        "{german}"
    );
    assert!(french.starts_with("languages.fr.text of template `hello`, line 1, column 11: template"), "{french}");
    let set = compile([template("hello", texts("", "", "S", "T"), &[("de", texts("", "", "S", "{{ customer.x }}"))])]);
    let error = render_email(&set, &request(&[], Some("de"))).unwrap_err();
    assert!(error.starts_with("languages.de.text of template `hello`: `customer.x` has no value"), "{error}");
}

#[test]
fn preview_shows_all_missing_values_inline() {
    let text = "Hi {{ customer.name }}, {{ vars.code }}{% for item in event.properties.items %}{{ item }}{% endfor %}\
                {{ vars.code }}{{ customer.plan | default: 'free' }}{{ customer.x | date: '%Y' }}";
    let html = Some("<a href=\"{{ customer.site }}\">{{ customer.name }}</a>".to_owned());
    let reply_to = "case-{{ context.case }}@shop.example";
    let default_content =
        TemplateContent { html, ..texts("Shop <a@shop.example>", reply_to, "{{ customer.a }}!", text) };
    let set = compile([template("hello", default_content, &[])]);
    let request = request(&[("name", "<Ada>")], None);
    let preview = set.preview(&request).unwrap();
    let some = |text: &str| Some(text.to_owned());
    assert_eq!(preview.from, some("Shop <a@shop.example>"));
    assert_eq!(preview.reply_to, some("case-{{ context.case }}@shop.example"));
    assert_eq!(preview.subject, some("{{ customer.a }}!"));
    let expected = "Hi <Ada>, {{ vars.code }}{{ event.properties.items }}{{ vars.code }}free{{ customer.x }}";
    assert_eq!(preview.text, some(expected));
    assert_eq!(preview.html, some("<a href=\"{{ customer.site }}\">&lt;Ada&gt;</a>"));
    let holes: Vec<(&str, &str)> = preview.problems.iter().map(|hole| (&*hole.part, &*hole.variable)).collect();
    let expected = [
        ("reply_to", "context.case"),
        ("subject", "customer.a"),
        ("text", "vars.code"),
        ("text", "event.properties.items"),
        ("text", "customer.x"),
        ("html", "customer.site"),
    ];
    assert_eq!(holes, expected);
    assert_eq!(preview.problems[0].reason, "has no value for customer `ada`");
    // Rendering the real message fails with the first missing value.
    assert!(render_email(&set, &request).unwrap_err().contains("`customer.a` has no value"));
}

#[test]
fn only_email_previews_have_a_sender_and_need_a_subject() {
    let set = compile([template("hello", texts("a@shop.example", "", "", "{{ 1 | divided_by: customer.n }}"), &[])]);
    let request = request(&[("n", "0")], None);
    let holes = |preview: MessagePreview| -> Vec<String> {
        preview.problems.iter().map(|hole| format!("{}: {}", hole.part, hole.reason)).collect()
    };
    let preview = set.preview(&RenderRequest { form: MessageFormat::Note, ..request.clone() }).unwrap();
    assert_eq!((preview.from.clone(), preview.text.clone(), holes(preview).len()), (None, None, 1));
    assert_eq!(
        holes(set.preview(&request).unwrap())[0],
        "subject: an email needs a subject; add `subject` to the template"
    );
}

fn with_provider_template(language: &str, parameters: &[&str]) -> TemplateContent {
    let parameters = parameters.iter().map(|text| (*text).to_owned()).collect();
    let hosted = Some(ProviderTemplateDocument {
        name: "shipped".to_owned(),
        language: language.to_owned(),
        parameters,
        image: None,
        links: Vec::new(),
    });
    TemplateContent { provider_template: hosted, ..texts("", "", "S", "T") }
}

#[test]
fn provider_template_parameters_are_single_lines() {
    let german = with_provider_template("de", &["{% render 'footer' %}"]);
    let set = compile([
        template("hello", with_provider_template("en_US", &["R&D", "{{ customer.name }}"]), &[("de", german)]),
        template("footer", texts("", "", "", "Dein\nLaden"), &[]),
    ]);
    let check = |name: &str, language: Option<&str>, expected: &str| {
        let request = RenderRequest { form: MessageFormat::Note, ..request(&[("name", name)], language) };
        let found = match set.render(&request) {
            Ok(RenderedMessage::Note(ShortMessage { hosted_template: Some(hosted), .. })) => {
                assert_eq!(set.preview(&request).unwrap().hosted_template.as_ref(), Some(&hosted));
                format!("{} {} {}", hosted.name, hosted.language, hosted.parameters.join("|"))
            }
            other => other.unwrap_err().to_string(),
        };
        assert!(found.starts_with(expected), "{found}");
    };
    check(" <A>\r\n\tda      L\u{2028}1\u{a0}€", None, "shipped en_US R&D|<A> da L 1\u{a0}€");
    check("Ada", Some("de-AT"), "shipped de Dein Laden");
    check(" \n", None, "held.parameters[1] of template `hello`: the parameter is empty, which providers reject");
    check(&"a".repeat(5_000), None, "held.parameters[1] of template `hello`");

    // An email does not use the provider template, so its parameters cannot be missing.
    let nameless = request(&[], None);
    assert!(render_email(&set, &nameless).is_ok() && set.preview(&nameless).unwrap().hosted_template.is_none());
    let preview = set.preview(&RenderRequest { form: MessageFormat::Note, ..nameless }).unwrap();
    assert_eq!(preview.hosted_template.unwrap().parameters, ["R&D", "{{ customer.name }}"]);
    assert_eq!(preview.problems[0].part, "held.parameters[1]");
}

#[test]
fn parameters_are_checked_at_publish() {
    let german = with_provider_template("de", &["{{ unsubscribe_url }}", "Hallo {{ custmer.name }}"]);
    let set = TemplateSet::compile([template("hello", with_provider_template("en", &[""]), &[("de", german)])]);
    let errors: Vec<String> = set.errors().iter().map(ToString::to_string).collect();
    let [empty, german] = &errors[..] else { panic!("{errors:?}") };
    assert!(
        empty.starts_with("held.parameters[0] of template `hello`, line 1, column 1: the parameter is empty"),
        "{empty}"
    );
    assert!(german.starts_with("languages.de.held.parameters[1] of template `hello`, line 1, column 10"), "{german}");
}

#[test]
fn each_language_has_html_or_mjml_of_its_own() {
    let mjml = Some("<mjml><mj-body><mj-raw>Hello</mj-raw></mj-body></mjml>".to_owned());
    let german = TemplateContent { html: Some("<p>Hallo".to_owned()), ..texts("", "", "S", "T") };
    let set = compile([template("hello", TemplateContent { mjml, ..texts("", "", "S", "T") }, &[("de", german)])]);
    for (language, expected) in [(None, "<!doctype html>"), (Some("de"), "<p>Hallo")] {
        let request = request(&[], language);
        let html = render_email(&set, &request).unwrap().html.map(|html| html.to_string());
        assert_eq!(set.preview(&request).unwrap().html, html);
        assert!(html.unwrap().starts_with(expected));
    }
}

#[test]
fn a_marketing_email_gets_the_unsubscribe_link_only_where_it_shows_none() {
    const URL: &str = "https://shop.example/unsubscribe/a";
    let link = format!(r#"<p style="text-align:center;font-size:13px"><a href="{URL}">Stop &amp; go</a></p>"#);
    for (html, expected) in [
        ("<body>Sale</body>", format!("<body>Sale{link}</body>")),
        ("Sale{% if false %}{{ unsubscribe_url }}{% endif %}", format!("Sale{link}")),
        (r#"<a href="{{ unsubscribe_url }}">No</a>"#, format!(r#"<a href="{URL}">No</a>"#)),
    ] {
        let content = TemplateContent { html: Some(html.to_owned()), ..texts("", "", "Sale", "Sale") };
        let set = compile([template("hello", content, &[])]);
        let unsubscribe_label = Some("Stop & go".to_owned());
        let request = RenderRequest { unsubscribe: Some(URL.to_owned()), unsubscribe_label, ..request(&[], None) };
        let email = render_email(&set, &request).unwrap();
        assert_eq!(email.html.unwrap().to_string(), expected);
        assert_eq!(email.text.unwrap(), format!("Sale\n\nStop & go: {URL}\n"));
        assert_eq!(set.preview(&request).unwrap().html.unwrap(), expected);
    }
}

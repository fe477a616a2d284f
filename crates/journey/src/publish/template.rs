//! Validates and compiles `Template` documents.

use std::collections::BTreeMap;
use std::sync::Arc;

use baton_model::brand::Brand;
use baton_model::language::Language;
use baton_model::taxonomy::Taxonomy;
use baton_model::text_id::{PurposeId, TemplateId};
use baton_rules::ReferenceTarget;

use super::{blocks, variables};
use crate::definitions::Definitions;
use crate::document::template::TemplateDocument;
use crate::document::{Document, DocumentBody, DocumentKind, ONLY_ID};
use crate::error::{DocumentErrors, DocumentReporter};
use crate::publish::reporter;
use crate::template::email::{ENTRIES_MAX, EmailOptions};
use crate::template::markdown::literal;
use crate::template::{
    BUTTONS_MAX, PARAMETERS_MAX, ProviderTemplateDocument, Template, TemplateContent, TemplateTranslation,
};
use crate::text::path::DocumentPath;

/// Compiles the templates among `documents`. Their Liquid is checked in `baton-templates`.
pub(crate) fn compile(
    documents: &[Document],
    set: &Definitions,
    errors: &mut DocumentErrors,
) -> BTreeMap<TemplateId, Template> {
    let mut templates = BTreeMap::new();
    for document in documents {
        let DocumentBody::Template(body) = &document.body else {
            continue;
        };
        let mut reporter = reporter(document, errors);
        for name in body.vars.keys().filter(|name| !is_variable_name(name)) {
            let message =
                format!("invalid variable name `{name}`: expected a letter followed by letters, digits or `_`");
            reporter.add(&DocumentPath::root().field("vars").field(name), message);
        }
        let root = DocumentPath::root();
        for (path, content) in body.all_content() {
            if content.html.is_some() && content.mjml.is_some() {
                reporter.add(&path.field("mjml"), "`mjml` and `html` both define the HTML body: remove one of them");
            }
            if let Some(template) = &content.provider_template {
                check_provider_template(template, &path.field("held"), &mut reporter);
            }
        }
        check_tracking(body, &set.taxonomy, &mut reporter);
        if body.view_in_browser && !body.has_html() {
            let message =
                "only an HTML email can be viewed in a browser: add `blocks`, `html` or `mjml`, or remove this";
            reporter.add(&root.field("view_in_browser"), message);
        }
        blocks::check(body, &mut reporter);
        let declared =
            body.vars.iter().map(|(name, written)| (name.clone(), root.field("vars").field(name), written.clone()));
        let variables: BTreeMap<_, _> = declared
            .chain(blocks::variables(body))
            .map(|(name, path, written)| (name, variables::compile(&path, written, set, &mut reporter)))
            .collect();
        if variables.values().any(|variable| variable.pool.is_some()) {
            for (field, _) in [("cc", &body.cc), ("bcc", &body.bcc)].iter().filter(|(_, copies)| copies.is_some()) {
                let message = format!("a copy would give the single-use code to a second person: remove `{field}`");
                reporter.add(&root.field(field), message);
            }
        }
        let mut content = body.default_content();
        if content.from.is_none() && content.subject.is_some() {
            content.from = set.brand.sender.as_deref().map(literal);
        }
        blocks::lay_out(body, None, &set.brand, &mut content);
        if body.blocks.is_some() && set.brand.name.is_some() {
            reporter.add_reference(
                &root.field("blocks"),
                ReferenceTarget::Document(DocumentKind::Brand, ONLY_ID.to_owned()),
            );
        }
        let content = Arc::new(content);
        let languages = Arc::new(languages(body, &set.brand, &mut reporter));
        check_email(&content.email, &mut reporter);
        let id = body.id.clone();
        let variables = Arc::new(variables);
        let tracking = body.track.clone();
        let has_browser_view = body.view_in_browser;
        templates.insert(id.clone(), Template { id, content, languages, variables, tracking, has_browser_view });
    }
    templates
}

/// Compiles the translations. A message never mixes languages, so each translation needs every part that the default
/// content has.
fn languages(
    body: &TemplateDocument,
    brand: &Brand,
    reporter: &mut DocumentReporter<'_>,
) -> BTreeMap<Language, TemplateTranslation> {
    let mut languages: BTreeMap<Language, TemplateTranslation> = BTreeMap::new();
    for (name, document) in &body.languages {
        let path = DocumentPath::root().field("languages").field(name);
        let Some(language) = Language::new(name) else {
            reporter.add(&path, format!("invalid language `{name}`: expected a language code such as `de` or `fr-CA`"));
            continue;
        };
        if let Some(other) = languages.get(&language) {
            reporter.add(&path, format!("`{name}` is the same language as `{}`: remove one of them", other.name));
            continue;
        }
        let mut content = TemplateContent::from(document.clone());
        blocks::lay_out(body, Some(name), brand, &mut content);
        let has_no_html = content.html.is_none() && content.mjml.is_none();
        let needed = [
            ("subject", body.subject.is_some() && content.subject.is_none()),
            ("html", body.html.is_some() && has_no_html),
            ("mjml", body.mjml.is_some() && has_no_html),
            ("held", body.held.is_some() && content.provider_template.is_none()),
        ];
        for (field, _) in needed.into_iter().filter(|(_, is_missing)| *is_missing) {
            let message = format!("missing `{field}`: the template has one, so the `{name}` translation needs one too");
            reporter.add(&path, message);
        }
        languages.insert(language, TemplateTranslation { name: name.clone(), content });
    }
    languages
}

fn check_tracking(body: &TemplateDocument, taxonomy: &Taxonomy, reporter: &mut DocumentReporter<'_>) {
    let (Some(tracking), path) = (&body.track, DocumentPath::root().field("track")) else { return };

    let known = taxonomy.purposes.keys().map(PurposeId::as_str);
    reporter.check_document_reference(&path.field("consent"), DocumentKind::Purpose, tracking.consent.as_str(), known);

    if !tracking.opens && !tracking.clicks {
        reporter.add(&path, "nothing is tracked: set `opens: true` or `clicks: true`, or remove `track`");
    } else if !body.has_html() {
        reporter.add(&path, "tracking needs an HTML email: add `html` or `mjml`, or remove `track`");
    }
}

fn check_email(
    EmailOptions { cc, bcc, headers, attachments, utm }: &EmailOptions,
    reporter: &mut DocumentReporter<'_>,
) {
    const RESERVED: &str =
        "bcc cc date dkim-signature from message-id mime-version received reply-to return-path sender subject to";
    const RESERVED_PREFIXES: &str = "content-d content-t list-unsubscribe resent- x-baton-";
    for (field, count) in
        [("cc", cc.len()), ("bcc", bcc.len()), ("headers", headers.len()), ("attachments", attachments.len())]
    {
        if count > ENTRIES_MAX {
            reporter
                .add(&DocumentPath::root().field(field), format!("too many entries: expected at most {ENTRIES_MAX}"));
        }
    }
    for name in headers.keys() {
        let lower = name.to_ascii_lowercase();
        let path = DocumentPath::root().field("headers").field(name);
        if !(1..=64).contains(&name.len())
            || !name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte))
        {
            reporter.add(&path, format!("invalid header name `{name}`: expected up to 64 letters, digits, `-` or `_`"));
        } else if RESERVED.split(' ').any(|own| own == lower)
            || RESERVED_PREFIXES.split(' ').any(|own| lower.starts_with(own))
        {
            reporter.add(
                &path,
                format!("Baton or the provider sets `{name}`: remove it, or use the template's field for it"),
            );
        } else if headers.keys().any(|other| other < name && other.eq_ignore_ascii_case(name)) {
            reporter.add(&path, format!("header `{name}` is listed twice: remove one of them"));
        }
    }
    for (index, file) in attachments.iter().enumerate() {
        if !["https://", "http://", "{"].iter().any(|start| file.url.trim_start().starts_with(start)) {
            let path = DocumentPath::root().field("attachments").item(index).field("url");
            reporter.add(&path, "invalid URL: expected one such as `https://files.shop.example/terms.pdf`");
        }
    }
    for domain in utm.iter().flat_map(|utm| &utm.domains).filter(|domain| domain.contains(['/', '*', ':'])) {
        reporter.add(
            &DocumentPath::root().join("utm.domains"),
            format!("invalid domain `{domain}`: expected one such as `shop.example`"),
        );
    }
}

fn check_provider_template(
    template: &ProviderTemplateDocument,
    path: &DocumentPath,
    reporter: &mut DocumentReporter<'_>,
) {
    let ProviderTemplateDocument { name, language, parameters, links, .. } = template;
    for (index, link) in links.iter().enumerate() {
        if !(1..=BUTTONS_MAX).contains(&link.button) || links[..index].iter().any(|it| it.button == link.button) {
            let message = format!("expected a position from 1 to {BUTTONS_MAX} that no other link has");
            reporter.add(&path.field("links").item(index).field("button"), message);
            break;
        }
    }
    if name.is_empty() || !name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"_-.".contains(&byte)) {
        let message = format!(
            "invalid provider template name `{name}`: expected the name that the provider uses, such as \
             `order_shipped`"
        );
        reporter.add(&path.field("name"), message);
    }
    if Language::new(language).is_none() {
        let message =
            format!("invalid language `{language}`: expected the code that the provider uses, such as `en_US`");
        reporter.add(&path.field("language"), message);
    }
    if parameters.len() > PARAMETERS_MAX {
        reporter.add(
            &path.field("parameters"),
            format!(
                "too many parameters: expected one for each placeholder of the provider template, and at most \
                 {PARAMETERS_MAX}"
            ),
        );
    }
}

/// Whether a string is a valid name for a template variable.
pub(super) fn is_variable_name(name: &str) -> bool {
    let word = name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_');
    word && name.bytes().next().is_some_and(|byte| byte.is_ascii_alphabetic())
}

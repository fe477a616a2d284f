//! Compiles the `Brand` document, which styles the emails and pages that recipients see.

use std::collections::BTreeMap;

use baton_model::address::is_email;
use baton_model::brand::{Brand, Rgb, Text};
use baton_model::language::Language;
use baton_model::taxonomy::Taxonomy;
use baton_model::text_id::PurposeId;

use crate::document::brand::BrandDocument;
use crate::document::topic::{DESCRIPTION_MAX, NAME_MAX};
use crate::document::{Document, DocumentBody, DocumentKind, ONLY_ID};
use crate::error::{DocumentErrors, DocumentReporter};
use crate::publish::reporter;
use crate::publish::topic_texts::{check_display_length, language};
use crate::suggestions::{closest_name, one_of};
use crate::text::path::DocumentPath;

/// The longest URL. A logo in a `data:` URL is part of every page.
const URL_BYTES_MAX: usize = 64 * 1024;

/// Compiles a `Brand` document. Returns `None` for other kinds.
pub(crate) fn compile(document: &Document, taxonomy: &Taxonomy, errors: &mut DocumentErrors) -> Option<Brand> {
    let DocumentBody::Brand(body) = &document.body else { return None };
    let reporter = &mut reporter(document, errors);
    let field = |name| DocumentPath::root().field(name);
    if body.id != ONLY_ID {
        reporter.add(&field("id"), format!("a cluster has only one brand: write `id: {ONLY_ID}`"));
    }
    check_display_length(Some(&body.name), &DocumentPath::root(), "name", NAME_MAX, reporter);
    check_display_length(body.address.as_ref(), &DocumentPath::root(), "address", DESCRIPTION_MAX, reporter);
    for (name, url) in [("logo", &body.logo), ("imprint_url", &body.imprint_url), ("privacy_url", &body.privacy_url)] {
        let is_allowed = |url: &str| {
            url.starts_with("https://")
                || (name == "logo" && (url.starts_with("data:image/") || url.starts_with("http://")))
        };
        if url.as_ref().is_some_and(|url| !is_allowed(url) || url.len() > URL_BYTES_MAX) {
            reporter.add(
                &field(name),
                format!("expected a URL that begins with `https://`, of at most {URL_BYTES_MAX} bytes"),
            );
        }
    }
    if let Some(tracking) = &body.track_new_emails {
        let path = field("track_new_emails").field("consent");
        let known = taxonomy.purposes.keys().map(PurposeId::as_str);
        reporter.check_document_reference(&path, DocumentKind::Purpose, tracking.consent.as_str(), known);
    }
    let [colour, background] = [("colour", &body.colour), ("background", &body.background)].map(|(name, written)| {
        let colour = written.as_deref().and_then(rgb);
        // Without quotes, YAML reads the colour as a comment.
        if colour.is_none() && document.tree.get(name).is_some() {
            reporter.add(&field(name), "expected a colour with six digits in quotes, such as `\"#2c5a41\"`");
        }
        colour
    });
    let links = [(Text::Imprint, &body.imprint_url), (Text::Privacy, &body.privacy_url)];
    let brand = Brand {
        name: Some(body.name.clone()),
        logo: body.logo.clone(),
        typeface: body.typeface,
        sender: sender(body, reporter),
        colour,
        background,
        address: body.address.clone(),
        links: links.into_iter().filter_map(|(label, url)| Some((label, url.clone()?))).collect(),
        language: body.language.as_ref().and_then(|tag| language(tag, &field("language"), reporter)),
        texts: body.texts.iter().filter_map(|(tag, written)| texts(tag, written, reporter)).collect(),
    };
    if brand.language.as_ref().is_some_and(|language| !brand.supports_language(language)) {
        reporter.add(&field("language"), "there are no texts in this language: add them under `texts`");
    }
    Some(brand)
}

fn sender(body: &BrandDocument, reporter: &mut DocumentReporter<'_>) -> Option<String> {
    check_display_length(body.sender_name.as_ref(), &DocumentPath::root(), "sender_name", NAME_MAX, reporter);
    let address = body.sender_address.as_ref()?.trim();
    if !is_email(address) {
        reporter
            .add(&DocumentPath::root().field("sender_address"), "expected one address, such as `hello@shop.example`");
        return None;
    }
    let name = body.sender_name.as_ref().unwrap_or(&body.name).replace(['"', '\\', '<', '>'], "");
    Some(format!("\"{name}\" <{address}>"))
}

fn texts(
    tag: &str,
    written: &BTreeMap<String, String>,
    reporter: &mut DocumentReporter<'_>,
) -> Option<(Language, BTreeMap<String, String>)> {
    let path = DocumentPath::root().field("texts").field(tag);
    let names: Vec<_> = Text::ALL.iter().map(|text| text.name()).collect();
    for (name, text) in written {
        if names.contains(&name.as_str()) {
            check_display_length(Some(text), &path, name, DESCRIPTION_MAX, reporter);
        } else {
            let expected = closest_name(name, &names).map_or_else(|| one_of(&names), |meant| format!("`{meant}`"));
            reporter.add(&path.field(name), format!("unknown text `{name}`: expected {expected}"));
        }
    }
    Some((language(tag, &path, reporter)?, written.clone()))
}

fn rgb(text: &str) -> Option<Rgb> {
    hex::FromHex::from_hex(text.strip_prefix('#')?).ok()
}

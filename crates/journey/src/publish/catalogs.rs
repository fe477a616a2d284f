//! Validates and compiles `Catalog` documents.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use baton_model::span::CalendarSpan;
use baton_model::text_id::CatalogId;
use baton_model::value::Fields;

use crate::catalog::{Catalog, CatalogEndpoint};
use crate::document::catalog::{CACHE, CatalogServiceDocument, ItemDocument, TIMEOUT, TIMEOUT_MAX};
use crate::document::{Document, DocumentBody};
use crate::error::{DocumentErrors, DocumentReporter};
use crate::publish::reporter;
use crate::publish::step::call::has_fixed_host;
use crate::text::path::DocumentPath;

/// Compiles the catalogs among `documents`.
pub(crate) fn compile(documents: &[Document], errors: &mut DocumentErrors) -> BTreeMap<CatalogId, Catalog> {
    let mut catalogs = BTreeMap::new();
    for document in documents {
        let DocumentBody::Catalog(body) = &document.body else { continue };
        let fields = |item: &ItemDocument| Fields::from_iter(item.clone());
        let catalog = Catalog {
            items: Arc::new(body.items.iter().map(|(id, item)| (id.clone(), fields(item))).collect()),
            service: body.http.as_ref().map(|http| service(http, &mut reporter(document, errors))),
            fallback: body.fallback.as_ref().map(fields),
        };
        catalogs.insert(body.id.clone(), catalog);
    }
    catalogs
}

fn service(
    CatalogServiceDocument { url, provider, cache, timeout }: &CatalogServiceDocument,
    reporter: &mut DocumentReporter<'_>,
) -> CatalogEndpoint {
    let path = DocumentPath::root().field("http");
    if !has_fixed_host(url)
        || !url.contains(CatalogEndpoint::ID_PLACEHOLDER)
        || url.replace(CatalogEndpoint::ID_PLACEHOLDER, "").contains(['{', '}'])
    {
        let example = "https://shop.example/api/products/{id}";
        let message = format!("invalid URL: expected a fixed host with `{{id}}` after it, such as `{example}`");
        reporter.add(&path.field("url"), message);
    }
    let length = |span: &CalendarSpan| Duration::try_from_secs_f64(span.nominal_seconds()).unwrap_or_default();
    let timeout = timeout.as_ref().map_or(TIMEOUT, length);
    if timeout.is_zero() || timeout > TIMEOUT_MAX {
        reporter.add(
            &path.field("timeout"),
            format!("invalid timeout: expected a positive duration of at most {TIMEOUT_MAX:?}"),
        );
    }
    let providers = provider.iter().cloned().collect();
    let cache = cache.as_ref().map_or(CACHE, length);
    CatalogEndpoint { url: url.clone(), providers, cache, timeout }
}

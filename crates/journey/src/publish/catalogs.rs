//! Catalogs.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use baton_model::span::CalendarSpan;
use baton_model::text_id::CatalogId;
use baton_model::value::Fields;

use crate::catalog::{Catalog, Service};
use crate::document::catalog::{CACHE, ItemDocument, ServiceDocument, TIMEOUT, TIMEOUT_MAX};
use crate::document::{Body, Document};
use crate::error::{Faults, Reporter};
use crate::publish::reporter;
use crate::publish::step::call::names_host;
use crate::text::path::Path;

/// The catalogs of a set.
pub(crate) fn compile(documents: &[Document], faults: &mut Faults) -> BTreeMap<CatalogId, Catalog> {
    let mut catalogs = BTreeMap::new();
    for document in documents {
        let Body::Catalog(body) = &document.body else { continue };
        let fields = |item: &ItemDocument| Fields::from_iter(item.clone());
        let catalog = Catalog {
            items: Arc::new(body.items.iter().map(|(id, item)| (id.clone(), fields(item))).collect()),
            service: body.http.as_ref().map(|http| service(http, &mut reporter(document, faults))),
            fallback: body.fallback.as_ref().map(fields),
        };
        catalogs.insert(body.id.clone(), catalog);
    }
    catalogs
}

fn service(
    ServiceDocument { url, provider, cache, timeout }: &ServiceDocument,
    reporter: &mut Reporter<'_>,
) -> Service {
    let path = Path::root().field("http");
    if !names_host(url) || !url.contains(Service::ID) || url.replace(Service::ID, "").contains(['{', '}']) {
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
    Service { url: url.clone(), providers, cache, timeout }
}

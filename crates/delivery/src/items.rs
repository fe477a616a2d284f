//! Looks up the catalog items that a message shows. An item's fields come from the catalog document, from uploads and
//! from the catalog's service, and later layers override earlier ones.

mod attachments;
mod recommendations;
mod services;

use std::collections::BTreeMap;
use std::sync::Arc;

use baton_control::definitions::DefinitionStore;
use baton_control::system::SystemGroup;
use baton_journey::catalog::Catalog;
use baton_journey::definitions::Definitions;
use baton_journey::recent::RecentItems;
use baton_journey::template::Template;
use baton_model::codes::SAMPLE_CODE;
use baton_model::ids::DefinitionsVersion;
use baton_model::send::Category;
use baton_model::text_id::{CatalogId, ItemId, TemplateId};
use baton_model::value::{Fields, Value, weight};
use baton_ports::channel::RenderedMessage;
use baton_ports::items::{ItemResolver, ItemsError};
use baton_storage::records::item;
use futures::FutureExt;
use futures::future::{BoxFuture, join_all, try_join_all};

pub use attachments::AttachmentDownloader;
pub use recommendations::{RecommendationBasis, RecommendedItem};
pub use services::CatalogServiceClient;

/// The number of item ids read from one variable. The rest are ignored, because no message shows so many.
const IDS_MAX: usize = 50;

/// The size limit of one message's items, which are stored with it. Exceeding it is a `render_error`.
const WEIGHT_MAX: usize = 64 * 1024;

/// Looks items up for a node.
pub struct CatalogItems {
    /// The system group.
    pub system: Arc<SystemGroup>,
    /// The published documents.
    pub definitions: Arc<DefinitionStore>,
    /// Looks up items in external services.
    pub services: CatalogServiceClient,
    /// Downloads attachments.
    pub files: AttachmentDownloader,
}

impl ItemResolver for CatalogItems {
    fn resolve<'a>(
        &'a self,
        version: DefinitionsVersion,
        template: &'a TemplateId,
        vars: &'a Fields,
    ) -> BoxFuture<'a, Result<Fields, ItemsError>> {
        let read = async move {
            let library = self.definitions.newest();
            let absent = || ItemsError::Unavailable(format!("version {version} of the documents is not on this node"));
            self.read(library.version(version).ok_or_else(absent)?, template, vars).await
        };
        read.boxed()
    }

    fn attach<'a>(
        &'a self,
        message: &'a mut RenderedMessage,
        category: Category,
    ) -> BoxFuture<'a, Result<(), ItemsError>> {
        self.files.attach(message, category).boxed()
    }
}

impl CatalogItems {
    /// Looks up the items for a template's variables, using the catalogs in `documents`. A single-use code is
    /// only a sample.
    pub async fn read(
        &self,
        documents: &Definitions,
        template: &TemplateId,
        vars: &Fields,
    ) -> Result<Fields, ItemsError> {
        let template = documents.templates.get(template);
        let mut variables = Vec::new();
        for (name, id) in template.into_iter().flat_map(Template::lookups) {
            if let Some(catalog) = documents.catalogs.get(id) {
                variables.push(self.variable(name, vars.get(name).unwrap_or(&Value::Null), id, catalog));
            }
        }
        let mut items: Fields = try_join_all(variables).await?.into_iter().collect();
        for (name, _) in template.into_iter().flat_map(Template::codes) {
            items.insert(name.clone(), SAMPLE_CODE.into());
        }
        for (name, recent) in template.into_iter().flat_map(Template::recent_items) {
            items.insert(name.clone(), Value::List(self.recent(documents, recent, vars.get(name)).await?));
        }
        for (name, (id, count)) in template.into_iter().flat_map(Template::recommendations) {
            let basis = RecommendationBasis::from_variable(name, vars.get(name).unwrap_or(&Value::Null))?;
            let (fit, picks) = self.recommend(documents, id, &basis, *count).await?;
            let mut picks: Vec<_> = picks.into_iter().map(|pick| pick.into_value(fit)).collect();
            // Baton chose the recommendations, so it drops some rather than fail the message for its size.
            items.insert(name.clone(), Value::List(picks.clone()));
            while weight(&items) > WEIGHT_MAX && picks.pop().is_some() {
                items.insert(name.clone(), Value::List(picks.clone()));
            }
        }
        if weight(&items) > WEIGHT_MAX {
            return Err(ItemsError::Permanent(format!(
                "the message's catalog items exceed {WEIGHT_MAX} bytes: use fewer or smaller items"
            )));
        }
        Ok(items)
    }

    /// Returns the items of the `selected` ids, or else those of the fallback. A failed lookup makes the message wait
    /// only if there is nothing to show.
    async fn recent(
        &self,
        documents: &Definitions,
        recent: &RecentItems,
        selected: Option<&Value>,
    ) -> Result<Vec<Value>, ItemsError> {
        let catalog = recent.catalog.as_ref().and_then(|id| documents.catalogs.get_key_value(id));
        let mut failure = None;
        for (reason, ids) in recent.candidates(selected) {
            let mut found = Vec::new();
            for some in ids.chunks(recent.count) {
                if found.len() >= recent.count {
                    break;
                }
                let Some((name, catalog)) = catalog else {
                    found.extend(some.iter().copied().map(Value::from));
                    continue;
                };
                for lookup in join_all(some.iter().map(|id| self.known_item(name, catalog, id))).await {
                    match lookup {
                        Ok(item) => found.extend(item.map(Value::Map)),
                        Err(error) => failure = Some(error),
                    }
                }
            }
            if !found.is_empty() {
                found.truncate(recent.count);
                return Ok(found.into_iter().map(|item| RecentItems::with_reason(item, reason)).collect());
            }
        }
        failure.map_or(Ok(Vec::new()), Err)
    }

    /// Returns `None` if the item is unknown or the lookup fails, so that a message never waits for a recommendation.
    async fn find_item(&self, name: &CatalogId, catalog: &Catalog, id: &str) -> Option<Fields> {
        self.known_item(name, catalog, id).await.ok()?
    }

    /// Returns `None` if the item is unknown, even if the catalog has a fallback.
    async fn known_item(&self, name: &CatalogId, catalog: &Catalog, id: &str) -> Result<Option<Fields>, ItemsError> {
        let Ok(id) = ItemId::new(id) else { return Ok(None) };
        let uploaded = self.uploaded(name.clone(), vec![id.clone()]).await?.remove(&id);
        self.item(name, &Catalog { fallback: None, ..catalog.clone() }, Some(&id), uploaded).await
    }

    /// Resolves the item ids in one variable. An unknown item has no value, and is omitted from a list.
    async fn variable(
        &self,
        name: &str,
        given: &Value,
        catalog_id: &CatalogId,
        catalog: &Catalog,
    ) -> Result<(String, Value), ItemsError> {
        let named =
            if let Value::List(list) = given { &list[..list.len().min(IDS_MAX)] } else { std::slice::from_ref(given) };
        let unfit = || {
            let expected = "expected a string, a whole number, or a list of those";
            ItemsError::Permanent(format!(
                "`vars.{name}` is not a valid item id for catalog `{catalog_id}`: {expected}"
            ))
        };
        let ids: Vec<Option<ItemId>> =
            named.iter().map(|one| parse_item_id(one).ok_or_else(unfit)).collect::<Result<_, _>>()?;
        let uploaded = self.uploaded(catalog_id.clone(), ids.iter().flatten().cloned().collect()).await?;
        let items = ids.iter().map(|id| {
            let uploaded = id.as_ref().and_then(|id| uploaded.get(id)).cloned();
            self.item(catalog_id, catalog, id.as_ref(), uploaded)
        });
        let mut items = try_join_all(items).await?.into_iter().flatten().map(Value::Map);
        let value =
            if let Value::List(_) = given { Value::List(items.collect()) } else { items.next().unwrap_or(Value::Null) };
        Ok((name.to_owned(), value))
    }

    async fn item(
        &self,
        name: &CatalogId,
        catalog: &Catalog,
        id: Option<&ItemId>,
        uploaded: Option<Fields>,
    ) -> Result<Option<Fields>, ItemsError> {
        let Some(id) = id else { return Ok(catalog.fallback.clone()) };
        let mut layers: Vec<Fields> = catalog.items.get(id).cloned().into_iter().chain(uploaded).collect();
        if let Some(service) = &catalog.service {
            match self.services.look_up(service, id).await {
                Ok(fetched) => layers.extend(fetched),
                Err(reason) if layers.is_empty() && catalog.fallback.is_none() => {
                    return Err(ItemsError::Unavailable(format!(
                        "cannot fetch an item from the service of catalog `{name}`: {reason}"
                    )));
                }
                Err(_) => {}
            }
        }
        if layers.is_empty() {
            return Ok(catalog.fallback.clone());
        }
        let mut fields = Fields::from_iter([("id".to_owned(), Value::from(id.as_str()))]);
        for (name, value) in layers.into_iter().flatten() {
            fields.insert(name, value);
        }
        Ok(Some(fields))
    }

    async fn uploaded(&self, catalog: CatalogId, ids: Vec<ItemId>) -> Result<BTreeMap<ItemId, Fields>, ItemsError> {
        let read = self.system.read(move |records| {
            let known = |id| item(records, &catalog, &id).map(|packed| Some((id, packed?.to_fields()))).transpose();
            ids.into_iter().filter_map(known).collect()
        });
        read.await.map_err(|error| ItemsError::Unavailable(error.to_string()))
    }
}

/// Returns `None` if the value has the wrong type for an id, and `Some(None)` if it is null or not a valid id.
#[expect(clippy::option_option, reason = "a wrong type fails the message, whereas a missing id uses the fallback")]
fn parse_item_id(value: &Value) -> Option<Option<ItemId>> {
    match value {
        Value::Null => Some(None),
        Value::String(text) => Some(text.trim().parse().ok()),
        Value::Int(number) => Some(number.to_string().parse().ok()),
        Value::Bool(_) | Value::Double(_) | Value::List(_) | Value::Map(_) => None,
    }
}

//! Catalog items in a test, which has no uploads, services, recommendations or pools of codes: only those in the
//! catalog's document.

use baton_customer::DeliveryPermit;
use baton_journey::catalog::Catalog;
use baton_journey::library::DefinitionsLibrary;
use baton_journey::recent::RecentItems;
use baton_model::codes::SAMPLE_CODE;
use baton_model::taxonomy::text_or_number;
use baton_model::value::{EncodedFields, Fields, Value};

/// Returns the items of a message if its guard (the condition for sending) needs them and they are not loaded yet.
pub(crate) fn for_guard(permitted: &DeliveryPermit, library: &DefinitionsLibrary) -> Option<EncodedFields> {
    let step = library.message_step(permitted.version, &permitted.journey, &permitted.step)?;
    step.guard.as_ref().filter(|guard| permitted.lacks_items && guard.reads().vars)?;
    for_message(permitted, library)
}

/// The items of a message.
pub(crate) fn for_message(permitted: &DeliveryPermit, library: &DefinitionsLibrary) -> Option<EncodedFields> {
    let set = library.version(permitted.template_version)?;
    let template = set.templates.get(&permitted.template)?;
    let looked_up = template.lookups().filter_map(|(name, catalog)| {
        let catalog = set.catalogs.get(catalog)?;
        let value = match permitted.vars.get(name).unwrap_or(&Value::Null) {
            Value::List(ids) => Value::List(ids.iter().filter_map(|id| item(catalog, id)).collect()),
            id => item(catalog, id).unwrap_or(Value::Null),
        };
        Some((name.clone(), value))
    });
    let recommended = template.recommendations().map(|(name, _)| (name.clone(), Value::List(Vec::new())));
    let recent = template.recent_items().map(|(name, recent)| {
        let catalog = recent.catalog.as_ref().and_then(|id| set.catalogs.get(id));
        let find = |id: &str| catalog.map_or(Some(id.into()), |catalog| Some(Value::Map(known_item(catalog, id)?)));
        let mut groups = recent.candidates(permitted.vars.get(name)).into_iter().map(|(reason, ids)| {
            let items = ids.into_iter().filter_map(find).take(recent.count);
            items.map(|item| RecentItems::with_reason(item, reason)).collect::<Vec<_>>()
        });
        (name.clone(), Value::List(groups.find(|items| !items.is_empty()).unwrap_or_default()))
    });
    let codes = template.codes().map(|(name, _)| (name.clone(), SAMPLE_CODE.into()));
    Some(looked_up.chain(recommended).chain(recent).chain(codes).collect())
}

fn item(catalog: &Catalog, id: &Value) -> Option<Value> {
    let id = text_or_number(id).unwrap_or_default();
    known_item(catalog, id.trim()).or_else(|| catalog.fallback.clone()).map(Value::Map)
}

fn known_item(catalog: &Catalog, id: &str) -> Option<Fields> {
    let mut fields = catalog.items.get(id).cloned()?;
    fields.entry("id".to_owned()).or_insert_with(|| id.into());
    Some(fields)
}

//! Catalog items in a test, which has no uploads, services or recommendations: only those in the catalog's document.

use baton_customer::DeliveryPermit;
use baton_journey::catalog::Catalog;
use baton_journey::library::DefinitionsLibrary;
use baton_model::taxonomy::text_or_number;
use baton_model::value::{EncodedFields, Value};

/// Returns the items of a message if its guard (the condition for sending) needs them and they are not loaded yet.
pub(crate) fn for_guard(permitted: &DeliveryPermit, library: &DefinitionsLibrary) -> Option<EncodedFields> {
    let step = library.message_step(permitted.version, &permitted.journey, &permitted.step)?;
    step.guard.as_ref().filter(|guard| permitted.lacks_items && guard.reads().vars)?;
    for_message(permitted, library)
}

/// The items of a message.
pub(crate) fn for_message(permitted: &DeliveryPermit, library: &DefinitionsLibrary) -> Option<EncodedFields> {
    let set = library.version(permitted.version)?;
    let template = set.templates.get(&permitted.template)?;
    let looked_up = template.lookups().filter_map(|(name, catalog)| {
        let catalog = set.catalogs.get(catalog)?;
        let value = match permitted.vars.get(name).unwrap_or(&Value::Null) {
            Value::List(ids) => Value::List(ids.iter().filter_map(|id| item(catalog, id)).collect()),
            id => item(catalog, id).unwrap_or(Value::Null),
        };
        Some((name.clone(), value))
    });
    Some(looked_up.chain(template.recommendations().map(|(name, _)| (name.clone(), Value::List(Vec::new())))).collect())
}

fn item(catalog: &Catalog, id: &Value) -> Option<Value> {
    let id = text_or_number(id).unwrap_or_default();
    let Some(mut fields) = catalog.items.get(id.trim()).cloned() else {
        return catalog.fallback.clone().map(Value::Map);
    };
    fields.entry("id".to_owned()).or_insert_with(|| id.trim().into());
    Some(Value::Map(fields))
}

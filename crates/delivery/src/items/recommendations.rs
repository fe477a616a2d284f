//! Selects the best items from a recommender's *fit* (its trained model) that exist in its catalog and pass its filter.

use std::time::Duration;

use baton_journey::definitions::Definitions;
use baton_journey::recommender::RecommenderDefinition;
use baton_learning::FitTable;
use baton_model::text_id::{ItemId, RecommenderId};
use baton_model::value::{Fields, Value};
use baton_ports::items::ItemsError;
use baton_rules::EvaluationBudget;
use futures::future::join_all;
use tokio::time::Instant;

use super::{CatalogItems, IDS_MAX, parse_item_id};

/// The most items of a fit that are looked up for one recommendation.
const CANDIDATES_MAX: usize = 200;

/// After this time, only the fallback items are still looked up in a slow service.
const LOOKUPS_WITHIN: Duration = Duration::from_secs(5);

/// The input of a recommendation.
#[derive(Debug, Clone)]
pub enum RecommendationBasis {
    /// A customer who has these items, the latest first.
    Customer(Vec<String>),
    /// These items, such as those in a cart.
    Items(Vec<String>),
}

/// One recommended item.
#[derive(Debug, Clone)]
pub struct RecommendedItem {
    /// Its id.
    pub id: String,
    /// Its fields in the catalog.
    pub fields: Fields,
    /// `similar`, `popular` or `fallback`.
    pub reason: &'static str,
    /// For a `similar` item, the id and fields of the item that contributed most to it.
    pub because: Option<(String, Fields)>,
}

impl RecommendationBasis {
    /// Parses the value of the template variable `name`.
    pub(super) fn from_variable(name: &str, value: &Value) -> Result<Self, ItemsError> {
        let own = value.at([RecommenderDefinition::OWN_ITEMS_FIELD]);
        let given = own.unwrap_or(value);
        let given = if let Value::List(list) = given { list.as_slice() } else { std::slice::from_ref(given) };
        let unfit = || {
            ItemsError::Permanent(format!(
                "`vars.{name}` is not a valid item id: expected a string, a whole number, or a list of those"
            ))
        };
        let ids: Vec<_> = given.iter().map(|one| parse_item_id(one).ok_or_else(unfit)).collect::<Result<_, _>>()?;
        let ids = ids.iter().flatten().map(|id| id.as_str().to_owned());
        Ok(if own.is_some() { Self::Customer(ids.collect()) } else { Self::Items(ids.take(IDS_MAX).collect()) })
    }
}

impl RecommendedItem {
    /// Converts the item to the value that a template sees.
    pub(super) fn into_value(self, fit: u32) -> Value {
        let because = self.because.map_or(Value::Null, |(_, fields)| Value::Map(fields));
        let mut fields = self.fields;
        for (name, value) in [("reason", self.reason.into()), ("because", because), ("fit", i64::from(fit).into())] {
            fields.insert(name.to_owned(), value);
        }
        Value::Map(fields)
    }
}

impl CatalogItems {
    /// Returns the number of the fit in effect (0 if there is none), and up to `count` items. The recommender and its
    /// catalog come from `documents`.
    pub async fn recommend(
        &self,
        documents: &Definitions,
        id: &RecommenderId,
        basis: &RecommendationBasis,
        count: usize,
    ) -> Result<(u32, Vec<RecommendedItem>), ItemsError> {
        let known =
            documents.recommenders.get(id).and_then(|it| Some((it, documents.catalogs.get_key_value(&it.catalog)?)));
        let (recommender, (catalog_id, catalog)) =
            known.ok_or_else(|| ItemsError::Permanent(format!("the recommender `{id}` is not published")))?;
        let table = self
            .definitions
            .table_in_effect(id.as_str())
            .await
            .map_err(|error| ItemsError::Unavailable(error.to_string()))?;
        let (fit, picks) = match (table.as_ref().map(|(number, table)| (*number, &**table)), basis) {
            (Some((fit, FitTable::Recommender(learned))), RecommendationBasis::Customer(own)) => {
                (fit, learned.for_customer(own, CANDIDATES_MAX))
            }
            (Some((fit, FitTable::Recommender(learned))), RecommendationBasis::Items(given)) => {
                (fit, learned.similar_to(given, CANDIDATES_MAX))
            }
            _ => (0, Vec::new()),
        };
        let (RecommendationBasis::Customer(excluded) | RecommendationBasis::Items(excluded)) = basis;
        let fallback =
            recommender.fallback.iter().map(ItemId::as_str).filter(|id| excluded.iter().all(|known| known != id));
        let picks = picks
            .iter()
            .map(|pick| (pick.id, pick.because, if pick.because.is_some() { "similar" } else { "popular" }));
        let picks: Vec<_> = picks.collect();
        let fallback: Vec<_> = fallback.map(|id| (id, None, "fallback")).collect();
        let began = Instant::now();
        let mut chosen = Vec::<RecommendedItem>::new();
        let is_in_time = || began.elapsed() < LOOKUPS_WITHIN;
        let mut groups = picks.chunks(count.max(1));
        let mut fallback = Some(fallback.as_slice());
        while let Some(some) = groups.next().filter(|_| is_in_time()).or_else(|| fallback.take()) {
            let found = join_all(some.iter().map(|(id, ..)| self.find_item(catalog_id, catalog, id))).await;
            for (&(id, source, reason), fields) in some.iter().zip(found) {
                let is_wanted =
                    |fields: &Fields| passes_filter(recommender, fields) && chosen.iter().all(|known| known.id != id);
                let Some(fields) = fields.filter(is_wanted) else { continue };
                let mut because = None;
                if let Some(source) = source {
                    let bare = || Fields::from_iter([("id".to_owned(), Value::from(source))]);
                    let known = if is_in_time() { self.find_item(catalog_id, catalog, source).await } else { None };
                    because = Some((source.to_owned(), known.unwrap_or_else(bare)));
                }
                chosen.push(RecommendedItem { id: id.to_owned(), fields, reason, because });
                if chosen.len() == count {
                    return Ok((fit, chosen));
                }
            }
        }
        Ok((fit, chosen))
    }
}

fn passes_filter(recommender: &RecommenderDefinition, item: &Fields) -> bool {
    let item = Value::Map(item.clone());
    let accepts = |filter: &baton_rules::Formula| {
        filter.evaluate(&[&item], &mut EvaluationBudget::default()).is_ok_and(|value| *value == Value::Bool(true))
    };
    recommender.filter.as_ref().is_none_or(accepts)
}

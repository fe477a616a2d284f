//! Fills the variables of a template that begin with the items in the customer's own events. The sender then looks
//! those items up, and stores the result with the message.

use baton_journey::definitions::Definitions;
use baton_journey::recent::RecentItems;
use baton_journey::recommender::RecommenderDefinition;
use baton_journey::template::Template;
use baton_model::history::{HistorySource as _, StoredEvent};
use baton_model::identity::is_from_visitor;
use baton_model::value::{Fields, Value};
use baton_rules::EvaluationBudget;

use crate::turn::Turn;

/// Sets each variable with `recent`, and each recommendation that the step has left empty, unless they are given.
pub(crate) fn add_own_items(turn: &Turn<'_>, definitions: &Definitions, template: &Template, vars: &mut Fields) {
    let list = |ids: Vec<String>| Value::List(ids.into_iter().map(Value::String).collect());
    let is_given = |vars: &Fields, name: &str| {
        vars.get(name).is_some_and(|given| *given != Value::Null && *given != Value::List(Vec::new()))
    };
    for (name, (id, _)) in template.recommendations() {
        if let Some(recommender) = definitions.recommenders.get(id).filter(|_| !is_given(vars, name)) {
            let own = list(recommender.basket(turn.log.events(), turn.at).items);
            let basis = Fields::from_iter([(RecommenderDefinition::OWN_ITEMS_FIELD.to_owned(), own)]);
            vars.insert(name.clone(), Value::Map(basis));
        }
    }
    for (name, recent) in template.recent_items() {
        if !is_given(vars, name) {
            vars.insert(name.clone(), list(select(turn, recent)));
        }
    }
}

/// Text that a stranger may have sent can select an item of a catalog, but is never shown itself.
fn select(turn: &Turn<'_>, recent: &RecentItems) -> Vec<String> {
    let mut budget = EvaluationBudget::default();
    recent.select(turn.log.newest_first(), &turn.current.taxonomy.aliases, turn.at, |event: &StoredEvent| {
        let may_be_shown = recent.catalog.is_some() || !(event.is_unsigned() || is_from_visitor(&event.context));
        may_be_shown && recent.filter.as_ref().is_none_or(|filter| turn.matches(filter, event, &mut budget))
    })
}

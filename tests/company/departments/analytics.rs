//! The analysts keep a warehouse up to date, and train models.

use jiff::Timestamp;
use serde_json::json;
use tests::waiting::eventually;

use crate::company::{Company, ExportLocation, items};

pub(crate) async fn set_up(company: &Company) {
    company.publish(include_str!("documents/analytics.yaml")).await;
    company.act("FeedService/CreateConsumer", json!({"name": "warehouse"})).await;
    for method in ["FeedService/CreateConsumer", "FeedService/ResetConsumer", "FeedService/DeleteConsumer"] {
        company.act(method, json!({"name": "prototype"})).await;
    }
}

/// A trial of a CRM fails, because that cannot store the suppression list.
pub(crate) async fn try_a_crm(company: &Company) {
    company.providers.respond("crm", 422);
    company
        .act("FeedService/CreateConsumer", json!({"name": "crm", "provider": "crm", "types": ["suppression"]}))
        .await;
    let refused = eventually("a change is named", async || {
        let listed = company.call("FeedService/ListConsumers", json!({})).await;
        items(&listed["consumers"]).flat_map(|consumer| items(&consumer["failing_change_ids"])).next().cloned()
    })
    .await;
    company.act("FeedService/SkipChange", json!({"name": "crm", "change_id": refused})).await;
    company.act("FeedService/DeleteConsumer", json!({"name": "crm"})).await;
}

/// Continues the export, and reads the change feed.
pub(crate) async fn update_the_warehouse(company: &mut Company) {
    company.cli.run(&format!("export {}", company.export().directory)).await;
    eventually("the warehouse has caught up", async || {
        let batch = company.call("FeedService/Read", json!({"consumer": "warehouse"})).await;
        company.changes.extend(items(&batch["changes"]).cloned());
        company.call("FeedService/Acknowledge", json!({"consumer": "warehouse", "cursor": batch["cursor"]})).await;
        (batch["caught_up"] == true).then_some(())
    })
    .await;
}

/// A restored cluster needs another location, of which the warehouse loads what it lacks.
pub(crate) async fn begin_another_export(company: &mut Company, failed_at: Timestamp) {
    let previous = company.export().directory.clone();
    let directory = format!("{previous}-restored");
    company.cli.run(&format!("export {directory} --previous {previous}")).await;
    company.exports.push(ExportLocation { directory, loaded_from: failed_at });
}

pub(crate) async fn train_models(company: &Company) {
    company.call("ModelService/Fit", json!({"id": "also-bought"})).await;
    let example = |number| {
        let (label, words) = if number % 2 == 0 { ("angry", "is late and stale") } else { ("pleased", "tastes great") };
        json!({"text": format!("Order {number} {words}"), "labels": [label]})
    };
    let examples: Vec<_> = (0..40).map(example).collect();
    let trained = company.call("ModelService/Train", json!({"id": "tone", "examples": examples})).await;
    company.act("ProposalService/Approve", json!({"number": trained["proposal"]})).await;
    company.act("ModelService/Restore", json!({"id": "tone", "number": 1})).await;
}

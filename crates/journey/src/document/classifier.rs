//! The fields of a `Classifier` document, as its author writes them.

use std::collections::BTreeMap;

use baton_model::text_id::{ClassifierId, EventName, Owner};
use serde::Deserialize;

use super::step::split::FitApproval;

/// Gives labels to the text in events as they arrive. Rules read them as `event.labels.ID`.
#[derive(Debug, Clone, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Classifier")]
pub struct ClassifierDocument {
    /// The classifier's id: letters, digits and `_`. It must differ from the ids of other models.
    pub id: ClassifierId,
    /// The person or team responsible for the classifier.
    #[serde(default)]
    pub owner: Option<Owner>,
    /// The names of the events to label.
    pub events: Vec<EventName>,
    /// The properties that have the text, such as `event.properties.comment`. Those that an event has are joined.
    pub text: baton_rules::OneOrMany<String>,
    /// The labels, at most 200. Without them, the uploaded examples name the labels.
    #[serde(default)]
    pub labels: BTreeMap<String, LabelDocument>,
    /// Up to 20 sentences like the texts that get no label. Without `exclusive`, the default is thanks, greetings and
    /// plain questions.
    #[serde(default)]
    pub otherwise: Vec<String>,
    /// Whether to use the node's embeddings endpoint. By default it is used if a label has a `description`, unless
    /// words do clearly better on the examples.
    #[serde(default)]
    pub embeddings: Option<bool>,
    /// Gives a text at most one label, as for intents.
    #[serde(default)]
    pub exclusive: bool,
    /// The share of texts like the examples that get no label, because the classifier is least sure of them. Texts on
    /// other subjects then mostly get none. Requires `exclusive`.
    #[serde(default)]
    #[schemars(range(min = 0, max = 0.5))]
    pub abstain: f64,
    /// How a fit of uploaded examples takes effect. One that does not beat its baseline always becomes a proposal.
    #[serde(default)]
    pub approve: FitApproval,
}

/// One label of a classifier. Write `{}` for a label that only examples define.
#[derive(Debug, Clone, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Label")]
pub struct LabelDocument {
    /// Words or phrases that give the label, until it is learned from examples. They match whole words in any case.
    #[serde(default)]
    pub words: Vec<String>,
    /// One sentence that says what such texts mean, preferably as a customer would put it. It needs an embeddings
    /// endpoint.
    #[serde(default)]
    pub description: Option<String>,
}

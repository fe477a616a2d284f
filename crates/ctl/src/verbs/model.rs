//! `baton model`

mod examples;

use baton_client::Node;
use baton_wire::json;
use baton_wire::pb::v1 as pb;
use baton_wire::summary::model_state;
use tonic::{Code, Status};

use super::by::by;
use crate::display::format_time;
use crate::table::non_empty_table;
use crate::{CliError, ClusterConnection, CommandOutput};

/// Show, fit and restore what Baton learns.
#[derive(Debug, clap::Subcommand)]
pub enum ModelVerb {
    /// List the models that the published documents use
    List,
    /// Show what a model has learned, how well it does, and its latest fits
    Show {
        /// ID of the model, which is engagement, the ID of its document, or JOURNEY/EXPERIMENT
        id: String,
    },
    /// Fit a model now, and check its guardrails
    ///
    /// The fit is published if the model has `approve: automatic`, and otherwise becomes a proposal.
    Fit {
        /// ID of the model
        id: String,
    },
    /// Upload examples of texts with their labels, and fit a classifier to them
    ///
    /// The file must have all examples, because Baton does not store them. The fit is published if the classifier has
    /// `approve: automatic`, and otherwise becomes a proposal.
    Upload(examples::ModelUploadArgs),
    /// Show the labels that a classifier gives to a text
    Classify {
        /// ID of the classifier
        id: String,
        /// The text
        text: String,
    },
    /// Show what a recommender gives for a customer, or to go with other items
    Recommend {
        /// ID of the recommender
        id: String,
        /// ID of the customer
        #[arg(long, value_name = "ID", conflicts_with = "items")]
        customer: Option<String>,
        /// ID of an item; repeat the option for several
        #[arg(long = "item", value_name = "ID")]
        items: Vec<String>,
        /// Number of items to show
        #[arg(long, default_value_t = 3)]
        count: u32,
    },
    /// Restore an earlier fit of a model
    Restore {
        /// ID of the model
        id: String,
        /// Number of the fit, from `baton model show`
        number: u32,
        /// Your name, for the audit log
        #[arg(
            long,
            value_name = "NAME",
            env = "USER",
            default_value = "",
            hide_default_value = true,
            value_parser = by
        )]
        by: String,
    },
}

impl ModelVerb {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let client = connection.client();
        let list = async |id| {
            let request = pb::ListModelsRequest { workspace: 0, id };
            client.ask(request, async |node: Node, request| node.models().list(request).await).await
        };
        let fitted = match self {
            Self::List => {
                let all = list(String::new()).await.map_err(with_advice)?;
                return Ok(CommandOutput::new(json::from_pb(&all), overview(&all.models)));
            }
            Self::Show { id } => {
                let model = list(id).await.map_err(with_advice)?.models.pop().unwrap_or_default();
                return Ok(CommandOutput::new(json::from_pb(&model), details(&model)));
            }
            Self::Fit { id } => {
                let request = pb::FitModelRequest { workspace: 0, id };
                client
                    .ask_for_long(request, async |node: Node, request| node.models().fit(request).await)
                    .await
                    .map_err(with_advice)?
            }
            Self::Upload(upload) => {
                let train = async |node: Node, request| node.models().train(request).await;
                client.ask_for_long(upload.request()?, train).await.map_err(with_advice)?
            }
            Self::Classify { id, text } => {
                let request = pb::ClassifyRequest { workspace: 0, id, text };
                let call = async |node: Node, request| node.models().classify(request).await;
                let given = client.ask(request, call).await.map_err(with_advice)?;
                return Ok(CommandOutput::new(json::from_pb(&given), format_labels(&given)));
            }
            Self::Recommend { id, customer, items, count } => {
                let request = pb::RecommendRequest {
                    workspace: 0,
                    id,
                    customer_id: customer.unwrap_or_default(),
                    item_ids: items,
                    count,
                };
                let call = async |node: Node, request| node.models().recommend(request).await;
                let picks = client.ask(request, call).await.map_err(with_advice)?;
                return Ok(CommandOutput::new(json::from_pb(&picks), format_recommendations(&picks.recommendations)));
            }
            Self::Restore { id, number, by } => {
                let request = pb::RestoreFitRequest { workspace: 0, id, number, by };
                client
                    .tell(request, async |node: Node, request| node.models().restore(request).await)
                    .await
                    .map_err(with_advice)?
            }
        };
        Ok(CommandOutput::new(json::from_pb(&fitted), fitted.detail.clone()))
    }
}

fn with_advice(status: Status) -> CliError {
    match status.code() {
        Code::NotFound => CliError { advice: "see `baton model list`".to_owned(), ..status.into() },
        _ => status.into(),
    }
}

fn format_labels(given: &pb::ClassifyResponse) -> String {
    let similar = |pb::LabelSimilarity { value, runner_up, runner_up_value }| {
        format!(
            "similarity {value:.2}, ahead of {} with {runner_up_value:.2}",
            if runner_up.is_empty() { "no label" } else { &runner_up }
        )
    };
    let rows = given.labels.iter().cloned().map(|label| {
        [label.name, label.words.into_iter().chain(label.similarity.map(similar)).collect::<Vec<_>>().join(", ")]
    });
    let text = non_empty_table(["LABEL", "BECAUSE OF"], rows).unwrap_or_else(|| "no label".to_owned());
    if given.fallback_reason.is_empty() {
        text
    } else {
        format!("{text}\nonly words were read, because {}", given.fallback_reason)
    }
}

fn format_recommendations(picks: &[pb::Recommendation]) -> String {
    let id = |item: Option<&pb::Item>| item.map_or_else(|| "-".to_owned(), |item| item.id.clone());
    let rows = picks.iter().map(|pick| [id(pick.item.as_ref()), pick.reason.clone(), id(pick.because.as_ref())]);
    let hint = "no learned items: check the fit with `baton model show`, and that the catalog's items pass the \
        recommender's `where`; numbers in a CSV file need a type, as in `--map stock=stock:number`";
    let hint = picks.iter().all(|pick| pick.reason == "fallback").then(|| hint.to_owned());
    non_empty_table(["ITEM", "REASON", "BECAUSE OF"], rows).into_iter().chain(hint).collect::<Vec<_>>().join("\n")
}

fn overview(models: &[pb::Model]) -> String {
    let rows = models.iter().map(|model| [model.id.clone(), model_state(model)]);
    non_empty_table(["MODEL", "STATE"], rows).unwrap_or_else(|| {
        "nothing is learned: publish a classifier or a recommender, or use `learn` or `guardrails` in a split, \
         `predicts` in a score, or `send_time` or `strategy: affinity` in a message"
            .to_owned()
    })
}

fn details(model: &pb::Model) -> String {
    let percent = |share: f64| format!("{:.1}%", 100.0 * share);
    let has_segments = model.weights.iter().any(|weight| !weight.segment.is_empty());
    let weights = model.weights.iter().map(|it| {
        let others = if has_segments { "(others)" } else { "(all)" };
        let [outcome, chance] = [it.outcome.map(|outcome| outcome.to_string()), it.chance_best.map(percent)];
        [
            if it.segment.is_empty() { others.to_owned() } else { it.segment.clone() },
            it.variant.clone(),
            if it.stopped.is_empty() { percent(it.weight) } else { "stopped".to_owned() },
            it.units.to_string(),
            outcome.unwrap_or_else(|| "-".to_owned()),
            chance.unwrap_or_else(|| "-".to_owned()),
        ]
    });
    let stops = model.weights.iter().filter(|it| it.segment.is_empty() && !it.stopped.is_empty());
    let stops: Vec<_> = stops.map(|it| format!("{} is stopped: {}", it.variant, it.stopped)).collect();
    let hours = model.hours.iter().enumerate().filter(|(_, share)| **share > 0.0);
    let mut channels: Vec<_> = model.channels.iter().map(|(channel, rate)| [channel.clone(), percent(*rate)]).collect();
    channels.sort();
    let labels: std::collections::BTreeMap<_, _> = model.labels.iter().collect();
    let quality = model.fits.iter().take(1).flat_map(|fit| &fit.quality).map(|it| {
        [
            it.metric.clone(),
            it.fit.to_string(),
            format!("{} ({})", it.baseline, it.baseline_method),
            it.cases.to_string(),
        ]
    });
    let fits = model.fits.iter().map(|it| {
        [it.number.to_string(), format_time(it.publish_time), it.version.to_string(), it.observations.to_string()]
    });
    let parts = [
        Some(model_state(model)),
        non_empty_table(
            ["SEGMENT", "VARIANT", "WEIGHT", "PARTICIPANTS", "OUTCOME AFTER COSTS", "CHANCE OF BEING BEST"],
            weights,
        ),
        (!stops.is_empty()).then(|| stops.join("\n")),
        non_empty_table(
            ["HOUR", "INTERACTIONS"],
            hours.map(|(hour, share)| [format!("{hour:02}:00"), percent(*share)]),
        ),
        non_empty_table(["CHANNEL", "INTERACTION RATE"], channels.into_iter()),
        non_empty_table(
            ["SIGNAL", "POINTS"],
            model.signals.iter().map(|it| [it.name.clone(), format!("{:+}", it.points)]),
        ),
        non_empty_table(
            ["LABEL", "EXAMPLES"],
            labels.into_iter().map(|(name, count)| [name.clone(), count.to_string()]),
        ),
        non_empty_table(["QUALITY", "LEARNED", "BASELINE", "CASES"], quality),
        non_empty_table(["FIT", "PUBLISHED", "VERSION", "OBSERVATIONS"], fits),
    ];
    parts.into_iter().flatten().collect::<Vec<_>>().join("\n\n")
}

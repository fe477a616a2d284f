//! How a fit takes effect: it is published, or proposed. Either is one write of the system group, so a failure leaves
//! the previous fit.

use baton_control::definitions::requests::{ApplyReport, ApplyRequest};
use baton_learning::{Fit, classifier};
use baton_model::ids::DefinitionsVersion;
use baton_model::plural::counted;
use baton_ports::errors::DefinitionsError;
use baton_rpc::audit_actor::AuditActor;
use baton_rpc::request::invalid_field;
use baton_rpc::status::RpcError;
use baton_wire::pb::v1 as pb;
use baton_wire::proposal::{FIT, LEARNING, OPEN, is_fit};

use super::scores::SHORT_HISTORY;
use super::{FitOutcome, LearnedModel, ModelFitter, ModelKind};
use baton_control::definitions::requests::change_to_pb;

/// The most fits of a model that are listed, and can be restored.
pub const FITS_MAX: usize = 20;

impl ModelFitter {
    /// Publishes or proposes a new fit, as its model says.
    pub async fn submit(&self, model: &LearnedModel<'_>, fitted: FitOutcome) -> Result<pb::FitModelResponse, RpcError> {
        let without_fit =
            |result: &str, detail| pb::FitModelResponse { result: result.to_owned(), detail, ..Default::default() };
        let (fit, _held) = match fitted {
            FitOutcome::New { fit, .. } => (fit, None),
            FitOutcome::WithTable { mut fit, table } => {
                self.backend.check_disk()?;
                self.store().sweep_tables().await?;
                let held = self.store().lock_tables().await;
                fit.table = Some(self.store().store_table(&table).await?);
                (fit, Some(held))
            }
            FitOutcome::TooLittleData(lack) => {
                return Ok(without_fit(
                    "too_little_data",
                    format!("there is too little data, so nothing has changed: {lack}"),
                ));
            }
            FitOutcome::NotLearning => {
                let detail = "the guardrails were checked; to learn weights, the split needs `learn` and no `winner`";
                return Ok(without_fit("not_learning", detail.to_owned()));
            }
        };
        let concern = approval_reason(model, &fit);
        if model.is_automatic() && concern.is_none() {
            return Ok(self.publish_fit(&fit, AuditActor::component("standing approval (approve: automatic)")).await?);
        }
        let number = fit.number;
        let proposal = self.propose_fit(model, &fit).await?;
        let concern = concern.map_or_default(|concern| format!("{concern}, and "));
        let detail = format!("fit {number} {concern}waits for approval as proposal {proposal}");
        Ok(pb::FitModelResponse { result: "proposed".to_owned(), detail, number, proposal })
    }

    /// Refused if another fit of the model has been published since this one was begun.
    pub(super) async fn publish_fit(
        &self,
        fit: &Fit,
        by: AuditActor,
    ) -> Result<pb::FitModelResponse, DefinitionsError> {
        let ApplyReport { version, .. } = self.backend.publish(ApplyRequest { wait: true, by, ..request(fit) }).await?;
        let detail = format!("fit {} is published as version {version}", fit.number);
        Ok(pb::FitModelResponse { result: "published".to_owned(), detail, number: fit.number, proposal: 0 })
    }

    /// Publishes an earlier fit again.
    pub async fn restore_fit(
        &self,
        model: &LearnedModel<'_>,
        number: u32,
        by: AuditActor,
    ) -> Result<pb::FitModelResponse, RpcError> {
        let fits = self.store().fits(model.id.as_str(), FITS_MAX).await?;
        let Some(earlier) = fits.iter().filter_map(|(_, document)| document.fit()).find(|fit| fit.number == number)
        else {
            let message = format!("{number} is not among the latest fits: see `baton model show {}`", model.id);
            return Err(invalid_field("number", message).into());
        };
        let next = model.next_fit();
        let mut fit = Fit { number: next.number, based_on: next.based_on, ..earlier.clone() };
        if let (Some(adaptive), Some(restored)) = (model.split(), &mut fit.split) {
            let split = adaptive.split;
            if restored.seed != split.seed
                || !restored.weights.is_empty() && split.learned_weights(Some(earlier), None).is_none()
            {
                let message = format!(
                    "fit {number} does not match the split's current seed, variants and `learn`: choose a later one"
                );
                return Err(invalid_field("number", message).into());
            }
            restored.stopped = split.stops(split.fit(model.definitions)).into_iter().cloned().collect();
        }
        if matches!(model.learner, ModelKind::Score(prediction) if prediction.points(Some(earlier)).is_none()) {
            let message = format!("fit {number} was learned for other `predicts` or `signals`: choose a later one");
            return Err(invalid_field("number", message).into());
        }
        let _held = self.store().lock_tables().await;
        if let Some(digest) = &fit.table
            && self.store().stored_table(digest).await?.is_none()
        {
            let message =
                format!("fit {number} is too old: only the latest three of a {} can be restored", model.kind());
            return Err(invalid_field("number", message).into());
        }
        Ok(self.publish_fit(&fit, by).await?)
    }

    /// Stores a proposal in place of the open one, and gives its number.
    async fn propose_fit(&self, model: &LearnedModel<'_>, fit: &Fit) -> Result<u64, RpcError> {
        let changes = self.backend.publish(ApplyRequest { dry_run: true, ..request(fit) }).await?.changed;
        let learned_for = match model.learner {
            ModelKind::Split(split) => Some(format!("Journey/{}", split.journey.id)),
            ModelKind::Engagement => None,
            ModelKind::Score(_) => Some(format!("Score/{}", model.id)),
            ModelKind::Classifier(_) => Some(format!("Classifier/{}", model.id)),
            ModelKind::Recommender(_) => Some(format!("Recommender/{}", model.id)),
        };
        let (title, reason) = describe(model, fit);
        let kind = FIT.to_owned();
        let subject = model.id.to_string();
        let proposal = pb::Proposal {
            title,
            author: LEARNING.to_owned(),
            documents: [model.name()].into_iter().chain(learned_for).collect(),
            base_version: fit.based_on,
            finding: Some(pb::ReviewFinding { kind, subject, observations: fit.observations, monthly_gain: None }),
            details: Some(pb::ProposalDetails {
                reason,
                evidence: evidence(fit),
                changes: changes.into_iter().map(change_to_pb).collect(),
                ..Default::default()
            }),
            ..Default::default()
        };
        let number = self.store().propose(proposal).await?.number;
        for earlier in proposals_of(model, &self.store().proposals().await?) {
            if earlier.state == OPEN && earlier.number < number {
                self.store()
                    .reject(earlier.number, &AuditActor::component(LEARNING), format!("Replaced by proposal {number}"))
                    .await?;
            }
        }
        Ok(number)
    }
}

/// Why a fit needs a person's approval even with `approve: automatic`.
fn approval_reason(model: &LearnedModel<'_>, fit: &Fit) -> Option<String> {
    let is_poor = fit.quality.first().is_none_or(|ranking| ranking.fit <= ranking.baseline);
    match model.learner {
        ModelKind::Classifier(_) => classifier::review_reason(&fit.quality),
        ModelKind::Score(_) | ModelKind::Recommender(_) if is_poor => Some("is no better than its baseline".to_owned()),
        _ => fit.quality.iter().find(|it| it.metric == SHORT_HISTORY).map(|days| {
            format!("has only {} of the {} days of history that its signals need", days.fit, days.baseline)
        }),
    }
}

/// Those of the proposals that have a fit of the model.
pub fn proposals_of<'p>(model: &LearnedModel<'_>, all: &'p [pb::Proposal]) -> Vec<&'p pb::Proposal> {
    all.iter().filter(|proposal| is_fit(proposal) && proposal.documents.contains(&model.name())).collect()
}

fn request(fit: &Fit) -> ApplyRequest {
    let sources = vec![pb::DocumentFile { name: format!("Fit/{}", fit.id), text: fit.to_yaml() }];
    ApplyRequest {
        sources,
        base_version: Some(DefinitionsVersion(fit.based_on)),
        is_fit: true,
        ..ApplyRequest::default()
    }
}

/// The title and the reason of a proposal.
fn describe(model: &LearnedModel<'_>, fit: &Fit) -> (String, String) {
    if fit.table.is_some() {
        let (noun, applies) =
            if model.fit_interval().is_some() { ("customer", "messages and requests") } else { ("example", "events") };
        let reason = format!("Learned from {}. It applies to later {applies} only.", counted(fit.observations, noun));
        return (format!("A new fit for the {} {}", model.kind(), model.id), reason);
    }
    if let ModelKind::Score(_) = model.learner {
        let reason = format!(
            "Learned from {}. The segments that read the score will be evaluated again. Customers who enter or leave them because \
             of the new points do not trigger journeys.",
            counted(fit.observations, "customer")
        );
        return (format!("New points for the score {}", model.id), reason);
    }
    let Some(adaptive) = model.split() else {
        let reason = format!(
            "From {}, Baton has learned at which hours and on which channels customers interact with messages. `send_time` and \
             `strategy: affinity` will combine this with each customer's own history. Messages to customers with little history \
             will then wait for the best hour, too.",
            counted(fit.observations, "interaction")
        );
        return ("Use everybody's hours and channels for each customer".to_owned(), reason);
    };
    let split = adaptive.split;
    let mut lines = vec![format!("Learned from {}.", counted(fit.observations, "participant"))];
    let segments = split.learn().map_or(&[][..], |learn| &learn.by);
    for group in segments.iter().map(Some).chain([None]) {
        let weights =
            split.weights(split.fit(model.definitions), group).into_iter().zip(split.weights(Some(fit), group));
        let change = |(variant, (before, after)): (&baton_journey::step::split::SplitVariant, (f64, f64))| {
            format!("{} from {:.0}% to {:.0}%", variant.id, 100.0 * before, 100.0 * after)
        };
        let changes: Vec<_> = split.variants.iter().zip(weights).map(change).collect();
        let others = if segments.is_empty() { "Weights" } else { "Other customers" };
        lines.push(format!("{}: {}.", group.map_or(others, |segment| segment.as_str()), changes.join(", ")));
    }
    (format!("New weights for {} in {}", split.experiment, adaptive.journey.id), lines.join("\n"))
}

fn evidence(fit: &Fit) -> String {
    let lines = fit.quality.iter().map(|it| {
        format!(
            "{}: {}, against {} with {} ({}).",
            it.metric,
            it.fit,
            it.baseline,
            it.baseline_method,
            counted(it.cases, "case")
        )
    });
    lines.collect::<Vec<_>>().join("\n")
}

//! The state of a model, for people.

use crate::pb::v1 as pb;

/// Describes which fit (trained version) is in effect and how it is replaced, such as
/// `Fit 3 is in effect. A new fit is proposed every 1d.`
pub fn model_state(model: &pb::Model) -> String {
    let now = match model.fits.first().filter(|_| model.fallback.is_empty()) {
        Some(fit) if !model.embedding_model.is_empty() => {
            format!("Fit {} is in effect, with the embeddings of {}.", fit.number, model.embedding_model)
        }
        Some(fit) => format!("Fit {} is in effect.", fit.number),
        None => format!("Baton uses {}.", model.fallback),
    };
    let next = match (model.every.as_str(), model.proposal) {
        ("", 0) if model.kind == "classifier" => "Upload examples for a new fit.".to_owned(),
        ("", 0) => "Only guardrails change them.".to_owned(),
        (every, 0) => {
            let verb = if model.is_automatic { "published" } else { "proposed" };
            format!("With enough new data, a fit is {verb} every {every}.")
        }
        (_, proposal) => format!("The next fit waits for approval as proposal {proposal}."),
    };
    format!("{now} {next}")
}

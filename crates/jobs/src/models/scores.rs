//! Fits the points of a score to the customers' outcomes, from one scan of all customers.

use std::collections::BTreeMap;
use std::sync::Arc;

use baton_journey::score::ScorePrediction;
use baton_learning::Fit;
use baton_learning::fit::FitQuality;
use baton_learning::score::{self, CASES_MIN, LearnedScore, SignalPattern};
use baton_model::bucket::HashVersion;
use baton_ports::record_store::Records;
use baton_rpc::deadline::CallDeadline;
use baton_rpc::forward::Forwarder;
use baton_rpc::method;
use baton_rpc::request::invalid_field;
use baton_rpc::status::RpcError;
use baton_storage::records::{CustomerScan, ScanDetail};
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::model_service_client::ModelServiceClient;

use super::{FitOutcome, LearnedModel, ModelFitter};
use crate::blocking;

/// The quality metric that is added when the history is shorter than the signals' windows. Such a fit cannot tell those
/// signals apart, so its probabilities become wrong as the history grows.
pub(super) const SHORT_HISTORY: &str = "Days of history";

/// The most signal patterns of one node. A shard stops at its share of them, and the customers scanned so far serve as
/// a sample.
const PATTERNS_MAX: usize = 100_000;

/// The share of customers on whom the quality is measured.
const TEST_SHARE: f64 = 0.2;

/// A scheduled fit is dropped unless it changes the average customer's probability by this much, because every customer
/// must adopt a new fit.
const CHANGE_MIN: f64 = 0.01;

/// The customers and their outcomes, by their signals and by whether they are test customers.
type PatternCounts = BTreeMap<(u64, bool), (u64, u64)>;

impl ModelFitter {
    pub(super) async fn fit_score(
        &self,
        deadline: CallDeadline,
        model: &LearnedModel<'_>,
        prediction: &ScorePrediction,
    ) -> Result<FitOutcome, RpcError> {
        let id = model.id.to_string();
        let digest = prediction.digest.clone();
        let request = pb::CountSignalsRequest { workspace: 0, id, digest };
        let pb::SignalCounts { patterns: counted, history_days } =
            self.count_patterns(&self.forwarder, deadline, &request).await?;
        let pattern = |pb::SignalPattern { signals, is_test, customers, outcomes }| SignalPattern {
            signals,
            is_test,
            customers,
            outcomes,
        };
        let patterns: Vec<_> = counted.into_iter().map(pattern).collect();
        let (customers, outcomes) = score::totals(&patterns);
        let rule = Arc::clone(&model.definitions.scores[model.id.as_str()].rule);
        let previous = prediction.points(model.fit()).cloned();
        let learn = move || {
            let names: Vec<_> = rule.signals.iter().map(|signal| signal.name.as_str()).collect();
            score::learn(&patterns, &names, &request.digest, previous.as_ref())
        };
        let Some(LearnedScore { fit, mut quality, change }) = blocking(learn).await? else {
            return Ok(FitOutcome::TooLittleData(format!(
                "it needs {CASES_MIN} customers for whom the prediction came true and {CASES_MIN} for whom it did not, but those \
                 with events from over {} ago are {outcomes} and {}",
                prediction.within.short_form(),
                customers - outcomes
            )));
        };
        quality.extend((f64::from(history_days) < prediction.days_needed).then(|| FitQuality {
            metric: SHORT_HISTORY.to_owned(),
            fit: history_days.into(),
            baseline: prediction.days_needed,
            baseline_method: "complete windows for all signals".to_owned(),
            cases: customers,
        }));
        let fit = Fit { observations: customers, quality, score: Some(fit), ..model.next_fit() };
        Ok(FitOutcome::New { fit: Box::new(fit), is_different: change >= CHANGE_MIN })
    }

    /// Counts the customers by a score's signals.
    pub async fn count_patterns(
        &self,
        forwarder: &Forwarder,
        deadline: CallDeadline,
        request: &pb::CountSignalsRequest,
    ) -> Result<pb::SignalCounts, RpcError> {
        let there = method!(ModelServiceClient::count_signals);
        forwarder.query_all_leaders(deadline, request, self.count_here(request), there, |parts| Ok(sum(parts))).await
    }

    async fn count_here(
        &self,
        pb::CountSignalsRequest { id, digest, .. }: &pb::CountSignalsRequest,
    ) -> Result<pb::SignalCounts, RpcError> {
        let snapshot = Arc::new(self.customers.environment_snapshot());
        let library = self.store().newest();
        let led = self.customers.led();
        let found = library.current().scores.get(id.as_str()).and_then(|it| Some((&it.rule, it.prediction.as_ref()?)));
        let (rule, prediction) =
            found.ok_or_else(|| invalid_field("id", format!("`{id}` is not a published score with `predicts`")))?;
        if !digest.is_empty() && *digest != prediction.digest {
            return Err(invalid_field(
                "digest",
                format!("is not that of the score `{id}`, which has just changed: try again"),
            )
            .into());
        }
        let most = PATTERNS_MAX / led.len().max(1);
        let rule = Arc::clone(rule);
        let prediction = prediction.clone();
        let scan = move |records: &dyn Records| {
            let mut counts = PatternCounts::new();
            let now = snapshot.environment().at;
            let mut oldest = now;
            for customer in CustomerScan::new(records, None, ScanDetail::History) {
                let mut customer = customer?;
                let case = customer.training_example(&rule, &prediction, &snapshot.environment());
                if let Some((signals, came_true)) = case {
                    oldest = customer.history().all().map(|event| event.occurred_at).fold(oldest, Ord::min);
                    let is_test = HashVersion::V2.bucket("score test", customer.id().as_str()) < TEST_SHARE;
                    let (customers, outcomes) = counts.entry((signals, is_test)).or_default();
                    *customers += 1;
                    *outcomes += u64::from(came_true);
                }
                if counts.len() >= most {
                    break;
                }
            }
            Ok(to_pb(counts, u32::try_from(now.duration_since(oldest).as_hours() / 24).unwrap_or(u32::MAX)))
        };
        Ok(sum(self.customers.scan_led(scan).await?))
    }
}

fn sum(parts: Vec<pb::SignalCounts>) -> pb::SignalCounts {
    let mut counts = PatternCounts::new();
    let history_days = parts.iter().map(|part| part.history_days).max();
    for part in parts.into_iter().flat_map(|part| part.patterns) {
        let (customers, outcomes) = counts.entry((part.signals, part.is_test)).or_default();
        *customers += part.customers;
        *outcomes += part.outcomes;
    }
    to_pb(counts, history_days.unwrap_or(0))
}

fn to_pb(counts: PatternCounts, history_days: u32) -> pb::SignalCounts {
    let pattern =
        |((signals, is_test), (customers, outcomes))| pb::SignalPattern { signals, is_test, customers, outcomes };
    pb::SignalCounts { patterns: counts.into_iter().map(pattern).collect(), history_days }
}

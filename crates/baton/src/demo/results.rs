//! What each journey achieved, read from the statistics API that `baton journey stats` and the console use.

use anyhow::Context;
use baton_wire::pb::v1 as pb;
use serde::Serialize;

use super::cluster::DemoCluster;

/// The business results of the replay.
#[derive(Debug, Clone, Default, Serialize)]
pub(super) struct DemoResults {
    /// Orders that were replayed.
    pub orders: usize,
    /// Customers who placed them.
    pub customers: usize,
    /// The journeys that have statistics, sorted by ID.
    pub journeys: Vec<JourneyResult>,
    /// The titles of the daily review's open proposals, sorted.
    pub proposals: Vec<String>,
}

/// The totals of one journey.
#[derive(Debug, Clone, Serialize)]
pub(super) struct JourneyResult {
    pub journey: String,
    pub enrolments: u64,
    /// Messages that a provider accepted.
    pub messages: u64,
    /// Enrolments that reached the goal.
    pub conversions: u64,
    /// Total value of the conversions, in dollars.
    pub revenue: f64,
    /// Customers who entered, compared with the hold-out. `None` if the journey has no hold-out.
    pub holdout: Option<ArmComparison>,
    /// Each variant of an A/B test, compared with its control.
    pub ab_tests: Vec<ArmComparison>,
}

/// One arm of an experiment, compared with its control. All but the names come from its [`pb::Verdict`].
#[derive(Debug, Clone, Serialize)]
pub(super) struct ArmComparison {
    pub arm: String,
    pub control: String,
    pub finding: String,
    pub lift: Option<f64>,
    pub margin: Option<f64>,
    pub net_lift: Option<f64>,
    pub net_margin: Option<f64>,
}

impl DemoResults {
    /// Reads the statistics of every journey.
    pub async fn read(cluster: &DemoCluster, orders: usize, customers: usize) -> anyhow::Result<Self> {
        let mut journeys = Vec::new();
        for totals in stats(cluster, "").await?.rows {
            // A response contains experiments only if the request names a journey.
            let experiments = stats(cluster, &totals.journey).await?.experiments;
            journeys.push(JourneyResult::new(&totals, &experiments));
        }
        Ok(Self {
            orders,
            customers,
            journeys,
            proposals: proposals(cluster).await.context("cannot review the journeys")?,
        })
    }
}

impl JourneyResult {
    pub fn new(totals: &pb::Figures, experiments: &[pb::Experiment]) -> Self {
        let (holdouts, ab_tests): (Vec<&pb::Experiment>, Vec<&pb::Experiment>) =
            experiments.iter().partition(|experiment| experiment.split.is_empty());
        Self {
            journey: totals.journey.clone(),
            enrolments: totals.entered,
            messages: totals.sent,
            conversions: totals.goals,
            revenue: round_to_cents(totals.goal_value),
            holdout: holdouts.into_iter().flat_map(comparisons).next(),
            ab_tests: ab_tests.into_iter().flat_map(comparisons).collect(),
        }
    }
}

fn comparisons(experiment: &pb::Experiment) -> Vec<ArmComparison> {
    let Some((control, arms)) = experiment.arms.split_first() else { return Vec::new() };
    let compared = arms.iter().map(|arm| {
        let verdict = arm.verdict.clone().unwrap_or_default();
        ArmComparison {
            arm: arm.name.clone(),
            control: control.name.clone(),
            finding: verdict.finding,
            lift: verdict.lift,
            margin: verdict.margin,
            net_lift: verdict.net_lift.map(round_to_cents),
            net_margin: verdict.net_margin.map(round_to_cents),
        }
    });
    compared.collect()
}

/// Rounds an amount, so that the order in which its parts were added makes no difference.
fn round_to_cents(amount: f64) -> f64 {
    (amount * 100.0).round() / 100.0
}

/// Runs the review once more, so that it has seen the last day.
async fn proposals(cluster: &DemoCluster) -> Result<Vec<String>, baton_ctl::CliError> {
    let client = cluster.connection.client();
    client.ask(pb::ReviewRequest::default(), async |node, request| node.proposals().review(request).await).await?;
    let open = pb::ListProposalsRequest { workspace: 0, state: baton_wire::proposal::OPEN.to_owned() };
    let open = client.ask(open, async |node, request| node.proposals().list(request).await).await?.proposals;
    // When fits are proposed depends on the speed of the machine.
    let reviewed = open.into_iter().filter(|proposal| proposal.author == baton_wire::proposal::DAILY_REVIEW);
    let mut titles: Vec<_> = reviewed.map(|proposal| proposal.title).collect();
    titles.sort();
    Ok(titles)
}

/// The all-time statistics of one journey, or of all journeys if `journey` is empty.
async fn stats(cluster: &DemoCluster, journey: &str) -> anyhow::Result<pb::StatsResponse> {
    let request = pb::StatsRequest { journey: journey.to_owned(), ..pb::StatsRequest::default() };
    let client = cluster.connection.client();
    let response = client.ask(request, async |node, request| node.journeys().stats(request).await).await;
    response.map_err(baton_ctl::CliError::from).context("cannot read the journey statistics")
}

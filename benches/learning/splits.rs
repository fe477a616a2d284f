//! A split learns on Hillstrom's email experiment.
//!
//! Each participant stands for one real customer of each arm, drawn without replacement, and behaves like the one whose
//! arm Baton gives them. That equals offering 3,000 customers between fits, and keeping the third who really got the
//! chosen variant.

use std::collections::BTreeMap;
use std::path::Path;

use anyhow::Context;
use serde_json::json;
use tests::events::track;
use xxhash_rust::xxh3::xxh3_64_with_seed;

use crate::{Fixture, rows};

const ARMS: [(&str, &str); 3] = [("nothing", "No E-Mail"), ("mens", "Mens E-Mail"), ("womens", "Womens E-Mail")];

/// The participants between two fits.
const BATCH: usize = 1_000;

/// What an email costs in the second experiment, in visits.
const COST: f64 = 0.12;

/// Whether each customer of an arm visited the shop.
type Visits = [Vec<bool>; 3];

pub async fn run(binary: &Path, data: &Path, runs: u64) -> anyhow::Result<String> {
    let rows = rows(&data.join("hillstrom/customers.csv"))?;
    let visits: Visits =
        ARMS.map(|(_, arm)| rows.iter().filter(|row| row[8] == arm).map(|row| row[9] == "1").collect());
    let rates = visits.each_ref().map(|arm| share(arm.iter().filter(|visit| **visit).count(), arm.len()));
    let mut rate = 0.0;
    let mut silent = 0;
    for seed in 0..runs {
        rate += experiment(binary, &visits, seed, 0.0).await?.0 / share(runs.try_into()?, 1);
        silent += u64::from(experiment(binary, &visits, seed, COST).await?.1 == "nothing");
    }
    let even = rates.iter().sum::<f64>() / 3.0;
    let best = rates.into_iter().fold(0.0, f64::max);
    Ok(format!(
        "Hillstrom, visits while learning: {rate:.3} (even split {even:.3}, best fixed variant {best:.3})\n\
         Hillstrom, an email costs {COST} visits: silence leads in {silent} of {runs} runs"
    ))
}

#[expect(clippy::cast_precision_loss, reason = "counts are far below 2^53")]
pub fn share(part: usize, whole: usize) -> f64 {
    part as f64 / whole as f64
}

/// The visits per participant, and the variant with the most weight at the end.
async fn experiment(binary: &Path, visits: &Visits, seed: u64, cost: f64) -> anyhow::Result<(f64, String)> {
    let shop = Fixture::open(binary, &journey(seed, cost)).await?;
    let shuffled = visits.each_ref().map(|arm| {
        let mut order: Vec<_> = arm.iter().enumerate().collect();
        order.sort_by_key(|(number, _)| xxh3_64_with_seed(&number.to_be_bytes(), seed));
        order.into_iter().map(|(_, visit)| *visit).collect::<Vec<_>>()
    });
    let participants: Vec<usize> = (0..shuffled.iter().map(Vec::len).min().unwrap_or(0)).collect();
    for (batch, day) in participants.chunks(BATCH).zip((0..).step_by(3)) {
        let event = |number: &usize, name: &str, properties| track(&format!("c{number}"), name, name, &properties);
        shop.ingest(batch.iter().map(|number| event(number, "Chosen", json!({}))).collect()).await?;
        shop.advance_to_hour(24 * day + 1).await?;
        let visit = |number: &usize| {
            let by_arm: BTreeMap<_, _> = ARMS.iter().zip(&shuffled).map(|((id, _), arm)| (*id, arm[*number])).collect();
            by_arm.values().any(|visit| *visit).then(|| event(number, "Visited", json!(by_arm)))
        };
        shop.ingest(batch.iter().filter_map(visit).collect()).await?;
        shop.advance_to_hour(24 * (day + 3)).await?;
        shop.json("model fit mailing/mail").await?;
    }
    let stats = shop.json("journey stats mailing").await?;
    let model = shop.json("model show mailing/mail").await?;
    let arms = stats["experiments"][0]["arms"].as_array().context("there is no experiment")?;
    let goals: u64 = arms.iter().filter_map(|arm| arm["goals"].as_u64()).sum();
    let weights = model["weights"].as_array().into_iter().flatten();
    let weights = weights.filter_map(|it| Some((it["weight"].as_f64()?, it["variant"].as_str()?)));
    let (_, leader) = weights.max_by(|one, other| one.0.total_cmp(&other.0)).context("there are no weights")?;
    Ok((share(goals.try_into()?, participants.len()), leader.to_owned()))
}

fn journey(seed: u64, cost: f64) -> String {
    let note = |id: &str, next: &str| {
        format!("  - {{id: {id}, update_profile: {{set: {{arm: {{value: {id}}}}}}}, next: {next}}}\n")
    };
    format!(
        "kind: Journey
id: mailing
category: service
entry: {{event: Chosen}}
goal: {{event: Visited, where: 'event.properties[customer.traits.arm]', within: 1d, value: '1'}}
steps:
  - id: which
    split:
      experiment: mail
      seed: run {seed}
      learn: {{every: 365d, approve: automatic}}
      variants: [{{id: nothing, weight: 0.334, then: nothing}}, {{id: mens, weight: 0.333, then: mens}}, {{id: womens, weight: 0.333, then: womens}}]
{}{}{}  - {{id: send, message: {{channel: bell, template: note, cost: {cost}}}}}
  - {{id: done, exit: done}}
",
        note("nothing", "done"),
        note("mens", "send"),
        note("womens", "send"),
    )
}

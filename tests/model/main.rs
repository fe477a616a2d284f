//! Compares a real node with a model of the manual, for generated and saved histories. See `README.md`.

mod documents;
mod generator;
mod known_faults;
mod model;
mod node;
mod operation;
mod outages;
mod outbox;
mod runner;
mod script;
mod shrinker;
mod tally;
mod world;

use std::path::Path;
use std::process::Command;
use std::time::Duration;
use std::{env, fs};

use tokio::time::Instant;
use xxhash_rust::xxh3::xxh3_64;

use known_faults::KnownFault;
use model::Truth;
use script::Script;
use tally::Tally;
use world::Failure;

/// The seed of a single run. Only runs for a given time explore, so that an older fault fails nobody's change.
const SEED: u64 = 52;

#[tokio::test(flavor = "multi_thread")]
async fn generated_histories_agree_with_the_model() {
    let wanted_faults = env::var("BATON_MODEL_FAULTS").unwrap_or_default();
    let avoided = KnownFault::all_except(&wanted_faults);
    for seed in seeds() {
        let faults =
            if wanted_faults.is_empty() { String::new() } else { format!(" BATON_MODEL_FAULTS={wanted_faults}") };
        let replay = format!("to repeat this run: BATON_SEED={seed}{faults} cargo xtask test generated_histories");
        println!("{replay}");
        let scripts = generator::generate(seed, &avoided);
        let tally = Tally::of(&scripts);
        println!("{:?}\n{tally:?}", scripts[0].cluster_operations());
        tally.assert_not_vacuous();

        let failures = runner::run(scripts).await;
        println!("{} worlds failed{}", failures.len(), describe(&failures));
        if let Some(shortest) = failures.into_iter().next() {
            let shrunk = shrinker::shrink(shortest, &avoided).await;
            panic!("Baton and the model differ after this script:{}\n\n{replay}", describe(&[shrunk]));
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn receipts_agree_with_the_model_through_outages() {
    for seed in seeds() {
        println!("to repeat this run: BATON_SEED={seed} cargo xtask test through_outages");
        Box::pin(outages::run(seed)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn saved_histories_agree_with_the_model() {
    let scripts = env::var("BATON_SCRIPT").map_or_else(|_| saved_scripts(), |text| Script::parse_all(&text).unwrap());
    let flaws: Vec<_> = scripts.iter().filter_map(|script| Some(format!("{script}\n  {}", flaw(script)?))).collect();
    assert!(flaws.is_empty(), "these scripts cannot be tests:\n{}", flaws.join("\n"));
    let failures = runner::run(scripts).await;
    assert!(failures.is_empty(), "Baton and the model differ after these scripts:{}", describe(&failures));
}

/// Returns one seed, and further ones until `BATON_MODEL_SECONDS` have passed.
fn seeds() -> impl Iterator<Item = u64> {
    let seconds = env::var("BATON_MODEL_SECONDS").map_or(0, |seconds| seconds.parse().unwrap());
    let end = Instant::now() + Duration::from_secs(seconds);
    let default_seed = if seconds == 0 { SEED } else { seed_of_commit() };
    let first = env::var("BATON_SEED").map_or(default_seed, |seed| seed.parse().unwrap());
    (first..).take_while(move |seed| *seed == first || Instant::now() < end)
}

/// Each commit explores other histories, and has the same result on every machine. Without Git, the seed is constant.
fn seed_of_commit() -> u64 {
    let output = Command::new("git").args(["rev-parse", "HEAD"]).current_dir(env!("CARGO_MANIFEST_DIR")).output();
    xxh3_64(&output.map_or_default(|output| output.stdout)) % 1_000_000_000
}

fn saved_scripts() -> Vec<Script> {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("model/regressions");
    let mut paths: Vec<_> = fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path()).collect();
    paths.sort();
    paths.iter().flat_map(|path| Script::parse_all(&fs::read_to_string(path).unwrap()).unwrap()).collect()
}

/// A saved script must end in a definite result. Otherwise a more lenient model would silently disable it.
fn flaw(script: &Script) -> Option<String> {
    match script.evaluate(&[]) {
        Ok(model) => model.verdicts.iter().find(|it| it.arrives == Truth::Maybe).map(|it| format!("In the end, {it}.")),
        Err(operation) => Some(format!("The model does not accept `{operation}`.")),
    }
}

/// Writes failures as they can be saved.
fn describe(failures: &[Failure]) -> String {
    let paragraph = |Failure { script, difference }: &Failure| format!("\n\n# In the end, {difference}.\n{script}");
    failures.iter().map(paragraph).collect::<Vec<_>>().concat()
}

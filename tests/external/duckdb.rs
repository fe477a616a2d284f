//! The real `duckdb` runs the queries of the guide over exports of the demo, and finds Baton's own statistics.

mod audience;

use std::fs;
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use serde_json::{Value, json};
use tests::binary::baton;
use tests::caller::TestCaller;
use tests::duckdb::{self, GUIDE, queries};
use tests::page;
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::process::Command;
use tokio::time::sleep;

use crate::{Skipped, libraries, shell};

const KILLS: usize = 3;

pub(crate) async fn its_counts_equal_the_statistics() -> Result<String, Skipped> {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    libraries::for_python(directory).await?;
    let mut demo = Command::new(baton());
    demo.args(["demo", "--keep", "--customers", "200"]).env("TMPDIR", directory);
    let mut demo = demo.stderr(Stdio::piped()).kill_on_drop(true).spawn().unwrap();
    let mut lines = BufReader::new(demo.stderr.take().unwrap()).lines();
    let endpoint = loop {
        let line = lines.next_line().await.unwrap().expect("the demo prints its endpoint");
        if let Some(endpoint) = line.strip_prefix("export BATON_ENDPOINT=") {
            break endpoint.to_owned();
        }
    };
    let caller = TestCaller::new(endpoint.clone());
    let export = async |name| caller.run(&format!("export {}", directory.join(name).display())).await;

    for _ in 0..KILLS {
        kill_an_export(&endpoint, &directory.join("export")).await;
    }
    report_outcomes(&caller, directory).await;
    export("export").await;
    let summary = export("uninterrupted").await;
    for dataset in ["events", "merged_events", "decisions", "outcomes", "changes"] {
        let rows = async |name| shell::run(directory, &format!("gzip -dc {name}/{dataset}/* | sort")).await;
        assert!(rows("export").await == rows("uninterrupted").await, "{dataset} differ");
        check_columns(directory, dataset).await;
    }

    for dataset in ["profiles", "permissions", "messages", "contributions"] {
        check_columns(directory, dataset).await;
    }
    let statistics: Value = caller.post("/baton.v1.JourneyService/Stats", "{}").await.body.parse().unwrap();
    for sql in &queries("Reproduce the statistics") {
        compare(&query(directory, sql).await, statistics["rows"].as_array().unwrap());
    }
    compare_arms(directory, &caller, &queries("Reproduce an experiment")[0]).await;
    let names: Value = caller.post("/baton.v1.InsightService/ListEventNames", "{}").await.body.parse().unwrap();
    compare_events(directory, &names).await;

    let erased = &query(directory, "SELECT customer_id FROM changes WHERE kind = 'merged'").await[0]["customer_id"];
    caller.run(&format!("customer erase {} --reason ticket", erased.as_str().unwrap())).await;
    export("export").await;
    for sql in &[queries("Query with DuckDB"), queries("Merged customers")].concat() {
        assert!(!query(directory, sql).await.is_empty(), "{sql}");
    }
    let deletion = &queries("Erasures and personal data")[0];
    let lost = "SELECT customer_id FROM events EXCEPT SELECT customer_id FROM my_events";
    let lost = query(directory, &format!("CREATE TABLE my_events AS FROM events; {deletion} {lost}")).await;
    assert!(lost.len() == 2 && lost.contains(&json!({"customer_id": erased})), "a customer and an alias: {lost:?}");
    fs::remove_dir_all(directory.join("export")).unwrap();
    audience::compare(directory, &queries("Who may be contacted")[0]).await;
    Ok(summary)
}

async fn query(directory: &Path, sql: &str) -> Vec<Value> {
    duckdb::query(&directory.join("export"), sql).await
}

/// Kills a run as soon as it has published one file of a part.
async fn kill_an_export(endpoint: &str, to: &Path) {
    // A file that is still being written has a suffix.
    let is_published = |file: &fs::DirEntry| file.path().extension().is_some_and(|extension| extension == "gz");
    let count = || fs::read_dir(to.join("events")).into_iter().flatten().flatten().filter(is_published).count();
    let before = count().max(1);
    let mut command = Command::new(baton());
    command.args(["export", "--endpoint", endpoint, "--part-mib", "1"]).arg(to).kill_on_drop(true);
    let mut run = command.spawn().unwrap();
    while count() <= before {
        sleep(Duration::from_millis(1)).await;
        assert_eq!(run.try_wait().unwrap(), None, "the export ended before it was killed");
    }
    run.kill().await.unwrap();
}

/// The demo reports no outcomes. These concern customers whom the interrupted pass has left behind, and some repeat.
async fn report_outcomes(caller: &TestCaller, directory: &Path) {
    let sent = "SELECT customer_id || ' ' || message_id AS ids FROM decisions WHERE fate = 'accepted' LIMIT 18";
    let statuses = ["delivered opened opened", "clicked", "bounced"].into_iter().cycle();
    for (message, statuses) in query(directory, sent).await.iter().zip(statuses) {
        for status in statuses.split(' ') {
            caller.run(&format!("message report {} {status}", message["ids"].as_str().unwrap())).await;
        }
    }
}

/// The view has the columns and types that `duckdb` infers from the files, and the guide names them.
async fn check_columns(directory: &Path, dataset: &str) {
    let describe = |from: &str| format!("SELECT column_name, column_type FROM (DESCRIBE FROM {from}) ORDER BY 1");
    let columns = query(directory, &describe(dataset)).await;
    assert_eq!(columns, query(directory, &describe(&format!("'export/{dataset}/*.jsonl.gz'"))).await);
    let guide = page::read(GUIDE);
    for name in columns.iter().map(|column| column["column_name"].as_str().unwrap()) {
        assert!(page::section(&guide, "Columns").contains(&format!("`{name}`")), "{name}");
    }
}

/// Each column equals the statistic of its name in every journey, and is not zero in all of them.
fn compare(rows: &[Value], statistics: &[Value]) {
    for column in rows[0].as_object().unwrap().keys().filter(|name| *name != "journey") {
        assert!(rows.iter().any(|row| number(&row[column]) > 0.0), "{column}");
        for journey in statistics {
            let row = rows.iter().find(|row| row["journey"] == journey["journey"]);
            let found = row.map_or(0.0, |row| number(&row[column]));
            let expected = number(&journey[column]);
            assert!((found - expected).abs() < 0.001, "{column} of {}: {found}, not {expected}", journey["journey"]);
        }
    }
}

/// The participants of each arm, their conversions and their value equal those of the experiments.
async fn compare_arms(directory: &Path, caller: &TestCaller, sql: &str) {
    let rows = query(directory, sql).await;
    assert!(rows.iter().any(|row| number(&row["value"]) > 0.0), "{rows:?}");
    for row in &rows {
        let request = json!({"journey": row["journey"]}).to_string();
        let statistics = caller.post("/baton.v1.JourneyService/Stats", &request).await.json();
        let experiments = statistics["experiments"].as_array().unwrap();
        let mut arms = experiments.iter().flat_map(|experiment| experiment["arms"].as_array().unwrap());
        let arm = arms.find(|arm| arm["name"] == row["arm"]).unwrap();
        let cohorts = rows.iter().filter(|it| (&it["journey"], &it["arm"]) == (&row["journey"], &row["arm"]));
        for column in ["units", "goals", "value"] {
            let sum: f64 = cohorts.clone().map(|cohort| number(&cohort[column])).sum();
            assert!((sum - number(&arm[column])).abs() < 0.001, "{column}: {sum} in {row}, not {arm}");
        }
    }
}

/// A statistic, summed over its reasons. The JSON API writes large integers as strings.
fn number(value: &Value) -> f64 {
    match value {
        Value::Array(counts) => counts.iter().map(|count| number(&count["count"])).sum(),
        Value::Object(credit) => number(&credit["value"]),
        Value::String(text) => text.parse().unwrap(),
        other => other.as_f64().unwrap_or_default(),
    }
}

async fn compare_events(directory: &Path, names: &Value) {
    let sql =
        "SELECT name, count(*) AS count FROM all_events WHERE origin != 'emitted' AND type = 'track' GROUP BY name";
    let counted = query(directory, sql).await;
    assert!(!counted.is_empty());
    for row in counted {
        let known = names["names"].as_array().unwrap().iter().find(|known| known["event"] == row["name"]).unwrap();
        assert!((number(&row["count"]) - number(&known["count"])).abs() < 0.001, "{row} {known}");
    }
}

//! Tests `baton demo` with a few customers: its report is consistent, its decisions are reproducible, and it logs no
//! personal data.

mod failover;

use std::process::{Command, Stdio};

use baton_client::Client;
use baton_wire::pb::v1 as pb;
use serde_json::Value;
use tests::caller::TestCaller;
use tests::timeline::FullTimeline;
use tokio::io::{AsyncBufReadExt, BufReader};

use crate::harness::baton;
use crate::personal_data::{TRACE_FILTER, assert_no_personal_data};

/// Substrings of the demo's customer ids, addresses and order ids.
const PERSONAL: [&str; 5] = ["cdnow-", "browser-0", "cart-0", "@shop.example", "order-0"];

fn demo(log: &str) -> Value {
    let output =
        Command::new(baton()).args(["demo", "--customers", "20", "-o", "json", "--log", log]).output().unwrap();
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "baton demo --customers 20 -o json ended with {}: {stderr}", output.status);
    assert_eq!(stderr.contains("TRACE"), log == TRACE_FILTER);
    assert_no_personal_data(&stderr, &PERSONAL);
    serde_json::from_slice(&output.stdout).unwrap()
}

fn count(report: &Value, field: &str) -> u64 {
    match &report[field] {
        Value::Object(counts) => counts.values().filter_map(Value::as_u64).sum(),
        count => count.as_u64().unwrap(),
    }
}

#[test]
fn the_demo_decides_the_same_on_every_run() {
    let first = demo("error");
    let second = demo(TRACE_FILTER);
    let same = [
        "results",
        "decisions_digest",
        "events_accepted",
        "duplicates_refused",
        "enrolments",
        "messages",
        "held",
        "dropped",
        "wake_source_violations",
    ];
    for field in same {
        assert_eq!(first[field], second[field], "{field}");
        assert!(!first[field].is_null(), "{field} is not in the report");
    }
    for field in ["events_accepted", "duplicates_refused", "enrolments", "messages", "held"] {
        assert!(count(&first, field) > 0, "{field}: {}", first[field]);
    }
    assert_eq!(count(&first, "wake_source_violations"), 0);
    assert_eq!(count(&first, "visitors_signed_in"), 2);
    assert_eq!(count(&first, "enrolments_continued"), count(&first["journeys"], "cart-recovery"));
    for stderr in ["p50", "p99", "max"] {
        assert!(first["timer_lateness_ms"][stderr].is_number(), "timer_lateness_ms.{stderr}");
    }
    assert!(first["events_per_second"].as_f64().unwrap() > 0.0);
    the_results_add_up(&first);
}

/// The statistics agree with the messages that arrived, and each journey has conversions with a value.
fn the_results_add_up(report: &Value) {
    let journeys = report["results"]["journeys"].as_array().unwrap();
    let total = |field: &str| journeys.iter().map(|journey| count(journey, field)).sum::<u64>();
    assert_eq!(total("messages"), count(report, "messages"));
    assert_eq!(total("enrolments"), count(report, "enrolments"));
    let [post_purchase, welcome, win_back] = ["post-purchase", "welcome", "win-back"]
        .map(|id| journeys.iter().find(|journey| journey["journey"] == id).unwrap());
    for journey in [post_purchase, welcome, win_back] {
        assert!(count(journey, "conversions") > 0 && journey["revenue"].as_f64().unwrap() > 0.0, "{journey}");
    }
    assert!(welcome["holdout"].is_null(), "{welcome}");
    assert_eq!(win_back["holdout"]["finding"], "too_early");
    assert_eq!(win_back["ab_tests"][0]["arm"], "voucher");
}

#[test]
fn the_report_fits_on_one_screen() {
    let output = Command::new(baton()).args(["demo", "--customers", "3"]).output().unwrap();
    let progress = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{progress}");
    assert!(progress.contains("Replayed 50 %, up to 1997-") && progress.contains("Replayed 100 %"), "{progress}");
    let report = String::from_utf8(output.stdout).unwrap();
    let lines: Vec<&str> = report.lines().collect();
    assert!(lines.len() <= 24 && lines.iter().all(|line| line.chars().count() <= 100), "{report}");
    assert!(lines[0].starts_with("Baton sent ") && lines[0].ends_with(" 7 orders from 3 customers."), "{report}");
    assert!(["MESSAGES", "CONVERSIONS", "REVENUE", "LIFT"].iter().all(|word| lines[2].contains(word)), "{report}");
    assert!(report.ends_with("BATON_ENDPOINT to use, run:\n  baton demo --keep\n"), "{report}");
    assert!(!report.contains("Timeline of"), "{report}");
}

#[tokio::test]
async fn a_verbose_report_ends_with_the_addresses_of_the_kept_cluster() {
    let directory = tempfile::tempdir().unwrap();
    let mut command = tokio::process::Command::new(baton());
    command.args(["demo", "--customers", "3", "--keep", "-v"]).env("TMPDIR", directory.path());
    let mut running = command.stderr(Stdio::piped()).kill_on_drop(true).spawn().unwrap();
    let mut stderr = BufReader::new(running.stderr.take().unwrap()).lines();
    let mut lines: Vec<String> = Vec::new();
    let endpoint = loop {
        let line = stderr.next_line().await.unwrap().expect("the demo prints its endpoint");
        if let Some(endpoint) = line.strip_prefix("export BATON_ENDPOINT=") {
            break endpoint.to_owned();
        }
        lines.push(line);
    };
    let report = lines.join("\n");
    let link = lines.last().unwrap();
    assert!(link.starts_with("Console   http://127.0.0.1:") && link.ends_with("/console"), "{report}");
    assert!(report.contains("digest") && report.contains("Timeline of cdnow-"), "{report}");

    let mut stats = tokio::process::Command::new(baton());
    stats.args(["journey", "stats", "--by", "version", "-o", "json"]).env("BATON_ENDPOINT", &endpoint);
    let stats: Value = serde_json::from_slice(&stats.output().await.unwrap().stdout).unwrap();
    let sent: u64 = stats["rows"].as_array().unwrap().iter().filter_map(|row| row["sent"].as_u64()).sum();
    let (_, generated) = report.split_once("The report leaves out their ").unwrap();
    let generated: u64 = generated.split(' ').next().unwrap().parse().unwrap();
    assert!(
        generated > 0 && report.contains(&format!("Baton sent {} messages", sent - generated)),
        "{stats}\n{report}"
    );
    assert!(report.contains("Visitors  1 signed in, and 1 cart enrolment continued under the user id"), "{report}");
    the_cart_enrolment_of_a_visitor_continues(&TestCaller::new(endpoint).client()).await;
    running.kill().await.unwrap();
}

/// The third customer enters `cart-recovery` as a visitor. The same enrolment reminds them and ends under their user
/// id.
async fn the_cart_enrolment_of_a_visitor_continues(client: &Client) {
    let ask = async |request| {
        let request = pb::TimelineRequest { before_merge: true, ..request };
        client.ask(request, async |node, request| node.customers().timeline(request).await).await.unwrap()
    };
    let visitor = FullTimeline::read("anonymous:browser-00021", ask).await;
    let user = FullTimeline::read("cdnow-00021", ask).await;
    let [entry] = visitor.records().collect::<Vec<_>>()[..] else { panic!("{visitor:?}") };
    assert_eq!((entry.verdict.as_str(), entry.journey.as_str()), ("entered", "cart-recovery"));
    let later: Vec<_> = user.records().filter(|record| record.journey == "cart-recovery").collect();
    assert!(later.iter().all(|record| record.enrolment == entry.enrolment), "{later:?}");
    assert!(later.iter().any(|record| record.step == "reminder" && record.fate == "accepted"), "{later:?}");
    assert!(later.iter().any(|record| record.verdict == "exited" && record.goal), "{later:?}");
}

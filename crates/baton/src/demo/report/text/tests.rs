//! The text of a report whose numbers are as large as those of the full CDNOW data.

use std::time::Duration;

use baton_wire::pb::admin::v1 as admin;
use baton_wire::pb::v1 as pb;

use super::*;
use crate::demo::findings::DemoFindings;
use crate::demo::replay::ReplayStats;
use crate::demo::results::DemoResults;

/// The `finding` beside the verdict ignores costs, and contradicts it.
fn experiment(split: &str, [control, arm]: [&str; 2], finding: &str, net_lift: Option<f64>) -> pb::Experiment {
    let named = |name: &str| pb::ExperimentArm { name: name.to_owned(), ..pb::ExperimentArm::default() };
    let net_margin = net_lift.and(Some(10.3));
    let verdict = pb::Verdict { finding: finding.to_owned(), net_lift, net_margin, ..pb::Verdict::default() };
    let arm = pb::ExperimentArm { finding: "better".to_owned(), verdict: Some(verdict), ..named(arm) };
    pb::Experiment { split: split.to_owned(), since_version: 1, arms: vec![named(control), arm], ..Default::default() }
}

fn journey(id: &str, experiments: &[pb::Experiment]) -> JourneyResult {
    let totals = pb::Figures {
        journey: id.to_owned(),
        entered: 48_000,
        sent: 66_000,
        goals: 18_480,
        goal_value: 654_321.09,
        ..pb::Figures::default()
    };
    JourneyResult::new(&totals, experiments)
}

fn report() -> DemoReport {
    let experiments = [
        experiment("", ["held_out", "entered"], "unclear", Some(0.5)),
        experiment("which-offer", ["letter", "voucher"], "too_early", None),
    ];
    let journeys = vec![
        journey("cart-recovery", &[]),
        journey("post-purchase", &[]),
        journey("welcome", &[]),
        journey("win-back", &experiments),
    ];
    let results = DemoResults {
        orders: 69_659,
        customers: 23_570,
        journeys,
        proposals: vec!["Add a 10% hold-out to post-purchase".to_owned(); 2],
    };
    let reasons = ["consent", "frequency_cap", "guard_false", "quiet_hours", "suppression_list"];
    let reasons: BTreeMap<String, u64> = reasons.map(str::to_owned).into_iter().zip(10_001..).collect();
    let findings = DemoFindings { deferred: reasons.clone(), dropped: reasons, ..DemoFindings::default() };
    let replayed = ReplayStats { events: 0, ingest: Duration::ZERO, elapsed: Duration::ZERO };
    let report = DemoReport::new(&findings, results, replayed, 0, &admin::CheckResponse::default(), None);
    let messages = BTreeMap::from([("app".to_owned(), 58_000), ("email".to_owned(), 140_000)]);
    DemoReport { messages, ..report.with_repeat(true, Duration::ZERO) }
}

fn nine_nodes() -> DemoAddresses {
    let endpoints = (40_001..=40_009).map(|port| format!("http://127.0.0.1:{port}")).collect();
    DemoAddresses { console: "http://127.0.0.1:40000/console".to_owned(), endpoints }
}

#[test]
fn the_summary_fits_on_one_screen_and_starts_with_the_results() {
    for text in [report().text(false, None), report().text(false, Some(&nine_nodes()))] {
        let lines: Vec<&str> = text.lines().collect();
        assert!(lines.len() <= 24 && lines.iter().all(|line| line.chars().count() <= 100), "{text}");
        assert_eq!(lines[0], "Baton sent 198,000 messages in response to 69,659 orders from 23,570 customers.");
        assert!(["MESSAGES", "CONVERSIONS", "REVENUE", "LIFT"].iter().all(|word| lines[2].contains(word)), "{text}");
    }
}

#[test]
fn a_lift_comes_with_its_margin_and_a_caveat() {
    let report = report();
    let [_, _, welcome, win_back] = &report.results.journeys[..] else { panic!("{:?}", report.results) };
    assert_eq!(row(welcome), ["welcome", "48,000", "66,000", "18,480 (39%)", "$654,321", "no hold-out"]);
    assert_eq!(row(win_back)[5], "+0.50 ± 10.30 $ each (unclear)");
    let text = report.text(false, None);
    assert!(text.contains("A/B test in win-back, lift of voucher over letter: too early\n"), "{text}");
    assert!(text.contains("no message can have caused them"), "{text}");
}

#[test]
fn the_report_ends_with_the_addresses_or_with_how_to_get_them() {
    let addresses = "\nConsole   http://127.0.0.1:40000/console\n\
                     export BATON_ENDPOINT=http://127.0.0.1:40001,http://127.0.0.1:40002,http://127.0.0.1:40003";
    for verbose in [false, true] {
        let running = report().text(verbose, Some(&nine_nodes()));
        assert!(running.ends_with(addresses), "{running}");
        let deleted = report().text(verbose, None);
        assert!(deleted.ends_with("\n  baton demo --keep") && !deleted.contains("http://"), "{deleted}");
    }
}

#[test]
fn only_the_verbose_report_has_the_details() {
    let short = report().text(false, None);
    let verbose = report().text(true, None);
    for detail in ["digest", "lateness", "OUTCOME", "consent  "] {
        assert!(verbose.contains(detail) && !short.contains(detail), "{detail}\n{short}\n{verbose}");
    }
    assert!(short.contains("Add -v") && !verbose.contains("Add -v"));
    assert!(short.contains("suppression list (10,005), quiet hours (10,004), guard false (10,003), and 2 more\n"));
}

#[test]
fn the_summary_names_a_failed_check() {
    let passed = report().text(false, None);
    assert!(passed.contains("Checks    passed") && !passed.contains("FAILED"), "{passed}");
    let failed = DemoReport { messages_without_consent: 1, ..report() }.text(false, None);
    assert!(failed.contains("FAILED    no message may be sent without consent\n"), "{failed}");
    assert!(!failed.contains("passed"), "{failed}");
}

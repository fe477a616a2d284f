//! The report as text: a summary that fits on a screen of 24 lines and 100 columns, and the details that `-v` adds.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::fmt::Display;

use baton_ctl::table;
use baton_model::number::group_thousands;
use baton_model::plural::counted;

use super::{DemoReport, ElapsedSeconds, Lateness};
use crate::demo::cluster::DemoAddresses;
use crate::demo::results::{ArmComparison, JourneyResult};

/// The most channels or reasons that fit on a line of the summary.
const LISTED_MAX: usize = 3;

/// The most endpoints that fit on a line. A client needs only one that is reachable.
const ENDPOINTS_MAX: usize = 3;

impl DemoReport {
    /// The report as text. `running` has the addresses of the cluster, or is `None` if it has been deleted.
    pub fn text(&self, verbose: bool, running: Option<&DemoAddresses>) -> String {
        let mut parts = vec![self.headline(), self.results_table(), self.notes(), self.delivery()];
        if verbose {
            parts.extend(self.details());
        }
        parts.push(ending(verbose, running));
        parts.join("\n\n")
    }

    fn headline(&self) -> String {
        format!(
            "Baton sent {} in response to {} from {}.",
            counted(group_thousands(self.messages.values().sum::<usize>()), "message"),
            counted(group_thousands(self.results.orders), "order"),
            counted(group_thousands(self.results.customers), "customer"),
        )
    }

    fn results_table(&self) -> String {
        let heading = ["JOURNEY", "ENROLMENTS", "MESSAGES", "CONVERSIONS", "REVENUE", "LIFT OVER HOLD-OUT"];
        table(heading, self.results.journeys.iter().map(row))
    }

    /// The A/B tests, and how to read the results.
    fn notes(&self) -> String {
        let mut lines: Vec<String> = Vec::new();
        let mut findings: Vec<&str> = Vec::new();
        for JourneyResult { journey, holdout, ab_tests, .. } in &self.results.journeys {
            for test in ab_tests {
                let ArmComparison { arm, control, .. } = test;
                lines.push(format!("A/B test in {journey}, lift of {arm} over {control}: {}", lift(test)));
            }
            findings.extend(holdout.iter().chain(ab_tests).map(|comparison| comparison.finding.as_str()));
        }
        let mut notes = vec![
            "A conversion is an order that meets a journey's goal. One order can count for several journeys.",
            "The orders are historical, so no message can have caused them and any lift is due to chance.",
        ];
        if !findings.is_empty() {
            notes
                .push("Margins are 95% intervals: \"unclear\" ones include zero. \"Too early\" means too little data.");
        }
        lines.extend(notes.into_iter().map(str::to_owned));
        lines.join("\n")
    }

    /// What happened to the visitors and the messages, what the daily review proposes, and whether the checks passed.
    fn delivery(&self) -> String {
        let mut lines = vec![
            format!(
                "Visitors  {} signed in, and {} continued under the user id",
                group_thousands(self.visitors_signed_in),
                counted(group_thousands(self.enrolments_continued), "cart enrolment"),
            ),
            format!("Sent      {}", most_frequent(&self.messages)),
            format!("Deferred  {}", most_frequent(&self.held)),
            format!("Not sent  {}", most_frequent(&self.dropped)),
        ];
        if let Some((first, others)) = self.results.proposals.split_first() {
            let more = if others.is_empty() { String::new() } else { format!(", and {} more", others.len()) };
            lines.push(format!("Proposed  {first}{more}"));
        }
        if self.all_checks_passed() {
            let passed = "passed: no event lost or applied twice, no message lost or sent without consent";
            lines.push(format!("Checks    {passed}"));
        }
        let failed = self.checks().into_iter().filter(|(_, passed)| !passed);
        lines.extend(failed.map(|(check, _)| format!("FAILED    {check}")));
        lines.join("\n")
    }

    fn details(&self) -> Vec<String> {
        let Lateness { p50, p99, max } = self.timer_lateness_ms;
        let ElapsedSeconds { replay, total, .. } = self.seconds;
        let checks = self.checks().map(|(check, passed)| {
            let result = if passed { "passed" } else { "FAILED" };
            [check.to_owned(), result.to_owned()]
        });
        let measurements = [
            ("events sent", group_thousands(self.events_sent)),
            ("events accepted", group_thousands(self.events_accepted)),
            ("repeated orders recognised as duplicates", group_thousands(self.duplicates_refused)),
            ("messages sent without consent", group_thousands(self.messages_without_consent)),
            ("violations found by the cluster check", group_thousands(self.wake_source_violations)),
            ("timer lateness (p50, p99, max)", format!("{p50} ms, {p99} ms, {max} ms in customer time")),
            ("events stored durably per second", group_thousands(format!("{:.0}", self.events_per_second))),
            ("digest of all decisions", self.decisions_digest.clone()),
            ("elapsed time", format!("{replay:.1} s for the replay, {total:.1} s in total")),
        ];
        let outcomes = self.journeys.iter().flat_map(|(journey, outcomes)| {
            outcomes.iter().map(move |(outcome, count)| [journey.clone(), outcome.clone(), group_thousands(count)])
        });
        let mut parts = vec![
            table(["CHECK", "RESULT"], checks),
            table(["MEASUREMENT", "VALUE"], measurements.map(|(name, value)| [name.to_owned(), value])),
            table(["JOURNEY", "OUTCOME", "ENROLMENTS"], outcomes),
            counts_table(["REASON FOR REFUSING ENTRY", "TIMES"], &self.entries_refused),
            counts_table(["CHANNEL", "MESSAGES"], &self.messages),
            counts_table(["REASON FOR DEFERRING", "MESSAGES"], &self.held),
            counts_table(["REASON FOR NOT SENDING", "MESSAGES"], &self.dropped),
        ];
        parts.extend(self.story.iter().map(|story| story.text.clone()));
        parts
    }
}

fn row(result: &JourneyResult) -> [String; 6] {
    let percent = (result.conversions * 100 + result.enrolments / 2) / result.enrolments.max(1);
    [
        result.journey.clone(),
        group_thousands(result.enrolments),
        group_thousands(result.messages),
        format!("{} ({percent}%)", group_thousands(result.conversions)),
        format!("${}", group_thousands(format!("{:.0}", result.revenue))),
        result.holdout.as_ref().map_or_else(|| "no hold-out".to_owned(), lift),
    ]
}

/// Shows the lift that the finding is about, with its margin: `+1.20 ± 9.50 $ each (unclear)`, or
/// `+0.5 ± 10.3 points (unclear)` if there is no net value.
fn lift(comparison: &ArmComparison) -> String {
    let finding = comparison.finding.replace('_', " ");
    if let Some((lift, margin)) = comparison.net_lift.zip(comparison.net_margin) {
        return format!("{lift:+.2} ± {margin:.2} $ each ({finding})");
    }
    let Some((lift, margin)) = comparison.lift.zip(comparison.margin) else { return finding };
    format!("{:+.1} ± {:.1} points ({finding})", lift * 100.0, margin * 100.0)
}

/// The last lines: how to explore the cluster, or how to get one to explore.
fn ending(verbose: bool, running: Option<&DemoAddresses>) -> String {
    let hint = if verbose { "" } else { "Add -v for all counts, the timings and one customer's timeline.\n" };
    let Some(DemoAddresses { console, endpoints }) = running else {
        return format!(
            "{hint}The temporary cluster has been deleted. For a console link and a BATON_ENDPOINT to use, run:\n  \
             baton demo --keep"
        );
    };
    let endpoints = endpoints[..endpoints.len().min(ENDPOINTS_MAX)].join(",");
    format!(
        "{hint}The cluster is still running, with a month of generated newsletters. Press Ctrl-C to delete it.\n\
         Console   {console}\n\
         export BATON_ENDPOINT={endpoints}"
    )
}

/// The largest counts in descending order: `quiet hours (266), frequency cap (85)`.
fn most_frequent<Count: Copy + Display + Ord>(counts: &BTreeMap<String, Count>) -> String {
    let mut sorted: Vec<(&String, &Count)> = counts.iter().collect();
    sorted.sort_by_key(|(_, count)| Reverse(**count));
    let listed = sorted.into_iter().take(LISTED_MAX);
    let mut items: Vec<String> =
        listed.map(|(name, count)| format!("{} ({})", name.replace('_', " "), group_thousands(count))).collect();
    if counts.len() > LISTED_MAX {
        items.push(format!("and {} more", counts.len() - LISTED_MAX));
    }
    if items.is_empty() { "none".to_owned() } else { items.join(", ") }
}

fn counts_table<Count: Display>(heading: [&str; 2], counts: &BTreeMap<String, Count>) -> String {
    table(heading, counts.iter().map(|(name, count)| [name.clone(), group_thousands(count)]))
}

#[cfg(test)]
mod tests;

//! Figures as tables: enrolments, messages, reasons and ways, experiments. One without rows is left out.

use baton_wire::instant;
use baton_wire::pb::v1 as pb;
use jiff::tz::TimeZone;

use crate::table;

/// A heading, and the number below it.
type Column = (&'static str, fn(&pb::Figures) -> u64);

const MESSAGE_COLUMNS: [Column; 11] = [
    ("DECIDED", |row| row.decided),
    ("DEFERRED NOW", |row| total(&row.held_now)),
    ("NOT SENT", |row| total(&row.not_sent)),
    ("SENT", |row| row.sent),
    ("UNKNOWN", |row| row.unknown),
    ("DELIVERED", |row| row.delivered),
    ("OPENED", |row| row.opened),
    ("CLICKED", |row| row.clicked),
    ("UNSUBSCRIBED", |row| row.unsubscribed),
    ("BOUNCED", |row| row.bounced),
    ("COMPLAINED", |row| row.complained),
];

/// `None` if there is nothing to show.
pub(super) fn text(stats: &pb::StatsResponse) -> Option<String> {
    let zone = baton_model::time::zone(&stats.zone).unwrap_or(TimeZone::UTC);
    let rows: Vec<_> = stats.rows.iter().map(|row| (name(row, &zone), row)).collect();
    let enrolments = rows.iter().map(|(name, row)| {
        let [entered, waiting, exited, goals] = [row.entered, row.waiting, total(&row.exited), row.goals].map(cell);
        [
            name.clone(),
            entered,
            waiting,
            exited,
            goals,
            if row.goal_value == 0.0 { cell(0) } else { format!("{:.2}", row.goal_value) },
        ]
    });
    let messages = rows.iter().filter_map(|(name, row)| {
        let numbers = MESSAGE_COLUMNS.map(|(_, number)| number(row));
        numbers.iter().any(|number| *number > 0).then(|| after(name, &numbers.map(cell)))
    });
    let reasons = rows.iter().flat_map(|(name, row)| {
        let all = [
            ("refused", &row.refused),
            ("left", &row.left),
            ("exited", &row.exited),
            ("deferred now", &row.held_now),
            ("not sent", &row.not_sent),
        ];
        all.into_iter().flat_map(move |(what, counts)| {
            counts.iter().map(move |one| {
                let by = if one.to.is_empty() { one.name.clone() } else { format!("{} → {}", one.name, one.to) };
                [name.clone(), what.to_owned(), by, one.count.to_string()]
            })
        })
    });
    let tables = [
        filled(["GROUP", "ENTERED", "WAITING", "EXITED", "GOALS", "VALUE"], enrolments),
        filled(after(&"GROUP", &MESSAGE_COLUMNS.map(|(heading, _)| heading)), messages),
        filled(["GROUP", "OUTCOME", "REASON OR BRANCH", "COUNT"], reasons),
        filled(
            ["EXPERIMENT", "ARM", "UNITS", "GOALS", "LIFT IN POINTS", "FINDING"],
            stats.experiments.iter().flat_map(arms),
        ),
        stats.is_partial.then(|| "waiting enrolments are still being counted".to_owned()),
    ];
    let text = tables.into_iter().flatten().collect::<Vec<_>>().join("\n\n");
    (!text.is_empty()).then_some(text)
}

fn total(counts: &[pb::Count]) -> u64 {
    counts.iter().map(|one| one.count).sum()
}

/// A row of the table of messages.
fn after<T: Clone>(first: &T, rest: &[T; MESSAGE_COLUMNS.len()]) -> [T; MESSAGE_COLUMNS.len() + 1] {
    std::array::from_fn(|place| place.checked_sub(1).map_or(first, |place| &rest[place]).clone())
}

/// Most cells have nothing.
fn cell(number: u64) -> String {
    if number == 0 { "-".to_owned() } else { number.to_string() }
}

/// A table, unless it has no rows.
pub(super) fn filled<const COLUMNS: usize>(
    heading: [&str; COLUMNS],
    rows: impl Iterator<Item = [String; COLUMNS]>,
) -> Option<String> {
    let mut rows = rows.peekable();
    rows.peek().is_some().then(|| table(heading, rows))
}

/// All that the row tells apart: `cart v3 tone=warm remind 2024-03-31 09:00`.
fn name(row: &pb::Figures, zone: &TimeZone) -> String {
    let start = row.start_time.and_then(|start| instant::from_pb(start).ok());
    let parts = [
        Some(row.journey.clone()),
        (row.version > 0).then(|| format!("v{}", row.version)),
        (!row.variant.is_empty()).then(|| format!("{}={}", row.split, row.variant)),
        (!row.step.is_empty()).then(|| row.step.clone()),
        start.map(|start| zone.to_datetime(start).strftime("%Y-%m-%d %H:%M").to_string()),
    ];
    parts.into_iter().flatten().collect::<Vec<_>>().join(" ")
}

fn arms(experiment: &pb::Experiment) -> impl Iterator<Item = [String; 6]> {
    let name = if experiment.split.is_empty() { "hold-out" } else { &experiment.split };
    experiment.arms.iter().map(move |arm| {
        let lift =
            arm.lift.zip(arm.margin).map(|(lift, margin)| format!("{:+.1} ± {:.1}", lift * 100.0, margin * 100.0));
        let finding = if arm.finding.is_empty() { "control".to_owned() } else { arm.finding.replace('_', " ") };
        [
            name.to_owned(),
            arm.name.clone(),
            arm.units.to_string(),
            arm.goals.to_string(),
            lift.unwrap_or_default(),
            finding,
        ]
    })
}

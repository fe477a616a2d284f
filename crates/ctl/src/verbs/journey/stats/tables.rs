//! Formats statistics as tables: enrolments, messages, reasons and branches, experiments. Empty tables are omitted.

use baton_wire::instant;
use baton_wire::pb::v1 as pb;
use jiff::tz::TimeZone;

use super::experiments;
use crate::table::non_empty_table;
use crate::verbs::amounts::{duration, money};

/// A column's header, and the function that reads its value from a row.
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
        numbers.iter().any(|number| *number > 0).then(|| prepend(name, &numbers.map(cell)))
    });
    let reasons = rows.iter().flat_map(|(name, row)| {
        let still_not_sent = if row.still_not_sent == row.not_sent { &[][..] } else { &row.still_not_sent };
        let all = [
            ("refused", row.refused.as_slice()),
            ("left", &row.left),
            ("exited", &row.exited),
            ("deferred now", &row.held_now),
            ("not sent", &row.not_sent),
            ("still not sent", still_not_sent),
            ("held back by", &row.held_by),
            ("clicked", &row.links),
        ];
        all.into_iter().flat_map(move |(what, counts)| {
            counts.iter().map(move |one| {
                let by = if one.to.is_empty() { one.name.clone() } else { format!("{} → {}", one.name, one.to) };
                [name.clone(), what.to_owned(), by, one.count.to_string()]
            })
        })
    });
    let tables = [
        non_empty_table(["GROUP", "ENTERED", "WAITING", "EXITED", "GOALS", "VALUE"], enrolments),
        non_empty_table(prepend(&"GROUP", &MESSAGE_COLUMNS.map(|(heading, _)| heading)), messages),
        non_empty_table(
            ["GROUP", "OPENED BY PEOPLE", "ONLY BY MACHINES", "CLICKED BY MACHINES"],
            rows.iter().filter_map(|(name, row)| opens(name, row)),
        ),
        non_empty_table(["GROUP", "OUTCOME", "REASON OR BRANCH", "COUNT"], reasons),
        non_empty_table(["GROUP", "SENDING COST", "STEP COST"], rows.iter().filter_map(|(name, row)| costs(name, row))),
        non_empty_table(
            ["GROUP", "WAITED", "MEAN TIME", "HALF WITHIN", "90% WITHIN"],
            rows.iter().filter_map(|(name, row)| time_spent(name, row)),
        ),
        experiments::text(&stats.experiments),
        stats.is_partial.then(|| "waiting enrolments are still being counted".to_owned()),
    ];
    let text = tables.into_iter().flatten().collect::<Vec<_>>().join("\n\n");
    (!text.is_empty()).then_some(text)
}

fn opens(name: &str, row: &pb::Figures) -> Option<[String; 4]> {
    let [people, machines, clicks] = [row.opened_by_people, row.opened_by_machines, row.clicked_by_machines].map(cell);
    (row.opened_by_machines + row.clicked_by_machines > 0).then(|| [name.to_owned(), people, machines, clicks])
}

fn costs(name: &str, row: &pb::Figures) -> Option<[String; 3]> {
    (row.sending_cost + row.step_cost > 0.0).then(|| [name.to_owned(), money(row.sending_cost), money(row.step_cost)])
}

#[expect(clippy::cast_precision_loss, reason = "counts are far below 2^53")]
fn time_spent(name: &str, row: &pb::Figures) -> Option<[String; 5]> {
    let count = row.time_spent.last()?.cumulative_count;
    let mean = row.time_spent.iter().map(|bucket| bucket.sum).sum::<f64>() / count as f64;
    let [half, most] = [50, 90].map(|percent| {
        let bucket = row.time_spent.iter().find(|bucket| bucket.cumulative_count * 100 >= count * percent);
        bucket.and_then(|bucket| bucket.up_to).map_or_else(|| "over a year".to_owned(), duration)
    });
    Some([name.to_owned(), count.to_string(), duration(mean), half, most])
}

fn total(counts: &[pb::Count]) -> u64 {
    counts.iter().map(|one| one.count).sum()
}

/// Builds a row of the message table from its label and its other cells.
fn prepend<T: Clone>(first: &T, rest: &[T; MESSAGE_COLUMNS.len()]) -> [T; MESSAGE_COLUMNS.len() + 1] {
    std::array::from_fn(|index| index.checked_sub(1).map_or(first, |index| &rest[index]).clone())
}

/// Formats zero as a dash, because most cells are zero.
fn cell(number: u64) -> String {
    if number == 0 { "-".to_owned() } else { number.to_string() }
}

/// Labels a row with all its dimensions: `cart v3 tone=warm remind 2024-03-31 09:00`.
fn name(row: &pb::Figures, zone: &TimeZone) -> String {
    let start = row.start_time.and_then(|start| instant::from_pb(start).ok());
    let parts = [
        Some(row.journey.clone()),
        (row.version > 0).then(|| format!("v{}", row.version)),
        (!row.variant.is_empty()).then(|| format!("{}={}", row.split, row.variant)),
        (!row.segment.is_empty()).then(|| format!("in {}", row.segment)),
        (!row.step.is_empty()).then(|| row.step.clone()),
        (!row.channel.is_empty()).then(|| format!("by {}", row.channel)),
        (!row.mailbox_provider.is_empty()).then(|| format!("at {}", row.mailbox_provider)),
        start.map(|start| zone.to_datetime(start).strftime("%Y-%m-%d %H:%M").to_string()),
    ];
    parts.into_iter().flatten().collect::<Vec<_>>().join(" ")
}

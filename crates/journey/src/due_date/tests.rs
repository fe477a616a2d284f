//! Tests how a `DueDate` turns dates into instants.

use baton_model::value::Value;
use jiff::Timestamp;
use jiff::civil::DateTime;

use super::DueDate;
use crate::binding::ValueBinding;

/// Builds a `DueDate` from a string of the form `<offset> <time>`, in which `-` omits a part.
fn due(yearly: bool, words: &str) -> DueDate {
    let (offset, time) = words.split_once(' ').unwrap();
    let offset = offset.parse().ok();
    let time = time.parse().ok();
    DueDate { date: ValueBinding::Literal(Value::Null), yearly, offset, time }
}

#[track_caller]
fn check(due: &DueDate, date: &str, from: &str, expected: &str) {
    let zone = baton_model::time::zone("Europe/Berlin").unwrap();
    let found = due.instant(&Value::from(date), from.parse().unwrap(), &zone);
    assert_eq!(found.map_or_else(String::new, |instant| instant.to_string()), expected, "{date} from {from}");
}

#[test]
fn date_starts_at_local_midnight() {
    let from = "2026-03-02T09:00:00Z";
    check(&due(false, "- -"), "2026-03-10", from, "2026-03-09T23:00:00Z");
    check(&due(false, "- -"), "2026-03-10T12:00:00Z", from, "2026-03-10T12:00:00Z");
    check(&due(false, "-P7D 09:00"), "2026-04-01", from, "2026-03-25T08:00:00Z");
    check(&due(false, "-P1D 09:00"), "2026-03-10T23:30:00Z", from, "2026-03-10T08:00:00Z");
    check(&due(false, "- -"), "soon", from, "");
}

#[test]
fn yearly_date_resolves_to_its_next_occurrence() {
    let morning = due(true, "- 09:00");
    check(&morning, "1990-03-10", "2026-03-02T09:00:00Z", "2026-03-10T08:00:00Z");
    check(&morning, "1990-03-10", "2026-03-10T08:00:00Z", "2026-03-10T08:00:00Z");
    check(&morning, "1990-03-10", "2026-03-10T08:00:00.001Z", "2027-03-10T08:00:00Z");
    check(&morning, "02-29", "2026-01-01T00:00:00Z", "2026-02-28T08:00:00Z");
    check(&morning, "10 March", "2026-01-01T00:00:00Z", "");
    // Offsets that cross into another year, or are longer than a year.
    let before = due(true, "-P7D 09:00");
    check(&before, "01-03", "2026-12-01T00:00:00Z", "2026-12-27T08:00:00Z");
    check(&before, "01-03", "2026-12-28T00:00:00Z", "2027-12-27T08:00:00Z");
    check(&due(true, "P400D -"), "01-03", "2026-12-01T00:00:00Z", "2027-02-06T23:00:00Z");
}

#[test]
fn each_local_date_fires_once() {
    let berlin = "Europe/Berlin";
    let tokyo = "Asia/Tokyo";
    let next = |due: &DueDate, date: &str, served: &str, zone: &str| {
        let served: DateTime = served.parse().unwrap();
        let zone = baton_model::time::zone(zone).unwrap();
        due.next_unfired(&Value::from(date), served, Timestamp::MIN, &zone).map(|next| next.to_string())
    };
    let morning = due(true, "- 09:00");
    assert_eq!(next(&morning, "03-10", "2026-03-10T08:59", berlin).unwrap(), "2026-03-10T08:00:00Z");
    assert_eq!(next(&morning, "03-10", "2026-03-10T09:00", berlin).unwrap(), "2027-03-10T08:00:00Z");
    assert_eq!(next(&morning, "03-10", "2026-03-10T08:00", tokyo).unwrap(), "2026-03-10T00:00:00Z");
    let once = due(false, "-P1D 09:00");
    assert_eq!(next(&once, "2026-03-10", "2026-03-01T00:00", berlin).unwrap(), "2026-03-09T08:00:00Z");
    assert_eq!(next(&once, "2026-03-10", "2026-03-09T09:00", berlin), None);
}

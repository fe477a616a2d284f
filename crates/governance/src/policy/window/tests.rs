//! Tests how the window of a frequency cap is parsed, and when a sent message stops counting in it.

use jiff::Timestamp;

use super::CapWindow;

#[test]
fn windows_are_parsed_and_displayed() {
    let check = |text: &str, expected: &str| {
        let actual = text.parse::<CapWindow>().map_or_else(|error| error.to_string(), |window| window.to_string());
        assert!(actual.starts_with(expected), "{text}: {actual}");
    };
    check("rolling 7d", "rolling P7D");
    check("rolling 24h", "rolling PT24H");
    check("calendar day", "calendar day");
    check("calendar  week", "calendar week");
    check("calendar month", "calendar month");
    check("calendar year", "invalid window `calendar year`: expected `rolling` and a positive duration");
    check("rolling 0h", "invalid window `rolling 0h`");
    check("rolling -1d", "invalid window `rolling -1d`");
    check("7d", "invalid window `7d`");
}

/// An expected `None` means that the message has already left the window at `at`.
#[test]
fn a_message_stops_counting_when_it_leaves_the_window() {
    let check = |window: &str, zone: &str, sent_at: &str, at: &str, expected: Option<&str>| {
        let sent_at: Timestamp = sent_at.parse().unwrap();
        let at: Timestamp = at.parse().unwrap();
        let zone = baton_model::time::zone(zone).unwrap();
        let window: CapWindow = window.parse().unwrap();
        let leaves_at = Some(window.counts_until(sent_at, at, &zone, None)).filter(|leaves_at| at < *leaves_at);
        assert_eq!(leaves_at.map(|leaves_at| leaves_at.to_string()).as_deref(), expected, "{window} {sent_at} {at}");
        // The look-back cut-off must exclude only messages that are outside the window.
        let from = window.lookback_start(at);
        assert!(leaves_at.is_none() || sent_at > from, "{window} {sent_at} {at}");
        let leaves_at = window.counts_until(from, at, &zone, Some(at));
        assert!(leaves_at <= at, "{window} reaches {from} at {at}, which leaves at {leaves_at}");
    };
    // A rolling window is half-open: at its very end the message is out of it.
    check("rolling 24h", "UTC", "2024-03-01T10:00:00Z", "2024-03-02T09:59:59Z", Some("2024-03-02T10:00:00Z"));
    check("rolling 24h", "UTC", "2024-03-01T10:00:00Z", "2024-03-02T10:00:00Z", None);
    // Across a clock change, `1d` keeps the local time of day, and `24h` does not.
    check("rolling 1d", "Europe/Berlin", "2024-03-30T12:00:00Z", "2024-03-31T00:00:00Z", Some("2024-03-31T11:00:00Z"));
    check("rolling 24h", "Europe/Berlin", "2024-03-30T12:00:00Z", "2024-03-31T00:00:00Z", Some("2024-03-31T12:00:00Z"));
    // The local day ends at local midnight, even if a clock change skips it, as in Beirut.
    check("calendar day", "Asia/Tokyo", "2024-03-01T10:00:00Z", "2024-03-01T14:59:00Z", Some("2024-03-01T15:00:00Z"));
    check("calendar day", "Asia/Tokyo", "2024-03-01T14:00:00Z", "2024-03-01T15:00:00Z", None);
    check("calendar day", "Asia/Beirut", "2024-03-30T10:00:00Z", "2024-03-30T20:00:00Z", Some("2024-03-30T22:00:00Z"));
    // Weeks begin on Monday, months on the first.
    check("calendar week", "UTC", "2024-03-04T00:00:00Z", "2024-03-10T23:59:00Z", Some("2024-03-11T00:00:00Z"));
    check("calendar week", "UTC", "2024-03-03T23:59:00Z", "2024-03-04T00:00:00Z", None);
    check("calendar month", "UTC", "2024-02-01T00:00:00Z", "2024-02-29T12:00:00Z", Some("2024-03-01T00:00:00Z"));
    check("calendar month", "UTC", "2024-02-29T23:59:00Z", "2024-03-01T00:00:00Z", None);
}

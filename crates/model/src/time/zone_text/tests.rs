//! Tests the parsing of time zones from IANA names, offsets, Windows names and the labels of drop-down lists.

use crate::time::{zone, zone_name};

/// Checks pairs of an input and the expected zone name. `-` means that the input is not recognised.
#[track_caller]
fn check(rows: &[(&str, &str)]) {
    for (text, expected) in rows {
        let found = zone(text);
        assert_eq!(found.as_ref().map_or("-".into(), zone_name), *expected, "{text:?}");
    }
}

#[test]
fn iana_names_ignore_case_and_whitespace() {
    check(&[
        ("Europe/Berlin", "Europe/Berlin"),
        ("europe/BERLIN", "Europe/Berlin"),
        ("Europe/Berlin ", "Europe/Berlin"),
        ("\u{a0}\tEurope/Berlin\u{202f}\r\n", "Europe/Berlin"),
        ("\u{feff}Europe/Berlin", "Europe/Berlin"),
        ("America/New York", "America/New_York"),
        ("america_slash_los_angeles", "America/Los_Angeles"),
        ("utc", "UTC"),
        ("Etc/Unknown", "-"),
        ("Mars/Olympus", "-"),
        ("Europe/Berln", "-"),
        ("", "-"),
        (" ", "-"),
    ]);
}

#[test]
fn positive_offsets_are_ahead_of_utc() {
    check(&[
        ("+02:00", "+02"),
        ("-0330", "-03:30"),
        ("+2", "+02"),
        ("+530", "+05:30"),
        ("GMT+2", "+02"),
        ("gmt+02:00", "+02"),
        ("UTC+02:00", "+02"),
        ("UTC -5", "-05"),
        ("UTC−05:00", "-05"),
        ("UTC±00:00", "UTC"),
        ("Z", "UTC"),
        ("z", "UTC"),
        ("GMT", "GMT"),
        // Only the `Etc/GMT` names invert the sign.
        ("Etc/GMT+2", "Etc/GMT+2"),
        ("UTC+25", "-"),
        ("UTC+2:70", "-"),
        ("UTC++2", "-"),
        ("UTC+", "-"),
        ("2", "-"),
        ("02:00", "-"),
    ]);
    let at = "2026-07-01T12:00:00Z".parse().unwrap();
    let seconds = |text| zone(text).unwrap().to_offset(at).seconds();
    assert_eq!((seconds("GMT+2"), seconds("Etc/GMT+2")), (7200, -7200));
}

#[test]
fn windows_standard_and_daylight_names_are_parsed() {
    check(&[
        ("W. Europe Standard Time", "Europe/Berlin"),
        ("w. europe standard time", "Europe/Berlin"),
        ("W. Europe Daylight Time", "Europe/Berlin"),
        ("GMT Standard Time", "Europe/London"),
        ("Eastern Standard Time", "America/New_York"),
        ("Eastern Standard Time (Mexico)", "America/Cancun"),
        ("GMT+0200 (Central European Summer Time)", "Europe/Warsaw"),
        ("Middle Earth Standard Time", "-"),
    ]);
}

#[test]
fn labels_prefer_the_place_to_the_offset() {
    check(&[
        ("(GMT+01:00) Berlin", "Europe/Berlin"),
        ("(UTC+01:00) Amsterdam, Berlin, Bern, Rome, Stockholm, Vienna", "Europe/Amsterdam"),
        ("(GMT+01:00) Bern", "Europe/Berlin"),
        ("(GMT) Greenwich Mean Time : Dublin, Edinburgh, Lisbon, London", "Europe/Dublin"),
        ("(GMT-05:00) Eastern Time (US & Canada)", "America/New_York"),
        ("Eastern Time (US & Canada)", "America/New_York"),
        ("Pacific Time", "America/Los_Angeles"),
        ("(GMT-07:00) Mountain Standard Time (America/Phoenix)", "America/Phoenix"),
        ("Europe/Berlin (CET)", "Europe/Berlin"),
        ("New York, USA", "America/New_York"),
        ("(GMT+10:00) Melbourne", "Australia/Sydney"),
        ("Berlin", "Europe/Berlin"),
        // The label is outdated: Istanbul is now at +03:00.
        ("(GMT+02:00) Istanbul", "Europe/Istanbul"),
        // The offset distinguishes two places with the same name, and is the fallback for an unknown place.
        ("(UTC-07:00) La Paz", "America/Mazatlan"),
        ("(UTC-04:00) La Paz", "America/La_Paz"),
        ("(GMT+01:00) Entenhausen", "+01"),
        ("Entenhausen", "-"),
        ("West", "-"),
    ]);
}

#[test]
fn every_windows_zone_resolves() {
    let rows = super::WINDOWS.lines().filter(|line| !line.starts_with('#'));
    for (windows, iana) in rows.map(|line| line.split_once('\t').unwrap()) {
        let iana = iana.split('\t').next().unwrap();
        assert!(zone(iana).is_some(), "{iana}");
        assert!(zone(windows).is_some(), "{windows}");
    }
}

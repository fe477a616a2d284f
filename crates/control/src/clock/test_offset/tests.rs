//! Tests how `TestOffset`, which simulates clock skew, parses and reloads its file.

use super::*;

#[test]
fn offset_is_parsed_as_milliseconds_and_defaults_to_zero() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("offset");
    for (text, millis) in [("600000\n", 600_000), ("-1", -1), ("", 0), ("ten minutes", 0)] {
        std::fs::write(&file, text).unwrap();
        assert_eq!(TestOffset::new(file.clone()).current(), SignedDuration::from_millis(millis), "{text:?}");
    }
}

#[test]
fn a_file_that_appears_later_is_read() {
    let directory = tempfile::tempdir().unwrap();
    let offset = TestOffset::new(directory.path().join("offset"));
    assert_eq!(offset.current(), SignedDuration::ZERO);
    std::fs::write(directory.path().join("offset"), "7").unwrap();
    std::thread::sleep(RELOAD_INTERVAL);
    assert_eq!(offset.current(), SignedDuration::from_millis(7));
}

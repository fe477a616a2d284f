//! Checks that no released name has gone. `tests/compatibility/released` has a file for each kind, with one per line.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

/// Asserts that `current` has every line of `file`.
///
/// A release adds its new names with `BATON_GOLDEN=release`. That never removes a line.
pub fn assert_still_offered(file: &str, current: impl IntoIterator<Item = String>) {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests/compatibility/released").join(file);
    let released = fs::read_to_string(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
    let current: BTreeSet<String> = current.into_iter().collect();
    let gone: Vec<&str> = released.lines().filter(|line| !current.contains(*line)).collect();
    assert!(gone.is_empty(), "programs rely on these lines of {file}, so keep them working: {gone:#?}");
    if std::env::var("BATON_GOLDEN").is_ok_and(|value| value == "release") {
        fs::write(path, Vec::from_iter(current).join("\n") + "\n").expect("the checkout is writable");
    } else {
        assert!(!released.is_empty(), "{file} is empty");
    }
}

//! Tests which versions the library loads, from which base version, and when it unloads them. Uses a `FakeArchive`.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Mutex;

use super::*;

/// An archive of empty versions that records each load as `(version, base)`. Loading version 13 fails.
#[derive(Debug, Default)]
struct FakeArchive(Mutex<Vec<(u64, u64)>>);

impl VersionArchive for FakeArchive {
    fn load(&self, version: DefinitionsVersion, base: &CompiledVersion) -> Result<CompiledVersion, LoadVersionError> {
        self.0.lock().unwrap().push((version.0, base.definitions.version.0));
        if version.0 == 13 {
            return Err(LoadVersionError { version, reason: "the disk failed".to_owned() });
        }
        Ok(CompiledVersion::new(Arc::new(Definitions { version, ..Definitions::empty() }), BTreeMap::new()))
    }
}

fn started_at(version: u64) -> (DefinitionsLibrary, Arc<FakeArchive>) {
    let loads = Arc::new(FakeArchive::default());
    (DefinitionsLibrary::new().advanced(loads.clone(), DefinitionsVersion(version)).unwrap(), loads)
}

fn in_memory(library: &DefinitionsLibrary) -> Vec<u64> {
    (1..=library.current().version.0).filter(|number| library.is_loaded(DefinitionsVersion(*number))).collect()
}

#[test]
fn a_version_is_loaded_once_when_it_is_needed_from_the_nearest_one() {
    let (library, loads) = started_at(1_000);
    for number in [100, 990, 100, 120, 1_000] {
        assert_eq!(library.version(DefinitionsVersion(number)).unwrap().version.0, number);
    }
    assert!(library.version(DefinitionsVersion(1_001)).is_none());
    assert_eq!(library.affected_since(DefinitionsVersion(0)), AffectedCustomers::All, "too many to compare");
    assert_eq!(*loads.0.lock().unwrap(), [(1_000, 0), (100, 1_000), (990, 1_000), (120, 100)]);
}

#[test]
fn versions_in_use_stay_and_the_others_leave_memory() {
    let (mut library, loads) = started_at(100);
    let pinned = library.version(DefinitionsVersion(7)).map(Arc::downgrade).unwrap();
    for number in 101..=1_000 {
        library.version(DefinitionsVersion(7));
        library = library.advanced(loads.clone(), DefinitionsVersion(number)).unwrap();
    }
    assert!(in_memory(&library).len() <= IDLE_VERSIONS_MAX + 3, "{:?}", in_memory(&library));
    let superseded = library.version(DefinitionsVersion(999)).map(Arc::downgrade).unwrap();
    for _ in 0..IDLE_SWEEPS_MAX + 2 {
        library.version(DefinitionsVersion(7));
        library = library.swept();
    }
    assert_eq!(in_memory(&library), [7, 1_000]);
    assert!(pinned.upgrade().is_some() && superseded.upgrade().is_none());
}

#[test]
fn load_failure_differs_from_a_missing_version() {
    let (library, _) = started_at(20);
    assert_eq!(library.load(DefinitionsVersion(13)).unwrap_err().reason, "the disk failed");
    assert!(catch_unwind(AssertUnwindSafe(|| library.version(DefinitionsVersion(13)).is_none())).is_err());
}

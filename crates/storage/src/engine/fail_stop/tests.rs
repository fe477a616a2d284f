//! Tests the fail-stop wrapper over a store that fails one sync and then appears healthy, as a real disk does.

use std::io;
use std::sync::atomic::{AtomicBool, Ordering};

use super::*;
use crate::engine::StorageEngine;

/// A store whose next sync fails once `fails` is set.
struct FlakyStore {
    store: Arc<dyn RecordStore>,
    fails: Arc<AtomicBool>,
}

impl RecordStore for FlakyStore {
    fn open(&self, name: &KeyspaceName) -> Result<Arc<dyn Keyspace>, RecordError> {
        self.store.open(name)
    }

    fn names(&self) -> Result<Vec<KeyspaceName>, RecordError> {
        self.store.names()
    }

    fn drop_keyspace(&self, name: &KeyspaceName) -> Result<(), RecordError> {
        self.store.drop_keyspace(name)
    }

    fn persist(&self) -> Result<(), RecordError> {
        if self.fails.swap(false, Ordering::Relaxed) {
            let source = io::Error::from(io::ErrorKind::StorageFull).into();
            return Err(RecordError::Io { action: "make records durable", source });
        }
        self.store.persist()
    }
}

#[test]
fn failed_sync_makes_the_store_read_only() {
    for engine in StorageEngine::ALL {
        let directory = tempfile::tempdir().unwrap();
        let fails = Arc::new(AtomicBool::new(false));
        let store = engine.open(directory.path(), 1 << 20).unwrap();
        let store = FailStopStore::new(Arc::new(FlakyStore { store, fails: Arc::clone(&fails) }));
        let failed = store.failed();
        let rows = store.open(&KeyspaceName::new("rows").unwrap()).unwrap();
        let row = |key: &'static str| RowWrite { key: key.into(), value: Some("value".into()) };

        rows.write(&[row("before")]).unwrap();
        assert!(matches!(rows.write(&[row("")]), Err(RecordError::KeyLength { .. })));
        store.persist().unwrap();
        assert_eq!(*failed.borrow(), None, "{engine:?}: an invalid key must not stop the store");

        fails.store(true, Ordering::Relaxed);
        store.persist().unwrap_err();
        let failure = failed.borrow().clone().unwrap();
        assert!(failure.reason.starts_with("disk error while trying to make records durable: "), "{failure}");
        // The inner store would accept these calls, so the errors come from the wrapper.
        store.persist().unwrap_err();
        rows.write(&[row("after")]).unwrap_err();
        store.drop_keyspace(&KeyspaceName::new("rows").unwrap()).unwrap_err();
        assert_eq!(rows.get(b"before").unwrap().as_deref(), Some(&b"value"[..]), "{engine:?}: it can still be read");
        assert_eq!(rows.get(b"after").unwrap(), None, "{engine:?}");
        assert_eq!(*failed.borrow(), Some(failure), "the first reason stays");
    }
}

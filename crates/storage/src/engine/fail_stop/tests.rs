//! A disk that fails once and then seems well again, as a disk does after a sync that failed.

use std::io;
use std::sync::atomic::{AtomicBool, Ordering};

use super::*;
use crate::engine::Engine;

/// A store whose next sync fails, if that is wanted.
struct FailingOnce {
    store: Arc<dyn RecordStore>,
    fails: Arc<AtomicBool>,
}

impl RecordStore for FailingOnce {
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
fn a_sync_that_failed_is_the_last_one_and_nothing_is_written_after_it() {
    for engine in Engine::ALL {
        let folder = tempfile::tempdir().unwrap();
        let fails = Arc::new(AtomicBool::new(false));
        let store = engine.open(folder.path(), 1 << 20).unwrap();
        let store = FailStop::over(Arc::new(FailingOnce { store, fails: Arc::clone(&fails) }));
        let failed = store.failed();
        let rows = store.open(&KeyspaceName::new("rows").unwrap()).unwrap();
        let row = |key: &'static str| RowWrite { key: key.into(), value: Some("value".into()) };

        rows.write(&[row("before")]).unwrap();
        assert!(matches!(rows.write(&[row("")]), Err(RecordError::KeyLength { .. })));
        store.persist().unwrap();
        assert_eq!(*failed.borrow(), None, "{engine:?}: a refused batch is no failure of the disk");

        fails.store(true, Ordering::Relaxed);
        store.persist().unwrap_err();
        let told = failed.borrow().clone().unwrap();
        assert!(told.reason.starts_with("disk error while trying to make records durable: "), "{told}");
        // The disk itself would do it.
        store.persist().unwrap_err();
        rows.write(&[row("after")]).unwrap_err();
        store.drop_keyspace(&KeyspaceName::new("rows").unwrap()).unwrap_err();
        assert_eq!(rows.get(b"before").unwrap().as_deref(), Some(&b"value"[..]), "{engine:?}: it can still be read");
        assert_eq!(rows.get(b"after").unwrap(), None, "{engine:?}");
        assert_eq!(*failed.borrow(), Some(told), "the first reason stays");
    }
}

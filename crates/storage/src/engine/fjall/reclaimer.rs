//! Frees memtables and deletes SSTables on a background thread.
//!
//! fjall drops its references to them under a lock that every write needs. Freeing a memtable takes milliseconds per
//! MiB, and deleting compacted SSTables can take a tenth of a second. The reclaimer keeps an extra reference, so that
//! the last and expensive drop happens on its thread.

use std::io;
use std::ops::Deref;
use std::sync::mpsc::{SyncSender, sync_channel};
use std::thread::{self, JoinHandle};
use std::time::Duration;

/// If the queue is full, fjall frees the tables itself.
const QUEUE_CAPACITY: usize = 64;
/// After this long without new work, the thread drops all its references, so that an idle node pins no memory or files.
const IDLE_TIMEOUT: Duration = Duration::from_secs(10);

/// A handle to the thread that keeps tables alive until they have no other user. The thread ends when the last clone is
/// dropped.
#[derive(Clone)]
pub(super) struct Reclaimer(SyncSender<Box<dyn Reclaimable>>);

/// A type-erased reference to tables. Its `address` identifies duplicates.
trait Reclaimable: Send {
    fn address(&self) -> usize;
    fn is_used(&self) -> bool;
}

/// A reference to tables, and the check whether they are still in use.
///
/// The fields must be dropped in this order, because `are_used` may own the lock that protects the files, even after
/// the store is closed.
struct Tables<T, F> {
    tables: T,
    are_used: F,
}

impl<T: Deref<Target: Sized> + Send, F: Fn(&T) -> bool + Send> Reclaimable for Tables<T, F> {
    fn address(&self) -> usize {
        std::ptr::from_ref(&*self.tables).addr()
    }

    fn is_used(&self) -> bool {
        (self.are_used)(&self.tables)
    }
}

impl Reclaimer {
    /// Starts the thread, which inherits the caller's priority.
    pub(super) fn start() -> io::Result<(Self, JoinHandle<()>)> {
        let (sender, tables) = sync_channel::<Box<dyn Reclaimable>>(QUEUE_CAPACITY);
        let thread = thread::Builder::new().name("reclaim-tables".to_owned()).spawn(move || {
            while let Ok(first) = tables.recv() {
                let mut held = vec![first];
                while let Ok(next) = tables.recv_timeout(IDLE_TIMEOUT) {
                    held.retain(|tables| tables.address() != next.address() && tables.is_used());
                    held.push(next);
                }
            }
        })?;
        Ok((Self(sender), thread))
    }

    /// Keeps `tables` alive until `are_used` returns `false`, so that their other users do not pay for freeing them.
    /// The same tables may be passed more than once.
    pub(super) fn drop_later<T: Deref<Target: Sized> + Send + 'static>(
        &self,
        tables: T,
        are_used: impl Fn(&T) -> bool + Send + 'static,
    ) {
        let _ = self.0.try_send(Box::new(Tables { tables, are_used }));
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;

    /// A fake memtable that reports the name of the thread that drops it.
    struct Memtable(SyncSender<Option<String>>);

    impl Drop for Memtable {
        fn drop(&mut self) {
            let _ = self.0.send(thread::current().name().map(str::to_owned));
        }
    }

    #[test]
    fn memtables_are_freed_on_the_reclaimer_thread() {
        let (sender, freed_by) = sync_channel(2);
        let memtable = || Arc::new(Memtable(sender.clone()));
        let (reclaimer, thread) = Reclaimer::start().unwrap();
        let drop_later =
            |memtable: &Arc<Memtable>| reclaimer.drop_later(Arc::clone(memtable), |held| Arc::strong_count(held) > 1);
        let first = memtable();
        let second = memtable();
        drop_later(&first);
        drop_later(&first);
        drop_later(&second);
        while Arc::strong_count(&first) > 2 {
            thread::yield_now();
        }
        drop(first);
        drop_later(&second);
        assert_eq!(freed_by.recv().unwrap().as_deref(), Some("reclaim-tables"));
        drop(second);
        drop(reclaimer);
        thread.join().unwrap();
        assert_eq!(freed_by.recv().unwrap().as_deref(), Some("reclaim-tables"));
    }
}

//! Drops memtables and SSTables where nobody waits for it.
//!
//! fjall lets go of them under a lock that every write needs. To free a memtable takes milliseconds for each MiB, and to delete the files of
//! SSTables that were compacted can take a tenth of a second. Unless somebody else holds them, too: then it is that one who frees them.

use std::io;
use std::ops::Deref;
use std::sync::mpsc::{SyncSender, sync_channel};
use std::thread::{self, JoinHandle};
use std::time::Duration;

/// What waits to be held here. What does not fit is freed by fjall.
const WAITING_MAX: usize = 64;
/// If nothing comes for so long, nothing is held, so that a node at rest has no more in memory and on its disk than it needs.
const REST: Duration = Duration::from_secs(10);

/// Holds memtables and SSTables until nobody else does, on a thread that ends with the last copy of this.
#[derive(Clone)]
pub(super) struct Reclaimer(SyncSender<Box<dyn Held>>);

trait Held: Send {
    fn address(&self) -> usize;
    fn is_used(&self) -> bool;
}

/// Dropped in this order: the question may hold what keeps others from the files, also once the store is closed.
struct Tables<T, F> {
    tables: T,
    are_used: F,
}

impl<T: Deref<Target: Sized> + Send, F: Fn(&T) -> bool + Send> Held for Tables<T, F> {
    fn address(&self) -> usize {
        std::ptr::from_ref(&*self.tables).addr()
    }

    fn is_used(&self) -> bool {
        (self.are_used)(&self.tables)
    }
}

impl Reclaimer {
    /// The thread has the priority of whoever calls this.
    pub(super) fn start() -> io::Result<(Self, JoinHandle<()>)> {
        let (given, tables) = sync_channel::<Box<dyn Held>>(WAITING_MAX);
        let thread = thread::Builder::new().name("reclaim-tables".to_owned()).spawn(move || {
            while let Ok(first) = tables.recv() {
                let mut held = vec![first];
                while let Ok(next) = tables.recv_timeout(REST) {
                    held.retain(|tables| tables.address() != next.address() && tables.is_used());
                    held.push(next);
                }
            }
        })?;
        Ok((Self(given), thread))
    }

    /// Holds these until nobody else uses them, so that whoever else has them lets go of them without freeing them. They may be given more
    /// than once.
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

    /// Tells who frees it.
    struct Memtable(SyncSender<Option<String>>);

    impl Drop for Memtable {
        fn drop(&mut self) {
            let _ = self.0.send(thread::current().name().map(str::to_owned));
        }
    }

    #[test]
    fn a_memtable_is_freed_by_another_thread_than_the_last_who_used_it() {
        let (tell, freed_by) = sync_channel(2);
        let memtable = || Arc::new(Memtable(tell.clone()));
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

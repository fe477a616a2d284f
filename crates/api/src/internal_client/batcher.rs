//! Combines concurrent lookups, because each costs a call to every node.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, PoisonError};

use baton_wire::limits::PAGE_SIZE_MAX;
use tokio::sync::{OnceCell, Semaphore};

/// Further lookups wait, and share the next fetch.
const FETCHES_AT_ONCE: usize = 2;

/// Combines lookups of keys `K` into fetches whose result is `R`.
pub struct LookupBatcher<K, R> {
    open: Mutex<Option<Arc<LookupBatch<K, R>>>>,
    fetches: Semaphore,
}

struct LookupBatch<K, R> {
    keys: Mutex<BTreeSet<K>>,
    result: OnceCell<Arc<R>>,
}

impl<K, R> Default for LookupBatcher<K, R> {
    fn default() -> Self {
        Self { open: Mutex::default(), fetches: Semaphore::new(FETCHES_AT_ONCE) }
    }
}

impl<K: Ord + Clone, R> LookupBatcher<K, R> {
    /// Returns the result of a fetch that began after this call and covers at least these keys. `fetch` gets the keys
    /// sorted. If the fetching caller is cancelled, another caller takes over.
    pub async fn get<F: Future<Output = R>>(&self, keys: Vec<K>, fetch: impl FnOnce(Vec<K>) -> F) -> Arc<R> {
        let batch = self.join(keys);
        let result = batch.result.get_or_init(|| async {
            let _turn = self.fetches.acquire().await;
            self.open.lock().unwrap_or_else(PoisonError::into_inner).take_if(|open| Arc::ptr_eq(open, &batch));
            let keys = batch.keys.lock().unwrap_or_else(PoisonError::into_inner).iter().cloned().collect();
            Arc::new(fetch(keys).await)
        });
        Arc::clone(result.await)
    }

    fn join(&self, more: Vec<K>) -> Arc<LookupBatch<K, R>> {
        let mut open = self.open.lock().unwrap_or_else(PoisonError::into_inner);
        let batch =
            open.take().unwrap_or_else(|| Arc::new(LookupBatch { keys: Mutex::default(), result: OnceCell::new() }));
        let mut keys = batch.keys.lock().unwrap_or_else(PoisonError::into_inner);
        keys.extend(more);
        *open = (keys.len() < PAGE_SIZE_MAX).then(|| Arc::clone(&batch));
        Arc::clone(&batch)
    }
}

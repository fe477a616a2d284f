//! Caches recently compiled *drafts*: a published version of the documents with unpublished changes on top.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use baton_journey::definitions::Definitions;
use baton_model::ids::DefinitionsVersion;
use baton_model::time::saturating_add;
use baton_wire::pb::v1::DocumentFile;
use jiff::{SignedDuration, Timestamp};

/// Small, because each draft takes as much memory as all published documents.
const DRAFTS_MAX: usize = 4;

/// Short, because a draft's compile time serves as its publish time, which determines when its broadcasts begin.
const AGE_MAX: SignedDuration = SignedDuration::from_secs(10);

#[derive(Default)]
pub(super) struct DraftCache(Mutex<VecDeque<CachedDraft>>);

struct CachedDraft {
    base: DefinitionsVersion,
    files: Vec<DocumentFile>,
    expires_at: Timestamp,
    compiled: Arc<Definitions>,
}

impl DraftCache {
    pub(super) fn get(
        &self,
        base: DefinitionsVersion,
        files: &[DocumentFile],
        now: Timestamp,
    ) -> Option<Arc<Definitions>> {
        self.lock()
            .iter()
            .find(|draft| draft.base == base && now < draft.expires_at && draft.files == files)
            .map(|draft| Arc::clone(&draft.compiled))
    }

    pub(super) fn insert(
        &self,
        base: DefinitionsVersion,
        files: &[DocumentFile],
        now: Timestamp,
        compiled: &Arc<Definitions>,
    ) {
        let mut drafts = self.lock();
        drafts.push_front(CachedDraft {
            base,
            files: files.to_vec(),
            expires_at: saturating_add(now, AGE_MAX),
            compiled: Arc::clone(compiled),
        });
        drafts.truncate(DRAFTS_MAX);
    }

    pub(super) fn clear(&self) {
        self.lock().clear();
    }

    fn lock(&self) -> MutexGuard<'_, VecDeque<CachedDraft>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

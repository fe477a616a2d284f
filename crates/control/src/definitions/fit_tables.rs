//! Stores the tables of fits. A *fit* is a document with the result of training a model. It refers by digest to its
//! *table* of learned data, which is stored separately.
//!
//! A table is written before its fit, so an interrupted write leaves only unreferenced rows, which `sweep_tables`
//! removes.

use std::collections::BTreeMap;
use std::sync::Arc;

use baton_journey::document::Document;
use baton_learning::FitTable;
use baton_ports::errors::DefinitionsError;
use baton_storage::records::fit_tables::{table, table_removals, table_writes};
use baton_wire::proposal::{OPEN, is_fit};
use tokio::sync::{Mutex, MutexGuard};
use xxhash_rust::xxh3::xxh3_128;

use super::{DefinitionStore, unavailable};

/// The number of a model's latest fits whose tables are retained.
const TABLES_KEPT: usize = 3;

/// The cache of tables, and the lock that excludes `sweep_tables`.
#[derive(Default)]
pub(super) struct FitTables {
    /// The tables of current fits that this node has used, by digest. The lock makes concurrent callers read a table
    /// only once.
    in_memory: Mutex<BTreeMap<String, Arc<FitTable>>>,
    sweeping: Mutex<()>,
}

impl DefinitionStore {
    /// Returns the number and the table of a model's latest fit, or `None` if it has no fit with a table.
    pub async fn table_in_effect(&self, model: &str) -> Result<Option<(u32, Arc<FitTable>)>, DefinitionsError> {
        let library = self.newest();
        let fits = &library.current().fits;
        let Some((number, digest)) = fits.get(model).and_then(|fit| Some((fit.number, fit.table.as_ref()?))) else {
            return Ok(None);
        };
        let mut in_memory = self.tables.in_memory.lock().await;
        if !in_memory.contains_key(digest) {
            let missing =
                || unavailable(&format!("the table of fit {number} of `{model}` is missing: fit the model again"));
            let read = self.stored_table(digest).await?.ok_or_else(missing)?;
            in_memory.retain(|known, _| fits.values().any(|fit| fit.table.as_ref() == Some(known)));
            in_memory.insert(digest.clone(), Arc::new(read));
        }
        Ok(Some((number, Arc::clone(&in_memory[digest]))))
    }

    /// Reads a table. Returns `None` if it is missing or incomplete.
    pub async fn stored_table(&self, digest: &str) -> Result<Option<FitTable>, DefinitionsError> {
        let Ok(digest) = u128::from_str_radix(digest, 16) else { return Ok(None) };
        let stored =
            self.system.read(move |records| table(records, digest)).await.map_err(|error| unavailable(&error))?;
        let decode = move || FitTable::decode(&stored).filter(|_| xxh3_128(&stored) == digest);
        tokio::task::spawn_blocking(decode).await.map_err(|error| unavailable(&error))
    }

    /// Blocks `sweep_tables`. Hold the guard from before writing or looking up a table until a fit or proposal refers
    /// to it.
    pub async fn lock_tables(&self) -> MutexGuard<'_, ()> {
        self.tables.sweeping.lock().await
    }

    /// Stores an encoded table, and returns its digest.
    pub async fn store_table(&self, encoded: &[u8]) -> Result<String, DefinitionsError> {
        let digest = xxh3_128(encoded);
        for piece in table_writes(digest, encoded) {
            let mut writer = self.writer().await?;
            writer.write(vec![piece], writer.version()).await.map_err(|error| unavailable(&error))?;
        }
        Ok(format!("{digest:032x}"))
    }

    /// Deletes the tables that neither an open proposal nor one of a model's latest fits names.
    pub async fn sweep_tables(&self) -> Result<(), DefinitionsError> {
        let _guard = self.lock_tables().await;
        // Holding the writer ensures that this node has all fits, and that no proposal is approved meanwhile.
        let mut writer = self.writer().await?;
        // Collects all text that can name a digest, so that proposals can be searched without parsing them.
        let mut needed = String::new();
        for open in self.proposals().await?.into_iter().filter(|it| it.state == OPEN && is_fit(it)) {
            let changes = self.proposal(open.number).await?.details.unwrap_or_default().changes;
            needed.extend(changes.into_iter().map(|change| change.text));
        }
        for id in self.newest().current().fits.keys() {
            let fits = self.fits(id.as_str(), TABLES_KEPT).await?;
            needed.extend(fits.iter().filter_map(|(_, document)| Document::fit(document)?.table.as_deref()));
        }
        let removals = self
            .system
            .read(move |records| table_removals(records, |digest| needed.contains(&format!("{digest:032x}"))));
        let removals = removals.await.map_err(|error| unavailable(&error))?;
        if !removals.is_empty() {
            writer.write(removals, writer.version()).await.map_err(|error| unavailable(&error))?;
        }
        Ok(())
    }
}

//! Publishes and loads documents (journeys, segments, templates and so on).
//!
//! Documents are stored in the system group (the Raft group for cluster-wide state) and compiled on each node into
//! *definitions*. A publish is one atomic batch that creates the next version. Only the newest version is compiled at
//! start. Older ones are compiled on demand, and unloaded when they are idle.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock, PoisonError, RwLock};
use std::time::Duration;

use baton_journey::definitions::Definitions;
use baton_journey::error::DocumentError;
use baton_journey::library::{DefinitionsLibrary, LoadVersionError};
use baton_journey::references::DocumentKey;
use baton_model::ids::DefinitionsVersion;
use baton_model::span::CalendarSpan;
use baton_ports::channel::MessageRenderer;
use baton_ports::clock::Clock;
use baton_ports::errors::{DefinitionsError, DocumentDiagnostic};
use baton_shard_protocol::entry::RowWrite;
use baton_storage::records::{PublishedDocument, audit_write, cluster, documents_at, named_documents_at, revision_at};
use baton_templates::TemplateSet;
use baton_wire::pb::v1::{DeletedDefinition, DocumentFile};
use tokio::sync::{Mutex, Notify};
use tokio::time::sleep;

use self::requests::{ApplyReport, ApplyRequest, DeleteSelection, DocumentView};
use crate::definitions::requests::{BroadcastAction, DocumentChange};
use crate::definitions::validation::ValidatedPublish;
use crate::settings::{SettingsUpdater, history_retention};
use crate::sole_writer::GroupWriter;
use crate::source_credentials::SourceCredentials;
use crate::system::audit::AuditedCall;
use crate::system::{SystemGroup, SystemReadError};
use archive::{StoredDocumentsError, StoredVersions};
use changes::audit_change;
use compilation::CompiledDocuments;
use renderer::VersionedRenderer;
use template_sources::template_sources;

pub use template_sources::template_source;
pub use validation::{check_offline, check_set, source_ids};

mod archive;
mod authorship;
mod changes;
mod compilation;
mod configuration;
mod consequences;
mod deletion;
pub mod document_source;
mod draft_cache;
mod fit_tables;
mod fits;
mod panic_guard;
mod proposals;
mod renderer;
pub mod requests;
mod states;
mod template_faults;
mod template_sources;
mod unseen_edits;
mod validation;

/// How often idle versions are unloaded.
const UNLOAD_INTERVAL: Duration = Duration::from_secs(10);

/// Holds this node's compiled documents, and publishes new versions.
pub struct DefinitionStore {
    system: Arc<SystemGroup>,
    clock: Arc<dyn Clock>,
    /// Whether this node is configured with a public URL for links in messages.
    has_links: bool,
    providers: Vec<String>,
    /// This node's secrets and broker connections for event sources.
    credentials: Arc<SourceCredentials>,
    library: Arc<RwLock<Arc<DefinitionsLibrary>>>,
    archive: Arc<StoredVersions>,
    templates: Arc<VersionedRenderer>,
    /// Locked while the library is replaced.
    loading: Mutex<()>,
    /// Locked while a request is validated, so that only one request at a time uses memory for compiling.
    checking: Arc<Mutex<()>>,
    /// Locked while a draft (unpublished changes) is looked up or compiled, so that the shards that count an audience
    /// share one compilation.
    drafting: Mutex<()>,
    /// Notified after each load.
    loaded: Notify,
    settings: OnceLock<Arc<SettingsUpdater>>,
    tables: fit_tables::FitTables,
    drafts: draft_cache::DraftCache,
}

/// Why the stored documents cannot be loaded.
#[derive(Debug, thiserror::Error)]
pub enum LoadDefinitionsError {
    /// The rows cannot be read.
    #[error("the published documents cannot be read: {reason}")]
    Rows {
        /// What is wrong.
        reason: String,
    },
    /// A version that was published cannot be read, or cannot be compiled by this release.
    #[error(transparent)]
    Version(#[from] LoadVersionError),
}

impl From<StoredDocumentsError> for LoadDefinitionsError {
    fn from(error: StoredDocumentsError) -> Self {
        Self::Rows { reason: error.to_string() }
    }
}

impl DefinitionStore {
    /// Creates a store with no documents loaded.
    pub fn new(
        system: Arc<SystemGroup>,
        clock: Arc<dyn Clock>,
        has_links: bool,
        providers: Vec<String>,
        credentials: Arc<SourceCredentials>,
    ) -> Arc<Self> {
        let library = Arc::new(RwLock::new(Arc::new(DefinitionsLibrary::new())));
        Arc::new(Self {
            archive: Arc::new(StoredVersions(Arc::clone(&system))),
            templates: Arc::new(VersionedRenderer::new(Arc::clone(&library))),
            system,
            clock,
            has_links,
            providers,
            credentials,
            library,
            loading: Mutex::new(()),
            checking: Arc::default(),
            drafting: Mutex::default(),
            drafts: draft_cache::DraftCache::default(),
            loaded: Notify::new(),
            settings: OnceLock::new(),
            tables: fit_tables::FitTables::default(),
        })
    }

    /// Returns the shared library of compiled versions, whose content is replaced at each publish.
    pub fn library(&self) -> Arc<RwLock<Arc<DefinitionsLibrary>>> {
        Arc::clone(&self.library)
    }

    /// Registers `settings` to be updated before each load, so that they are never older than the documents.
    ///
    /// Restored shards start deciding when the documents appear. By then they must know from which cluster's id to
    /// derive the ids of outgoing messages, and whether they must first catch up on the time since the backup.
    pub fn update_before_loading(&self, settings: &Arc<SettingsUpdater>) {
        self.settings.get_or_init(|| Arc::clone(settings)).update();
    }

    /// Returns a renderer for the templates of any version.
    pub fn templates(&self) -> Arc<dyn MessageRenderer> {
        Arc::clone(&self.templates) as _
    }

    /// Returns a snapshot of the library.
    pub fn newest(&self) -> Arc<DefinitionsLibrary> {
        Arc::clone(&self.library.read().unwrap_or_else(PoisonError::into_inner))
    }

    /// The newest version.
    pub fn version(&self) -> DefinitionsVersion {
        self.newest().current().version
    }

    /// Compiles the newest version in the rows, unless it is compiled already.
    pub async fn load(&self) -> Result<(), LoadDefinitionsError> {
        let _loading = self.loading.lock().await;
        // Read the newest complete version first, because there may be rows of a version that is still being restored.
        let complete_version = self.system.group().gate().definitions_version;
        self.system.refresh().await.map_err(|error| LoadDefinitionsError::Rows { reason: error.to_string() })?;
        if let Some(settings) = self.settings.get() {
            settings.update();
        }
        if complete_version > self.version() {
            let advance = move |library: &DefinitionsLibrary, archive: &Arc<StoredVersions>| {
                let advanced = library.advanced(Arc::clone(archive) as _, complete_version)?;
                if library.current().version == DefinitionsVersion(0) {
                    for error in TemplateSet::compile(template_sources(advanced.current())).errors() {
                        tracing::warn!(version = %complete_version, %error, "a published template has an error");
                    }
                }
                Ok(advanced)
            };
            self.replace(self.run_blocking(advance).await?);
        }
        self.loaded.notify_waiters();
        Ok(())
    }

    /// Runs a job that may load old versions, on a thread that may block.
    pub async fn run_blocking<T: Send + 'static>(
        &self,
        job: impl FnOnce(&DefinitionsLibrary, &Arc<StoredVersions>) -> Result<T, LoadDefinitionsError> + Send + 'static,
    ) -> Result<T, LoadDefinitionsError> {
        let library = self.newest();
        let archive = Arc::clone(&self.archive);
        let done = tokio::task::spawn_blocking(move || job(&library, &archive)).await;
        done.map_err(|error| LoadDefinitionsError::Rows { reason: error.to_string() })?
    }

    fn replace(&self, library: DefinitionsLibrary) {
        let library = Arc::new(library);
        *self.library.write().unwrap_or_else(PoisonError::into_inner) = Arc::clone(&library);
        self.templates.retain_loaded(&library);
    }

    /// Unloads idle versions, until the node stops.
    pub async fn unload_idle(self: Arc<Self>) {
        loop {
            sleep(UNLOAD_INTERVAL).await;
            self.drafts.clear();
            let _loading = self.loading.lock().await;
            self.replace(self.newest().swept());
        }
    }

    /// Waits for the next load.
    pub async fn next_load(&self) {
        self.loaded.notified().await;
    }

    /// Compiles each new version as this node's replica applies it, until the replica stops.
    pub async fn follow(self: Arc<Self>) {
        let mut applied = self.system.group().applied();
        loop {
            // Check before the first wait: after a crash, log replay may have added documents between the initial load
            // and the start of this task.
            if self.system.group().gate().definitions_version > self.version()
                && let Err(error) = self.load().await
            {
                tracing::error!(
                    %error,
                    "failed to load the latest documents; this node will not lead shards that use them"
                );
            }
            if applied.changed().await.is_err() {
                return;
            }
        }
    }

    /// Validates a request against the published documents, and publishes it unless it is a dry run or changes nothing.
    pub async fn apply(&self, request: &ApplyRequest) -> Result<ApplyReport, DefinitionsError> {
        // A dry run uses this node's copy. A write needs the leader and its latest state. So does the dry run of a
        // deletion, because its result is checked against running enrolments and must not be stale.
        let is_local = request.dry_run && request.delete == DeleteSelection::Nothing;
        let mut writer = if is_local { None } else { Some(self.writer().await?) };
        if writer.is_some() && self.system.is_being_restored() {
            return Err(DefinitionsError::BeingRestored);
        }
        let verb = match (&request.delete, &request.broadcast) {
            (_, Some((id, BroadcastAction::Cancel))) => &format!("broadcast cancel {id}"),
            (_, Some((id, BroadcastAction::Resume))) => &format!("broadcast resume {id}"),
            (DeleteSelection::Named(_), _) => "delete",
            _ if request.is_fit => "publish fit",
            _ => "apply",
        };
        self.apply_with_writer(writer.as_mut(), request, verb, Vec::new()).await
    }

    /// Like `apply`, with the writer already acquired (`None` for a local dry run). `verb` names the action in the
    /// audit log, and `extra_rows` are written in the same batch.
    async fn apply_with_writer(
        &self,
        writer: Option<&mut GroupWriter<'_>>,
        request: &ApplyRequest,
        verb: &str,
        extra_rows: Vec<RowWrite>,
    ) -> Result<ApplyReport, DefinitionsError> {
        let version = self.version();
        let validated = self.check(version, request).await?;
        let changes::PublishChanges { changed, deleted } = self.changes(&validated, request.base_version).await?;
        let next = validated.next;
        let authors = self.authorship(request, &validated).await?;
        let absent = self.absent_journeys(request, &validated).await?;
        let mut rows = Self::publish_rows(&validated, &authors);
        let exits = |name: &str| name.strip_prefix("Journey/").is_some_and(|id| validated.exited.contains(id));
        let changes =
            changed.iter().chain(&deleted).map(|change| audit_change(change, next, exits(&change.name))).collect();
        let deleted = deleted
            .into_iter()
            .map(|DocumentChange { name, .. }| DeletedDefinition {
                enrolments_exit: exits(&name),
                name,
                enrolment_count: 0,
            })
            .collect();
        let ValidatedPublish { unchanged, mut consequences, .. } = validated;
        consequences.warnings.extend(authors.warnings);
        let report =
            |version| ApplyReport { version, changed, deleted, absent, unchanged, pending: Vec::new(), consequences };
        let Some(writer) = writer.filter(|_| !request.dry_run) else { return Ok(report(version)) };
        // A recreated catalog must not inherit items that an interrupted deletion left behind.
        self.remove_items(writer).await?;
        if rows.is_empty() {
            if !authors.transfers.is_empty() {
                writer.write(authors.transfers, version).await.map_err(|error| unavailable(&error))?;
            }
            return Ok(report(version));
        }
        let entry = self.system.next_audit_entry(AuditedCall::new(verb, &request.by), changes).await;
        rows.push(audit_write(&entry.map_err(|error| unavailable(&error))?));
        rows.extend(authors.transfers);
        rows.extend(extra_rows);
        writer.write(rows, next).await.map_err(|error| unavailable(&error))?;
        self.load().await.map_err(|error| unavailable(&error))?;
        self.remove_items(writer).await?;
        Ok(report(next))
    }

    /// Compiles unpublished `changes` on top of `version` (`None` for the newest). Fails if a publish would reject
    /// them.
    pub async fn compile_with_changes(
        &self,
        version: Option<DefinitionsVersion>,
        changes: &[DocumentFile],
    ) -> Result<Arc<Definitions>, DefinitionsError> {
        let version = version.unwrap_or_else(|| self.version());
        let request = ApplyRequest { sources: changes.to_vec(), is_preview: true, ..ApplyRequest::default() };
        Ok(self.check(version, &request).await?.compiled.definitions)
    }

    /// Like [`Self::compile_with_changes`] for the newest version, but cached, because each page of an audience count
    /// needs the result again.
    pub async fn draft(&self, changes: &[DocumentFile]) -> Result<Arc<Definitions>, DefinitionsError> {
        let _guard = self.drafting.lock().await;
        let version = self.version();
        let now = self.clock.now();
        if let Some(cached) = self.drafts.get(version, changes, now) {
            return Ok(cached);
        }
        let mut compiled = self.compile_with_changes(Some(version), changes).await?;
        // A caller who may only preview must not make the cluster call a URL of their choice.
        let published = self.newest();
        for (id, catalog) in &mut Arc::make_mut(&mut compiled).catalogs {
            catalog.service = published.current().catalogs.get(id).and_then(|known| known.service.clone());
        }
        self.drafts.insert(version, changes, self.clock.now(), &compiled);
        Ok(compiled)
    }

    /// The documents of the newest version.
    pub async fn views(&self) -> Result<Vec<DocumentView>, DefinitionsError> {
        let version = self.version();
        let documents = self.system.read(move |records| documents_at(records, version)).await;
        Ok(documents.map_err(|error| unavailable(&error))?.into_iter().map(view).collect())
    }

    /// Returns those of the named documents that exist at `version`.
    pub async fn named_views(
        &self,
        names: Vec<DocumentKey>,
        version: DefinitionsVersion,
    ) -> Result<BTreeMap<DocumentKey, DocumentView>, DefinitionsError> {
        let rows = self.system.read(move |records| named_documents_at(records, &names, version)).await;
        Ok(rows.map_err(|error| unavailable(&error))?.into_iter().map(|(name, row)| (name, view(row))).collect())
    }

    /// Returns one document as of `version` (`None` for the newest).
    pub async fn view(
        &self,
        kind: String,
        id: String,
        version: Option<DefinitionsVersion>,
    ) -> Result<DocumentView, DefinitionsError> {
        let name = (kind.clone(), id.clone());
        let version = version.map_or(self.version(), |requested| requested.min(self.version()));
        let row = self.system.read(move |records| revision_at(records, &name.0, &name.1, version)).await;
        match row.map_err(|error| unavailable(&error))? {
            Some(row) if row.is_deletion() => Err(DefinitionsError::Deleted { kind, id, version: row.version }),
            Some(row) if row.is_document() => Ok(view(row)),
            _ => Err(DefinitionsError::NotFound { kind, id }),
        }
    }

    /// Checks that no rule in the newest documents needs events older than `history`. Blocks the thread.
    pub fn check_history(&self, history: CalendarSpan) -> Result<(), LoadDefinitionsError> {
        let version = self.version();
        let documents = self.archive.documents(version)?;
        match CompiledDocuments::new(&Definitions::empty(), &documents, version, history).err().as_deref() {
            Some([DocumentDiagnostic { file, line, message, .. }, ..]) => {
                Err(LoadVersionError { version, reason: format!("{file}:{line}: {message}") }.into())
            }
            _ => Ok(()),
        }
    }

    /// How long the cluster keeps events. Read from the rows: the topology may not have caught up with them yet.
    async fn history_retention(&self) -> Result<CalendarSpan, SystemReadError> {
        self.system.read(|records| Ok(history_retention(cluster(records)?.as_ref()))).await
    }

    /// Acquires the system group's exclusive writer, and compiles the newest version if this node has not done so yet.
    async fn writer(&self) -> Result<GroupWriter<'_>, DefinitionsError> {
        let writer = self.system.writer().await.map_err(|error| unavailable(&error))?;
        if writer.version() > self.version() {
            self.load().await.map_err(|error| unavailable(&error))?;
        }
        Ok(writer)
    }
}

fn unavailable(error: &dyn std::fmt::Display) -> DefinitionsError {
    DefinitionsError::Unavailable { reason: error.to_string() }
}

fn view(
    PublishedDocument { kind, id, version, published_at, file, first_line, text, authorship, .. }: PublishedDocument,
) -> DocumentView {
    DocumentView { kind, id, version, published_at, file, first_line, text, authorship: authorship.unwrap_or_default() }
}

fn invalid(errors: &[DocumentError]) -> DefinitionsError {
    DefinitionsError::Invalid { faults: errors.iter().map(to_diagnostic).collect() }
}

fn to_diagnostic(error: &DocumentError) -> DocumentDiagnostic {
    DocumentDiagnostic {
        code: error.code,
        file: error.file.to_string(),
        line: u64::from(error.at.line),
        column: u64::from(error.at.column),
        path: error.path.to_string(),
        message: error.message.clone(),
    }
}

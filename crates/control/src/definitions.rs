//! The documents of the cluster: rows of the system group, compiled on this node.
//!
//! A publish is one batch of the system group that makes the next version, whole or not at all. Only the newest version is compiled at
//! start. Older ones are compiled when they are needed, and leave memory when they are idle.

use std::sync::{Arc, OnceLock, PoisonError, RwLock};
use std::time::Duration;

use baton_journey::definitions::Definitions;
use baton_journey::document::{Document, DocumentKind};
use baton_journey::error::DocumentError;
use baton_journey::library::{Library, LoadError};
use baton_journey::publish;
use baton_journey::references::{Name, Users};
use baton_model::format::DataFormat;
use baton_model::ids::DefinitionsVersion;
use baton_model::span::CalendarSpan;
use baton_ports::channel::Renderer;
use baton_ports::clock::Clock;
use baton_ports::errors::{DefinitionsError, DocumentFault};
use baton_shard_protocol::entry::RowWrite;
use baton_storage::records::{PublishedDocument, audit_write, cluster, documents_at, revision_at};
use baton_templates::TemplateSet;
use baton_wire::pb::v1::{DeletedDefinition, DocumentFile};
use tokio::sync::{Mutex, Notify};
use tokio::time::sleep;

use self::requests::{ApplyReport, ApplyRequest, Deleting, DocumentView};
use crate::definitions::checked::Checked;
use crate::definitions::requests::{BroadcastAction, DocumentChange};
use crate::settings::{SettingsKeeper, history};
use crate::sole_writer::Writer;
use crate::source_credentials::SourceCredentials;
use crate::system::audit::Call;
use crate::system::{SystemGroup, SystemRowsError};
use archive::{StoredVersions, Unusable};
use changes::for_audit;
use guarded::guarded;
use renderer::Templates;
use template_sources::template_sources;

pub use checked::{check_offline, check_set, source_ids};
pub use template_sources::template_source;

mod archive;
mod changes;
mod checked;
mod configuration;
mod consequences;
mod deleting;
mod draft_cache;
mod fit_tables;
mod fits;
mod guarded;
mod proposals;
mod renderer;
pub mod requests;
mod states;
mod template_faults;
mod template_sources;

/// How often idle versions are unloaded.
const SWEEP_EVERY: Duration = Duration::from_secs(10);

/// The documents as this node knows them, and the way to publish more.
pub struct DefinitionStore {
    system: Arc<SystemGroup>,
    clock: Arc<dyn Clock>,
    /// Whether messages have links, as this node is configured.
    has_links: bool,
    providers: Vec<String>,
    /// What this node has for sources.
    credentials: Arc<SourceCredentials>,
    library: Arc<RwLock<Arc<Library>>>,
    archive: Arc<StoredVersions>,
    templates: Arc<Templates>,
    /// Held to replace the library.
    loading: Mutex<()>,
    /// Held to check a request, so that the memory for compiling is taken by one request at a time.
    checking: Arc<Mutex<()>>,
    /// Held while a draft is looked up or compiled, so that the shards of a count share one compilation.
    drafting: Mutex<()>,
    /// Told when there is something new.
    loaded: Notify,
    settings: OnceLock<Arc<SettingsKeeper>>,
    tables: fit_tables::Tables,
    drafts: draft_cache::DraftCache,
}

/// Why the documents of the disk cannot be used.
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
    Version(#[from] LoadError),
}

impl From<Unusable> for LoadDefinitionsError {
    fn from(error: Unusable) -> Self {
        Self::Rows { reason: error.to_string() }
    }
}

impl DefinitionStore {
    /// A store over the system group.
    pub fn new(
        system: Arc<SystemGroup>,
        clock: Arc<dyn Clock>,
        has_links: bool,
        providers: Vec<String>,
        credentials: Arc<SourceCredentials>,
    ) -> Arc<Self> {
        let library = Arc::new(RwLock::new(Arc::new(Library::new())));
        Arc::new(Self {
            archive: Arc::new(StoredVersions(Arc::clone(&system))),
            templates: Arc::new(Templates::new(Arc::clone(&library))),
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
            tables: fit_tables::Tables::default(),
        })
    }

    /// The compiled documents; replaced as a whole at each publish.
    pub fn library(&self) -> Arc<RwLock<Arc<Library>>> {
        Arc::clone(&self.library)
    }

    /// Keeps the settings of decisions at least as new as the documents. Restored shards begin to decide when the documents appear, and
    /// must know by then whose send ids they continue and whether they catch up.
    pub fn update_before_loading(&self, settings: &Arc<SettingsKeeper>) {
        self.settings.get_or_init(|| Arc::clone(settings)).update();
    }

    /// Renders the templates of any version.
    pub fn templates(&self) -> Arc<dyn Renderer> {
        Arc::clone(&self.templates) as _
    }

    /// The compiled documents as of now.
    pub fn newest(&self) -> Arc<Library> {
        Arc::clone(&self.library.read().unwrap_or_else(PoisonError::into_inner))
    }

    /// The newest version.
    pub fn version(&self) -> DefinitionsVersion {
        self.newest().current().version
    }

    /// Compiles the newest version in the rows, unless it is compiled already.
    pub async fn load(&self) -> Result<(), LoadDefinitionsError> {
        let _loading = self.loading.lock().await;
        // Read first: rows may be there of a version that is still being restored.
        let whole = self.system.group().gate().definitions_version;
        self.system.refresh().await.map_err(|error| LoadDefinitionsError::Rows { reason: error.to_string() })?;
        if let Some(settings) = self.settings.get() {
            settings.update();
        }
        if whole > self.version() {
            let advance = move |library: &Library, archive: &Arc<StoredVersions>| {
                let advanced = library.advanced(Arc::clone(archive) as _, whole)?;
                if library.current().version == DefinitionsVersion(0) {
                    for error in TemplateSet::compile(template_sources(advanced.current())).errors() {
                        tracing::warn!(version = %whole, %error, "a published template has an error");
                    }
                }
                Ok(advanced)
            };
            self.replace(self.blocking(advance).await?);
        }
        self.loaded.notify_waiters();
        Ok(())
    }

    /// Runs a job that may load old versions, on a thread that may block.
    pub async fn blocking<T: Send + 'static>(
        &self,
        job: impl FnOnce(&Library, &Arc<StoredVersions>) -> Result<T, LoadDefinitionsError> + Send + 'static,
    ) -> Result<T, LoadDefinitionsError> {
        let library = self.newest();
        let archive = Arc::clone(&self.archive);
        let done = tokio::task::spawn_blocking(move || job(&library, &archive)).await;
        done.map_err(|error| LoadDefinitionsError::Rows { reason: error.to_string() })?
    }

    fn replace(&self, library: Library) {
        let library = Arc::new(library);
        *self.library.write().unwrap_or_else(PoisonError::into_inner) = Arc::clone(&library);
        self.templates.retain_loaded(&library);
    }

    /// Unloads idle versions, until the node stops.
    pub async fn unload_idle(self: Arc<Self>) {
        loop {
            sleep(SWEEP_EVERY).await;
            self.drafts.clear();
            let _loading = self.loading.lock().await;
            self.replace(self.newest().swept());
        }
    }

    /// Ends when documents are next loaded.
    pub async fn next_load(&self) {
        self.loaded.notified().await;
    }

    /// Compiles what any node publishes, as this node's replica applies it, until the replica stops.
    pub async fn follow(self: Arc<Self>) {
        let mut applied = self.system.group().applied();
        loop {
            // Asked before the first wait: after a crash the log may bring documents that the rows did not have at the start,
            // and may have done so before anybody looked.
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

    /// Validates a set over what is published; publishes it unless it is a dry run or changes nothing.
    pub async fn apply(&self, request: &ApplyRequest) -> Result<ApplyReport, DefinitionsError> {
        // A dry run asks this node; only what is written needs the leader, and the newest of it. The dry run of a deletion decides what
        // is checked against running enrolments, so it must not be stale either.
        let is_local = request.dry_run && request.delete == Deleting::Nothing;
        let mut writer = if is_local { None } else { Some(self.writer().await?) };
        let verb = match (&request.delete, &request.broadcast) {
            (_, Some((id, BroadcastAction::Cancel))) => &format!("broadcast cancel {id}"),
            (_, Some((id, BroadcastAction::Resume))) => &format!("broadcast resume {id}"),
            (Deleting::Named(_), _) => "delete",
            _ if request.is_fit => "publish fit",
            _ => "apply",
        };
        self.apply_as(writer.as_mut(), request, verb, Vec::new()).await
    }

    /// The same for whoever is the writer already. `verb` is for the audit log, and `more` is written in the same batch.
    async fn apply_as(
        &self,
        writer: Option<&mut Writer<'_>>,
        request: &ApplyRequest,
        verb: &str,
        more: Vec<RowWrite>,
    ) -> Result<ApplyReport, DefinitionsError> {
        let version = self.version();
        let checked = self.check(version, request).await?;
        let [changed, deleted] = self.changes(&checked, request.edited).await?;
        let next = checked.next;
        let mut rows = self.rows(&checked);
        let exits = |name: &str| name.strip_prefix("Journey/").is_some_and(|id| checked.exited.contains(id));
        let changes =
            changed.iter().chain(&deleted).map(|change| for_audit(change, next, exits(&change.name))).collect();
        let deleted = deleted
            .into_iter()
            .map(|DocumentChange { name, .. }| DeletedDefinition {
                enrolments_exit: exits(&name),
                name,
                enrolment_count: 0,
            })
            .collect();
        let Checked { unchanged, consequences, .. } = checked;
        let report = |version| ApplyReport { version, changed, deleted, unchanged, pending: Vec::new(), consequences };
        let Some(writer) = writer.filter(|_| !request.dry_run) else { return Ok(report(version)) };
        // A catalog that is published again must not get the items that an interrupted deletion left.
        self.remove_items(writer).await?;
        if rows.is_empty() {
            return Ok(report(version));
        }
        let entry = self.system.entry(Call::new(verb, &request.by), changes).await;
        rows.push(audit_write(&entry.map_err(|error| unavailable(&error))?));
        rows.extend(more);
        writer.write(rows, next).await.map_err(|error| unavailable(&error))?;
        self.load().await.map_err(|error| unavailable(&error))?;
        self.remove_items(writer).await?;
        Ok(report(next))
    }

    /// A published version with changes that are not published. What could not be published is refused.
    pub async fn changed(
        &self,
        version: Option<DefinitionsVersion>,
        changes: &[DocumentFile],
    ) -> Result<Arc<Definitions>, DefinitionsError> {
        let version = version.unwrap_or_else(|| self.version());
        let request = ApplyRequest { sources: changes.to_vec(), ..ApplyRequest::default() };
        Ok(self.check(version, &request).await?.compiled.definitions)
    }

    /// Like [`Self::changed`] for the newest version, but cached, because each page of a count needs it again.
    pub async fn draft(&self, changes: &[DocumentFile]) -> Result<Arc<Definitions>, DefinitionsError> {
        let _turn = self.drafting.lock().await;
        let version = self.version();
        let now = self.clock.now();
        if let Some(cached) = self.drafts.get(version, changes, now) {
            return Ok(cached);
        }
        let mut compiled = self.changed(Some(version), changes).await?;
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

    /// The documents of the newest version that refer to one.
    pub async fn users(&self, used: Name) -> Result<Vec<Name>, DefinitionsError> {
        let find = self.blocking(move |library, _| {
            let mut references = library.current().references.clone();
            if used.0 == DocumentKind::Template {
                TemplateSet::parse(template_sources(library.current())).report_references(&mut references);
            }
            Ok(references.users().direct(&used).map(|(user, _)| user.clone()).collect())
        });
        find.await.map_err(|error| unavailable(&error))
    }

    /// One document of a version, or of the newest.
    pub async fn view(
        &self,
        kind: String,
        id: String,
        version: Option<DefinitionsVersion>,
    ) -> Result<DocumentView, DefinitionsError> {
        let name = (kind.clone(), id.clone());
        let version = version.map_or(self.version(), |asked| asked.min(self.version()));
        let row = self.system.read(move |records| revision_at(records, &name.0, &name.1, version)).await;
        match row.map_err(|error| unavailable(&error))? {
            Some(row) if row.is_deletion() => Err(DefinitionsError::Deleted { kind, id, version: row.version }),
            Some(row) if row.is_document() => Ok(view(row)),
            _ => Err(DefinitionsError::NotFound { kind, id }),
        }
    }

    /// Whether the newest documents look back no further than that. Blocks.
    pub fn check_history(&self, history: CalendarSpan) -> Result<(), LoadDefinitionsError> {
        let version = self.version();
        match Self::compile(&self.archive.documents(version)?, version, history).err().as_deref() {
            Some([DocumentFault { file, line, message, .. }, ..]) => {
                Err(LoadError { version, reason: format!("{file}:{line}: {message}") }.into())
            }
            _ => Ok(()),
        }
    }

    /// How long the cluster keeps events. Read from the rows: the topology may not have caught up with them yet.
    async fn history(&self) -> Result<CalendarSpan, SystemRowsError> {
        self.system.read(|records| Ok(history(cluster(records)?.as_ref()))).await
    }

    /// What all nodes read.
    async fn format(&self) -> Result<DataFormat, SystemRowsError> {
        self.system
            .read(|records| Ok(cluster(records)?.map_or(DataFormat::OLDEST, |cluster| DataFormat(cluster.format))))
            .await
    }

    fn compile(
        documents: &[Document],
        version: DefinitionsVersion,
        history: CalendarSpan,
    ) -> Result<Compiled, Vec<DocumentFault>> {
        let published =
            guarded(documents, |documents| publish(documents, version, history)).map_err(|fault| vec![fault])?;
        let mut definitions = published.map_err(|errors| errors.iter().map(fault).collect::<Vec<_>>())?;
        let templates = TemplateSet::compile(template_sources(&definitions));
        templates.report_references(&mut definitions.references);
        Ok(Compiled {
            users: definitions.references.users(),
            definitions: Arc::new(definitions),
            templates: Arc::new(templates),
        })
    }

    /// The right to publish, with everything that was published before compiled here.
    async fn writer(&self) -> Result<Writer<'_>, DefinitionsError> {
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

/// A set that compiled. Its references include those of the texts of its templates.
struct Compiled {
    definitions: Arc<Definitions>,
    templates: Arc<TemplateSet>,
    users: Users,
}

fn view(
    PublishedDocument { kind, id, version, published_at, file, first_line, text, .. }: PublishedDocument,
) -> DocumentView {
    DocumentView { kind, id, version, published_at, file, first_line, text }
}

fn invalid(errors: &[DocumentError]) -> DefinitionsError {
    DefinitionsError::Invalid { faults: errors.iter().map(fault).collect() }
}

fn fault(error: &DocumentError) -> DocumentFault {
    DocumentFault {
        code: error.code,
        file: error.file.to_string(),
        line: u64::from(error.at.line),
        column: u64::from(error.at.column),
        path: error.path.to_string(),
        message: error.message.clone(),
    }
}

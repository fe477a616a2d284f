//! The documents of the cluster: rows of the system group, compiled on this node.
//!
//! A publish is one batch of the system group that makes the next version, whole or not at all. Every version is compiled
//! again at start, since an enrolment may stand on any of them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::OnceLock;
use std::sync::{Arc, PoisonError, RwLock};
use std::time::Duration;

use baton_consensus::group::leadership::Leadership;
use baton_content::{TemplateSet, Versions};
use baton_journey::definitions::Definitions;
use baton_journey::document::{Document, SCHEMA_VERSION};
use baton_journey::error::DocumentError;
use baton_journey::library::Library;
use baton_journey::parse::parse_all;
use baton_journey::publish;
use baton_journey::source::Source;
use baton_model::format::Format;
use baton_model::ids::DefinitionsVersion;
use baton_model::span::Span;
use baton_ports::clock::Clock;
use baton_ports::gateway::{ApplyReport, ApplyRequest, DefinitionsError, DocumentFault, DocumentSource, DocumentView};
use baton_shard::entry::RowWrite;
use baton_storage::records::{PublishedDocument, audit_write, cluster, document_write, documents};
use futures::future::join_all;
use tokio::sync::{Mutex, Notify};
use tokio::time::timeout;

use crate::config::check::DAYS_MAX;
use crate::settings::{SettingsKeeper, days, history};
use crate::shards::{ServedShard, Shards};
use crate::sole_writer::Writer;
use crate::sources::Means;
use crate::system::audit::Call;
use crate::system::{SystemGroup, SystemRowsError};
use changes::for_audit;
use checked::Checked;
pub(crate) use checked::source_ids;
use guarded::guarded;
pub(crate) use template_sources::template_sources;

mod changes;
mod checked;
mod guarded;
mod link_faults;
mod template_faults;
mod template_sources;

/// The wait before a shard is asked again to take documents over.
const ADOPT_AGAIN_AFTER: Duration = Duration::from_millis(100);

/// The documents as this node knows them, and the way to publish more.
pub(crate) struct DefinitionStore {
    system: Arc<SystemGroup>,
    clock: Arc<dyn Clock>,
    /// Whether messages have links, as this node is configured.
    has_links: bool,
    /// What this node has for sources.
    source_means: Arc<Means>,
    library: Arc<RwLock<Arc<Library>>>,
    templates: Arc<Versions>,
    published: RwLock<Vec<PublishedDocument>>,
    /// One reader at a time compiles what is new.
    loading: Mutex<()>,
    /// Told when there is something new.
    loaded: Notify,
    settings: OnceLock<Arc<SettingsKeeper>>,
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
    /// A version that was published cannot be compiled by this release.
    #[error("version {version} of the documents cannot be compiled: {fault}")]
    Compile {
        /// The version.
        version: DefinitionsVersion,
        /// The first fault.
        fault: String,
    },
}

impl LoadDefinitionsError {
    fn of(version: DefinitionsVersion, faults: &[DocumentFault]) -> Self {
        let first = faults.first();
        let fault = first.map_or_else(String::new, |fault| format!("{}:{}: {}", fault.file, fault.line, fault.message));
        Self::Compile { version, fault }
    }
}

impl DefinitionStore {
    /// A store over the system group.
    pub(crate) fn new(
        system: Arc<SystemGroup>,
        clock: Arc<dyn Clock>,
        has_links: bool,
        source_means: Arc<Means>,
    ) -> Arc<Self> {
        Arc::new(Self {
            system,
            clock,
            has_links,
            source_means,
            library: Arc::new(RwLock::new(Arc::new(Library::new()))),
            templates: Arc::new(Versions::default()),
            published: RwLock::default(),
            loading: Mutex::new(()),
            loaded: Notify::new(),
            settings: OnceLock::new(),
        })
    }

    /// The compiled documents; replaced as a whole at each publish.
    pub(crate) fn library(&self) -> Arc<RwLock<Arc<Library>>> {
        Arc::clone(&self.library)
    }

    /// Keeps the settings of decisions at least as new as the documents. Restored shards begin to decide when the documents appear, and
    /// must know by then whose send ids they continue and whether they catch up.
    pub(crate) fn update_before_loading(&self, settings: &Arc<SettingsKeeper>) {
        self.settings.get_or_init(|| Arc::clone(settings)).update();
    }

    /// The compiled templates.
    pub(crate) fn templates(&self) -> Arc<Versions> {
        Arc::clone(&self.templates)
    }

    /// The compiled documents as of now.
    pub(crate) fn newest(&self) -> Arc<Library> {
        Arc::clone(&self.library.read().unwrap_or_else(PoisonError::into_inner))
    }

    /// The newest version.
    pub(crate) fn version(&self) -> DefinitionsVersion {
        self.newest().current().version
    }

    /// Compiles every version in the rows that is newer than what is compiled.
    pub(crate) async fn load(&self) -> Result<(), LoadDefinitionsError> {
        let _loading = self.loading.lock().await;
        // Read first: rows may be there of a version that is still being restored.
        let whole = self.system.group().gate().definitions_version;
        self.system.refresh().await.map_err(|error| LoadDefinitionsError::Rows { reason: error.to_string() })?;
        if let Some(settings) = self.settings.get() {
            settings.update();
        }
        let read = self.system.read(documents).await;
        let mut published = read.map_err(|error| LoadDefinitionsError::Rows { reason: error.to_string() })?;
        published.retain(|document| document.version <= whole);
        // That they do not look back too far was checked when they were published; since then events may be kept for less long.
        let history = days(DAYS_MAX);
        let known = self.version();
        let newer: BTreeSet<DefinitionsVersion> =
            published.iter().map(|document| document.version).filter(|version| *version > known).collect();
        let mut library = Library::clone(&self.newest());
        for version in newer {
            let compiled = documents_at(&published, version).and_then(|set| Self::compile(&set, version, history));
            let compiled = compiled.map_err(|faults| LoadDefinitionsError::of(version, &faults))?;
            for error in compiled.templates.errors() {
                tracing::warn!(%version, %error, "a published template has a fault");
            }
            self.take(&mut library, compiled);
        }
        *self.published.write().unwrap_or_else(PoisonError::into_inner) = published;
        *self.library.write().unwrap_or_else(PoisonError::into_inner) = Arc::new(library);
        self.loaded.notify_waiters();
        Ok(())
    }

    /// Has the shards that this node leads take over what is new, until the system group's replica stops. A shard that could
    /// not, because it was just being activated, is asked again.
    pub(crate) async fn adopt(self: Arc<Self>, shards: Arc<Shards>) {
        let leadership = self.system.group().leadership();
        while !matches!(*leadership.borrow(), Leadership::Stopped) {
            let version = self.version();
            let behind = |served: &Arc<ServedShard>| {
                served.handle.status().leading && served.group.gate().definitions_version < version
            };
            let behind: Vec<_> = shards.all().into_iter().filter(behind).collect();
            join_all(behind.iter().map(|served| served.handle.adopt(version))).await;
            // Nobody to tell is as good as told: it looks again in a moment.
            let _ = timeout(ADOPT_AGAIN_AFTER, self.loaded.notified()).await;
        }
    }

    /// Compiles what any node publishes, as this node's replica applies it, until the replica stops.
    pub(crate) async fn follow(self: Arc<Self>) {
        let mut applied = self.system.group().applied();
        loop {
            // Asked before the first wait: after a crash the log may bring documents that the rows did not have at the start,
            // and may have done so before anybody looked.
            if self.system.group().gate().definitions_version > self.version()
                && let Err(error) = self.load().await
            {
                tracing::error!(%error, "this node does not know the newest documents and leads no shard under them");
            }
            if applied.changed().await.is_err() {
                return;
            }
        }
    }

    /// Validates a set over what is published; publishes it unless it is a dry run or changes nothing.
    pub(crate) async fn apply(&self, request: &ApplyRequest) -> Result<ApplyReport, DefinitionsError> {
        // A dry run asks this node; only what is written needs the leader, and the newest of it.
        let mut writer = if request.dry_run { None } else { Some(self.writer().await?) };
        let version = self.version();
        let Checked { changed, unchanged, next, warnings, .. } = self.check(version, &request.sources).await?;
        let told = self.changes(&changed, request.edited)?;
        let changes = told.iter().map(|change| for_audit(change, next)).collect();
        let report = |version| ApplyReport { version, changed: told, unchanged, pending: Vec::new(), warnings };
        let Some(writer) = writer.as_mut().filter(|_| !changed.is_empty()) else { return Ok(report(version)) };
        let mut rows: Vec<RowWrite> =
            changed.iter().map(|document| document_write(&self.row(document, next))).collect();
        let entry = self.system.entry(Call::new("apply", &request.by), changes).await;
        rows.extend(audit_write(&entry.map_err(|error| unavailable(&error))?));
        writer.write(rows, next).await.map_err(|error| unavailable(&error))?;
        self.load().await.map_err(|error| unavailable(&error))?;
        Ok(report(next))
    }

    /// A published version with changes that are not published. What could not be published is refused.
    pub(crate) async fn changed(
        &self,
        version: Option<DefinitionsVersion>,
        changes: &[DocumentSource],
    ) -> Result<Arc<Definitions>, DefinitionsError> {
        let version = version.unwrap_or_else(|| self.version());
        Ok(self.check(version, changes).await?.compiled.definitions)
    }

    /// When a version was published.
    pub(crate) fn published_at(&self, version: DefinitionsVersion) -> Option<jiff::Timestamp> {
        let published = self.published.read().unwrap_or_else(PoisonError::into_inner);
        published.iter().find(|document| document.version == version).map(|document| document.published_at)
    }

    /// The newest form of every document, or the one of a version.
    pub(crate) fn views(&self, version: Option<DefinitionsVersion>) -> Vec<DocumentView> {
        let published = self.published.read().unwrap_or_else(PoisonError::into_inner);
        let version = version.unwrap_or_else(|| self.version());
        newest_at(&published, version).into_values().map(view).collect()
    }

    fn documents(&self, version: DefinitionsVersion) -> Result<Vec<Document>, DefinitionsError> {
        let published = self.published.read().unwrap_or_else(PoisonError::into_inner);
        documents_at(&published, version).map_err(|faults| DefinitionsError::Invalid { faults })
    }

    /// Whether the newest documents look back no further than that.
    pub(crate) fn check_history(&self, history: Span) -> Result<(), LoadDefinitionsError> {
        let (version, published) = (self.version(), self.published.read().unwrap_or_else(PoisonError::into_inner));
        let compiled = documents_at(&published, version).and_then(|set| Self::compile(&set, version, history));
        compiled.map(|_| ()).map_err(|faults| LoadDefinitionsError::of(version, &faults))
    }

    /// How long the cluster keeps events. Read from the rows: the topology may not have caught up with them yet.
    async fn history(&self) -> Result<Span, SystemRowsError> {
        self.system.read(|records| Ok(history(cluster(records)?.as_ref()))).await
    }

    /// What all nodes read.
    async fn format(&self) -> Result<Format, SystemRowsError> {
        self.system.read(|records| Ok(cluster(records)?.map_or(Format::OLDEST, |cluster| Format(cluster.format)))).await
    }

    fn compile(
        documents: &[Document],
        version: DefinitionsVersion,
        history: Span,
    ) -> Result<Compiled, Vec<DocumentFault>> {
        let published =
            guarded(documents, |documents| publish(documents, version, history)).map_err(|fault| vec![fault])?;
        let definitions = published.map_err(|errors| errors.iter().map(fault).collect::<Vec<_>>())?;
        let templates = TemplateSet::compile(template_sources(&definitions));
        Ok(Compiled { definitions: Arc::new(definitions), templates: Arc::new(templates) })
    }

    fn take(&self, library: &mut Library, compiled: Compiled) {
        self.templates.insert(compiled.definitions.version, compiled.templates);
        library.insert(compiled.definitions);
    }

    fn row(&self, document: &Document, version: DefinitionsVersion) -> PublishedDocument {
        PublishedDocument {
            kind: document.kind.name().to_owned(),
            id: document.id.clone(),
            version,
            published_at: self.clock.now(),
            schema: SCHEMA_VERSION,
            file: document.source.name.to_string(),
            first_line: document.source.first_line,
            text: document.source.text.to_string(),
        }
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

/// A set that compiled.
struct Compiled {
    definitions: Arc<Definitions>,
    templates: Arc<TemplateSet>,
}

/// The form of each document that is in force at a version.
fn newest_at(
    published: &[PublishedDocument],
    version: DefinitionsVersion,
) -> BTreeMap<(&str, &str), &PublishedDocument> {
    let mut newest: BTreeMap<(&str, &str), &PublishedDocument> = BTreeMap::new();
    for document in published.iter().filter(|document| document.version <= version) {
        let entry = newest.entry((&document.kind, &document.id)).or_insert(document);
        if document.version > entry.version {
            *entry = document;
        }
    }
    newest
}

fn documents_at(
    published: &[PublishedDocument],
    version: DefinitionsVersion,
) -> Result<Vec<Document>, Vec<DocumentFault>> {
    let sources: Vec<Source> = newest_at(published, version).into_values().map(source).collect();
    parse_all(&sources).map_err(|errors| errors.iter().map(fault).collect())
}

fn source(document: &PublishedDocument) -> Source {
    Source { name: document.file.as_str().into(), first_line: document.first_line, text: document.text.as_str().into() }
}

fn view(document: &PublishedDocument) -> DocumentView {
    DocumentView {
        kind: document.kind.clone(),
        id: document.id.clone(),
        version: document.version,
        published_at: document.published_at,
        text: document.text.clone(),
    }
}

fn invalid(errors: &[DocumentError]) -> DefinitionsError {
    DefinitionsError::Invalid { faults: errors.iter().map(fault).collect() }
}

fn fault(error: &DocumentError) -> DocumentFault {
    DocumentFault {
        file: error.file.to_string(),
        line: u64::from(error.at.line),
        column: u64::from(error.at.column),
        path: error.path.to_string(),
        message: error.message.clone(),
    }
}

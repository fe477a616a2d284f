//! Validates a set of documents for publishing. Publishes, dry runs and previews all use these checks, so a preview
//! never shows something that a publish would reject.
//!
//! The compiled documents are called *definitions*. A *fit* is a document that Baton writes itself, with the learned
//! parameters of a model.

use std::collections::BTreeSet;
use std::sync::Arc;

use baton_config::check::DAYS_MAX;
use baton_journey::definitions::Definitions;
use baton_journey::document::{Document, DocumentKind, overlay};
use baton_journey::error::DocumentError;
use baton_journey::parse::parse_all;
use baton_journey::publish::{
    abandoned_parts, check_dates, check_format, check_links, check_live_documents, check_migrations, check_refusals,
    check_schedules, unseen_names,
};
use baton_journey::references::DocumentKey;
use baton_journey::text::SourceText;
use baton_journey::text::path::DocumentPath;
use baton_model::diagnostic::DiagnosticCode;
use baton_model::format::DataFormat;
use baton_model::ids::DefinitionsVersion;
use baton_model::kill_switch::KillSwitchScope;
use baton_model::span::CalendarSpan;
use baton_model::text_id::{EventName, JourneyId};
use baton_ports::errors::{DefinitionsError, DocumentDiagnostic};
use baton_templates::TemplateSet;
use baton_wire::pb::v1::DocumentFile;
use jiff::Timestamp;
use tokio::sync::OwnedMutexGuard;

use super::compilation::Revision;
use super::consequences::{PublishDiff, mistake_warnings};
use super::requests::{ApplyRequest, PublishConsequences};
use super::states::{self, StateRow};
use super::template_faults::template_faults;
use super::template_sources::template_sources_of;
use super::{CompiledDocuments, DefinitionStore, invalid, to_diagnostic, unavailable};

/// A publish request that has passed validation.
pub(super) struct ValidatedPublish {
    /// All documents of the resulting version, compiled.
    pub compiled: CompiledDocuments,
    /// The version that the publish would create.
    pub next: DefinitionsVersion,
    /// The submitted documents that are new or differ from the published ones.
    pub changed: Vec<Document>,
    /// All submitted documents.
    pub submitted: Vec<Document>,
    /// The documents to delete.
    pub deleted: Vec<DocumentKey>,
    /// The number of submitted documents that equal the published ones.
    pub unchanged: usize,
    /// The journeys whose enrolments exit.
    pub exited: BTreeSet<String>,
    pub states: Vec<StateRow>,
    pub consequences: PublishConsequences,
}

impl DefinitionStore {
    /// Validates a request's files and deletions on top of a published version.
    pub(super) async fn check(
        &self,
        version: DefinitionsVersion,
        request: &ApplyRequest,
    ) -> Result<ValidatedPublish, DefinitionsError> {
        let guard = Arc::new(Arc::clone(&self.checking).lock_owned().await);
        let next = DefinitionsVersion(self.version().0 + 1);
        let read = self.run_blocking(move |library, _| Ok(library.load(version)?.cloned()));
        let before = read.await.map_err(|error| unavailable(&error))?;
        let before = &before
            .ok_or_else(|| DefinitionsError::NotFound { kind: "version".to_owned(), id: version.to_string() })?;
        let sources: Vec<SourceText> =
            request.sources.iter().map(|file| SourceText::new(&file.name, &file.text)).collect();
        let mut changes =
            run_blocking_locked(&guard, move || parse_all(&sources)).await?.map_err(|errors| invalid(&errors))?;
        let ignored = if request.is_fit { Vec::new() } else { take_fits(&mut changes) };
        let mut deleted = self.documents_to_delete(request, &changes, before).await?;
        deleted.extend(abandoned_parts(&changes, &deleted, before).map_err(|errors| invalid(&errors))?);
        let kept = keep_guardrail_stops(&mut deleted, before).map_err(|errors| invalid(&errors))?;
        changes.extend(kept.iter().cloned());
        let changed = self.changed_documents(&changes, version).await?;
        let count_written = |documents: &[Document]| documents.iter().filter(|it| it.part_of.is_none()).count();
        let unchanged = count_written(&changes) - count_written(&changed);
        let mut submitted = changes.clone();
        let history = self.history_retention().await.map_err(|error| unavailable(&error))?;
        // Without a public URL, unchanged documents get warnings about their links too.
        let with_link_warnings = changes.iter().filter(|_| !self.has_links).map(Document::name);
        let examined = request.examined.iter().map(|id| (DocumentKind::Journey, id.to_string()));
        let revision = Revision {
            before: Arc::clone(before),
            changed: changed.iter().map(Document::name).collect(),
            examined: examined.chain(with_link_warnings).collect(),
            submitted: changes,
            deleted: deleted.clone(),
            version: next,
            history,
        };
        let archive = Arc::clone(&self.archive);
        let compile = move || {
            revision.compile(&|names| archive.named_documents(names, version).map_err(|error| unavailable(&error)))
        };
        let (mut compiled, affected_documents) = run_blocking_locked(&guard, compile).await??;
        check_changes(&compiled, before, &affected_documents, &changed, self.system.format(), self.has_links)?;
        let checked = with_users_of_values(&changed, &affected_documents, before, history);
        let mut refusals = check_refusals(&checked, &compiled.definitions, before, history).err().unwrap_or_default();
        let leftovers = [DiagnosticCode::PlaceholderLink, DiagnosticCode::ForeignMergeTag];
        refusals.retain(|refusal| !request.is_preview || !leftovers.contains(&refusal.code));
        if request.has_revenue {
            refusals.extend(self.currency_refusal(&checked, &compiled.definitions, version).await?);
        }
        if !refusals.is_empty() {
            return Err(invalid(&refusals));
        }

        let now = self.clock.now();
        let definitions = Arc::make_mut(&mut compiled.definitions);
        definitions.deletions = Arc::clone(&before.deletions);
        definitions.assume_published(before, now);
        let mut exited: BTreeSet<_> = deleted
            .iter()
            .filter(|(kind, _)| request.exit && *kind == DocumentKind::Journey)
            .map(|(_, id)| id.clone())
            .collect();
        let cancelled = states::advance(definitions, before, request, &deleted, now);
        exited.extend(cancelled.iter().filter(|_| !request.let_finish).map(ToString::to_string));
        if self.system.format() >= DataFormat::CONTRIBUTIONS {
            states::restart_histograms(definitions, before);
        }
        let states = states::rows(before, definitions);
        check_live_documents(&changed, definitions, before, now)
            .and_then(|()| check_schedules(&changed, definitions, before, now))
            .map_err(|errors| invalid(&errors))?;

        let mut examined = changed.clone();
        let requested = affected_documents.iter().find(|it| {
            it.kind == DocumentKind::Journey && request.examined.as_ref().is_some_and(|id| id.as_str() == it.id)
        });
        if let Some(journey) = requested {
            examined = overlay(examined, vec![journey.clone()]);
            submitted = overlay(submitted, vec![journey.clone()]);
        }
        let set = &compiled.definitions;
        let mut warnings = self.configuration_warnings(&compiled, &affected_documents);
        warnings.extend(ignored);
        warnings.extend(mistake_warnings(&examined, &affected_documents, &compiled));
        // Only unchanged documents can have these by now.
        let refusals = check_refusals(&submitted, set, before, history).err().unwrap_or_default();
        warnings.extend(refusals.iter().map(to_diagnostic));
        warnings.extend(
            request
                .received_names
                .iter()
                .flat_map(|arrived| unseen_names(&submitted, set, arrived))
                .map(|it| to_diagnostic(&it)),
        );
        let stops =
            kept.iter().map(|fit| format!("Fit/{} loses its weights, but keeps what a guardrail has stopped", fit.id));
        let mut removals: Vec<_> = stops.chain(baton_journey::sync::emptied_lists(before, set)).collect();
        removals.extend(self.item_warnings(&deleted).await?);
        warnings.extend(
            removals.into_iter().map(|text| DocumentDiagnostic::without_location(DiagnosticCode::DataRemoved, text)),
        );
        let paused = &self.paused_journeys(now);
        let mut consequences = PublishDiff {
            before,
            next: &compiled,
            affected_documents: &affected_documents,
            submitted: &submitted,
            changed: &changed,
            paused,
            now,
        }
        .consequences();
        consequences.warnings.splice(0..0, warnings);
        Ok(ValidatedPublish { compiled, next, changed, submitted, deleted, unchanged, exited, states, consequences })
    }

    /// Returns the submitted documents that are new, or differ from those of `version`.
    async fn changed_documents(
        &self,
        submitted: &[Document],
        version: DefinitionsVersion,
    ) -> Result<Vec<Document>, DefinitionsError> {
        let published = self.named_views(submitted.iter().map(Document::name).collect(), version).await?;
        let differs = |new: &&Document| published.get(&new.name()).is_none_or(|old| *old.text != *new.source.text);
        Ok(submitted.iter().filter(differs).cloned().collect())
    }

    /// Refuses a `Revenue` document whose currency is not that of the last one, even if that has been deleted.
    async fn currency_refusal(
        &self,
        documents: &[Document],
        next: &Definitions,
        version: DefinitionsVersion,
    ) -> Result<Option<DocumentError>, DefinitionsError> {
        let document = documents.iter().find(|document| document.kind == DocumentKind::Revenue);
        let Some((document, revenue)) = document.zip(next.revenue.as_ref()) else { return Ok(None) };
        let archive = Arc::clone(&self.archive);
        let earlier = self.run_blocking(move |library, _| Ok(archive.last_currency(library, version)));
        let earlier = earlier.await.map_err(|error| unavailable(&error))?.map_err(|error| unavailable(&error))?;
        Ok(earlier.filter(|earlier| *earlier != revenue.currency).map(|earlier| {
            let message = format!(
                "revenue has been counted in {earlier}, and would be shown as {new} without conversion: keep \
                 `currency: {earlier}`, and add {new} to `rates`",
                new = revenue.currency
            );
            document.diagnostic(DiagnosticCode::InvalidValue, &DocumentPath::root().field("currency"), message)
        }))
    }

    fn paused_journeys(&self, now: Timestamp) -> Vec<JourneyId> {
        let switches = self.system.kill_switches(now).into_iter();
        switches
            .filter_map(|switch| if let KillSwitchScope::Journey(id) = switch.scope { Some(id) } else { None })
            .collect()
    }
}

/// Checks a complete set without a cluster, and returns its documents and warnings. It omits the checks that need the
/// published documents, the data format or a node's configuration.
pub fn check_offline(
    files: &[DocumentFile],
) -> Result<(Vec<Document>, Vec<DocumentDiagnostic>), Vec<DocumentDiagnostic>> {
    let faults = |errors: Vec<DocumentError>| errors.iter().map(to_diagnostic).collect::<Vec<_>>();
    let sources: Vec<SourceText> = files.iter().map(|file| SourceText::new(&file.name, &file.text)).collect();
    let mut documents = parse_all(&sources).map_err(faults)?;
    let mut warnings = take_fits(&mut documents);
    warnings.extend(check_set(&documents)?);
    Ok((documents, warnings))
}

/// Like `check_offline`, for documents that are already parsed. Returns the warnings, or else the errors.
pub fn check_set(documents: &[Document]) -> Result<Vec<DocumentDiagnostic>, Vec<DocumentDiagnostic>> {
    let faults = |errors: Vec<DocumentError>| errors.iter().map(to_diagnostic).collect::<Vec<_>>();
    let history = crate::settings::days(DAYS_MAX);
    let compiled = CompiledDocuments::new(&Definitions::empty(), documents, DefinitionsVersion(1), history)?;
    let CompiledDocuments { definitions, templates, .. } = &compiled;
    if !templates.errors().is_empty() {
        return Err(template_faults(templates.errors(), &[], documents, documents));
    }
    // Without a clock, every broadcast is assumed to have finished.
    check_live_documents(documents, definitions, &Definitions::empty(), Timestamp::MAX).map_err(faults)?;
    check_dates(documents, definitions).and_then(|()| check_aliases(documents, definitions)).map_err(faults)?;
    check_refusals(documents, definitions, &Definitions::empty(), history).map_err(faults)?;
    check_links(documents, documents, definitions, &|template| templates.prints_link(template), true)
        .map_err(faults)?;
    Ok(mistake_warnings(documents, documents, &compiled))
}

/// Adds the documents that a change of the values rewrites, except those that would have been refused before.
fn with_users_of_values(
    changed: &[Document],
    affected: &[Document],
    before: &Definitions,
    history: CalendarSpan,
) -> Vec<Document> {
    let has_values = changed.iter().any(|document| document.kind == DocumentKind::Values);
    let users = affected.iter().filter(|document| {
        has_values
            && changed.iter().all(|known| known.name() != document.name())
            && check_refusals(std::slice::from_ref(document), before, before, history).is_ok()
    });
    changed.iter().chain(users).cloned().collect()
}

/// Runs the checks that apply only to changed documents, because published ones must keep compiling.
fn check_changes(
    compiled: &CompiledDocuments,
    before: &Definitions,
    affected_documents: &[Document],
    changed: &[Document],
    format: DataFormat,
    has_links: bool,
) -> Result<(), DefinitionsError> {
    let CompiledDocuments { definitions, templates, .. } = compiled;
    if !templates.errors().is_empty() {
        let known = TemplateSet::compile(template_sources_of(before, affected_documents));
        let faults = template_faults(templates.errors(), known.errors(), affected_documents, changed);
        if !faults.is_empty() {
            return Err(DefinitionsError::Invalid { faults });
        }
    }
    check_migrations(affected_documents, definitions, before)
        .and_then(|()| check_dates(changed, definitions))
        .and_then(|()| check_aliases(changed, definitions))
        .and_then(|()| check_format(changed, definitions, format))
        .and_then(|()| {
            check_links(
                affected_documents,
                changed,
                definitions,
                &|template| templates.prints_link(template),
                has_links,
            )
        })
        .map_err(|errors| invalid(&errors))
}

/// Refuses an alias from or to an event that Baton itself acts on, because its name is checked before aliases apply.
fn check_aliases(documents: &[Document], set: &Definitions) -> Result<(), Vec<DocumentError>> {
    let Some(document) = documents.iter().find(|it| it.kind == DocumentKind::EventAliases) else { return Ok(()) };
    let fault = |(alias, stored): (&EventName, &EventName)| {
        let special = [alias, stored].into_iter().find(|name| baton_customer::is_special_event(name.as_str()))?;
        let path = DocumentPath::root().field("aliases").field(alias.as_str());
        let message = format!("Baton itself acts on `{special}`, so that event cannot be renamed: remove the alias");
        Some(document.diagnostic(DiagnosticCode::InvalidValue, &path, message))
    };
    let faults: Vec<_> = set.taxonomy.aliases.0.iter().filter_map(fault).collect();
    if faults.is_empty() { Ok(()) } else { Err(faults) }
}

/// Runs a job on a blocking thread. The job holds the lock until it ends, even if the call is cancelled.
async fn run_blocking_locked<T: Send + 'static>(
    guard: &Arc<OwnedMutexGuard<()>>,
    job: impl FnOnce() -> T + Send + 'static,
) -> Result<T, DefinitionsError> {
    let guard = Arc::clone(guard);
    let done = tokio::task::spawn_blocking(move || (job(), guard)).await;
    done.map(|(result, _)| result).map_err(|error| unavailable(&error))
}

/// Keeps a deletion from restarting A/B variants that a guardrail (a limit on harmful outcomes) has stopped. Removes
/// the fits that record such stops from `deleted`, and returns them without their learned weights.
fn keep_guardrail_stops(
    deleted: &mut Vec<DocumentKey>,
    before: &Definitions,
) -> Result<Vec<Document>, Vec<DocumentError>> {
    let mut sources = Vec::new();
    for (_, split) in before.journeys.values().flat_map(|journey| journey.splits()) {
        if let Some(fit) = split.fit(before).filter(|fit| !split.stops(Some(fit)).is_empty())
            && let Some(index) =
                deleted.iter().position(|(kind, id)| *kind == DocumentKind::Fit && id == fit.id.as_str())
        {
            deleted.remove(index);
            sources.push(SourceText::new("fit.yaml", &fit.without_weights(before.version.0).to_yaml()));
        }
    }
    if sources.is_empty() { Ok(Vec::new()) } else { parse_all(&sources) }
}

/// Removes the fits, and returns a warning for each, because a copy in a user's files is likely to be stale.
fn take_fits(documents: &mut Vec<Document>) -> Vec<DocumentDiagnostic> {
    let warning = |document: Document| {
        let message = format!(
            "Fit/{} is ignored, because Baton writes fits itself: use `baton model restore` to go back to one",
            document.id
        );
        to_diagnostic(&document.diagnostic(DiagnosticCode::Ignored, &DocumentPath::root(), message))
    };
    documents.extract_if(.., |document| document.kind == DocumentKind::Fit).map(warning).collect()
}

/// Returns the ids of the `Source` documents in validated files.
pub fn source_ids(files: &[DocumentFile]) -> Vec<String> {
    let files: Vec<SourceText> = files.iter().map(|file| SourceText::new(&file.name, &file.text)).collect();
    let documents = parse_all(&files).unwrap_or_default().into_iter();
    documents.filter(|document| document.kind == DocumentKind::Source).map(|document| document.id).collect()
}

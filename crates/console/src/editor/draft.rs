//! The documents that are edited together. Until the first change, a draft is only a view of the published document.

use baton_journey::short_forms;
use baton_journey::text::edit::{self, NotEditableError};
use baton_journey::text::path::DocumentPath;
use baton_wire::pb::v1 as pb;
use serde_json::Value;
use tonic::{Code, Status};

use super::defaults::CompanyDefaults;
use super::{first_free_id, proposed, split_name};
use crate::actions::FormAction;
use crate::api::{ConsoleApi, display_name};
use crate::page_url::PageUrl;
use crate::pages::library;
use crate::visitor::ConsoleVisitor;

#[derive(Default)]
pub(super) struct EditorDraft {
    /// The draft as the API has stored it. Its revision is 0 if it is not stored yet.
    pub(super) stored: pb::Draft,
    /// The name of the document that the draft is named after.
    pub(super) main: String,
    /// One file for each document, named `Kind/id`.
    pub(super) files: Vec<pb::DocumentFile>,
    /// The version at which published documents are read.
    pub(super) version: u64,
    /// All published documents, without their texts.
    pub(super) catalogue: Vec<pb::Definition>,
    /// The original contents of the files that were opened from published documents. Such a file is stored only once it
    /// differs.
    pub(super) opened: Vec<pb::DocumentFile>,
    /// The opened documents that short forms in `files` stand for. Editing one changes the file that has it.
    pub(super) parts: Vec<pb::DocumentFile>,
    pub(super) defaults: CompanyDefaults,
}

impl EditorDraft {
    /// Loads a draft and opens its main document. `version` is the one that a submitted form showed, or 0 for the
    /// newest.
    pub(super) async fn load(visitor: &ConsoleVisitor, name: &str, version: u64) -> Result<Self, Status> {
        let mut draft = Self::load_stored(visitor, name, version).await?;
        draft.open(&visitor.api, &draft.main.clone()).await?;
        if let (kind @ ("Brand" | "Revenue"), "default") = split_name(name)
            && draft.files.is_empty()
        {
            draft.files.push(pb::DocumentFile { name: name.to_owned(), text: super::starters::blank(kind).to_owned() });
            draft.opened.clone_from(&draft.files);
        }
        if draft.files.is_empty() {
            return Err(Status::not_found(format!("`{name}` is not published, and has no draft")));
        }
        Ok(draft)
    }

    /// Loads a draft with only its stored files.
    pub(super) async fn load_stored(visitor: &ConsoleVisitor, name: &str, version: u64) -> Result<Self, Status> {
        let mut stored = pb::Draft { name: name.to_owned(), ..Default::default() };
        if visitor.may_call(FormAction::CreateDraft.method()) {
            match visitor.api.drafts().get(pb::GetDraftRequest { workspace: 0, name: name.to_owned() }).await {
                Ok(found) => stored = found.into_inner(),
                // A cluster has no drafts until its upgrade is complete.
                Err(status) if matches!(status.code(), Code::NotFound | Code::FailedPrecondition) => {}
                Err(status) => return Err(status),
            }
        }
        let version = if version == 0 { visitor.api.version().await? } else { version };
        let files = stored.files.clone();
        let catalogue = visitor.api.documents("").await?;
        let main = name.strip_prefix("Broadcast/").map_or_else(|| name.to_owned(), |id| format!("Journey/{id}"));
        let defaults = CompanyDefaults::load(&visitor.api, &catalogue).await?;
        Ok(Self { stored, main, files, version, catalogue, opened: Vec::new(), parts: Vec::new(), defaults })
    }

    /// The documents of the proposal that a page names, for previews. The page's `doc` is the main one.
    pub(super) async fn for_proposal(api: &ConsoleApi, page: &PageUrl) -> Result<Self, Status> {
        let details = api.proposal(page.number("proposal")).await?.details.unwrap_or_default();
        let changes = proposed::with_broadcasts(api, &details).await?;
        let catalogue = api.documents("").await?;
        let defaults = CompanyDefaults::load(api, &catalogue).await?;
        Ok(Self { catalogue, defaults, ..Self::from_changes(&changes, page.get("doc")) })
    }

    pub(super) fn from_changes(changes: &[pb::DocumentChange], main: &str) -> Self {
        let files: Vec<_> =
            changes.iter().map(|it| pb::DocumentFile { name: it.name.clone(), text: it.text.clone() }).collect();
        Self {
            stored: pb::Draft { files: files.clone(), ..Default::default() },
            main: main.to_owned(),
            files,
            ..Self::default()
        }
    }

    /// Makes a published document available to the forms.
    pub(super) async fn open(&mut self, api: &ConsoleApi, name: &str) -> Result<(), Status> {
        if self.text(name).is_some() {
            return Ok(());
        }
        if let Some(published) = self.published(name).filter(|_| self.find_part(name).is_none()) {
            let file = if published.part_of.is_empty() { name } else { &published.part_of }.to_owned();
            if self.text(&file).is_none() {
                let (kind, id) = split_name(&file);
                let text = api.document(kind, id, self.version).await?.text;
                self.opened.push(pb::DocumentFile { name: file, text });
                self.files.extend(self.opened.last().cloned());
            }
        }
        self.parts.extend(self.find_part(name).map(|(_, part)| part));
        Ok(())
    }

    /// Returns the document of that name that a short form stands for, and the index of the file that has it.
    pub(super) fn find_part(&self, name: &str) -> Option<(usize, pb::DocumentFile)> {
        self.files.iter().enumerate().find_map(|(index, file)| {
            let (name, text) = short_forms::parts(&file.text).into_iter().find(|(part, _)| part == name)?;
            Some((index, pb::DocumentFile { name, text }))
        })
    }

    /// The name of the file that has the text of a document.
    pub(super) fn file_of<'a>(&'a self, name: &'a str) -> &'a str {
        self.find_part(name).map_or(name, |(owner, _)| &self.files[owner].name)
    }

    /// The files, and the opened parts of them.
    pub(super) fn documents(&self) -> impl Iterator<Item = &pb::DocumentFile> {
        self.files.iter().chain(&self.parts)
    }

    /// The files that a save would store.
    pub(super) fn modified_files(&self) -> Vec<pb::DocumentFile> {
        self.files.iter().filter(|file| !self.is_unmodified(file)).cloned().collect()
    }

    /// Stores the changes, if there are any. A draft without files is deleted.
    pub(super) async fn save(&mut self, visitor: &ConsoleVisitor) -> Result<(), Status> {
        let files = self.modified_files();
        if files != self.stored.files {
            let name = self.stored.name.clone();
            let revision = self.stored.revision;
            let by = visitor.name.clone();
            let request = pb::SaveDraftRequest {
                workspace: 0,
                name,
                revision,
                files,
                base_version: self.base_version(),
                by,
                protect_others: false,
                title: self.display_name(split_name(&self.main).0, split_name(&self.main).1),
            };
            self.stored = visitor.api.drafts().save(request).await?.into_inner();
            if self.stored.files.is_empty() {
                self.stored.revision = 0;
            }
        }
        Ok(())
    }

    /// The version that the edits are based on. It advances until one of the stored documents is published by other
    /// means.
    pub(super) fn base_version(&self) -> u64 {
        let mut published = self.stored.files.iter().filter_map(|file| self.published(&file.name));
        if published.any(|it| it.version > self.stored.base_version) { self.stored.base_version } else { self.version }
    }

    pub(super) fn is_stored(&self) -> bool {
        self.stored.revision > 0
    }

    /// Whether there is a change to undo. Undoing the first change of a published document deletes the draft.
    pub(super) fn can_undo(&self) -> bool {
        !self.stored.previous_files.is_empty() || self.is_stored() && self.published(&self.main).is_some()
    }

    pub(super) fn is_broadcast(&self) -> bool {
        split_name(&self.stored.name).0 == "Broadcast"
    }

    pub(super) fn is_unmodified(&self, file: &pb::DocumentFile) -> bool {
        self.opened.contains(file)
    }

    /// Whether `name` is a template or a segment that was made for the draft's journey.
    pub(super) fn is_named_for_journey(&self, name: &str) -> bool {
        matches!(
            (split_name(&self.main), split_name(name)),
            (("Journey", journey), ("Template" | "Segment", id)) if library::is_named_for(id, journey)
        )
    }

    pub(super) fn published(&self, name: &str) -> Option<&pb::Definition> {
        self.catalogue.iter().find(|document| split_name(name) == (&document.kind, &document.id))
    }

    pub(super) fn display_name(&self, kind: &str, id: &str) -> String {
        let drafted = self.tree(&format!("{kind}/{id}")).and_then(|tree| Some(tree["name"].as_str()?.to_owned()));
        drafted.unwrap_or_else(|| display_name(&self.catalogue, kind, id).to_owned())
    }

    /// The stored documents of one kind.
    pub(super) fn stored_of(&self, kind: &str) -> Vec<pb::DocumentFile> {
        self.stored.files.iter().filter(|file| split_name(&file.name).0 == kind).cloned().collect()
    }

    /// The ids of a kind's documents, both published and in the draft.
    pub(super) fn ids(&self, kind: &str) -> Vec<&str> {
        let published = self.catalogue.iter().map(|document| (document.kind.as_str(), document.id.as_str()));
        let all = published.chain(self.documents().map(|file| split_name(&file.name)));
        let mut ids: Vec<_> = all.filter_map(|(of, id)| (of == kind).then_some(id)).collect();
        ids.sort_unstable();
        ids.dedup();
        ids
    }

    pub(super) fn text(&self, name: &str) -> Option<&str> {
        self.documents().find(|file| file.name == name).map(|file| file.text.as_str())
    }

    /// Parses a document, with the id of a template in each step. Returns `None` if it is missing or is not one YAML
    /// map.
    pub(super) fn tree(&self, name: &str) -> Option<Value> {
        short_forms::long_form(self.text(name)?).filter(Value::is_object)
    }

    pub(super) fn edit(
        &mut self,
        name: &str,
        change: impl FnOnce(&str) -> Result<String, NotEditableError>,
    ) -> Result<(), NotEditableError> {
        if let Some(file) = self.files.iter_mut().find(|file| file.name == name) {
            file.text = change(&file.text)?;
        } else {
            let (owner, part) = self.find_part(name).ok_or(NotEditableError { path: path(name) })?;
            let text = change(&part.text)?;
            let edited = short_forms::edit_part(&self.files[owner].text, name, &text)?;
            self.files[owner].text = edited.text;
            self.files.extend((!edited.has_part).then_some(pb::DocumentFile { text, ..part }));
        }
        self.parts = self.parts.iter().filter_map(|part| Some(self.find_part(&part.name)?.1)).collect();
        Ok(())
    }

    /// Adds a document under an id like `wanted` that no other has, and returns that id.
    pub(super) fn add(&mut self, kind: &str, wanted: &str, text: &str) -> Result<String, NotEditableError> {
        let id = first_free_id(wanted, |id| self.ids(kind).contains(&id));
        let mut text = edit::set(text, &path("id"), &id.as_str().into())?;
        // A copy must not look like its original.
        if edit::get(&text, &path("name")).is_some() {
            text = edit::remove(&text, &path("name"))?;
        }
        self.files.push(pb::DocumentFile { name: format!("{kind}/{id}"), text });
        Ok(id)
    }
}

pub(super) fn path(text: &str) -> DocumentPath {
    DocumentPath::root().join(text)
}

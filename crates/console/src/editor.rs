//! The editor of journeys, broadcasts, segments, templates and settings.
//!
//! ```text
//! draft (YAML, stored by the API) ─▶ form ─▶ browser ─▶ submit ─▶ edits of the YAML ─▶ draft
//! ```
//!
//! The YAML is the only state. The name of each input says which value it shows and with which [codec], so one handler
//! saves every form. It rewrites only the values whose inputs differ from what was shown. Buttons carry [commands],
//! which change the structure.

mod blocks;
pub(crate) mod broadcast;
mod checklist;
mod codec;
mod commands;
mod comparison;
mod copies;
pub(crate) mod defaults;
mod diagram;
mod draft;
mod findings;
mod form;
mod graph;
mod journey;
mod message_previews;
mod names;
mod non_openers;
pub(crate) mod panels;
pub(crate) mod preview;
pub(crate) mod proposed;
mod recipients;
mod review;
mod rules;
mod segment;
mod settings;
pub(crate) mod starters;
mod step;
mod subjects;
pub(crate) mod submit;
mod template;
mod translations;
mod variants;

use std::collections::BTreeMap;

use maud::{Html, html};

use self::codec::FieldCodec;
use self::commands::EditorCommand;
use self::draft::EditorDraft;
use self::findings::DraftValidation;
use self::form::DocumentForm;
use self::names::NameSuggestions;
use crate::actions::FormAction;
use crate::api::ConsoleApi;
use crate::components::diff::side_by_side;
use crate::components::forms::PageContext;
use crate::error::ConsoleError;
use crate::frame;
use crate::page_url::PageUrl;
use crate::pages::{ConsolePage, NavSection};
use crate::visitor::ConsoleVisitor;

/// The state from which the forms of an editor page are rendered.
struct Editor {
    page: PageUrl,
    draft: EditorDraft,
    check: DraftValidation,
    names: NameSuggestions,
    /// For each template on the page, the other documents that use it.
    users: BTreeMap<String, Vec<String>>,
    may_edit: bool,
    may_publish: bool,
}

pub(crate) async fn show(context: PageContext<'_>) -> Result<ConsolePage, ConsoleError> {
    page(context, &html! {}).await
}

/// The editor with a notice at its top.
async fn page(PageContext { visitor, page }: PageContext<'_>, notice: &Html) -> Result<ConsolePage, ConsoleError> {
    let editor = Editor::open(visitor, page).await?;
    let content = Box::pin(editor.content(&visitor.api)).await?;
    let pools = names::pools(&visitor.api).await;
    let draft = &editor.draft;
    let state = [
        ("token", visitor.csrf_token()),
        ("back", editor.page.to_string()),
        ("revision", page.get("saved").parse().unwrap_or(draft.stored.revision).to_string()),
        ("version", draft.version.to_string()),
    ];
    let body = html! {
        div #notice aria-live="polite" { (notice) }
        form #editor method="post" action=(PageUrl::new("save")) novalidate autocomplete="off" {
            @for (name, value) in state { input type="hidden" name=(name) value=(value); }
            div { (editor.findings()) }
            div { (content) }
            (editor.names.suggestions()) (pools)
        }
        form #export action=(PageUrl::new("members.csv")) {}
    };
    let (kind, id) = split_name(&draft.stored.name);
    let name = draft.display_name(split_name(&draft.main).0, id);
    let title = if editor.document() == draft.main {
        if id == "default" { kind.to_owned() } else { name.clone() }
    } else {
        editor.describe(editor.document())
    };
    let about = html! { p.soft {
        @if draft.is_stored() { span.pill { "Draft" } " " }
        @if let Some(published) = draft.published(editor.document()) { span.pill.good { "Version " (published.version) " is published" } " " }
        @if editor.document() != draft.main { a href=(editor.address(&draft.main, "")) { "Back to the " (kind.to_lowercase()) " " bdi { (name) } } }
    } };
    Ok(ConsolePage {
        subtitle: about,
        actions: editor.actions(),
        tabs: editor.tabs(),
        ..ConsolePage::new(NavSection::for_kind(kind), &title, body)
    })
}

impl Editor {
    async fn open(visitor: &ConsoleVisitor, page: &PageUrl) -> Result<Self, ConsoleError> {
        let api = &visitor.api;
        let mut draft = EditorDraft::load(visitor, page.get("draft"), 0).await?;
        let names = NameSuggestions::load(api).await;
        let check = DraftValidation::run(api, &draft, &names).await?;
        let document = draft.tree(&draft.main).unwrap_or_default();
        let shows_all = draft.is_broadcast() || page.get("tab") == "review";
        let shown = graph::steps(&document).iter().filter(|step| shows_all || step["id"] == page.get("step"));
        let templates =
            shown.filter_map(|step| step["message"]["template"].as_str()).map(|id| format!("Template/{id}"));
        let mut users = BTreeMap::new();
        for name in templates.chain([page.get_owned("doc")]).collect::<Vec<_>>() {
            draft.open(api, &name).await?;
            if split_name(&name).0 == "Template" {
                users.insert(name.clone(), copies::other_users(api, &draft, &name).await?);
            }
        }
        let may_edit = visitor.may_call(FormAction::CreateDraft.method());
        let may_publish = visitor.may_call(FormAction::Publish.method());
        Ok(Self {
            page: page.clone().with("done", "").with("saved", ""),
            draft,
            check,
            names,
            users,
            may_edit,
            may_publish,
        })
    }

    /// The name of the document that the page shows.
    fn document(&self) -> &str {
        Some(self.page.get("doc")).filter(|name| self.draft.text(name).is_some()).unwrap_or(&self.draft.main)
    }

    /// What people call one of the draft's documents.
    fn describe(&self, file: &str) -> String {
        let (kind, id) = split_name(file);
        let journey = self.draft.tree(&self.draft.main).unwrap_or_default();
        let steps: Vec<_> = broadcast::messages(&journey).collect();
        let sending: Vec<_> = steps.iter().filter(|index| broadcast::template(&journey, **index) == file).collect();
        match (kind, &sending[..]) {
            ("Template", [_, ..]) if sending.len() == steps.len() => "Message".to_owned(),
            ("Template", [index]) => message_previews::title(&journey, **index),
            ("Journey", _) if self.draft.is_broadcast() => format!("Broadcast {}", self.draft.display_name(kind, id)),
            ("Brand" | "Revenue", _) => kind.to_owned(),
            _ => format!("{kind} {}", self.draft.display_name(kind, id)),
        }
    }

    /// Renders a notice that names the other documents that use a template, if there are any.
    fn shared_template_notice(&self, template: &str) -> Option<Html> {
        let users = self.users.get(template).filter(|users| !users.is_empty())?;
        Some(html! { p.note.wait { "Changing this template changes " bdi { (users.join(", ")) } "." } })
    }

    fn form(&self, file: &str) -> Option<DocumentForm<'_>> {
        Some(DocumentForm { editor: self, file: file.to_owned(), tree: self.draft.tree(file)? })
    }

    /// Returns the URL of a tab of one of the draft's documents.
    fn address(&self, file: &str, tab: &str) -> PageUrl {
        let page = PageUrl::new("edit").with("draft", &self.draft.stored.name).with("as", self.page.get("as"));
        page.with("doc", if file == self.draft.main { "" } else { file }).with("tab", tab)
    }

    async fn content(&self, api: &ConsoleApi) -> Result<Html, ConsoleError> {
        Ok(match (self.page.get("tab"), split_name(self.document()).0, self.form(self.document())) {
            ("review", ..) => review::show(api, self).await,
            ("yaml", ..) | (.., None) => self.yaml(),
            ("members", "Segment", Some(form)) => segment::members(api, &form).await?,
            (_, "Segment", Some(form)) => segment::show(api, &form).await?,
            (_, "Template", Some(form)) => template::show(api, &form).await?,
            ("settings", "Journey", Some(form)) => journey::settings(&form),
            ("simulate", "Journey", Some(form)) => journey::simulation(api, &form).await,
            (_, "Journey", Some(form)) if self.draft.is_broadcast() => broadcast::show(api, &form).await,
            (_, "Journey", Some(form)) => journey::steps(api, &form).await,
            (_, kind, Some(form)) => settings::show(kind, &form).unwrap_or_else(|| self.yaml()),
        })
    }

    fn yaml(&self) -> Html {
        html! {
            input type="hidden" name="view.tab" value="yaml";
            @for file in self.draft.files.iter().filter(|file| file.name == self.draft.file_of(self.document()) || !self.draft.is_unmodified(file)) {
                @let form = DocumentForm { editor: self, file: file.name.clone(), tree: file.text.as_str().into() };
                section.sheet.fields {
                    (form.text_area(FieldCodec::Yaml, "", &file.name))
                    @if file.name != self.draft.main { p { (form.button(&EditorCommand::Drop, "Remove from this draft")) } }
                    @let change = self.check.changes.iter().find(|change| change.name == file.name);
                    div { @if let Some(published) = change.and_then(|change| change.published.as_ref()) {
                        (side_by_side(&format!("Version {}", published.version), &published.text, "This draft", &file.text))
                    } }
                }
            }
        }
    }

    fn tabs(&self) -> Html {
        let file = self.document();
        let (kind, id) = split_name(self.document());
        let is_published = self.draft.published(file).is_some();
        let own: &[_] = match kind {
            "Journey" if self.draft.is_broadcast() => &[("", "Setup")],
            "Journey" if self.may_edit => &[("", "Steps"), ("settings", "Settings"), ("simulate", "Simulate")],
            "Journey" => &[("", "Steps"), ("settings", "Settings")],
            "Segment" if is_published => &[("", "Rule"), ("members", "Members")],
            "Segment" => &[("", "Rule")],
            "Template" => &[("", "Content")],
            "Brand" | "Topic" | "Purpose" | "Channel" | "Policy" | "Revenue" => &[("", "Settings")],
            _ => &[],
        };
        let all = own.iter().copied().chain(self.may_edit.then_some(("review", "Review"))).chain([("yaml", "YAML")]);
        let mut tabs: Vec<_> =
            all.map(|(tab, label)| (label, self.address(file, tab), self.page.get("tab") == tab)).collect();
        if kind == "Journey" && is_published {
            tabs.extend([
                (if self.draft.is_broadcast() { "Report" } else { "Statistics" }, PageUrl::journey(id), false),
                ("Versions", PageUrl::new("versions").with("id", id), false),
            ]);
        }
        if kind != "Journey" && is_published {
            tabs.push(("Versions", PageUrl::new("versions").with("kind", kind).with("id", id), false));
        }
        frame::tabs(tabs)
    }

    fn actions(&self) -> Html {
        let review = if self.draft.is_broadcast() { "Review and send" } else { "Review and publish" };
        html! {
            // This is the form's first button, so it is the one that Enter presses.
            button.unscripted form="editor" { (if self.may_edit { "Save" } else { "Show" }) }
            span #saved.soft role="status" title=(self.draft.stored.editor) {
                @if self.draft.is_stored() { "Saved" } @else if !self.may_edit { "You need the author role to edit." }
            }
            span { (self.check.summary()) }
            @if self.may_edit {
                button form="editor" name="do" value="undo" disabled[!self.draft.can_undo()] { "Undo" }
                @if self.page.get("tab") != "review" { a.button.primary href=(self.address(&self.draft.main, "review")) { (review) } }
            }
        }
    }
}

/// The kind and the id in a name such as `Journey/welcome`.
fn split_name(name: &str) -> (&str, &str) {
    name.split_once('/').unwrap_or((name, ""))
}

/// `wanted`, or the first of `wanted-2`, `wanted-3` and so on that is free.
fn first_free_id(wanted: &str, is_taken: impl Fn(&str) -> bool) -> String {
    let numbered = (2..u32::MAX).map(|number| format!("{wanted}-{number}"));
    [wanted.to_owned()].into_iter().chain(numbered).find(|id| !is_taken(id)).unwrap_or_default()
}

#[cfg(test)]
mod tests;

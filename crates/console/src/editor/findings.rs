//! The problems and warnings of a draft, each with the field that it is about. Problems block publishing, but never
//! saving.

use baton_journey::text::node::YamlNode;
use baton_journey::text::path::DocumentPath;
use baton_journey::text::{SourceText, edit, yaml};
use baton_model::diagnostic::DiagnosticCode;
use baton_wire::pb::v1 as pb;
use maud::{Html, html};
use serde_json::Value;
use tonic::Status;

use super::codec::FieldCodec;
use super::comparison::{FieldScope, PROPERTIES, TRAITS};
use super::defaults::SMS;
use super::draft::{EditorDraft, path};
use super::form::anchor;
use super::names::NameSuggestions;
use super::{Editor, broadcast, graph, split_name, starters, step, subjects, translations};
use crate::api::ConsoleApi;
use crate::components::text::{count_with_noun, prose, spaced};

#[derive(Default)]
pub(super) struct DraftValidation {
    /// The problems, followed by the warnings.
    pub(super) findings: Vec<DraftFinding>,
    /// The changes that publishing would make. Empty while the documents are invalid.
    pub(super) changes: Vec<pb::DocumentChange>,
    /// The messages of the changed and the affected journeys.
    pub(super) messages: Vec<pb::MessageStep>,
    /// The new documents that were made for the draft's journey, and that nothing uses any more.
    pub(super) unused: Vec<String>,
}

#[derive(Default)]
pub(super) struct DraftFinding {
    pub(super) file: String,
    pub(super) path: String,
    pub(super) line: u64,
    pub(super) message: String,
    pub(super) is_problem: bool,
}

impl DraftValidation {
    pub(super) async fn run(api: &ConsoleApi, draft: &EditorDraft, names: &NameSuggestions) -> Result<Self, Status> {
        if !draft.is_stored() {
            return Ok(Self::default());
        }
        let request = pb::ValidateRequest { workspace: 0, files: draft.stored.files.clone(), detailed: true };
        let pb::ValidateResponse { errors, mut changes, warning_details, messages, .. } =
            api.definitions().validate(request).await?.into_inner();
        let mut findings: Vec<_> = errors.into_iter().map(|error| DraftFinding::problem(draft, error)).collect();
        for change in &changes {
            if broadcast::is_moved_to_the_past(api, change).await? {
                let file = change.name.clone();
                let message = "This time has passed. Choose a later one, or send now.".to_owned();
                let line =
                    parse(draft, &file).map_or(1, |tree| tree.locate(&path(broadcast::SCHEDULE_PATH)).line.into());
                findings.push(DraftFinding {
                    file,
                    path: broadcast::SCHEDULE_PATH.to_owned(),
                    line,
                    message,
                    is_problem: true,
                });
            }
        }
        let left_over = take_unused(draft, &mut changes);
        for pb::DocumentError { file, line, path, message, code, .. } in warning_details {
            // The author of a broadcast has chosen "Now", and its checklist says so.
            if !(draft.is_broadcast() && code == DiagnosticCode::BroadcastStarts.as_str()) {
                findings.push(DraftFinding { file, path, line, message, is_problem: false });
            }
        }
        for pb::DocumentFile { name: file, text } in &draft.stored.files {
            findings.extend(mistakes(api, draft, file, names).await?);
            findings.extend(block_findings(file, &draft.tree(file).unwrap_or_default(), names));
            if split_name(file).0 == "Template" && !left_over.contains(file) {
                findings.extend(wording_findings(file, text));
            }
            let mut warn =
                |message: &str| findings.push(DraftFinding::warning(file, String::new(), message.to_owned()));
            if edit::get(text, &path("rule.all")) == Some(Value::Array(Vec::new())) {
                warn("This segment has no conditions, so it contains every customer.");
            }
            if left_over.contains(file) {
                warn("Nothing uses this any more, so it will not be published.");
            }
        }
        findings.sort_by_key(|finding| !finding.is_problem);
        Ok(Self { findings, changes, messages, unused: left_over })
    }

    pub(super) fn has_problems(&self) -> bool {
        self.findings.iter().any(|finding| finding.is_problem)
    }

    /// Returns the findings about the value at path `at`, or about anything within it.
    pub(super) fn at<'c>(&'c self, file: &'c str, at: &'c str) -> impl Iterator<Item = &'c DraftFinding> {
        let is_within = move |rest: &str| at.is_empty() || rest.is_empty() || rest.starts_with(['.', '[']);
        self.findings
            .iter()
            .filter(move |finding| finding.file == file && finding.path.strip_prefix(at).is_some_and(is_within))
    }

    /// Renders the button that opens the list of findings.
    pub(super) fn summary(&self) -> Html {
        html! { @if let Some(worst) = self.findings.first() {
            @let count = self.findings.iter().filter(|finding| finding.is_problem == worst.is_problem).count();
            button class={ "pill " (worst.tone()) } type="button" popovertarget="findings" { (count_with_noun(count as u64, worst.noun())) }
        } }
    }
}

impl DraftFinding {
    pub(super) fn tone(&self) -> &'static str {
        if self.is_problem { "bad" } else { "wait" }
    }

    fn noun(&self) -> &'static str {
        if self.is_problem { "problem" } else { "warning" }
    }

    /// Converts a validation error. An input that is not filled in yet gets a simpler message than the compiler's.
    fn problem(
        draft: &EditorDraft,
        pb::DocumentError { file, line, path: at, message, .. }: pb::DocumentError,
    ) -> Self {
        let value = draft.text(&file).and_then(|text| edit::get(text, &path(&at)));
        let lacks = |codec: FieldCodec, part: usize| {
            codec.to_inputs(value.as_ref()).is_some_and(|parts| parts[part].is_empty())
        };
        let message = match &value {
            Some(Value::String(text)) if text.is_empty() => "This is required.",
            _ if lacks(FieldCodec::Trait, 0) => "Choose a trait.",
            _ if lacks(FieldCodec::Property, 0) => "Choose a property.",
            _ if lacks(FieldCodec::Schedule, 1) || lacks(FieldCodec::Schedule, 2) => "Choose a date and a time.",
            _ => &message,
        };
        Self { file, path: at, line, message: message.to_owned(), is_problem: true }
    }

    fn warning(file: &str, path: String, message: String) -> Self {
        Self { file: file.to_owned(), path, line: 1, message, ..Self::default() }
    }
}

impl Editor {
    pub(super) fn findings(&self) -> Html {
        html! { div #findings.sheet popover { h2 { "Problems and warnings" } (self.list_of_findings()) } }
    }

    pub(super) fn list_of_findings(&self) -> Html {
        html! { ul { @for finding in &self.check.findings { li.item {
            span class={ "pill " (finding.tone()) } { (finding.noun()) } " "
            @let location = html! { bdi { (self.location(finding)) } };
            @if self.draft.text(&finding.file).is_some() { a href=(self.field_url(finding)) { (location) } } @else { (location) }
            p { (prose(&finding.message)) }
        } } } }
    }

    /// Where a finding is, such as "Message B, block 2, link".
    pub(super) fn location(&self, DraftFinding { file, path: at, .. }: &DraftFinding) -> String {
        let tree = self.draft.tree(file).unwrap_or_default();
        let step = index_in(at, "steps").and_then(|index| graph::steps(&tree).get(index));
        let field = at.rsplit('.').next().filter(|field| !field.is_empty() && !field.ends_with(']') && *field != "at");
        let parts = [
            Some(self.describe(file)),
            step.filter(|_| !self.draft.is_broadcast()).map(|step| format!("step {}", step::title(step))),
            index_in(at, "blocks").map(|index| format!("block {}", index + 1)),
            field.map(spaced),
        ];
        parts.into_iter().flatten().collect::<Vec<_>>().join(", ")
    }

    /// The URL of the field that a finding is about.
    pub(super) fn field_url(&self, DraftFinding { file, path: at, .. }: &DraftFinding) -> String {
        let tree = self.draft.tree(file).unwrap_or_default();
        let page = self.address(file, "");
        let step = index_in(at, "steps").and_then(|index| graph::steps(&tree).get(index));
        let page = match (split_name(file).0, step) {
            ("Journey", _) if self.draft.is_broadcast() => page,
            ("Journey", Some(step)) => page.with("step", graph::id(step)),
            ("Journey", None) if !at.starts_with("entry") => page.with("tab", "settings"),
            _ => page
                .with(
                    "language",
                    at.split_once("languages.").and_then(|(_, rest)| rest.split('.').next()).unwrap_or_default(),
                )
                .with("block", &index_in(at, "blocks").map_or_default(|index| index.to_string())),
        };
        format!("{page}#{}", anchor(file, at))
    }
}

pub(super) fn parse(draft: &EditorDraft, file: &str) -> Option<YamlNode> {
    yaml::parse(&SourceText::new(file, draft.text(file)?)).ok()
}

/// The index in a path that begins with an item of `list`.
fn index_in(at: &str, list: &str) -> Option<usize> {
    at.strip_prefix(list)?.strip_prefix('[')?.split(']').next()?.parse().ok()
}

/// Takes the new documents out of `changes` that were made for the draft's journey and are unused. Returns their names.
fn take_unused(draft: &EditorDraft, changes: &mut Vec<pb::DocumentChange>) -> Vec<String> {
    let is_unused = |change: &mut pb::DocumentChange| {
        let is_own = match split_name(&change.name) {
            ("Template", _) => draft.is_named_for_journey(&change.name),
            ("Topic" | "Purpose", id) => draft.is_broadcast() && id == SMS,
            _ => false,
        };
        is_own && change.published.is_none() && change.users.is_empty()
    };
    changes.extract_if(.., is_unused).map(|change| change.name).collect()
}

/// Finds the placeholder words of a starter in a template, and tests of subjects that are unfinished.
fn wording_findings(file: &str, template: &str) -> Vec<DraftFinding> {
    let placeholders = starters::placeholders(&edit::get(template, &path("")).unwrap_or_default());
    let placeholder = |at: &str| {
        let part = if at == "subject" { at } else { "text" };
        DraftFinding::warning(file, at.to_owned(), format!("This is still the starter’s {part}."))
    };
    let mut findings: Vec<_> = placeholders.into_iter().map(placeholder).collect();
    for (at, subject) in subjects::all(template) {
        let (message, is_problem) = match subjects::split(&subject).map(|both| both.map(str::trim)) {
            Some(["", _] | [_, ""]) => ("Enter a subject for each variant.", true),
            Some([a, b]) if a == b => ("Both variants have the same subject, so the test compares nothing.", false),
            _ => continue,
        };
        findings.push(DraftFinding { is_problem, ..DraftFinding::warning(file, at.to_string(), message.to_owned()) });
    }
    findings
}

/// Finds, in a template's blocks, the translations that need review and the conditions that can never be true.
fn block_findings(file: &str, template: &Value, names: &NameSuggestions) -> Vec<DraftFinding> {
    let finding = |path, message| DraftFinding::warning(file, path, message);
    let mut findings = Vec::new();
    for (language, paths) in translations::to_check(template) {
        findings.extend(paths.into_iter().map(|path| {
            finding(path, format!("The `{language}` translation is missing, or older than the original."))
        }));
    }
    for (index, block) in template["blocks"].as_array().into_iter().flatten().enumerate() {
        if let Some([name, operator, _]) = FieldCodec::Condition.to_inputs(block.get("if")).as_deref()
            && matches!(operator.as_str(), "<" | ">")
            && names.is_string("traits", name)
        {
            findings.push(finding(
                format!("blocks[{index}].if"),
                format!("`{name}` arrives as text, which is not compared as a number. Import or send it as a number."),
            ));
        }
    }
    findings
}

/// The comparisons that cannot be what their author means. Those that are published already, or written as `expr`, are
/// only warnings.
async fn mistakes(
    api: &ConsoleApi,
    draft: &EditorDraft,
    file: &str,
    names: &NameSuggestions,
) -> Result<Vec<DraftFinding>, Status> {
    let Some(tree) = parse(draft, file) else { return Ok(Vec::new()) };
    let mistake = |text: &str| {
        let of = |scope: &FieldScope| {
            scope.mistake(text, names).zip(Some(true)).or(scope.ambiguity(text, names).zip(Some(false)))
        };
        [TRAITS, PROPERTIES].iter().find_map(of)
    };
    let found: Vec<_> =
        strings(&tree, &DocumentPath::root()).into_iter().filter_map(|it| Some((mistake(it.2)?, it))).collect();
    let published = match draft.published(file).filter(|_| !found.is_empty()) {
        Some(document) => api.document_json(&document.kind, &document.id).await?.to_string(),
        None => String::new(),
    };
    let finding = |((message, is_certain), (path, line, text)): (_, (String, _, &str))| {
        let is_problem = is_certain
            && path.rsplit('.').next() != Some("expr")
            && !published.contains(&Value::from(text).to_string());
        DraftFinding { line, is_problem, ..DraftFinding::warning(file, path, message) }
    };
    Ok(found.into_iter().map(finding).collect())
}

/// The path, the first line and the text of each string in a value.
pub(super) fn strings<'n>(node: &'n YamlNode, at: &DocumentPath) -> Vec<(String, u64, &'n str)> {
    let own = node.as_str().map(|text| (at.to_string(), node.at.line.into(), text));
    let fields = node.fields().iter().flat_map(|field| strings(&field.value, &at.field(&field.name)));
    let items = node.items().iter().enumerate().flat_map(|(index, item)| strings(item, &at.item(index)));
    own.into_iter().chain(fields).chain(items).collect()
}

//! The inputs for the values of one document.

use baton_journey::text::edit;
use maud::{Html, html};
use serde_json::{Value, json};

use super::codec::{FieldCodec, UNITS};
use super::commands::EditorCommand;
use super::draft::path;
use super::{Editor, split_name};
use crate::api::display_name;
use crate::components::text::{prose, spaced};

pub(super) struct DocumentForm<'e> {
    pub(super) editor: &'e Editor,
    /// The name of the document.
    pub(super) file: String,
    pub(super) tree: Value,
}

/// The inputs of one value. They have the same name, and must appear in the order of the codec's parts.
pub(super) struct FieldInputs {
    pub(super) name: String,
    pub(super) parts: Vec<String>,
    pub(super) is_disabled: bool,
    /// The id of the element that shows its problems, if it has any.
    problems: Option<String>,
}

impl DocumentForm<'_> {
    pub(super) fn id(&self) -> &str {
        self.tree["id"].as_str().unwrap_or(split_name(&self.file).1)
    }

    pub(super) fn get(&self, at: &str) -> Option<&Value> {
        edit::find(&self.tree, &path(at))
    }

    /// The number of items in a list.
    pub(super) fn count(&self, at: &str) -> usize {
        self.get(at).and_then(Value::as_array).map_or(0, Vec::len)
    }

    /// Renders a value with its label and its problems. A value that the inputs would alter gets a link to the YAML
    /// instead.
    pub(super) fn field(
        &self,
        codec: FieldCodec,
        at: &str,
        label: &str,
        inputs: impl FnOnce(&FieldInputs) -> Html,
    ) -> Html {
        self.field_without(&['\0', '\n'], codec, at, label, inputs)
    }

    pub(super) fn text(&self, codec: FieldCodec, at: &str, label: &str) -> Html {
        self.field(codec, at, label, |inputs| inputs.text(0, label, None))
    }

    /// Renders a text input that suggests the received event, trait or property names in `list`.
    pub(super) fn name(&self, codec: FieldCodec, at: &str, label: &str, list: &str) -> Html {
        self.field(codec, at, label, |inputs| inputs.text(0, label, Some(list)))
    }

    pub(super) fn text_area(&self, codec: FieldCodec, at: &str, label: &str) -> Html {
        let is_code = codec == FieldCodec::Yaml || at.ends_with("ml");
        self.field_without(&['\0'], codec, at, label, |FieldInputs { name, parts, is_disabled, problems }| html! {
            // Browsers drop the first line break of a text area.
            textarea.code[is_code] name=(name) aria-label=(label) rows=(parts[0].lines().count().clamp(6, 28) + 1) readonly[*is_disabled]
                spellcheck=(!is_code) dir=(if is_code { "ltr" } else { "auto" }) aria-invalid=(problems.is_some()) aria-describedby=[problems] {
                "\n" (parts[0])
            }
        })
    }

    pub(super) fn select(&self, codec: FieldCodec, at: &str, label: &str, options: &[(&str, &str)]) -> Html {
        self.field(codec, at, label, |inputs| inputs.select(0, label, options))
    }

    /// Renders an input for the id of another document.
    pub(super) fn reference(&self, codec: FieldCodec, at: &str, label: &str, kind: &str) -> Html {
        self.reference_or(codec, at, label, kind, if codec == FieldCodec::Required { "Choose…" } else { "None" })
    }

    /// Like [`Self::reference`], with the label of the empty choice.
    pub(super) fn reference_or(&self, codec: FieldCodec, at: &str, label: &str, kind: &str, empty: &str) -> Html {
        let options = self.options(kind, empty);
        let can_create = options.len() == 1 && matches!(kind, "Topic" | "Purpose" | "Channel");
        let create = self.button(
            &EditorCommand::Create(at.to_owned(), kind.to_owned(), json!("")),
            &format!("New {}…", kind.to_lowercase()),
        );
        self.field(codec, at, label, |inputs| html! { (inputs.select(0, label, &options)) @if can_create { (create) } })
    }

    /// Renders an input for the URL of an image, with an upload button if the user may publish.
    pub(super) fn image(&self, codec: FieldCodec, at: &str, label: &str) -> Html {
        let input = self.text(codec, at, label);
        if self.editor.may_publish { crate::pages::images::chooser(&input) } else { input }
    }

    /// The documents of a kind, after an empty choice with the given label.
    pub(super) fn options<'o>(&'o self, kind: &str, empty: &'o str) -> Vec<(&'o str, &'o str)> {
        [("", empty)]
            .into_iter()
            .chain(
                self.editor
                    .draft
                    .ids(kind)
                    .into_iter()
                    .map(|id| (id, display_name(&self.editor.draft.catalogue, kind, id))),
            )
            .collect()
    }

    pub(super) fn duration(&self, at: &str, label: &str) -> Html {
        self.field(FieldCodec::Duration, at, label, |inputs| {
            html! {
                span.amount.short[inputs.parts[0].len() < 5] { (inputs.text(0, label, None)) }
                (inputs.select(1, "Unit", &UNITS))
            }
        })
    }

    /// A link to the editor of the document with that id, within this draft.
    pub(super) fn link(&self, kind: &str, id: &str, label: &str) -> Html {
        html! { @if self.editor.draft.ids(kind).contains(&id) { a.button href=(self.editor.address(&format!("{kind}/{id}"), "")) { (label) } } }
    }

    /// A link to the editor of a segment that belongs to this journey. Editing a shared one would change other
    /// campaigns.
    pub(super) fn own_segment_link(&self, id: &str) -> Html {
        let draft = &self.editor.draft;
        let name = format!("Segment/{id}");
        html! { @if draft.published(&name).is_none() || draft.is_named_for_journey(&name) { (self.link("Segment", id, "Edit segment")) } }
    }

    pub(super) fn button(&self, command: &EditorCommand, label: &str) -> Html {
        html! { @if self.editor.may_edit { button name="do" value=(self.encode(command)) { (label) } } }
    }

    pub(super) fn remove(&self, at: &str, label: &str) -> Html {
        let command = self.encode(&EditorCommand::Remove(at.to_owned()));
        html! { @if self.editor.may_edit { button.remove name="do" value=(command) aria-label=(label) title=(label) { "×" } } }
    }

    /// Buttons for alternatives, each with its label and whether it is the current one.
    pub(super) fn switch<'l>(&self, choices: impl IntoIterator<Item = (&'l str, bool, EditorCommand)>) -> Html {
        html! { span.switch { @for (label, is_on, command) in choices {
            button type=[is_on.then_some("button")] name="do" value=(self.encode(&command)) aria-pressed=(is_on)
                disabled[!self.editor.may_edit]
            {
                (label)
            }
        } } }
    }

    /// A button that opens a list of commands.
    pub(super) fn menu<'l>(&self, label: &str, commands: impl IntoIterator<Item = (&'l str, EditorCommand)>) -> Html {
        html! { @if self.editor.may_edit { details.menu {
            summary.button { (label) }
            div { @for (label, command) in commands { (self.button(&command, label)) } }
        } } }
    }

    /// Names the fields of a map that the form does not show. `shown` lists the others, separated by spaces.
    pub(super) fn unshown_fields(&self, at: &str, shown: &str) -> Html {
        let names = self.get(at).and_then(Value::as_object).into_iter().flat_map(|fields| fields.keys());
        let others: Vec<_> =
            names.filter(|name| !shown.split(' ').any(|known| known == *name)).map(|name| spaced(name)).collect();
        html! {
            @if !others.is_empty() {
                p.hint {
                    a href=(self.editor.address(&self.file, "yaml")) { "Also set in YAML" }
                    ": " bdi { (others.join(", ")) }
                }
            }
        }
    }

    pub(super) fn only_yaml(&self, at: &str) -> Html {
        html! { p.hint {
            code { bdi { (self.get(at).map_or_default(Value::to_string)) } } " "
            a href=(self.editor.address(&self.file, "yaml")) { "Edit as YAML" }
        } }
    }

    fn encode(&self, command: &EditorCommand) -> String {
        json!([self.file, command]).to_string()
    }

    /// Renders a field, or a link to the YAML if the value contains one of the `lost` characters, which the inputs do
    /// not preserve.
    fn field_without(
        &self,
        lost: &[char],
        codec: FieldCodec,
        at: &str,
        label: &str,
        inputs: impl FnOnce(&FieldInputs) -> Html,
    ) -> Html {
        let parts = codec.to_inputs(self.get(at)).filter(|parts| parts.iter().all(|part| !part.contains(lost)));
        let id = anchor(&self.file, at);
        let findings = self.editor.check.at(&self.file, at).collect::<Vec<_>>();
        let problems = findings.iter().any(|finding| finding.is_problem).then(|| format!("{id}-problems"));
        let name = json!([codec, self.file, at]).to_string();
        let is_disabled = !self.editor.may_edit;
        html! { div.field id=(id) {
            span.label { (label) }
            @if let Some(parts) = parts {
                div.inputs { (inputs(&FieldInputs { name, parts, is_disabled, problems })) }
            } @else {
                (self.only_yaml(at))
            }
            div id={ (id) "-problems" } { @for finding in findings {
                p class={ "finding " (finding.tone()) } { @if codec == FieldCodec::Yaml { "Line " (finding.line) ": " } (prose(&finding.message)) }
            } }
        } }
    }
}

impl FieldInputs {
    pub(super) fn text(&self, part: usize, label: &str, list: Option<&str>) -> Html {
        html! {
            input name=(self.name) value=(self.parts[part]) aria-label=(label) list=[list] dir="auto" disabled[self.is_disabled]
                aria-invalid=(self.problems.is_some()) aria-describedby=[&self.problems];
        }
    }

    /// Renders a short text input, because an input of type `number` would drop text that it cannot parse.
    pub(super) fn number(&self, part: usize, label: &str) -> Html {
        html! { span.short { (self.text(part, label, None)) } }
    }

    /// Renders a drop-down list. The current value is always among the options.
    pub(super) fn select(&self, part: usize, label: &str, options: &[(&str, &str)]) -> Html {
        let chosen = &self.parts[part];
        html! {
            select name=(self.name) aria-label=(label) disabled[self.is_disabled]
                aria-invalid=(self.problems.is_some()) aria-describedby=[&self.problems]
            {
                @for (value, text) in options { option value=(value) selected[value == chosen] { (text) } }
                @if options.iter().all(|(value, _)| value != chosen) { option value=(chosen) selected { (chosen) } }
            }
        }
    }
}

/// The id of a field's element.
pub(super) fn anchor(file: &str, at: &str) -> String {
    format!("{file}-{at}").replace(|sign: char| !sign.is_alphanumeric(), "-")
}

//! The YAML files that a user is editing, and their form. The browser script adds files that the user drops or selects.

use baton_wire::pb::v1 as pb;
use maud::{Html, html};
use sha2::{Digest, Sha256};

use crate::actions::FormAction;
use crate::components::forms::PageContext;
use crate::components::text::is_blank;
use crate::page_url::PageUrl;

/// The file name of text that is typed into the page.
const UNNAMED: &str = "new.yaml";

pub(super) struct YamlDraft {
    pub(super) files: Vec<pb::DocumentFile>,
    /// The newest version when the editing began.
    pub(super) base_version: u64,
}

impl YamlDraft {
    /// Reads the fields `name0`, `text0` and so on. A file that was emptied is left out.
    pub(super) fn from_form(form: &PageUrl) -> Self {
        let mut texts: Vec<(u32, _)> =
            form.fields().filter_map(|(field, text)| Some((field.strip_prefix("text")?.parse().ok()?, text))).collect();
        texts.sort_unstable();
        let file = |(number, text): (u32, &String)| {
            let name = Some(form.get_owned(&format!("name{number}"))).filter(|name| !name.is_empty());
            // Browsers submit every line break as CR LF.
            pb::DocumentFile { name: name.unwrap_or_else(|| UNNAMED.to_owned()), text: text.replace("\r\n", "\n") }
        };
        Self {
            files: texts.into_iter().filter(|(_, text)| !text.trim().is_empty()).map(file).collect(),
            base_version: form.number("edited"),
        }
    }

    /// Returns a hash of the files' contents, which identifies the draft.
    pub(super) fn digest(&self) -> String {
        let texts: Vec<_> = self.files.iter().map(|file| file.text.as_str()).collect();
        let digest = Sha256::digest(texts.join("\0"));
        digest.iter().take(16).fold(0_u128, |number, byte| number << 8 | u128::from(*byte)).to_string()
    }

    /// Renders the form, with the results of the check (`review`) above the files.
    pub(super) fn form(&self, context: PageContext<'_>, review: &Html) -> Html {
        let inputs = html! {
            (review)
            div #files {
                @for (number, file) in self.files.iter().enumerate() { (editor(number, &file.name, &file.text)) }
                @if self.files.is_empty() { (editor(0, UNNAMED, "")) }
            }
            template #file { (editor(0, "", "")) }
            p #unread.note.bad role="alert" hidden {}
            div.acts {
                button.primary[is_blank(review)] formnovalidate { (if is_blank(review) { "Check" } else { "Check again" }) }
                label #choose hidden { "Add files, or drop them anywhere" input type="file" multiple accept=".yaml,.yml,.json"; }
            }
        };
        html! { div.draft { (context.form(FormAction::Publish, &[("edited", &self.base_version.to_string())], &inputs)) } }
    }
}

fn editor(number: usize, name: &str, text: &str) -> Html {
    html! { div.file {
        input type="hidden" name={ "name" (number) } value=(name);
        // Browsers drop the first line end of a text area.
        label {
            span { bdi { (name) } }
            textarea name={ "text" (number) } rows=(text.lines().count().clamp(14, 30)) spellcheck="false" wrap="off"
                dir="ltr"
            {
                "\n" (text)
            }
        }
    } }
}

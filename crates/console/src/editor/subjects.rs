//! A test of two subjects. Both variants send one template, whose subject depends on the step, so they cannot differ in
//! anything else.

use baton_journey::text::edit::{self, NotEditableError};
use baton_journey::text::path::DocumentPath;

use super::draft::path;

/// The id of the step that sends variant B.
pub(super) const STEP_OF_B: &str = "send-b";

const BEFORE_B: &str = r#"{% if message.step == "send-b" %}"#;
/// The hyphen tells this tag from an `else` within a subject.
const BEFORE_A: &str = "{%- else %}";
const END: &str = "{% endif %}";

/// Returns the Liquid that chooses between the subjects of A and B.
pub(super) fn join([a, b]: [&str; 2]) -> String {
    format!("{BEFORE_B}{b}{BEFORE_A}{a}{END}")
}

/// Returns the subjects of A and B, if `subject` chooses between two.
pub(super) fn split(subject: &str) -> Option<[&str; 2]> {
    let (b, a) = subject.strip_prefix(BEFORE_B)?.strip_suffix(END)?.split_once(BEFORE_A)?;
    Some([a, b])
}

/// Gives each language of a template two subjects, which begin as the same.
pub(super) fn double(template: &str) -> Result<String, NotEditableError> {
    rewrite(template, |subject| join(split(subject).unwrap_or([subject; 2])))
}

/// Keeps only the subjects that a step sends.
pub(super) fn keep_those_of(template: &str, step: &str) -> Result<String, NotEditableError> {
    rewrite(template, |subject| split(subject).map_or(subject, |both| both[usize::from(step == STEP_OF_B)]).to_owned())
}

/// The path and the text of the subject in each language.
pub(super) fn all(template: &str) -> Vec<(DocumentPath, String)> {
    let languages = edit::get(template, &path("languages")).unwrap_or_default();
    let translated = languages.as_object().into_iter().flatten().map(|(code, _)| path("languages").field(code));
    let paths = [path("")].into_iter().chain(translated).map(|content| content.field("subject"));
    paths.filter_map(|at| Some((at.clone(), edit::get(template, &at)?.as_str()?.to_owned()))).collect()
}

fn rewrite(template: &str, change: impl Fn(&str) -> String) -> Result<String, NotEditableError> {
    all(template)
        .into_iter()
        .try_fold(template.to_owned(), |text, (at, subject)| edit::set(&text, &at, &change(&subject).into()))
}

//! The A/B test of a broadcast. It begins as a test of subjects, in which the variants share their content.

use baton_journey::text::edit::{self, NotEditableError};
use baton_journey::text::path::DocumentPath;
use maud::{Html, html};
use serde_json::{Value, json};

use super::broadcast::{is_broadcast, messages, template};
use super::commands::{EditorCommand, append};
use super::draft::{EditorDraft, path};
use super::form::DocumentForm;
use super::subjects::{self, STEP_OF_B};
use super::{copies, graph, split_name};

/// The kinds of the steps of a broadcast with an A/B test.
const STEPS: [&str; 4] = ["split", "message", "exit", "message"];

/// The indexes of the steps that send A and B.
const A: usize = 1;
const B: usize = 3;

/// Renders the choice of the variant to edit, and the buttons that change the test.
pub(super) fn controls(form: &DocumentForm<'_>, selected: Option<usize>) -> Html {
    let steps = graph::steps(&form.tree);
    let kinds: Vec<_> = steps.iter().map(graph::kind).collect();
    html! { div.acts {
        @if kinds == ["message"] { (form.button(&EditorCommand::SplitTest(true), "Add an A/B test")) } @else {
            span.switch { @for (index, letter) in messages(&form.tree).zip('A'..='Z') {
                a href={ (form.editor.page.clone().with("step", graph::id(&steps[index]))) "#message" }
                    aria-current=[(selected == Some(index)).then_some("true")] { "Message " (letter) }
            } }
        }
        @if kinds == STEPS {
            @if share_content(&form.tree) { (form.button(&EditorCommand::SeparateVariants, "Give B its own content")) }
            (form.button(&EditorCommand::SplitTest(false), "Remove B"))
        }
    } }
}

/// Adds variant B. A message without a subject has nothing else to vary, so B gets a copy of it.
pub(super) fn add(draft: &mut EditorDraft, file: &str) -> Result<(), NotEditableError> {
    if !draft.is_named_for_journey(&copies::template_at(draft, file, "steps[0].message.template")) {
        copies::copy_template(draft, file, "steps[0].message.template")?;
    }
    let journey = draft.tree(file).unwrap_or_default();
    let name = template(&journey, 0);
    let content = draft.tree(&name).unwrap_or_default();
    let [test, sent, other] = ["test", "sent", STEP_OF_B].map(|wanted| graph::unused_id(&journey, wanted));
    let variants = json!([
        {"id": "a", "weight": 0.5, "then": journey["steps"][0]["id"]},
        {"id": "b", "weight": 0.5, "then": other},
    ]);
    let goal = match journey.get("goal") {
        Some(goal) => goal.clone(),
        None if content["track"]["opens"] == true => {
            json!({"status": "opened", "within": "7d"})
        }
        None => json!({"event": "", "within": "7d"}),
    };
    draft.edit(file, |text| {
        let split = json!({"id": test, "split": {"experiment": split_name(file).1, "variants": variants}});
        let text = edit::insert(text, &path("steps[0]"), &split)?;
        let text = append(&text, "steps", &json!({"id": sent, "exit": "completed"}))?;
        let text = append(&text, "steps", &json!({"id": other, "message": journey["steps"][0]["message"]}))?;
        edit::set(&text, &path("goal"), &goal)
    })?;
    if content["subject"].is_string() && other == STEP_OF_B {
        draft.edit(&name, subjects::double)
    } else {
        separate(draft, file)
    }
}

/// Gives B a copy of the shared template. Each variant keeps its subject.
pub(super) fn separate(draft: &mut EditorDraft, file: &str) -> Result<(), NotEditableError> {
    let name = template(&draft.tree(file).unwrap_or_default(), A);
    let shared = draft.text(&name).ok_or(NotEditableError { path: path(&name) })?;
    let copy = subjects::keep_those_of(shared, STEP_OF_B)?;
    let id = draft.add("Template", &format!("{}-b", split_name(file).1), &copy)?;
    draft.edit(&name, |text| subjects::keep_those_of(text, ""))?;
    draft.edit(file, |text| edit::set(text, &path("steps").item(B).join("message.template"), &id.into()))
}

pub(super) fn remove(draft: &mut EditorDraft, file: &str) -> Result<(), NotEditableError> {
    let journey = draft.tree(file).unwrap_or_default();
    if share_content(&journey) {
        draft.edit(&template(&journey, A), |text| subjects::keep_those_of(text, ""))?;
    } else {
        draft.files.retain(|other| other.name != template(&journey, B));
    }
    [B, 2, 0].into_iter().try_for_each(|index| draft.edit(file, |text| edit::remove(text, &path("steps").item(index))))
}

/// Repeats an edit of one variant's step for the other, so that the test compares only their content. `before` is the
/// journey before the edit. A field in which the variants already differed was set in YAML, and stays as it is.
pub(super) fn share_edit(draft: &mut EditorDraft, file: &str, before: &str) -> Result<(), NotEditableError> {
    let old = edit::get(before, &DocumentPath::root()).unwrap_or_default();
    let new = draft.tree(file).unwrap_or_default();
    let is_test = |journey: &Value| graph::steps(journey).iter().map(graph::kind).eq(STEPS);
    if !is_broadcast(before) || !is_test(&old) || !is_test(&new) {
        return Ok(());
    }
    let shared: &[&str] = if share_content(&new) { &["guard", "channel", "channels", "vars"] } else { &["guard"] };
    for field in shared {
        let [was_a, was_b, a, b] = [(&old, A), (&old, B), (&new, A), (&new, B)]
            .map(|(journey, index)| journey["steps"][index]["message"].get(field));
        if was_a == was_b && a != b {
            let (value, other) = if a == was_a { (b, A) } else { (a, B) };
            let at = path("steps").item(other).field("message").field(field);
            draft.edit(file, |text| {
                value.map_or_else(|| edit::remove(text, &at), |value| edit::set(text, &at, value))
            })?;
        }
    }
    Ok(())
}

fn share_content(journey: &Value) -> bool {
    template(journey, A) == template(journey, B)
}

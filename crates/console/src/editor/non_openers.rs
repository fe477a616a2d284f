//! Turns the copy of a broadcast into one for the recipients who did not open the original.

use std::collections::BTreeSet;

use baton_journey::text::edit::{self, NotEditableError};
use serde_json::{Value, json};

use super::broadcast::{self, AUDIENCE_PATH};
use super::draft::{EditorDraft, path};
use crate::page_url::PageUrl;

/// Narrows the audience of a draft that was copied from the form's `original`, and applies the form's `subject`. With
/// `machines`, it keeps the recipients whose email only a machine opened.
pub(super) fn narrow(draft: &mut EditorDraft, form: &PageUrl) -> Result<(), NotEditableError> {
    let main = draft.main.clone();
    let journey = draft.tree(&main).unwrap_or_default();
    let templates: BTreeSet<_> =
        broadcast::messages(&journey).map(|index| broadcast::template(&journey, index)).collect();
    // An email is tracked only with this consent, so the other recipients may well have read it.
    let purpose = |name: &String| Some(draft.tree(name)?["track"]["consent"].as_str()?.to_owned());
    let purposes: BTreeSet<_> = templates.iter().filter_map(purpose).collect();

    let original = form.get("original");
    let mut conditions: Vec<Value> = edit::find(&journey, &path(AUDIENCE_PATH)).cloned().into_iter().collect();
    conditions.extend([
        json!({"message": {"journey": original}}),
        json!({"not": {"message": {"journey": original, "status": "bounced"}}}),
        json!({"not": {"message": {"journey": original, "opened_by": "person"}}}),
    ]);
    if form.get("machines").is_empty() {
        conditions.push(json!({"not": {"message": {"journey": original, "opened_by": "machine"}}}));
    }
    conditions.extend(purposes.iter().map(|purpose| json!({"consent": purpose})));
    draft.edit(&main, |text| edit::set(text, &path(AUDIENCE_PATH), &json!({"all": conditions})))?;

    let subject = form.get("subject").trim();
    for name in templates.iter().filter(|_| !subject.is_empty()) {
        draft.edit(name, |text| edit::set(text, &path("subject"), &subject.into()))?;
    }
    Ok(())
}

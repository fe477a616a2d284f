//! Adds tags to the selected customers, or removes tags from them.

use axum::http::StatusCode;
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::update_contact_request::Change;
use futures::{StreamExt as _, stream};
use maud::{Html, html};

use super::edit::update;
use crate::actions::FormAction;
use crate::components::forms::{PageContext, RejectedForm, inputs_of_kind};
use crate::components::text::count_with_noun;
use crate::error::ConsoleError;
use crate::page_url::PageUrl;
use crate::pages::PageResponse;
use crate::visitor::ConsoleVisitor;

/// The kind of the inputs that select a customer.
pub(super) const PICK: &str = "pick";

/// Each customer takes a call and an entry in the audit log, so a larger selection is refused.
const SELECTION_MAX: usize = 500;

const CALLS_AT_ONCE: usize = 8;

pub(super) fn is_tagging(form: &PageUrl) -> bool {
    matches!(FormAction::from_name(&form.page), Some(FormAction::AddTag | FormAction::RemoveTag))
}

/// The bar above the table, which appears once a row is selected.
pub(super) fn toolbar(typed: &PageUrl) -> Html {
    html! { div.picked {
        b #picked role="status" { "Selected customers" }
        button #unpick.quiet.scripted type="button" { "Clear" }
        input name="tags" value=(typed.get("tags")) list="tags" required placeholder="Tag" aria-label="Tag for the selection";
        button { "Add tag" }
        button formaction=(PageUrl::new(FormAction::RemoveTag.name())) { "Remove tag" }
        p.hint { "If this moves them into a segment that starts a journey, they enter it." }
    } }
}

/// Returns the tags in a comma-separated text.
pub(super) fn split_tags(text: &str) -> Vec<String> {
    text.split(',').map(str::trim).filter(|tag| !tag.is_empty()).map(str::to_owned).collect()
}

pub(crate) async fn submit(
    context: PageContext<'_>,
    form: &PageUrl,
    action: FormAction,
) -> Result<PageResponse, ConsoleError> {
    match tag_selection(context.visitor, form, action).await {
        Ok(()) => Ok(PageResponse::Redirect(context.page.clone().with("done", action.name()))),
        Err(problem) => super::show(context, Some(RejectedForm { form, problem })).await,
    }
}

async fn tag_selection(visitor: &ConsoleVisitor, form: &PageUrl, action: FormAction) -> Result<(), ConsoleError> {
    let customers: Vec<String> = inputs_of_kind(form, PICK).map(|(id, _)| id).collect();
    let tags = split_tags(form.get("tags"));
    if tags.is_empty() || !(1..=SELECTION_MAX).contains(&customers.len()) {
        let advice = format!("Select 1 to {SELECTION_MAX} customers, and enter a tag. To tag more, import a file.");
        return Err(ConsoleError::new(StatusCode::BAD_REQUEST, &advice));
    }
    let edit = if action == FormAction::AddTag {
        pb::ProfileEdit { add_tags: tags, ..Default::default() }
    } else {
        pb::ProfileEdit { remove_tags: tags, ..Default::default() }
    };
    let calls: Vec<_> = customers.iter().map(|id| update(visitor, form, id, Change::Edit(edit.clone()), "")).collect();
    let results: Vec<_> = stream::iter(calls).buffered(CALLS_AT_ONCE).collect().await;
    let changed = results.iter().filter(|result| result.is_ok()).count();
    let Some((id, status)) = customers.iter().zip(results).find_map(|(id, result)| Some((id, result.err()?))) else {
        return Ok(());
    };
    let selected = count_with_noun(customers.len() as u64, "customer");
    Err(ConsoleError::from(status).with_progress(&format!("Changed {changed} of {selected}, but not `{id}`")))
}

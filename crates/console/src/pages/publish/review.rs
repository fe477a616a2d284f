//! Shows what publishing a draft would change: the documents, running enrolments, and changes that other users have
//! published meanwhile.

use std::time::Duration;

use baton_wire::pb::v1 as pb;
use maud::{Html, html};
use tonic::Status;

use super::draft::YamlDraft;
use super::errors;
use crate::api::{ConsoleApi, with_timeout};
use crate::components::clock::TimeFormatter;
use crate::components::diff::side_by_side;
use crate::components::scan::table_with_numbers;
use crate::components::text::{count_with_noun, number, prose};
use crate::editor::panels::COUNTED_MAX;
use crate::page_url::PageUrl;
use crate::pages::audience;

/// A preview evaluates every customer. Proxies commonly give up after a minute.
pub(crate) const PREVIEW_TIMEOUT: Duration = Duration::from_secs(50);

pub(super) async fn render(api: &ConsoleApi, draft: &YamlDraft) -> Result<Html, Status> {
    if draft.files.is_empty() {
        return Ok(
            html! { p.note.wait role="alert" { "There is nothing to check: write a document below, or drop a file." } },
        );
    }
    let request = pb::ValidateRequest { workspace: 0, files: draft.files.clone(), detailed: true };
    let pb::ValidateResponse { errors, changes, warnings, messages, .. } =
        api.definitions().validate(request).await?.into_inner();
    if !errors.is_empty() {
        return Ok(errors::render(&draft.files, &errors));
    }
    if changes.is_empty() {
        return Ok(
            html! { p.note.good role="status" { "No errors, and nothing to publish: no document has changed." } },
        );
    }
    let preview = if changes.iter().all(|change| change.name.starts_with("Template/")) {
        // Changing a template moves no enrolment.
        Ok(pb::PreviewResponse::default())
    } else {
        api.journeys()
            .preview(with_timeout(PREVIEW_TIMEOUT, pb::PreviewRequest { files: draft.files.clone(), sample_size: 0 }))
            .await
            .map(tonic::Response::into_inner)
    };
    let newer: Vec<_> = changes
        .iter()
        .filter_map(|change| change.published.as_ref())
        .filter(|published| published.version > draft.base_version)
        .collect();
    let mut samples = Vec::new();
    for pb::MessageStep { journey, step } in messages.into_iter().take(COUNTED_MAX) {
        let title = format!("{journey} {step}");
        let request = pb::GetAudienceRequest { journey, step, files: draft.files.clone(), ..Default::default() };
        samples.extend(
            audience::count(api, &PageUrl::new("publish"), request).await.ok().map(|audience| (title, audience)),
        );
    }
    let mut overtaken = Vec::new();
    for published in &newer {
        overtaken.push(concurrent_changes(api, published, draft.base_version).await);
    }
    Ok(html! {
        p.note.good role="status" { "No errors. " (count_with_noun(changes.len() as u64, "document")) " would be published." }
        @for warning in &warnings { p.note.wait { (prose(warning)) } }
        @for (title, sample) in samples.iter().filter(|(_, sample)| !sample.missing_values.is_empty() || !sample.duplicate_addresses.is_empty()) {
            section.sheet {
                h2 { (if sample.missing_values.is_empty() { "Shared addresses in " } else { "Missing values in " }) bdi { (title) } }
                p.hint { "From a sample of " (count_with_noun(sample.sample.unwrap_or_default().customers, "customer")) "." }
                (audience::warnings(sample, number))
            }
        }
        @for one in overtaken { (one) }
        section.sheet { h2 { "Immediate effect on customers" } (effect_on_customers(preview.as_ref(), &changes)) }
        @for change in &changes { section.sheet {
            h2 { bdi { (change.name) } @if change.published.is_none() { " " span.pill.good { "new" } } }
            @if let Some(published) = &change.published {
                (side_by_side(&format!("Version {}", published.version), &published.text, "Your draft", &change.text))
            }
        } }
        div.acts.decisive {
            @if let Some(newest) = newer.iter().map(|published| published.version).max() {
                label.tick { input type="checkbox" name="seen" value=(newest) required; " Overwrite the newer published changes" }
            }
            // The first button is the one that Enter presses, and it publishes nothing.
            button disabled hidden {}
            button.primary name="publish" value=(draft.digest()) { "Publish" }
        }
    })
}

/// Renders the changes that other users have published to a document since the editing began.
pub(crate) async fn concurrent_changes(api: &ConsoleApi, published: &pb::Definition, base_version: u64) -> Html {
    let then =
        if base_version == 0 { None } else { api.document(&published.kind, &published.id, base_version).await.ok() };
    html! { section.sheet {
        p.note.wait role="alert" {
            "While you were editing, version " (published.version) " changed "
            bdi { (published.kind) "/" (published.id) } " on " (TimeFormatter::UTC.full(published.publish_time))
            ". Publishing your draft will undo any of those changes that it does not include."
        }
        (side_by_side(
            "When you started editing",
            then.as_ref().map_or("", |then| &then.text),
            &format!("Version {}", published.version),
            &published.text,
        ))
    } }
}

pub(crate) fn effect_on_customers(
    preview: Result<&pb::PreviewResponse, &Status>,
    changes: &[pb::DocumentChange],
) -> Html {
    let journeys = match preview {
        Ok(preview) => &preview.journeys,
        Err(status) => {
            return html! { p.note.wait {
                "The preview is not available: " (prose(status.message())) ". Try " code { "baton journey preview" }
                ", which has a longer timeout."
            } };
        }
    };
    let is_concerned = |one: &&pb::JourneyPreview| {
        one.r#move + one.exit + one.enter + one.send > 0
            || changes.iter().any(|change| change.name.strip_prefix("Journey/") == Some(&one.journey))
    };
    let journeys: Vec<_> = journeys.iter().filter(is_concerned).collect();
    let rows = html! { @for journey in &journeys { tr {
        td { bdi { (journey.journey) } }
        @for count in [journey.stay, journey.r#move, journey.exit, journey.enter, journey.send] { td.num { (number(count)) } }
    } } };
    html! {
        @if journeys.is_empty() { p.soft { "None: no customer would enter, leave or move within a journey." } }
        @else { (table_with_numbers(&["Journey", "Unchanged", "Move to the new version", "Leave", "Enter", "Messages"], 1..6, &rows)) }
    }
}

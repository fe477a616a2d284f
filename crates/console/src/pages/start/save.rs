//! Publishes one of the first steps as ordinary documents. It changes only the fields of its form.

use baton_journey::text::edit;
use baton_journey::text::path::DocumentPath;
use baton_wire::document_faults;

use baton_wire::pb::v1 as pb;
use baton_wire::proposal::new_file;
use serde_json::json;
use tonic::{Code, Status};

use super::defaults;
use crate::api::{ConsoleApi, with_timeout};
use crate::editor::starters::{SUBSCRIBERS, blank};
use crate::error::ConsoleError;
use crate::page_url::PageUrl;
use crate::pages::publish::{PUBLISH_TIMEOUT, TOOL};
use crate::visitor::ConsoleVisitor;

pub(super) const TOPIC: &str = "newsletter";
pub(super) const CHANNEL: &str = "email";
pub(super) const PURPOSE: &str = "marketing";

pub(crate) async fn save(visitor: &ConsoleVisitor, form: &PageUrl) -> Result<(), ConsoleError> {
    let api = &visitor.api;
    let (kind, id, fields): (_, _, &[_]) = match form.get("step") {
        "list" => ("Topic", TOPIC, &["name", "description"]),
        "sender" => ("Brand", "default", &["sender_name", "sender_address"]),
        "defaults" => ("Brand", "default", &[]),
        _ => ("Brand", "default", &["name", "logo", "colour", "background", "typeface", "address"]),
    };
    let mut text = match published(api, kind, id).await? {
        Some(text) => text,
        None if kind == "Topic" => edit::set(blank(kind), &DocumentPath::root().field("channels"), &json!([CHANNEL]))?,
        None => {
            let name = [form.get("sender_name"), form.get("company")].concat();
            edit::set(blank(kind), &DocumentPath::root().field("name"), &name.into())?
        }
    };
    for field in fields {
        let path = DocumentPath::root().field(field);
        match form.get(field).trim() {
            "" if edit::get(&text, &path).is_none() => {}
            "" => text = edit::remove(&text, &path)?,
            value => text = edit::set(&text, &path, &value.into())?,
        }
    }

    let mut files = Vec::new();
    if form.get("step") == "defaults" {
        text = defaults::with_tracking(&text, form)?;
        files.extend(defaults::revenue_document(form)?.map(|text| file("Revenue", "default", text)));
        if api.ids("Purpose").await?.is_empty() {
            files.push(file("Purpose", PURPOSE, blank("Purpose").to_owned()));
        }
        defaults::save_zone(visitor, form).await?;
    } else if kind == "Topic" {
        files.extend(missing_list_documents(api).await?);
    }
    files.push(file(kind, id, text));
    let request = pb::ApplyRequest {
        files,
        by: visitor.name.clone(),
        tool: TOOL.to_owned(),
        edited_version: Some(form.number("version")),
        ..Default::default()
    };
    api.definitions().apply(with_timeout(PUBLISH_TIMEOUT, request)).await.map_err(|status| {
        let fault = document_faults::find(status.details()).and_then(|invalid| invalid.errors.into_iter().next());
        fault.map_or(status, |fault| {
            Status::invalid_argument(format!("Check the {}: {}", fault.path.replace('_', " "), fault.message))
        })
    })?;

    Ok(())
}

/// Returns those of the mailing list's channel, purpose and segment that are not published yet.
async fn missing_list_documents(api: &ConsoleApi) -> Result<Vec<pb::DocumentFile>, Status> {
    let purposes = api.ids("Purpose").await?;
    let purpose = if let [only] = &purposes[..] { only } else { PURPOSE };
    let segment = format!(
        "kind: Segment\nid: {SUBSCRIBERS}\nname: Subscribers\nrule:\n  all:\n    - subscribed: {TOPIC}\n    - consent: {}\n",
        json!(purpose)
    );
    let mut files = Vec::new();
    for (kind, id, text) in [
        ("Channel", CHANNEL, blank("Channel")),
        ("Purpose", purpose, blank("Purpose")),
        ("Segment", SUBSCRIBERS, &segment),
    ] {
        if published(api, kind, id).await?.is_none() {
            files.push(file(kind, id, text.to_owned()));
        }
    }
    Ok(files)
}

async fn published(api: &ConsoleApi, kind: &str, id: &str) -> Result<Option<String>, Status> {
    match api.document(kind, id, 0).await {
        Err(status) if status.code() == Code::NotFound => Ok(None),
        found => Ok(Some(found?.text)),
    }
}

fn file(kind: &str, id: &str, text: String) -> pb::DocumentFile {
    pb::DocumentFile { name: new_file(&format!("{kind}/{id}")), text }
}

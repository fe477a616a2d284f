//! What the company has chosen once, and what each new campaign and email therefore begins with. Changing a default
//! changes no existing document.

use baton_journey::text::edit::{self, NotEditableError};
use baton_wire::pb::admin::v1 as admin;
use baton_wire::pb::v1 as pb;
use baton_wire::proposal::new_file;
use serde_json::{Value, json};
use tonic::Status;

use super::draft::{EditorDraft, path};
use super::split_name;
use crate::api::{ConsoleApi, with_timeout};
use crate::pages::publish::{PUBLISH_TIMEOUT, TOOL};
use crate::visitor::ConsoleVisitor;

/// The id of the channel, the topic and the purpose that the SMS starter uses. Consent to email does not cover them.
pub(crate) const SMS: &str = "sms";

#[derive(Default)]
pub(super) struct CompanyDefaults {
    /// The time zone of customers whose own is unknown.
    pub(super) zone: String,
    /// The `Brand` document, or `null`.
    pub(super) brand: Value,
    /// The `Revenue` document, or `null`.
    pub(super) revenue: Value,
    /// The id and the type of each channel.
    channels: Vec<(String, Value)>,
}

impl CompanyDefaults {
    /// `catalogue` lists the published documents.
    pub(super) async fn load(api: &ConsoleApi, catalogue: &[pb::Definition]) -> Result<Self, Status> {
        let settings = api.cluster().get_settings(admin::GetSettingsRequest {}).await?.into_inner();
        let mut defaults = Self { zone: settings.fallback_zone, ..Self::default() };
        for pb::Definition { kind, id, .. } in catalogue {
            match kind.as_str() {
                "Brand" => defaults.brand = api.document_json(kind, id).await?,
                "Revenue" => defaults.revenue = api.document_json(kind, id).await?,
                "Channel" => defaults.channels.push((id.clone(), api.document_json(kind, id).await?["type"].clone())),
                _ => {}
            }
        }
        Ok(defaults)
    }

    /// The channel of a type to preselect: the only one, or else the one that is named after the type.
    pub(super) fn channel(&self, of_type: &str) -> Option<&str> {
        let ids: Vec<_> = self.channels.iter().filter(|(_, kind)| kind == of_type).map(|(id, _)| id.as_str()).collect();
        ids.iter().copied().find(|id| ids.len() == 1 || *id == of_type)
    }

    /// The channel, the topic and the purpose of a list for SMS, except those that `exists` finds by kind and id.
    pub(super) fn sms_documents(&self, exists: impl Fn(&str, &str) -> bool) -> Vec<pb::DocumentFile> {
        let channel = self.channel("sms").unwrap_or(SMS);
        let topic = format!("name: Text messages\ndefault: unsubscribed\nchannels: [{}]", json!(channel));
        [("Channel", channel, "type: sms"), ("Topic", SMS, &topic), ("Purpose", SMS, "legal_basis: consent")]
            .into_iter()
            .filter(|(kind, id, _)| !exists(kind, id))
            .map(|(kind, id, fields)| pb::DocumentFile {
                name: format!("{kind}/{id}"),
                text: format!("kind: {kind}\nid: {id}\n{fields}\n"),
            })
            .collect()
    }

    /// The goal of a new marketing campaign whose starter has the goal `suggested`, if the company has defined revenue.
    pub(super) fn goal(&self, suggested: &Value) -> Option<Value> {
        let within = suggested["within"].as_str().unwrap_or("7d");
        self.revenue.is_object().then(|| json!({"revenue": true, "within": within}))
    }

    /// Gives a new block of products or of a cart the company's currency.
    pub(super) fn block(&self, mut block: Value) -> Value {
        for kind in ["products", "cart"] {
            if let Some(Value::Object(fields)) = block.get_mut(kind)
                && let Some(currency) = self.revenue.get("currency")
            {
                fields.entry("currency").or_insert_with(|| currency.clone());
            }
        }
        block
    }

    /// Gives a template the defaults that it does not set itself. Its blocks take their look from the brand.
    fn template(&self, text: &str, is_transactional: bool) -> Result<String, NotEditableError> {
        let tree = edit::get(text, &path("")).unwrap_or_default();
        let mut text = text.to_owned();
        for (index, block) in tree["blocks"].as_array().map_or(&[][..], Vec::as_slice).iter().enumerate() {
            text = edit::set(&text, &path("blocks").item(index), &self.block(block.clone()))?;
        }
        let tracking = &self.brand["track_new_emails"];
        let is_tracking = tracking["opens"] == true || tracking["clicks"] == true;
        let options = [
            ("track", tracking, is_tracking && has_design(&tree)),
            ("view_in_browser", &json!(true), tree["blocks"].is_array()),
        ];
        for (field, value, applies) in options {
            if applies && !is_transactional && tree.get(field).is_none() {
                text = edit::set(&text, &path(field), value)?;
            }
        }
        Ok(text)
    }
}

/// Publishes what the company lacks of a list for SMS.
pub(crate) async fn publish_sms_list(visitor: &ConsoleVisitor) -> Result<(), Status> {
    let api = &visitor.api;
    let catalogue = api.documents("").await?;
    let exists = |kind: &str, id: &str| catalogue.iter().any(|document| document.kind == kind && document.id == id);
    let mut files = CompanyDefaults::load(api, &catalogue).await?.sms_documents(exists);
    for file in &mut files {
        file.name = new_file(&file.name);
    }
    if !files.is_empty() {
        let request = pb::ApplyRequest { files, by: visitor.name.clone(), tool: TOOL.to_owned(), ..Default::default() };
        api.definitions().apply(with_timeout(PUBLISH_TIMEOUT, request)).await?;
    }
    Ok(())
}

/// Adds a new template with the company's defaults to a draft, and returns its id. Every new email is created here.
pub(super) fn add_template(draft: &mut EditorDraft, wanted: &str, text: &str) -> Result<String, NotEditableError> {
    let is_transactional = draft.tree(&draft.main).is_some_and(|main| main["category"] == "transactional");
    let text = draft.defaults.template(text, is_transactional)?;
    draft.add("Template", wanted, &text)
}

/// Adds the template of a new message of the draft's journey, and returns the fields of its step. A template with a
/// subject is an email, and any other an SMS. Without such a channel, the author must choose one.
pub(super) fn add_message(draft: &mut EditorDraft, suffix: &str, text: &str) -> Result<Value, NotEditableError> {
    let wanted = format!("{}{suffix}", split_name(&draft.main).1);
    let id = add_template(draft, &wanted, text)?;
    let of_type = if edit::get(text, &path("subject")).is_some() { "email" } else { "sms" };
    Ok(json!({"channel": draft.defaults.channel(of_type).unwrap_or_default(), "template": id}))
}

/// The topic or the purpose to preselect for an email: the only one. Otherwise it is empty, so that the author must
/// choose.
pub(super) fn permission(draft: &EditorDraft, kind: &str) -> String {
    let mut ids = draft.ids(kind);
    ids.retain(|id| *id != SMS);
    if let [only] = ids[..] { only.to_owned() } else { String::new() }
}

/// Whether a template's emails have an HTML body.
pub(super) fn has_design(template: &Value) -> bool {
    ["blocks", "html", "mjml"].iter().any(|field| template.get(field).is_some())
}

//! The arguments for rendering a template: its id, the customer, and the values that a journey would supply.

use std::path::{Path, PathBuf};

use baton_wire::json::to_exact;
use baton_wire::pb::google::Struct;
use baton_wire::pb::v1 as pb;
use serde_json::{Map, Value};

use crate::CliError;
use crate::verbs::documents::DocumentSources;
use crate::verbs::event::pair;

/// A template and its customer.
#[derive(Debug, clap::Args)]
pub(super) struct TemplateRenderArgs {
    /// ID of the template
    template: String,
    /// ID of the customer to render the template for
    #[arg(long, value_name = "ID")]
    customer: String,
    /// Draft documents to use instead of the published ones: a file, or a directory of `.yaml`, `.yml` and `.json`
    /// files
    #[arg(short, long = "file", value_name = "PATH")]
    files: Vec<PathBuf>,
    /// Language, such as `de` [default: the customer's language]
    #[arg(long, default_value = "", hide_default_value = true)]
    language: String,
    /// ID of the channel [default: the channel of the journey's step]
    #[arg(long, value_name = "ID", default_value = "", hide_default_value = true)]
    channel: String,
    /// ID of the journey to render the template for [default: any journey that sends it]
    #[arg(long, value_name = "ID", default_value = "", hide_default_value = true)]
    journey: String,
    /// ID of the step to render the template for
    #[arg(long, value_name = "ID", default_value = "", hide_default_value = true)]
    step: String,
    /// Variable that overrides the step's value, such as `code=WELCOME`
    #[arg(long = "var", value_name = "NAME=VALUE", value_parser = pair)]
    vars: Vec<(String, Value)>,
    /// Field of `context`, such as `cart_id=c-7`
    #[arg(long, value_name = "NAME=VALUE", value_parser = pair)]
    context: Vec<(String, Value)>,
    /// File that contains the journey's entry event, as `{"name": .., "properties": {..}}` [default: the customer's own
    /// entry event]
    #[arg(long, value_name = "FILE")]
    event: Option<PathBuf>,
}

impl TemplateRenderArgs {
    pub(super) fn read(self) -> Result<pb::PreviewTemplateRequest, CliError> {
        let Self { template, customer, files, language, channel, journey, step, vars, context, event } = self;
        Ok(pb::PreviewTemplateRequest {
            sample_customer: false,
            workspace: 0,
            customer_id: customer,
            template,
            files: if files.is_empty() { Vec::new() } else { DocumentSources { files }.read()? },
            channel,
            journey,
            step,
            language,
            event: event.map(|path| read_event(&path)).transpose()?,
            context: object(context),
            vars: object(vars),
        })
    }
}

fn object(fields: Vec<(String, Value)>) -> Option<Struct> {
    let fields: Map<String, Value> = fields.into_iter().collect();
    (!fields.is_empty()).then(|| to_exact(&fields).0)
}

fn read_event(path: &Path) -> Result<pb::Event, CliError> {
    let text = baton_text::read_file(path).map_err(|error| CliError::file(path, &error))?;
    event(&text).map_err(|reason| {
        CliError::usage(
            format!("{}: {reason}", path.display()),
            r#"use an event such as {"name": "Order Completed", "properties": {"total": 12.5}}"#,
        )
    })
}

/// Parses a JSON event, whose name may be in `name` or `event`.
fn event(text: &str) -> Result<pb::Event, String> {
    let event: Map<String, Value> =
        serde_json::from_str(text).map_err(|error| format!("expected a JSON object: {error}"))?;
    let name = ["name", "event"].into_iter().find_map(|field| event.get(field).and_then(Value::as_str));
    let object = |field: &str| match event.get(field) {
        None | Some(Value::Null) => Ok(Default::default()),
        Some(Value::Object(fields)) => Ok(to_exact(fields)),
        Some(_) => Err(format!("`{field}` must be an object")),
    };
    let (properties, properties_json) = object("properties")?;
    let (context, context_json) = object("context")?;
    Ok(pb::Event {
        r#type: pb::EventType::Track.into(),
        name: name.ok_or("the event has no `name`")?.to_owned(),
        timestamp: event.get("timestamp").and_then(Value::as_str).unwrap_or_default().to_owned(),
        properties: Some(properties),
        properties_json,
        context: Some(context),
        context_json,
        ..pb::Event::default()
    })
}

#[cfg(test)]
mod tests {
    use baton_wire::json;

    use super::*;

    #[test]
    fn event_name_is_read_from_name_or_event() {
        let check = |text: &str, expected: Result<&str, &str>| {
            let event = event(text).map(|event| json::from_pb(&event)["properties"].to_string());
            assert_eq!(event.as_deref().map_err(String::as_str), expected, "{text}");
        };
        check(r#"{"name": "Order Completed", "properties": {"total": 12.5}}"#, Ok(r#"{"total":12.5}"#));
        check(
            r#"{"event": "Order Completed", "properties": {"id": 820982911946154508}}"#,
            Ok(r#"{"id":820982911946154508}"#),
        );
        check(r#"{"properties": {}}"#, Err("the event has no `name`"));
        check(r#"{"name": "a", "properties": 1}"#, Err("`properties` must be an object"));
        assert!(event("name: a").unwrap_err().starts_with("expected a JSON object: "));
    }
}

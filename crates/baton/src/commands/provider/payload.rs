//! `baton provider try`

use std::collections::BTreeMap;
use std::fs::File;
use std::path::PathBuf;

use baton_config::LoadedConfig;
use baton_ctl::{CliError, CliExit, CommandOutput};
use baton_delivery::providers::ProviderTrial;
use baton_provider_recipe::{InboundReply, ProviderStatusReport, ReplyKeyword, ReportedMessageRef, WebhookReport};
use serde_json::{Value, json};

use crate::commands::config::refused;

/// A webhook payload to try a recipe with. No node has to run.
#[derive(Debug, clap::Args)]
pub(crate) struct TryPayloadArgs {
    /// Name of a configured provider or a built-in recipe, or the path to a recipe
    name: String,
    /// File with the request body, as JSON or a URL-encoded form
    payload: PathBuf,
    /// Request header; may be repeated
    #[arg(short = 'H', long = "header", value_name = "NAME: VALUE", value_parser = header)]
    headers: Vec<(String, String)>,
    /// Path to the TOML configuration file; `BATON__SECTION__KEY` environment variables override it
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
}

impl TryPayloadArgs {
    pub(super) fn run(self) -> Result<CommandOutput, CliError> {
        let loaded = LoadedConfig::load(self.config.as_deref(), &[]).map_err(|error| refused(&error))?;
        let recipe = ProviderTrial::recipe(&loaded.config, &self.name).map_err(|error| refused(&error))?;
        let body = File::open(&self.payload)
            .and_then(baton_text::read_bytes)
            .map_err(|error| CliError::file(&self.payload, &error))?;
        // JSON is recognised under this media type too.
        let form = ("content-type".to_owned(), "application/x-www-form-urlencoded".to_owned());
        let headers: BTreeMap<_, _> = [form].into_iter().chain(self.headers).collect();
        let news = recipe.parse_webhook_unverified(&headers, body.trim_ascii_end());
        let news = news.map_err(|error| CliError::new(CliExit::Refused, error.to_string(), ""))?;
        let ignored = news.ignored();
        let without_sender = news.without_sender();
        let WebhookReport { reports, email_reports, replies, subscribe_url, .. } = news;
        let by_email = email_reports.iter().flat_map(|report| &report.recipients);
        let by_email = by_email.map(|status| json!({"recipients": status.addresses, "detail": status.detail}));
        let reports: Vec<Value> = reports.iter().map(report).chain(by_email).collect();
        let replies: Vec<Value> = replies.iter().map(reply).collect();
        let warnings = recipe.warnings();

        let mut lines: Vec<String> = reports.iter().map(|report| format!("report: {report}")).collect();
        lines.extend(replies.iter().map(|reply| format!("reply: {reply}")));
        lines.extend(subscribe_url.iter().map(|url| format!("subscribe_url: {url}")));
        let exit = if lines.is_empty() { CliExit::Refused } else { CliExit::Success };
        lines.extend(warnings.iter().map(|warning| format!("warning: the recipe {warning}")));
        lines.push(format!(
            "reports: {}, replies: {}, ignored: {ignored}, replies without a sender: {without_sender}",
            reports.len(),
            replies.len()
        ));
        let value = json!({
            "reports": reports, "replies": replies, "ignored": ignored, "without_sender": without_sender,
            "subscribe_url": subscribe_url, "warnings": warnings,
        });
        Ok(CommandOutput { exit, ..CommandOutput::new(value, lines.join("\n")) })
    }
}

fn header(written: &str) -> Result<(String, String), &'static str> {
    let (name, value) = written.split_once(':').ok_or("expected `NAME: VALUE`")?;
    Ok((name.trim().to_ascii_lowercase(), value.trim().to_owned()))
}

fn report(ProviderStatusReport { message, status, at, detail, .. }: &ProviderStatusReport) -> Value {
    let (key, name) = match message {
        ReportedMessageRef::Reference(reference) => ("ref", reference),
        ReportedMessageRef::Id(id) => ("id", id),
    };
    json!({"is": status.name(), key: name, "at": at.map(|at| at.to_string()), "detail": detail})
}

fn reply(reply: &InboundReply) -> Value {
    json!({
        "from": reply.from.as_str(),
        "text": reply.text,
        "subject": reply.subject,
        "attachments": reply.attachments,
        "at": reply.at.map(|at| at.to_string()),
        "keyword": reply.keyword.map(ReplyKeyword::name),
        "confirmed": reply.is_confirmed,
        "automatic": reply.is_automatic,
    })
}

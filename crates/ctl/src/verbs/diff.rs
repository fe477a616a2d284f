//! `baton diff`

use baton_model::plural::counted;
use baton_wire::json;
use baton_wire::pb::v1 as pb;
use similar::Algorithm;
use similar::udiff::unified_diff;

use super::delete::failure;
use super::documents;
use super::journey::audience;
use super::journey::preview::effects;
use super::unseen_edits::{UnseenEdits, describe};
use super::validate::{build_output, validate};
use super::working_copy::WorkingCopyArgs;
use crate::{CliError, CliExit, ClusterConnection, CommandOutput};

/// Unchanged lines that are shown before and after a change.
const CONTEXT_LINES: usize = 3;

/// The most messages that are checked against customers. A policy can affect hundreds.
const MESSAGES_MAX: usize = 20;

/// Show what `apply` would change.
#[derive(Debug, clap::Args)]
pub struct DiffArgs {
    #[command(flatten)]
    copy: WorkingCopyArgs,
    /// Also list the documents that `apply --prune` would delete
    #[arg(long)]
    prune: bool,
    /// Leave out the effect on customers, which takes longer the more customers there are
    #[arg(long)]
    no_effects: bool,
    /// Exit with code 7 if anything would change
    #[arg(long)]
    exit_code: bool,
}

impl DiffArgs {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let copy = self.copy.read()?;
        let files = &copy.files;
        let client = connection.client();
        let checked = validate(connection, files.clone()).await?;
        if !checked.errors.is_empty() {
            return Ok(build_output(&checked, String::new()));
        }
        let mut value = json::from_pb(&checked);
        let mut parts = checked.changes.iter().map(unified).collect::<Vec<_>>();
        if self.prune {
            // Unseen edits are listed below, and must not stop this dry run.
            let edited_version = Some(u64::MAX);
            let request = pb::ApplyRequest { prune: true, dry_run: true, edited_version, ..copy.apply_request() };
            let applied = client.ask(request, async |node, request| node.definitions().apply(request).await).await;
            let deleted = applied.map_err(failure)?.deleted;
            value["deleted"] = deleted.iter().map(json::from_pb).collect();
            parts.extend(deleted.iter().map(|it| match it.enrolment_count {
                0 => format!("{} would be deleted", it.name),
                count => format!("{} would be deleted, and has {}", it.name, counted(count, "running enrolment")),
            }));
        }
        let exit = if self.exit_code && !parts.is_empty() { CliExit::Violations } else { CliExit::Success };
        parts.push(format!("{} would change", counted(parts.len(), "document")));
        parts.extend(documents::no_documents_note(files));
        // A cluster that is being upgraded lists no edits, and refuses none.
        let edits = UnseenEdits::in_the_way(connection, &copy, self.prune).await.unwrap_or_default().by_name;
        if !edits.is_empty() {
            value["unseen_edits"] = edits.values().map(json::from_pb).collect();
            let lines = edits.values().map(describe).collect::<Vec<_>>().join("\n");
            parts.push(format!("`baton apply` refuses to overwrite these edits until you run `baton pull`:\n{lines}"));
        }
        if !self.no_effects && !checked.changes.is_empty() {
            let request = pb::PreviewRequest { files: files.clone(), sample_size: 0 };
            let preview = client.ask(request, async |node, request| node.journeys().preview(request).await).await?;
            value["effects"] = json::from_pb(&preview);
            parts.push(if preview.journeys.is_empty() && !preview.counts_withheld {
                "no enrolment is affected".to_owned()
            } else {
                effects(&preview)
            });
            if !preview.counts_withheld {
                let (values, texts) = audiences(connection, &checked.messages, files).await?;
                value["audiences"] = values.into();
                parts.extend(texts);
            }
        }
        Ok(CommandOutput { value, exit, ..build_output(&checked, parts.join("\n\n")) })
    }
}

/// Checks each message against a sample of the customers.
async fn audiences(
    connection: &ClusterConnection,
    messages: &[pb::MessageStep],
    files: &[pb::DocumentFile],
) -> Result<(Vec<serde_json::Value>, Vec<String>), CliError> {
    let mut values = Vec::new();
    let mut texts = Vec::new();
    for pb::MessageStep { journey, step } in messages.iter().take(MESSAGES_MAX) {
        let request = pb::GetAudienceRequest {
            journey: journey.clone(),
            step: step.clone(),
            files: files.to_vec(),
            ..Default::default()
        };
        let audience = audience::count(connection, request, true).await?;
        if audience.sample.is_some_and(|sample| sample.customers == 0) {
            return Ok((values, texts));
        }
        texts.push(format!("recipients of {}:\n{}", format!("{journey} {step}").trim_end(), audience::text(&audience)));
        values.push(serde_json::json!({"journey": journey, "step": step, "audience": json::from_pb(&audience)}));
    }
    if messages.len() > MESSAGES_MAX {
        texts.push(format!(
            "not checked: {}; use `baton journey audience`",
            counted(messages.len() - MESSAGES_MAX, "further message")
        ));
    }
    Ok((values, texts))
}

fn unified(pb::DocumentChange { name, text, published, .. }: &pb::DocumentChange) -> String {
    let (old_name, old) = match published {
        Some(published) => (format!("{name} (version {})", published.version), published.text.as_str()),
        None => ("/dev/null".to_owned(), ""),
    };
    if old.lines().eq(text.lines()) {
        return format!("{name} differs only in its line endings");
    }
    unified_texts((&old_name, old), (name, text))
}

/// Compares two texts, each given with its title, and ignores their line endings.
pub(super) fn unified_texts((old_title, old): (&str, &str), (new_title, new): (&str, &str)) -> String {
    let lines = |text: &str| text.lines().flat_map(|line| [line, "\n"]).collect::<String>();
    let titles = Some((old_title, new_title));
    unified_diff(Algorithm::default(), &lines(old), &lines(new), CONTEXT_LINES, titles).trim_end().to_owned()
}

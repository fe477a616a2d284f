//! `baton apply`

use baton_model::plural::{agreeing, counted};
use baton_wire::json;
use baton_wire::pb::v1 as pb;
use tonic::Status;
use tonic_types::StatusExt;

use super::delete::{EnrolmentAction, failure};
use super::documents;
use super::unseen_edits::UnseenEdits;
use super::validate::warning_lines;
use super::working_copy::{WorkingCopy, WorkingCopyArgs};
use crate::verbs::by::by;
use crate::{CliError, ClusterConnection, CommandOutput};

/// Publish documents.
#[derive(Debug, clap::Args)]
pub struct ApplyArgs {
    #[command(flatten)]
    copy: WorkingCopyArgs,
    /// Also delete the documents that were applied from these directories, and have left the files
    #[arg(long)]
    prune: bool,
    /// What happens to customers who are enrolled in a pruned journey [default: finish, or exit for a broadcast]
    #[arg(long, value_name = "ACTION", value_enum, requires = "prune")]
    running: Option<EnrolmentAction>,
    /// Show what would change, without publishing anything
    #[arg(long)]
    dry_run: bool,
    /// Do not wait until every shard uses the new version
    #[arg(long)]
    no_wait: bool,
    /// Version that your files are based on: overwrite the edits up to it, and refuse to overwrite any later change
    #[arg(long, value_name = "VERSION")]
    edited: Option<u64>,
    /// Your name, for the audit log
    #[arg(long, value_name = "NAME", env = "USER", default_value = "", hide_default_value = true, value_parser = by)]
    by: String,
}

impl ApplyArgs {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let copy = self.copy.read()?;
        if self.prune {
            // This fails on a node that does not know sources, and that would therefore delete everybody's documents.
            UnseenEdits::list(connection, &copy, Vec::new()).await?;
        }
        let request = pb::ApplyRequest {
            running: self.running.map_or(0, i32::from),
            prune: self.prune,
            dry_run: self.dry_run,
            no_wait: self.no_wait,
            by: self.by.clone(),
            edited_version: self.edited,
            ..copy.apply_request()
        };
        let response =
            connection.client().ask(request, async |node, request| node.definitions().apply(request).await).await;
        let mut response = match response {
            Ok(response) => response,
            Err(status) => return Err(self.explain(connection, &copy, status).await),
        };
        response.absent_journeys.retain(|journey| !copy.has_left_out(&journey.owner));
        let note = documents::no_documents_note(&copy.files);
        let result = text(&response, self.dry_run, self.running.unwrap_or_default());
        let lines = note.into_iter().chain([result]).chain(response.absent_journeys.iter().map(absence));
        Ok(CommandOutput::new(json::from_pb(&response), lines.collect::<Vec<_>>().join("\n")))
    }

    /// Adds the edits that have caused a refusal, which do not fit into a status.
    async fn explain(&self, connection: &ClusterConnection, copy: &WorkingCopy, status: Status) -> CliError {
        if status.get_details_error_info().is_some_and(|info| info.reason == "UNSEEN_EDITS")
            && let Ok(edits) = UnseenEdits::in_the_way(connection, copy, self.prune).await
            && !edits.by_name.is_empty()
            && let Ok(refusal) = edits.refusal(connection, &self.copy.arguments()).await
        {
            return refusal;
        }
        failure(status)
    }
}

fn absence(pb::Definition { id, owner, .. }: &pb::Definition) -> String {
    format!(
        "warning: Journey/{id} has left {owner}, and still sends: apply all your files with --prune, or run \
         `baton delete journey {id}`"
    )
}

pub(super) fn text(response: &pb::ApplyResponse, dry_run: bool, running: EnrolmentAction) -> String {
    let pb::ApplyResponse { version, changed, unchanged_count, pending_shards, warnings, deleted, .. } = response;
    let mut lines = changed.clone();
    let verb = if dry_run { "would be deleted" } else { "deleted" };
    lines.extend(deleted.iter().map(|pb::DeletedDefinition { name, enrolment_count, enrolments_exit }| {
        let enrolments = counted(enrolment_count, "enrolment");
        match (enrolment_count, if *enrolments_exit { EnrolmentAction::Exit } else { running }) {
            (0, _) => format!("{name} {verb}"),
            (_, EnrolmentAction::Finish) => {
                format!("{name} {verb}: {enrolments} will finish (use `--running exit` to end enrolments immediately)")
            }
            (_, EnrolmentAction::Exit) => format!("{name} {verb}: {enrolments} will exit"),
        }
    }));
    let gone = if deleted.is_empty() { String::new() } else { format!(", {} {verb}", deleted.len()) };
    let documents = |count: usize| counted(count, "document");
    lines.push(match (changed.len(), dry_run) {
        (0, _) if deleted.is_empty() => {
            format!("nothing changed: still at version {version}, {} unchanged", counted(unchanged_count, "document"))
        }
        (0, true) => format!("{} would be deleted from version {version}", documents(deleted.len())),
        (0, false) => format!("version {version}: {} deleted", documents(deleted.len())),
        (count, true) => {
            format!("{} would be published{gone}, {unchanged_count} unchanged from version {version}", documents(count))
        }
        (count, false) => {
            format!("version {version}: {} published{gone}, {unchanged_count} unchanged", documents(count))
        }
    });
    if !pending_shards.is_empty() {
        let shards = counted(pending_shards.len(), "shard");
        let are = agreeing(pending_shards.len(), "is", "are");
        lines.push(format!("{shards} {are} not using this version yet: {pending_shards:?}"));
    }
    lines.extend(warning_lines(warnings, &response.warning_details));
    lines.join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_text_says_what_was_published() {
        let check =
            |response, dry_run, expected: &str| assert_eq!(text(&response, dry_run, EnrolmentAction::Finish), expected);
        let changed = vec!["Journey/a".to_owned()];
        let published = pb::ApplyResponse { version: 2, changed, unchanged_count: 5, ..Default::default() };
        check(published.clone(), false, "Journey/a\nversion 2: 1 document published, 5 unchanged");
        check(published.clone(), true, "Journey/a\n1 document would be published, 5 unchanged from version 2");
        let nothing = pb::ApplyResponse { changed: vec![], ..published.clone() };
        check(nothing, false, "nothing changed: still at version 2, 5 documents unchanged");
        let warned = pb::ApplyResponse { warnings: vec!["no link".to_owned()], ..published.clone() };
        check(warned, false, "Journey/a\nversion 2: 1 document published, 5 unchanged\nwarning: no link");
        let pending = pb::ApplyResponse { pending_shards: vec![1, 4], ..published };
        check(
            pending,
            false,
            "Journey/a\nversion 2: 1 document published, 5 unchanged\n2 shards are not using this version yet: [1, 4]",
        );
    }
}

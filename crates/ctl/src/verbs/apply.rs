//! `baton apply`

use baton_wire::json;
use baton_wire::pb::v1 as pb;

use super::delete::{Running, failure};
use super::documents::{self, Sources};
use crate::verbs::by::by;
use crate::{Answer, Connection, Exit, Failure};

/// Publish documents.
#[derive(Debug, clap::Args)]
pub struct Apply {
    #[command(flatten)]
    sources: Sources,
    /// Also delete every published document that is not in these files
    #[arg(long)]
    prune: bool,
    /// What happens to customers who are in a journey that is pruned [default: finish]
    #[arg(long, value_enum, requires = "prune")]
    running: Option<Running>,
    /// Say what would happen, and publish nothing
    #[arg(long)]
    dry_run: bool,
    /// Do not wait until every shard decides under the new version
    #[arg(long)]
    no_wait: bool,
    /// The version that the documents were taken from: publish nothing if one of them was changed since
    #[arg(long, value_name = "VERSION")]
    edited: Option<u64>,
    /// Who asks
    #[arg(long, env = "USER", default_value = "", hide_default_value = true, value_parser = by)]
    by: String,
}

impl Apply {
    pub(super) async fn run(self, connection: &Connection) -> Result<Answer, Failure> {
        let files = self.sources.read()?;
        let (note, running) = (documents::note(&files), self.running.unwrap_or_default());
        let request = pb::ApplyRequest {
            files,
            running: running.into(),
            prune: self.prune,
            dry_run: self.dry_run,
            no_wait: self.no_wait,
            by: self.by,
            edited_version: self.edited,
            ..pb::ApplyRequest::default()
        };
        let response =
            connection.client().ask(request, async |node, request| node.definitions().apply(request).await).await;
        let response = response.map_err(failure)?;
        if self.prune && !response.pruned {
            let problem =
                format!("the node ignored --prune and deleted nothing; version {} is in force", response.version);
            return Err(Failure::new(Exit::Refused, problem, "upgrade all nodes first"));
        }
        let text = note.into_iter().chain([text(&response, self.dry_run, running)]).collect::<Vec<_>>().join("\n");
        Ok(Answer::new(json::from_pb(&response), text))
    }
}

pub(super) fn text(response: &pb::ApplyResponse, dry_run: bool, running: Running) -> String {
    let pb::ApplyResponse { version, changed, unchanged_count, pending_shards, warnings, deleted, .. } = response;
    let mut lines = changed.clone();
    let verb = if dry_run { "would be deleted" } else { "deleted" };
    lines.extend(deleted.iter().map(|pb::DeletedDefinition { name, enrolment_count }| {
        match (enrolment_count, running) {
            (0, _) => format!("{name} {verb}"),
            (count, Running::Finish) => {
                format!("{name} {verb}: {count} enrolments finish (`--running exit` ends them)")
            }
            (count, Running::Exit) => format!("{name} {verb}: {count} enrolments exit"),
        }
    }));
    let gone = if deleted.is_empty() { String::new() } else { format!(", {} {verb}", deleted.len()) };
    lines.push(match (changed.len(), dry_run) {
        (0, _) if deleted.is_empty() => {
            format!("nothing changed: version {version} stays, with all {unchanged_count} documents of the set")
        }
        (0, true) => format!("{} documents would be deleted from version {version}", deleted.len()),
        (0, false) => format!("version {version}: {} documents deleted", deleted.len()),
        (count, true) => {
            format!("{count} documents would be published{gone}, {unchanged_count} are as in version {version}")
        }
        (count, false) => format!("version {version}: {count} documents published{gone}, {unchanged_count} unchanged"),
    });
    if !pending_shards.is_empty() {
        lines.push(format!("{} shards do not decide under it yet: {pending_shards:?}", pending_shards.len()));
    }
    lines.extend(warnings.iter().map(|warning| format!("warning: {warning}")));
    lines.join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_text_says_what_was_published() {
        let check = |response, dry_run, expected: &str| assert_eq!(text(&response, dry_run, Running::Finish), expected);
        let changed = vec!["Journey/a".to_owned()];
        let published = pb::ApplyResponse { version: 2, changed, unchanged_count: 5, ..Default::default() };
        check(published.clone(), false, "Journey/a\nversion 2: 1 documents published, 5 unchanged");
        check(published.clone(), true, "Journey/a\n1 documents would be published, 5 are as in version 2");
        let nothing = pb::ApplyResponse { changed: vec![], ..published.clone() };
        check(nothing, false, "nothing changed: version 2 stays, with all 5 documents of the set");
        let warned = pb::ApplyResponse { warnings: vec!["no link".to_owned()], ..published.clone() };
        check(warned, false, "Journey/a\nversion 2: 1 documents published, 5 unchanged\nwarning: no link");
        let pending = pb::ApplyResponse { pending_shards: vec![1, 4], ..published };
        check(
            pending,
            false,
            "Journey/a\nversion 2: 1 documents published, 5 unchanged\n2 shards do not decide under it yet: [1, 4]",
        );
    }
}

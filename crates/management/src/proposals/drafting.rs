//! Completes a proposal with its changes, patch, preview and statistics, and stores it.

use baton_control::definitions::requests::{ApplyRequest, DocumentChange, DocumentView, change_to_pb};
use baton_jobs::results::earnings::journey_insight;
use baton_model::authorship::DocumentAuthorship;
use baton_model::ids::DefinitionsVersion;
use baton_rpc::deadline::CallDeadline;
use baton_rpc::request::invalid_field;
use baton_rpc::status::RpcError;
use baton_wire::pb::v1 as pb;
use baton_wire::proposal::new_file;
use jiff::Timestamp;

use super::ProposalService;
use crate::patch::patch;

/// The most text that the changed documents of a proposal may have, before and after the change each.
const TEXT_BYTES_MAX: usize = 128 * 1024;

/// The most journeys of a proposal whose statistics are shown with it.
const JOURNEYS_MAX: usize = 8;

impl ProposalService {
    /// Stores the proposal to publish `files`. A proposal that is only a note has no files.
    pub(super) async fn complete_and_store(
        &self,
        deadline: CallDeadline,
        mut proposal: pb::Proposal,
        files: Vec<pb::DocumentFile>,
    ) -> Result<pb::Proposal, RpcError> {
        self.publisher.check_disk()?;
        let details = proposal.details.get_or_insert_default();
        if !proposal.is_note {
            let edited = Some(DefinitionsVersion(proposal.base_version));
            let request =
                ApplyRequest { sources: files, dry_run: true, base_version: edited, ..ApplyRequest::default() };
            let mut changes = self.store().apply(&request).await?.changed;
            changes.iter_mut().for_each(fit_in_place);
            changes.retain(|change| change.before.as_ref().is_none_or(|before| before.text != change.text));
            check_size(&changes)?;
            proposal.documents = changes.iter().map(|change| change.name.clone()).collect();
            details.patch = patch_of(&changes);
            details.changes = changes
                .into_iter()
                .map(|change| change_to_pb(DocumentChange { users: Vec::new(), ..change }))
                .collect();
            // A large cluster may not be able to count in time, which must not keep a proposal from being stored.
            let request =
                pb::PreviewRequest { files: self.store().files_for_changes(&details.changes).await?, sample_size: 0 };
            details.preview =
                self.insights.0.preview_across_shards(deadline.at_most(deadline.remaining() / 2), &request).await.ok();
            if let Some(preview) = &mut details.preview {
                let is_changed = |id: &str| proposal.documents.contains(&format!("Journey/{id}"));
                preview.journeys.retain(|it| is_changed(&it.journey) || it.r#move + it.exit + it.enter + it.send > 0);
            }
        }
        if proposal.finding.is_none() {
            (details.insights, details.experiments) = self.results(deadline, &proposal.documents, 0).await?;
        }
        Ok(self.store().propose(proposal).await?)
    }

    /// What the published journeys among the documents earned in the last `days`, or ever for 0, and their experiments.
    pub(super) async fn results(
        &self,
        deadline: CallDeadline,
        documents: &[String],
        days: u32,
    ) -> Result<(Vec<pb::JourneyInsight>, Vec<pb::JourneyExperiment>), RpcError> {
        let library = self.store().newest();
        let mut insights = Vec::new();
        let mut all = Vec::new();
        let journeys = documents.iter().filter_map(|name| name.strip_prefix("Journey/"));
        let journeys: Vec<_> = journeys.filter(|id| library.current().journeys.contains_key(*id)).collect();
        for id in journeys.into_iter().take(JOURNEYS_MAX) {
            let request =
                pb::StatsRequest { journey: id.to_owned(), days, limit_experiments: true, ..Default::default() };
            let pb::StatsResponse { rows, experiments, .. } =
                self.insights.0.stats_across_shards(deadline, &request).await?;
            insights.extend(rows.first().map(|row| journey_insight(row, &experiments, pb::Attribution::LastTouch)));
            all.extend(
                experiments
                    .into_iter()
                    .map(|it| pb::JourneyExperiment { journey: id.to_owned(), experiment: Some(it) }),
            );
        }
        Ok((insights, all))
    }
}

fn check_size(changes: &[DocumentChange]) -> Result<(), RpcError> {
    let longer = |change: &DocumentChange| change.text.len().max(change.before.as_ref().map_or(0, |it| it.text.len()));
    let problem = match changes.iter().map(longer).sum() {
        0 => "the documents are published as they are: change one of them".to_owned(),
        1..=TEXT_BYTES_MAX => return Ok(()),
        _ => format!(
            "the changed documents have more than {} KiB: divide them among several proposals",
            TEXT_BYTES_MAX / 1024
        ),
    };
    Err(invalid_field("files", problem).into())
}

/// Gives a document the marker and the line end that it needs in the place of the published one in its file.
fn fit_in_place(change: &mut DocumentChange) {
    let before = change.before.as_ref().map_or("\n", |before| before.text.as_str());
    let line_end = if before.contains("\r\n") { "\r\n" } else { "\n" };
    if before.starts_with("---") && !change.text.lines().any(|line| line.starts_with("---")) {
        change.text.insert_str(0, &format!("---{line_end}"));
    }
    if before.ends_with('\n') && !change.text.ends_with('\n') {
        change.text.push_str(line_end);
    }
}

fn patch_of(changes: &[DocumentChange]) -> String {
    let absent = |name: &str| DocumentView {
        kind: String::new(),
        id: String::new(),
        version: DefinitionsVersion(0),
        published_at: Timestamp::UNIX_EPOCH,
        file: new_file(name),
        first_line: 1,
        text: String::new(),
        authorship: DocumentAuthorship::default(),
    };
    let before: Vec<_> = changes.iter().map(|it| it.before.clone().unwrap_or_else(|| absent(&it.name))).collect();
    patch(&before.iter().zip(changes.iter().map(|change| change.text.as_str())).collect::<Vec<_>>())
}

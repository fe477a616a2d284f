//! `baton proposal`

use baton_client::Node;
use baton_wire::json;
use baton_wire::pb::v1 as pb;
use baton_wire::proposal::{STATES, is_fit};
use baton_wire::spreadsheet::csv;
use tonic::{Code, Status};

use super::by::by;
use super::documents::DocumentPaths;
use super::insights::earnings;
use super::journey::preview::effects;
use super::journey::stats::experiments;
use crate::display::{document_error, format_time};
use crate::table::non_empty_table;
use crate::{CliError, ClusterConnection, CommandOutput};

/// Propose changes of documents, and approve or reject proposals.
#[derive(Debug, clap::Subcommand)]
pub enum ProposalVerb {
    /// Propose changed documents, without publishing them
    Create(ProposalCreateArgs),
    /// List proposals, newest first
    List {
        /// Only proposals in this state
        #[arg(long, value_name = "STATE", value_parser = STATES)]
        state: Option<String>,
        /// Print CSV
        #[arg(long)]
        csv: bool,
    },
    /// Show a proposal with its reason, evidence, preview and patch
    Show {
        /// Number of the proposal
        number: u64,
        /// Print only the patch, for `git apply`
        #[arg(long)]
        patch: bool,
    },
    /// Publish a proposal that somebody else has made
    Approve(ProposalDecideArgs),
    /// Reject a proposal, or dismiss a note
    Reject(ProposalDecideArgs),
    /// Run the daily review now
    Review,
}

/// A new proposal.
#[derive(Debug, clap::Args)]
pub struct ProposalCreateArgs {
    #[command(flatten)]
    sources: DocumentPaths,
    /// What you propose, in one line
    #[arg(long, value_name = "TEXT")]
    title: String,
    /// Why you propose it
    #[arg(long, value_name = "TEXT")]
    reason: String,
    /// What supports it; the statistics of the changed journeys are added automatically
    #[arg(long, value_name = "TEXT", default_value = "", hide_default_value = true)]
    evidence: String,
    /// Version that your edits are based on; nothing is proposed if one of the documents has changed since
    #[arg(long, value_name = "VERSION")]
    edited: Option<u64>,
    /// Your name, as the author
    #[arg(long, value_name = "NAME", env = "USER", default_value = "", hide_default_value = true, value_parser = by)]
    by: String,
}

/// A decision on a proposal.
#[derive(Debug, clap::Args)]
pub struct ProposalDecideArgs {
    /// Number of the proposal
    number: u64,
    /// Comment for the author; required to reject a change
    #[arg(long, value_name = "TEXT", default_value = "", hide_default_value = true)]
    comment: String,
    /// Your name, as the reviewer
    #[arg(long, value_name = "NAME", env = "USER", default_value = "", hide_default_value = true, value_parser = by)]
    by: String,
}

impl ProposalVerb {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        self.call(connection.client()).await.map_err(|error| match error {
            ProposalCommandError::Call(status)
                if matches!(status.code(), Code::FailedPrecondition | Code::NotFound) =>
            {
                CliError { advice: "see `baton proposal list`".to_owned(), ..status.into() }
            }
            ProposalCommandError::Call(status) => status.into(),
            ProposalCommandError::Other(failure) => failure,
        })
    }

    async fn call(self, client: &baton_client::Client) -> Result<CommandOutput, ProposalCommandError> {
        let decision = |ProposalDecideArgs { number, comment, by }| pb::DecideProposalRequest {
            workspace: 0,
            number,
            by,
            comment,
        };
        Ok(match self {
            Self::Create(ProposalCreateArgs { sources, title, reason, evidence, edited, by }) => {
                let request = pb::CreateProposalRequest {
                    files: sources.read()?,
                    title,
                    reason,
                    evidence,
                    edited_version: edited,
                    by,
                    ..Default::default()
                };
                let made =
                    client.ask(request, async |node: Node, request| node.proposals().create(request).await).await?;
                let text =
                    format!("proposal {0} is open; another person can run `baton proposal approve {0}`", made.number);
                CommandOutput::new(json::from_pb(&made), text)
            }
            Self::List { state, csv: as_csv } => {
                let request = pb::ListProposalsRequest { workspace: 0, state: state.unwrap_or_default() };
                let all = client.ask(request, async |node: Node, request| node.proposals().list(request).await).await?;
                CommandOutput::new(
                    json::from_pb(&all),
                    if as_csv { csv(&all.proposals) } else { list(&all, "no proposals") },
                )
            }
            Self::Show { number, patch } => {
                let request = pb::GetProposalRequest { workspace: 0, number };
                let proposal =
                    client.ask(request, async |node: Node, request| node.proposals().get(request).await).await?;
                let details = proposal.details.clone().unwrap_or_default();
                let text = if patch { details.patch } else { text(&proposal, &details) };
                CommandOutput { is_verbatim: patch, ..CommandOutput::new(json::from_pb(&proposal), text) }
            }
            Self::Approve(verb) => {
                let call = async |node: Node, request| node.proposals().approve(request).await;
                let approved = client.ask(decision(verb), call).await?;
                let reminder =
                    if is_fit(&approved) { "" } else { "\nRun `baton pull` to bring this change into your files" };
                let text = format!("published as version {}{reminder}", approved.published_version);
                CommandOutput::new(json::from_pb(&approved), text)
            }
            Self::Reject(verb) => {
                let call = async |node: Node, request| node.proposals().reject(request).await;
                let rejected = client.ask(decision(verb), call).await?;
                CommandOutput::new(json::from_pb(&rejected), format!("proposal {} is rejected", rejected.number))
            }
            Self::Review => {
                let call = async |node: Node, request| node.proposals().review(request).await;
                let added = client.ask(pb::ReviewRequest::default(), call).await?;
                CommandOutput::new(json::from_pb(&added), list(&added, "the review found nothing new"))
            }
        })
    }
}

#[derive(Debug, thiserror::Error)]
enum ProposalCommandError {
    #[error(transparent)]
    Call(#[from] Status),
    #[error(transparent)]
    Other(#[from] CliError),
}

fn list(all: &pb::ListProposalsResponse, otherwise: &str) -> String {
    let row = |it: &pb::Proposal| {
        [it.number.to_string(), state(it), format_time(it.create_time), it.author.clone(), it.title.clone()]
    };
    non_empty_table(["NUMBER", "STATE", "CREATED", "AUTHOR", "TITLE"], all.proposals.iter().map(row))
        .unwrap_or_else(|| otherwise.to_owned())
}

fn state(proposal: &pb::Proposal) -> String {
    format!("{}{}", proposal.state, if proposal.is_note { " (note)" } else { "" })
}

fn text(proposal: &pb::Proposal, details: &pb::ProposalDetails) -> String {
    let pb::Proposal { number, title, author, base_version, reviewer, comment, .. } = proposal;
    let results = |insights: &[pb::JourneyInsight], of_journeys: &[pb::JourneyExperiment]| {
        let all: Vec<_> = of_journeys.iter().filter_map(|it| it.experiment.clone()).collect();
        [earnings(insights), experiments::text(&all)].into_iter().flatten().collect::<Vec<_>>().join("\n\n")
    };
    let gain = proposal.finding.as_ref().and_then(|finding| finding.monthly_gain);
    let decision = format!("{} by {reviewer} at {}\n{comment}", proposal.state, format_time(proposal.review_time));
    let competing = details.competing.iter().map(|other| format!("approving it makes proposal {other} outdated"));
    let problems = details.errors.iter().map(document_error).chain(details.warnings.iter().cloned()).chain(competing);
    let sections = [
        ("Decision", if reviewer.is_empty() { String::new() } else { decision }),
        ("Reason", details.reason.clone()),
        (
            "Expected gain in 30 days, after costs",
            gain.map_or_else(String::new, |it| format!("{:.2} ({:.2} to {:.2})", it.estimate, it.low, it.high)),
        ),
        ("Evidence", format!("{}\n{}", details.evidence, results(&details.insights, &details.experiments))),
        (
            "Effect on enrolments",
            details.preview.as_ref().filter(|it| !it.journeys.is_empty() || it.counts_withheld).map_or_default(effects),
        ),
        ("Problems", problems.collect::<Vec<_>>().join("\n")),
        ("Since its approval", results(&details.insights_since, &details.experiments_since)),
        ("Patch", details.patch.clone()),
    ];
    let sections = sections.iter().filter(|(_, text)| !text.trim().is_empty());
    let heading = format!(
        "Proposal {number}: {title}\n{}; by {author} at {}; based on version {base_version}",
        state(proposal),
        format_time(proposal.create_time)
    );
    let sections = sections.map(|(name, text)| format!("{name}:\n{}", text.trim_matches('\n')));
    [heading].into_iter().chain(sections).collect::<Vec<_>>().join("\n\n")
}

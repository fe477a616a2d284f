//! `baton customer merge`

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use baton_files::{FileImport, FileOptions, ImportOpenError};
use baton_model::plural::counted;
use baton_wire::json;
use baton_wire::pb::v1 as pb;
use futures::{StreamExt, stream};
use serde_json::json;
use tonic::{Code, Status};

use super::get;
use crate::table::table;
use crate::verbs::backup::bar;
use crate::verbs::by::by;
use crate::verbs::paging::Pages;
use crate::{CliError, CliExit, ClusterConnection, CommandOutput};

/// How many pairs of a file are merged in parallel.
const CONCURRENCY: usize = 32;

/// The columns of a file.
const FROM_COLUMN: &str = "from_customer_id";
const INTO_COLUMN: &str = "customer_id";

/// Merge one customer into another, or all pairs in a file.
#[derive(Debug, clap::Args)]
pub struct CustomerMergeArgs {
    /// ID of the customer who is absorbed
    #[arg(required_unless_present = "many", conflicts_with = "many")]
    from: Option<String>,
    /// ID of the customer who remains
    #[arg(required_unless_present = "many")]
    into: Option<String>,
    /// CSV, JSON or .xlsx file with the columns `from_customer_id` and `customer_id`
    #[arg(long, value_name = "FILE", group = "many")]
    file: Option<PathBuf>,
    /// Merge each subscriber whose ID was made from their address into the customer who has claimed that address
    #[arg(long, group = "many")]
    subscribers: bool,
    /// Reason, shown in the customer's timeline
    #[arg(long, value_name = "TEXT", required_unless_present = "subscribers")]
    reason: Option<String>,
    /// Show what the merge would do, and change nothing
    #[arg(long)]
    dry_run: bool,
    /// Your name, for the customer's timeline
    #[arg(long, value_name = "NAME", env = "USER", default_value = "", hide_default_value = true, value_parser = by)]
    by: String,
    #[command(flatten)]
    file_options: FileOptions,
}

struct MergePair {
    /// How a problem refers to the pair.
    label: String,
    from: String,
    into: String,
}

impl CustomerMergeArgs {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        if let Some(file) = &self.file {
            return self.merge_all(connection, self.read(file)?).await;
        }
        if self.subscribers {
            return self.merge_subscribers(connection).await;
        }
        let from = self.from.as_deref().unwrap_or_default();
        let into = self.into.as_deref().unwrap_or_default();
        let response = self.merge(connection, from, into).await?;
        let shown = json::from_pb(&response);
        let customer = response.customer.unwrap_or_default();
        let into = &customer.customer_id;
        let (exit, text) = match response.state.as_str() {
            "refused" => (CliExit::Refused, format!("refused ({}): {}", response.reason, response.message)),
            "in_progress" => {
                (CliExit::Success, format!("the merge of {from} into {into} has begun, and completes by itself"))
            }
            "preview" => {
                let mut lines = vec![format!("would merge {from} into {into}, with this result:")];
                lines.push(get::text(&customer, &shown["customer"]["traits"]));
                lines.extend(response.decisions.into_iter().map(|decision| decision.summary));
                (CliExit::Success, lines.join("\n"))
            }
            _ => (CliExit::Success, format!("{from} is merged into {into}")),
        };
        Ok(CommandOutput { exit, ..CommandOutput::new(shown, text) })
    }

    async fn merge(
        &self,
        connection: &ClusterConnection,
        from: &str,
        into: &str,
    ) -> Result<pb::MergeCustomersResponse, Status> {
        let request = pb::MergeCustomersRequest {
            workspace: 0,
            customer_id: into.to_owned(),
            from_customer_id: from.to_owned(),
            by: self.by.clone(),
            reason: self.reason.clone().unwrap_or_else(|| "the subscriber's address belongs to this id".to_owned()),
            dry_run: self.dry_run,
        };
        let call = async |node: baton_client::Node, request| node.customers().merge(request).await;
        connection.client().ask_about(into, request, call).await
    }

    async fn merge_subscribers(&self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let mut found = Vec::new();
        let mut pages = Pages::new(connection, pb::ListPairsRequest::default());
        while let Some(page) = pages.try_next().await? {
            found.extend(page.pairs);
        }
        let pairs = found.iter().filter(|pair| pair.obstacle.is_empty()).map(|pair| MergePair {
            label: format!("customer {}", pair.customer_id),
            from: pair.subscriber_id.clone(),
            into: pair.customer_id.clone(),
        });
        let mut output = self.merge_all(connection, pairs.collect()).await?;
        output.value["pairs"] = found.iter().map(json::from_pb).collect();
        if found.is_empty() {
            "no subscriber shares their address with another customer".clone_into(&mut output.text);
            return Ok(output);
        }
        if found.iter().any(|pair| !pair.obstacle.is_empty()) {
            output.text +=
                "\nif another pair is one person, run `baton customer merge SUBSCRIBER CUSTOMER --reason TEXT`";
        }
        let rows = found.into_iter().map(|pair| [pair.subscriber_id, pair.customer_id, pair.obstacle]);
        output.text = format!("{}\n{}", table(["SUBSCRIBER", "CUSTOMER", "NOT MERGED BECAUSE"], rows), output.text);
        Ok(output)
    }

    /// A pair that is refused does not stop the others.
    async fn merge_all(
        &self,
        connection: &ClusterConnection,
        pairs: Vec<MergePair>,
    ) -> Result<CommandOutput, CliError> {
        let bar = bar(pairs.len() as u64, "{bar:30} {pos}/{len} customers {eta}");
        // A customer cannot be merged while they absorb another, so the later links of a chain go last, one at a time.
        let primaries: BTreeSet<_> = pairs.iter().map(|pair| &pair.into).collect();
        let (chained, others): (Vec<_>, Vec<_>) = pairs.iter().partition(|pair| primaries.contains(&pair.from));
        let [others, chained] = [(others, CONCURRENCY), (chained, 1)].map(|(pairs, at_once)| {
            let merges = stream::iter(pairs);
            merges
                .map(move |pair| async move { (pair, self.merge(connection, &pair.from, &pair.into).await) })
                .buffered(at_once)
        });
        let mut merges = others.chain(chained);
        let mut problems = Vec::new();
        while let Some((MergePair { label, from, .. }, response)) = merges.next().await {
            match response {
                Ok(response) if response.reason.is_empty() => {}
                Ok(refused) => problems.push(format!("{label}: {from}: {} ({})", refused.message, refused.reason)),
                Err(status) if matches!(status.code(), Code::NotFound | Code::InvalidArgument) => {
                    problems.push(format!("{label}: {}", status.message()));
                }
                Err(status) => return Err(status.into()),
            }
            bar.inc(1);
        }
        bar.finish_and_clear();
        let verb = if self.dry_run { "would merge" } else { "merged" };
        let merged = pairs.len() - problems.len();
        let value = json!({"merged": merged, "problems": problems});
        let exit = if problems.is_empty() { CliExit::Success } else { CliExit::Incomplete };
        problems.push(format!("{verb} {merged} of {}", counted(pairs.len(), "customer")));
        Ok(CommandOutput { exit, ..CommandOutput::new(value, problems.join("\n")) })
    }

    /// A merge cannot be undone, so one invalid row refuses the whole file.
    fn read(&self, path: &Path) -> Result<Vec<MergePair>, CliError> {
        let refused = |message| {
            CliError::new(CliExit::Refused, message, format!("each row needs `{FROM_COLUMN}` and `{INTO_COLUMN}`"))
        };
        let file = FileImport::for_ids(path, &[FROM_COLUMN, INTO_COLUMN], self.file_options.clone());
        let file = file.map_err(|error| match error {
            ImportOpenError::File(error) => CliError::file(path, &error),
            error => refused(error.to_string()),
        })?;
        let pairs = file.ids().map_err(|error| CliError::file(path, &error))?.map(|row| {
            let (line, ids) = row.map_err(|error| refused(format!("{error}; nothing was merged")))?;
            Ok(MergePair { label: format!("line {line}"), from: ids[0].clone(), into: ids[1].clone() })
        });
        pairs.collect()
    }
}

//! `baton code`

use std::path::PathBuf;

use baton_files::{CodeList, FileOptions, InputFile, read_codes};
use baton_model::plural::counted;
use baton_wire::json;
use baton_wire::limits::PAGE_SIZE_MAX;
use baton_wire::pb::v1 as pb;

use super::by::by;
use super::columns;
use crate::table::table;
use crate::{CliError, CliExit, ClusterConnection, CommandOutput};

/// Manage the pools of single-use codes.
#[derive(Debug, clap::Subcommand)]
pub enum CodeVerb {
    /// Add the codes in a file to a pool
    Upload(CodeUploadArgs),
    /// List the pools, with the number of codes that each has left
    List,
    /// Delete a pool that no template uses
    Delete {
        /// ID of the pool
        pool: String,
        /// Your name, for the audit log
        #[arg(
            long,
            value_name = "NAME",
            env = "USER",
            default_value = "",
            hide_default_value = true,
            value_parser = by
        )]
        by: String,
    },
}

/// Add the codes in a file to a pool.
#[derive(Debug, clap::Args)]
pub struct CodeUploadArgs {
    /// ID of the pool, which is created if necessary
    pool: String,
    /// List with one code on each line, or a CSV or Excel table
    file: PathBuf,
    /// Column that has the codes [default: the only one, or the one named like `Code`]
    #[arg(long, value_name = "NAME")]
    column: Option<String>,
    #[command(flatten)]
    options: FileOptions,
}

impl CodeVerb {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let client = connection.client();
        match self {
            Self::Upload(verb) => verb.run(connection).await,
            Self::List => {
                let request = pb::ListPoolsRequest::default();
                let list = client.ask(request, async |node, request| node.codes().list(request).await).await?;
                let rows = list.pools.iter().map(|pool| {
                    let [available, given, retired] =
                        [pool.available, pool.given, pool.retired].map(|it| it.to_string());
                    [pool.id.clone(), available, given, retired, pool.templates.join(", ")]
                });
                let text = table(["POOL", "AVAILABLE", "GIVEN", "RETIRED", "TEMPLATES"], rows);
                Ok(CommandOutput::new(json::from_pb(&list), text))
            }
            Self::Delete { pool, by } => {
                let request = pb::DeletePoolRequest { workspace: 0, pool, by };
                let response = client.ask(request, async |node, request| node.codes().delete(request).await).await?;
                let text = if response.deleted { "deleted" } else { "no such pool" };
                Ok(CommandOutput::new(json::from_pb(&response), text))
            }
        }
    }
}

impl CodeUploadArgs {
    async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let Self { pool, file, column, options } = self;
        let opened = InputFile::open(&file).map_err(|error| CliError::file(&file, &error))?;
        let CodeList { codes, description, column } =
            read_codes(opened, column.as_deref(), options).map_err(|error| {
                let advice = "give a list with one code on each line, or name the column with --column";
                CliError::new(CliExit::Refused, format!("{}: {error}", file.display()), advice)
            })?;
        let mut total = pb::UploadCodesResponse::default();
        for some in codes.chunks(PAGE_SIZE_MAX) {
            let request = pb::UploadCodesRequest { workspace: 0, pool: pool.clone(), codes: some.to_vec() };
            let response =
                connection.client().ask(request, async |node, request| node.codes().upload(request).await).await?;
            total.pool = response.pool;
            total.added += response.added;
            total.forgotten_pools.extend(response.forgotten_pools);
        }
        total.forgotten_pools.dedup();
        let text = format!(
            "{}\n\nfound {description}\nadded {}, and skipped {} that a pool has or has given out; the pool {pool} has {} \
             available",
            columns::table(&[column]),
            counted(total.added, "code"),
            codes.len() as u64 - u64::from(total.added),
            total.pool.as_ref().map_or(0, |pool| pool.available)
        );
        Ok(CommandOutput::new(json::from_pb(&total), text))
    }
}

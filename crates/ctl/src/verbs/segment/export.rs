//! `baton segment export`

use std::collections::BTreeSet;
use std::io::{self, Write};
use std::path::PathBuf;
use std::time::Duration;

use baton_model::plural::counted;
use baton_wire::json;
use baton_wire::pb::v1 as pb;
use baton_wire::spreadsheet::members_csv;
use serde_json::{Value, json};

use crate::verbs::paging::{PAGE_SIZE, Pages};
use crate::verbs::polling::poll_until;
use crate::{CliError, CliExit, ClusterConnection, CommandOutput, private_file};

/// Write the members of a segment to a file.
#[derive(Debug, clap::Args)]
pub struct ExportSegmentArgs {
    /// ID of the segment
    segment: String,
    /// File to write, ending in `.csv` or `.jsonl`; it is readable only by you, and appears only when it is complete
    file: PathBuf,
    /// Traits to include, such as `email,address.city`
    #[arg(short, long = "trait", value_name = "NAME", value_delimiter = ',')]
    traits: Vec<String>,
    /// Leave out the fields that say which messages each member may get
    #[arg(long)]
    without_permissions: bool,
}

impl ExportSegmentArgs {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let Self { segment, file, traits, without_permissions } = self;
        let is_csv = match file.extension().unwrap_or_default().to_string_lossy().to_lowercase().as_str() {
            "csv" => true,
            "jsonl" | "ndjson" => false,
            _ => return Err(CliError::usage("the file name does not show a format", "end it in .csv or .jsonl")),
        };
        check_complete(connection, &segment).await?;
        let traits: Vec<_> = traits.iter().map(|name| name.trim().to_owned()).collect();
        let failed = |error: io::Error| CliError::file(&file, &error);
        let mut partial = private_file::temporary_beside(&file).map_err(failed)?;
        let mut count = 0;
        let mut absent = traits.iter().collect::<BTreeSet<_>>();
        let request = pb::ListMembersRequest {
            segment,
            trait_names: traits.clone(),
            include_permissions: !without_permissions,
            page_size: PAGE_SIZE,
            ..Default::default()
        };
        let mut pages = Pages::new(connection, request);
        while let Some(page) = pages.try_next().await? {
            let members: Vec<_> = page.members.iter().map(to_json).collect();
            count += members.len();
            absent.retain(|name| members.iter().all(|member| member["traits"][name].is_null()));
            if is_csv {
                partial.write_all(&members_csv(&pages.request, &page.members)).map_err(failed)?;
            } else {
                let lines: String = members.iter().map(|member| member.to_string() + "\n").collect();
                partial.write_all(lines.as_bytes()).map_err(failed)?;
            }
        }
        partial.persist(&file).map_err(|error| failed(error.error))?;
        let mut lines = vec![format!("{} written to {}", counted(count, "member"), file.display())];
        lines.extend(absent.iter().map(|name| format!("warning: no member has the trait `{name}`")));
        Ok(CommandOutput::new(json!({"members": count, "absent_traits": absent}), lines.join("\n")))
    }
}

/// For how long an export waits for a segment that is being built.
const BUILD_WAIT_MAX: Duration = Duration::from_secs(10);

/// Refuses a segment whose export would silently lack members.
async fn check_complete(connection: &ClusterConnection, segment: &str) -> Result<(), CliError> {
    let fetch = || async { Ok(super::sizes(connection).await?.segments.into_iter().find(|it| it.id == segment)) };
    let is_settled = |size: &Option<pb::SegmentSize>| size.as_ref().is_none_or(|size| !size.building);
    let size = poll_until(BUILD_WAIT_MAX, BUILD_WAIT_MAX / 50, fetch, is_settled).await?;
    let (exit, problem, advice) = match size {
        None => (CliExit::NotFound, "does not exist", "`baton segment list` shows the segments"),
        Some(size) if size.building => (
            CliExit::Unavailable,
            "is still building after a publish",
            "try again when `baton segment list` no longer says so",
        ),
        Some(_) => return Ok(()),
    };
    Err(CliError::new(exit, format!("segment `{segment}` {problem}"), advice))
}

fn to_json(member: &pb::Member) -> Value {
    let mut shown = json::from_pb(member);
    let traits = Some(shown["traits"].take()).filter(Value::is_object);
    let mut row = json!({"customer_id": member.customer_id, "traits": traits.unwrap_or_else(|| json!({}))});
    if !member.permissions.is_empty() {
        row["permissions"] = shown["permissions"].take();
    }
    row
}

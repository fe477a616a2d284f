//! `baton journey audience`

use std::path::PathBuf;

use baton_model::plural::counted;
use baton_wire::json;
use baton_wire::pb::v1 as pb;

use crate::verbs::documents::DocumentSources;
use crate::verbs::paging::Pages;
use crate::{CliError, ClusterConnection, CommandOutput, table};

/// Enough to find a value that one in a few hundred customers lacks.
const SAMPLE_SIZE: u64 = 1_000;

/// Show who would receive a message.
#[derive(Debug, clap::Args)]
pub struct JourneyAudienceArgs {
    /// ID of the journey
    journey: String,
    /// ID of a message step in the journey [default: the first that each customer reaches]
    step: Option<String>,
    /// File or directory of documents to count with, as if they were published now
    #[arg(short, long = "file", value_name = "PATH")]
    files: Vec<PathBuf>,
    /// Stop after a sample of the customers
    #[arg(long)]
    sample: bool,
}

impl JourneyAudienceArgs {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let Self { journey, step, files, sample } = self;
        let files = if files.is_empty() { Vec::new() } else { DocumentSources { files }.read()? };
        let request = pb::GetAudienceRequest {
            journey,
            step: step.unwrap_or_default(),
            files,
            include_warnings: true,
            ..Default::default()
        };
        let audience = count(connection, request, sample).await?;
        Ok(CommandOutput::new(json::from_pb(&audience), text(&audience)))
    }
}

/// Counts an audience page by page, to the end or until the sample is large enough.
pub(in crate::verbs) async fn count(
    connection: &ClusterConnection,
    request: pb::GetAudienceRequest,
    is_sample: bool,
) -> Result<pb::Audience, CliError> {
    let mut pages = Pages::new(connection, request);
    let mut audience = pb::Audience::default();
    let mut warnings = Vec::new();
    while let Some(page) = pages.try_next().await? {
        // Each page includes the counts of the earlier ones.
        audience = page;
        warnings.append(&mut audience.warnings);
        pages.request.include_warnings = false;
        if is_sample && audience.sample.is_some_and(|sample| sample.customers >= SAMPLE_SIZE) {
            break;
        }
    }
    Ok(pb::Audience { warnings, ..audience })
}

pub(in crate::verbs) fn text(audience: &pb::Audience) -> String {
    let all = [
        ("sent", &audience.sent),
        ("deferred", &audience.held),
        ("not sent", &audience.not_sent),
        ("not enrolled", &audience.kept_out),
    ];
    let rows = all.into_iter().flat_map(|(outcome, counts)| {
        counts
            .iter()
            .map(move |one| [outcome.to_owned(), one.name.clone(), one.count.to_string(), one.customer_ids.join(" ")])
    });
    let mut lines = vec![table(["WOULD BE", "REASON", "CUSTOMERS", "EXAMPLES"], rows)];
    if let Some(sample) = audience.sample.filter(|sample| sample.is_partial) {
        lines.push(format!(
            "this is a sample of {}: `baton journey audience` checks all",
            counted(sample.customers, "customer")
        ));
    }
    if !audience.time_zones.is_empty() {
        let name = |zone: &pb::Count| if zone.name.is_empty() { "unknown".to_owned() } else { zone.name.clone() };
        let zones: Vec<_> = audience.time_zones.iter().map(|zone| format!("{} {}", name(zone), zone.count)).collect();
        lines.push(format!("time zones of the recipients: {}", zones.join(", ")));
    }
    for pb::Count { name, count, customer_ids, .. } in &audience.missing_values {
        let examples =
            if customer_ids.is_empty() { String::new() } else { format!(", such as {}", customer_ids.join(", ")) };
        lines.push(format!(
            "warning: `{name}` has no valid value for {}{examples}: add `| default:` or a condition",
            counted(count, "customer")
        ));
    }
    for pb::Count { name, count, customer_ids, .. } in &audience.duplicate_addresses {
        lines.push(format!(
            "warning: {} would get two copies or more, because customers share the same `{name}`, such as {}: \
             `baton customer find` lists the ids of an address, and `baton customer merge` makes them one",
            counted(count, "recipient"),
            customer_ids.join(", ")
        ));
    }
    for pb::Count { name, count, .. } in &audience.short_pools {
        lines.push(format!(
            "warning: the pool `{name}` has {} left, so further messages would wait: add more with `baton code upload`",
            counted(count, "code")
        ));
    }
    lines.extend(
        audience.warnings.iter().map(|warning| format!("warning: {}", crate::display::document_error(warning))),
    );
    lines.join("\n")
}

//! `baton journey audience`

use std::path::PathBuf;

use baton_wire::json;
use baton_wire::pb::v1 as pb;

use crate::verbs::documents::Sources;
use crate::{Answer, Connection, Failure, table};

/// Show who would receive a message.
#[derive(Debug, clap::Args)]
pub struct Audience {
    /// ID of the journey
    journey: String,
    /// ID of a message step in the journey
    step: String,
    /// File or directory of documents to count with, as if they were published now
    #[arg(short, long = "file", value_name = "PATH")]
    files: Vec<PathBuf>,
}

impl Audience {
    pub(super) async fn run(self, connection: &Connection) -> Result<Answer, Failure> {
        let Self { journey, step, files } = self;
        let files = if files.is_empty() { Vec::new() } else { Sources { files }.read()? };
        let mut request = pb::GetAudienceRequest { journey, step, files, ..Default::default() };
        loop {
            let call = async |node: baton_client::Node, request| node.journeys().get_audience(request).await;
            let audience = connection.client().ask(request.clone(), call).await?;
            if audience.next_page_token.is_empty() {
                let all = [
                    ("sent", &audience.sent),
                    ("deferred", &audience.held),
                    ("not sent", &audience.not_sent),
                    ("not enrolled", &audience.kept_out),
                ];
                let rows = all.into_iter().flat_map(|(fate, counts)| {
                    counts.iter().map(move |one| {
                        [fate.to_owned(), one.name.clone(), one.count.to_string(), one.customer_ids.join(" ")]
                    })
                });
                return Ok(Answer::new(
                    json::from_pb(&audience),
                    table(["WOULD BE", "REASON", "CUSTOMERS", "EXAMPLES"], rows),
                ));
            }
            request.page_token = audience.next_page_token;
        }
    }
}

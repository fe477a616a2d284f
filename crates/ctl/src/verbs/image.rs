//! `baton image`

use std::fs::File;
use std::io::Read as _;
use std::path::PathBuf;

use baton_wire::json;
use baton_wire::pb::v1 as pb;

use super::by::by;
use crate::table::table;
use crate::{CliError, ClusterConnection, CommandOutput};

/// Enough of a file for the node to say that it is too large.
const READ_BYTES_MAX: u64 = 2 << 20;

/// Manage images for emails.
#[derive(Debug, clap::Subcommand)]
pub enum ImageVerb {
    /// Upload an image, and print its URL
    Upload {
        /// PNG, JPEG or GIF file of at most 1 MiB
        file: PathBuf,
    },
    /// List all images, newest first
    List,
    /// Delete an image, also from emails that were already sent
    Delete {
        /// ID of the image, which is the end of its URL
        id: String,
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

impl ImageVerb {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let client = connection.client();
        match self {
            Self::Upload { file } => {
                let mut content = Vec::new();
                File::open(&file)
                    .and_then(|opened| opened.take(READ_BYTES_MAX).read_to_end(&mut content))
                    .map_err(|error| CliError::file(&file, &error))?;
                let file_name = file.file_name().unwrap_or_default().to_string_lossy().into_owned();
                let request = pb::UploadImageRequest { workspace: 0, content, file_name };
                let image = client.ask(request, async |node, request| node.images().upload(request).await).await?;
                Ok(CommandOutput::new(json::from_pb(&image), image.url))
            }
            Self::List => {
                let list = client
                    .ask(pb::ListImagesRequest::default(), async |node, request| node.images().list(request).await)
                    .await?;
                let rows = list
                    .images
                    .iter()
                    .map(|image| [image.file_name.clone(), image.bytes.to_string(), image.url.clone()]);
                Ok(CommandOutput::new(json::from_pb(&list), table(["FILE", "BYTES", "URL"], rows)))
            }
            Self::Delete { id, by } => {
                let response = client
                    .ask(pb::DeleteImageRequest { workspace: 0, id, by }, async |node, request| {
                        node.images().delete(request).await
                    })
                    .await?;
                Ok(CommandOutput::new(
                    json::from_pb(&response),
                    if response.deleted { "deleted" } else { "no such image" },
                ))
            }
        }
    }
}

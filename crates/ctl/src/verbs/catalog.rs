//! `baton catalog`

mod upload;

use baton_model::plural::counted;
use baton_wire::json;
use baton_wire::pb::v1 as pb;

use super::paging::{LimitArgs, PAGE_SIZE, Pages, list};
use crate::table::table;
use crate::{CliError, ClusterConnection, CommandOutput};

/// Manage the items of catalogs.
#[derive(Debug, clap::Subcommand)]
pub enum CatalogVerb {
    /// Add or update items from a file
    Upload(upload::CatalogUploadArgs),
    /// List uploaded items
    List(ListItemsArgs),
    /// Remove uploaded items
    Remove {
        /// ID of the catalog
        catalog: String,
        /// IDs of the items to remove
        #[arg(required = true)]
        items: Vec<String>,
    },
}

/// List uploaded items.
#[derive(Debug, clap::Args)]
pub struct ListItemsArgs {
    /// ID of the catalog
    catalog: String,
    #[command(flatten)]
    limit: LimitArgs,
}

impl CatalogVerb {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        match self {
            Self::Upload(verb) => verb.run(connection).await,
            Self::List(verb) => verb.run(connection).await,
            Self::Remove { catalog, items } => {
                let count = remove(connection, &catalog, &items).await?;
                let text = format!("catalog {catalog} has {}", counted(count, "item"));
                Ok(CommandOutput::new(serde_json::json!({"item_count": count}), text))
            }
        }
    }
}

impl ListItemsArgs {
    async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let mut count = 0;
        let listed = item_pages(connection, &self.catalog).collect(&self.limit, |page| {
            count = page.item_count;
            page.items
        });
        let (items, _) = listed.await?;
        let is_truncated = usize::try_from(count).is_ok_and(|count| count > items.len());
        let values: Vec<_> = items.iter().map(json::from_pb).collect();
        let rows = items.iter().zip(&values).map(|(item, value)| [item.id.clone(), value["fields"].to_string()]);
        let text = if items.is_empty() { "no uploaded items".to_owned() } else { table(["ID", "FIELDS"], rows) };
        let text = text + &self.limit.note(is_truncated, "items");
        Ok(CommandOutput::new(list("items", values, is_truncated), text))
    }
}

fn item_pages<'a>(connection: &'a ClusterConnection, catalog: &str) -> Pages<'a, pb::ListItemsRequest> {
    let catalog = catalog.to_owned();
    Pages::new(connection, pb::ListItemsRequest { catalog, page_size: PAGE_SIZE, ..Default::default() })
}

/// Removes items. Returns the number that remain, or 0 if `ids` is empty.
async fn remove(connection: &ClusterConnection, catalog: &str, ids: &[String]) -> Result<u32, CliError> {
    let mut count = 0;
    for some in ids.chunks(baton_wire::limits::PAGE_SIZE_MAX) {
        let request =
            pb::UploadItemsRequest { catalog: catalog.to_owned(), removed: some.to_vec(), ..Default::default() };
        count = send(connection, request).await?.item_count;
    }
    Ok(count)
}

async fn send(
    connection: &ClusterConnection,
    request: pb::UploadItemsRequest,
) -> Result<pb::UploadItemsResponse, CliError> {
    Ok(connection.client().ask(request, async |node, request| node.catalogs().upload(request).await).await?)
}

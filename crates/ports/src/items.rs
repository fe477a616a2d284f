//! Fetches the external content of a message: catalog items, such as products, and attachments.

use baton_model::ids::DefinitionsVersion;
use baton_model::send::Category;
use baton_model::text_id::TemplateId;
use baton_model::value::Fields;
use futures::future::BoxFuture;

use crate::channel::RenderedMessage;

/// Looks up catalog items and downloads attachments.
pub trait ItemResolver: Send + Sync {
    /// Returns the template variables that refer to catalog items, with each id replaced by its item. Completes within
    /// the time limits of the catalogs.
    fn resolve<'a>(
        &'a self,
        version: DefinitionsVersion,
        template: &'a TemplateId,
        vars: &'a Fields,
    ) -> BoxFuture<'a, Result<Fields, ItemsError>>;

    /// Fills in the contents of a message's attachments. Recent downloads are cached.
    fn attach<'a>(
        &'a self,
        message: &'a mut RenderedMessage,
        category: Category,
    ) -> BoxFuture<'a, Result<(), ItemsError>>;
}

/// Why the items or attachments of a message cannot be fetched.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ItemsError {
    /// A retry would fail in the same way.
    #[error("{0}")]
    Permanent(String),
    /// The content is temporarily unavailable, and there is no fallback.
    #[error("{0}")]
    Unavailable(String),
}

//! Reads the history of a model's *fits* (training results), which are stored as revisions of one `Fit` document.

use baton_journey::document::{Document, DocumentKind};
use baton_journey::parse::parse;
use baton_journey::text::SourceText;
use baton_model::ids::DefinitionsVersion;
use baton_ports::errors::DefinitionsError;
use baton_storage::records::{PublishedDocument, ReadRowError, revisions};

use super::requests::DocumentView;
use super::{DefinitionStore, invalid, unavailable, view};

impl DefinitionStore {
    /// Returns at most `limit` fits since the document was last deleted, newest first, each in published and in parsed
    /// form.
    pub async fn fits(&self, id: &str, limit: usize) -> Result<Vec<(DocumentView, Document)>, DefinitionsError> {
        let id = id.to_owned();
        let versions = DefinitionsVersion(0)..=self.version();
        let rows = self.system.read(move |records| {
            let rows = revisions(records, DocumentKind::Fit.name(), &id, versions).take(limit);
            rows.take_while(|row| !row.as_ref().is_ok_and(PublishedDocument::is_deletion))
                .collect::<Result<Vec<_>, ReadRowError>>()
        });
        let mut fits = Vec::new();
        for row in rows.await.map_err(|error| unavailable(&error))? {
            let parsed = parse(&SourceText::new(&row.file, &row.text)).map_err(|errors| invalid(&errors))?;
            fits.extend(parsed.into_iter().next().map(|document| (view(row), document)));
        }
        Ok(fits)
    }
}

//! The recipe that a provider's configuration names.

use std::io;
use std::path::Path;

use baton_journey::DocumentError;
use baton_journey::text::SourceText;
use baton_provider_recipe::{Recipe, built_in};

use crate::error::suggest;

/// Why a recipe cannot be loaded. The message is worded to follow the name of the key.
#[derive(Debug, thiserror::Error)]
pub enum ReadRecipeError {
    /// No built-in recipe has that name.
    #[error("is `{name}`: expected {}, or the path of a recipe file", suggest(name, &built_in().map(|(name, _)| name)))]
    UnknownName {
        /// The name as it was written.
        name: String,
    },
    /// The recipe's file cannot be read.
    #[error("refers to {path}, which cannot be read: {source}")]
    File {
        /// The path as it was written.
        path: String,
        /// Why reading failed.
        source: io::Error,
    },
    /// The recipe does not compile.
    #[error("is invalid:\n{}", .0.iter().map(ToString::to_string).collect::<Vec<_>>().join("\n"))]
    Invalid(Vec<DocumentError>),
}

/// Loads a built-in recipe by its name, or a recipe file by its path.
pub fn read_recipe(name_or_path: &str) -> Result<Recipe, ReadRecipeError> {
    let text = match built_in().into_iter().find(|(name, _)| name.eq_ignore_ascii_case(name_or_path)) {
        Some((_, text)) => text.to_owned(),
        None if name_or_path.contains(['/', '.']) => {
            baton_text::read_small_file(Path::new(name_or_path), SourceText::BYTES_MAX as u64)
                .map_err(|source| ReadRecipeError::File { path: name_or_path.to_owned(), source })?
        }
        None => return Err(ReadRecipeError::UnknownName { name: name_or_path.to_owned() }),
    };
    Recipe::read(name_or_path, &text).map_err(ReadRecipeError::Invalid)
}

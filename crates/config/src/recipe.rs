//! The recipe that a provider's configuration names.

use std::path::Path;

use baton_journey::suggestions::{closest_name, one_of};
use baton_journey::text::SourceText;
use baton_provider_recipe::{Recipe, built_in};

/// Loads a built-in recipe by its name, or a recipe file by its path.
pub fn read_recipe(name_or_path: &str) -> Result<Recipe, String> {
    let text = match built_in().into_iter().find(|(name, _)| name.eq_ignore_ascii_case(name_or_path)) {
        Some((_, text)) => text.to_owned(),
        None if name_or_path.contains(['/', '.']) => {
            baton_text::read_small_file(Path::new(name_or_path), SourceText::BYTES_MAX as u64)
                .map_err(|error| format!("refers to {name_or_path}, which cannot be read: {error}"))?
        }
        None => {
            let names = built_in().map(|(name, _)| name);
            let meant = closest_name(name_or_path, &names).map_or_else(|| one_of(&names), |meant| format!("`{meant}`"));
            return Err(format!("is `{name_or_path}`: expected {meant}, or the path of a recipe file"));
        }
    };
    let faults = |errors: Vec<_>| errors.iter().fold("is invalid:".to_owned(), |all, error| format!("{all}\n{error}"));
    Recipe::read(name_or_path, &text).map_err(faults)
}

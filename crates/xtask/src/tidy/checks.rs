//! The checks, one file each. A check looks at a tree and returns findings; it neither reads nor prints.

mod banned_calls;
mod crate_dependencies;
mod file_names;
mod frameworks;
mod inheritance;
mod links;
mod machine_specific_paths;
mod module_doc;
mod pure_crates;
pub mod quoted_commands;
mod quoted_names;
mod quoted_paths;
mod readability;
mod silenced;
mod string_errors;
mod unfinished;

use super::finding::TidyFinding;
use super::tree::SourceTree;

pub type TidyCheck = fn(&SourceTree) -> Vec<TidyFinding>;

pub const ALL: &[(&str, TidyCheck)] = &[
    ("module_doc", module_doc::check),
    ("file_names", file_names::check),
    ("crate_dependencies", crate_dependencies::check),
    ("frameworks", frameworks::check),
    ("pure_crates", pure_crates::check),
    ("inheritance", inheritance::check),
    ("banned_calls", banned_calls::check),
    ("silenced", silenced::check),
    ("string_errors", string_errors::check),
    ("unfinished", unfinished::check),
    ("readability", readability::check),
    ("quoted_commands", quoted_commands::check),
    ("machine_specific_paths", machine_specific_paths::check),
    ("links", links::check),
    ("quoted_paths", quoted_paths::check),
    ("quoted_names", quoted_names::check),
];

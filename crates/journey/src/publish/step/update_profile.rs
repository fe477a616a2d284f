//! Validates and compiles the `update_profile` step of a journey.

use std::collections::BTreeSet;

use crate::document::step::update_profile::{TRAITS_MAX, UpdateProfileDocument};
use crate::publish::compile_context::CompileContext;
use crate::step::update_profile::UpdateProfileStep;
use crate::text::path::DocumentPath;

pub(crate) fn compile(
    document: &UpdateProfileDocument,
    path: &DocumentPath,
    cx: &mut CompileContext<'_>,
) -> Option<UpdateProfileStep> {
    let UpdateProfileDocument { set, unset, increment, append } = document;
    let named = [
        ("set", set.keys().collect::<Vec<_>>()),
        ("unset", unset.iter().collect()),
        ("increment", increment.keys().collect()),
        ("append", append.keys().collect()),
    ];
    let count = named.iter().map(|(_, names)| names.len()).sum();
    cx.check_len(path, count, "traits", TRAITS_MAX);
    let mut seen = BTreeSet::new();
    for (field, names) in named {
        for name in names {
            let at = path.field(field);
            if name.is_empty() || name.contains('.') {
                cx.error(&at, format!("invalid trait name `{name}`: expected a non-empty name without dots"));
            } else if !seen.insert(name.as_str()) {
                cx.error(&at, format!("trait `{name}` is changed twice in this step: remove one of the changes"));
            }
        }
    }
    let set = cx.bindings(set, &path.field("set"));
    let increment = cx.bindings(increment, &path.field("increment"));
    let append = cx.bindings(append, &path.field("append"));
    Some(UpdateProfileStep { set: set?, unset: unset.clone(), increment: increment?, append: append? })
}

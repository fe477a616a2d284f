//! `emit`.

use crate::document::step::emit::{EmitDocument, PROPERTIES_MAX};
use crate::publish::compile_context::CompileContext;
use crate::step::emit::Emit;
use crate::text::path::Path;

/// An event without a fault.
pub(crate) fn compile(document: &EmitDocument, path: &Path, cx: &mut CompileContext<'_>) -> Option<Emit> {
    let at = path.field("properties");
    cx.check_at_most(&at, document.properties.len(), "properties", PROPERTIES_MAX);
    Some(Emit { event: document.event.clone(), properties: cx.bindings(&document.properties, &at)? })
}

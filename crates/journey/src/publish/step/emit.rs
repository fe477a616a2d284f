//! Validates and compiles the `emit` step of a journey.

use crate::document::step::emit::{EmitDocument, PROPERTIES_MAX};
use crate::publish::compile_context::CompileContext;
use crate::step::emit::EmitStep;
use crate::text::path::DocumentPath;

pub(crate) fn compile(document: &EmitDocument, path: &DocumentPath, cx: &mut CompileContext<'_>) -> Option<EmitStep> {
    let at = path.field("properties");
    cx.check_at_most(&at, document.properties.len(), "properties", PROPERTIES_MAX);
    Some(EmitStep { event: document.event.clone(), properties: cx.bindings(&document.properties, &at)? })
}

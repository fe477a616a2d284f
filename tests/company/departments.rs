//! The story, with one file for each department. Their documents are in `departments/documents`.

pub(crate) mod analytics;
pub(crate) mod marketing;
pub(crate) mod platform;
pub(crate) mod privacy;
pub(crate) mod recovery;
pub(crate) mod shop;
pub(crate) mod support;

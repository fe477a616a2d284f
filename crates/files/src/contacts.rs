//! Lists of contacts, as other products export them. The command line and the console both import through this module.
//!
//! ```text
//! file ─▶ ContactFile (a field per column) ─▶ rows ─▶ ContactImport (combines, batches) ─▶ API ─▶ report
//! ```
//!
//! What each product calls its columns and statuses is data, in `contacts/mappings`.

mod field;
mod file;
mod import;
mod permission;
mod preferences;
mod report;
mod row;
mod single;
mod suggestion;
mod vendor;

pub use field::{ContactField, ContactStatus, UnknownStatus};
pub use file::{ContactColumn, ContactFile, ContactSettings};
pub use import::{ContactImport, ImportLimits};
pub use permission::PermissionHint;
pub use report::{ContactImportReport, RowOutcome, SkippedRows, SourceRow};
pub use single::NewContact;

pub use crate::columns::RowCells;

#[cfg(test)]
mod tests;

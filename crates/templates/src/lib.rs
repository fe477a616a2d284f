//! Compiles and renders message templates, which are written in Liquid with optional HTML or MJML.
//!
//! [`TemplateSet::compile`] runs when documents are published. It reports invalid Liquid, and anything that would fail
//! for every customer, as a [`TemplateCompileError`] with a line and a column. [`TemplateSet::render`] depends only on
//! the template and its variables: it must not read a clock, a file or the network. Printing a missing value is an
//! error that names the variable, and the time and memory that rendering uses are bounded.
//!
//! ```text
//! source ──syntax──▶ LiquidBody ──names, constants, sharing──▶ compile errors
//!                            └────render, filters──▶ text ──html──▶ values escaped ──mjml──▶ email layout
//! ```
//!
//! Recipients share the last of these steps where they can (`layout`).
//!
//! HTML escaping applies to everything except the markup that a document's author wrote.
//!
//! The crate has its own Liquid implementation because the published crates differ from Liquid in much of the language,
//! and none of them offers a source position for every name, decimal arithmetic or resource limits.

mod compiled_part;
mod compiled_template;
mod constants;
mod decimal;
mod error;
mod filters;
mod html;
mod layout;
mod leftovers;
mod links;
mod locale;
mod loop_iteration;
mod mailbox;
mod message_builder;
mod mjml;
mod names;
mod number;
mod order;
mod output;
mod part;
mod reads;
mod references;
mod render;
mod set;
mod sharing;
mod sums;
mod syntax;
mod tracking;
mod unlocalised;
mod utm;
mod value;

pub use mailbox::{InvalidMailbox, mailbox};
pub use set::{TemplateCompileError, TemplateSet, TemplateSource};
pub use tracking::add_tracking;

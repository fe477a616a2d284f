//! Messages from templates, in the Liquid language.
//!
//! A set of documents is compiled when it is published ([`TemplateSet::compile`]); what is no Liquid, or would render for nobody, is refused
//! with its place. Rendering ([`TemplateSet::render`]) is a function of the template and its variables: it reads no clock, no file and no network,
//! printing a value that is missing is an error that names it, and time and memory are bounded.
//!
//! ```text
//! source ──syntax──▶ Body ──names, constants, sharing──▶ faults
//!                      └────render, filters──▶ text ──html──▶ escaped, but for what its author wrote ──mjml──▶ laid out
//! ```
//!
//! The language is an own one, because the published crates read half of Liquid in another way than Liquid does, and none keeps a place for
//! each name, decimals, or bounds.

mod constants;
mod decimal;
mod fault;
mod filters;
mod html;
mod links;
mod mailbox;
mod mjml;
mod names;
mod number;
mod order;
mod output;
mod page;
mod part;
mod parts;
mod reads;
mod render;
mod set;
mod sharing;
mod syntax;
mod template;
mod tracked;
mod turn;
mod value;

pub use mailbox::mailbox;
pub use set::{CompileError, TemplateSet, TemplateSource};
pub use tracked::tracked;

//! Parses, validates and compiles the YAML documents that users publish: journeys, segments, policies, templates,
//! topics, purposes, channels, sources and catalogs.
//!
//! ```text
//! text ──parse──► documents ──publish──► definitions of one version ──DefinitionsLibrary──► customers
//!        │            │
//!        └────────────┴── errors: file, line, column, field, and how to fix it
//! ```
//!
//! [`parse()`] reads a file into [`Document`](document::Document)s, and [`publish()`] validates them as one set and
//! compiles them into [`Definitions`](definitions::Definitions). Both report problems as [`DocumentError`]s. Compiled
//! definitions never refer to a step, template, segment or policy that they do not contain. A
//! [`DefinitionsLibrary`](library::DefinitionsLibrary) provides the current version and loads older ones on demand.
//! [`schema`] describes the documents as a JSON Schema, for editors.
//!
//! This crate does not run journeys: `baton-customer` moves enrolments through their steps. It is pure, and must not
//! depend on an async runtime, a clock, randomness or I/O.

pub mod affected_customers;
pub mod annual_day;
pub mod binding;
pub mod broadcast;
pub mod catalog;
pub mod changes;
pub mod classifier;
pub mod correction;
pub mod definitions;
pub mod design;
pub mod digest;
pub mod document;
pub mod due_date;
mod ended;
pub mod error;
pub mod experiment;
pub mod forecast;
pub mod goal;
pub mod index;
pub mod journey;
pub mod library;
pub mod measure;
pub mod opt_out;
pub mod outline;
pub mod parse;
pub mod property_path;
pub mod publish;
pub mod rebuild;
pub mod recent;
pub mod recommender;
pub mod references;
pub mod revenue;
pub mod schedule;
pub mod schema;
pub mod score;
pub mod segment;
mod selectors;
pub mod short_forms;
pub mod step;
pub mod suggestions;
pub mod sync;
pub mod template;
pub mod text;
pub mod timetable;

pub use baton_model::weekdays;
pub use error::DocumentError;
pub use parse::parse;
pub use publish::publish;

//! Parses Liquid source into a syntax tree.
//!
//! ```text
//! source ──pieces──▶ text, {{ … }}, {% … %} ──tokens──▶ names, numbers, symbols ──▶ LiquidBody
//! ```
//!
//! Parsing takes linear time and its recursion is bounded, so no document can exhaust a node's resources.

pub(crate) mod block;
pub(crate) mod condition;
pub(crate) mod expression;
pub(crate) mod looping;
pub(crate) mod node;
pub(crate) mod parser;
pub(crate) mod pieces;
pub(crate) mod tag;
pub(crate) mod tokens;
mod utc_labels;
pub(crate) mod walk;

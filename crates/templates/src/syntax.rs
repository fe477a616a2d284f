//! The language: source to a tree.
//!
//! ```text
//! source ──pieces──▶ text, {{ … }}, {% … %} ──tokens──▶ names, numbers, signs ──▶ Body
//! ```
//!
//! Reading takes time in proportion to the source, and how deep it calls itself is bounded, so no document can use up a node.

pub(crate) mod block;
pub(crate) mod condition;
pub(crate) mod expression;
pub(crate) mod looping;
pub(crate) mod node;
pub(crate) mod parser;
pub(crate) mod pieces;
pub(crate) mod tag;
pub(crate) mod tokens;
pub(crate) mod walk;

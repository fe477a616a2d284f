//! The marks section: where rows of a given age begin.
//!
//! Section 6. At most one per customer. Layout version 1.

use baton_customer::{RetentionMark, RetentionMarks};

use super::layout::layout_struct;

/// The section's number within the customer.
pub(crate) const SECTION: u8 = 6;
/// The layout this version writes.
pub(crate) const VERSION: u8 = 1;

layout_struct!(RetentionMarks { marks });
layout_struct!(RetentionMark { at, input, record });

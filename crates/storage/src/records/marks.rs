//! The marks section of a customer's state. A mark records the next input and decision record numbers at a point in
//! time, so that retention can find the rows of a given age.
//!
//! Section 6, layout version 1.

use baton_customer::{RetentionMark, RetentionMarks};

use super::layout::layout_struct;

/// The section's number in a customer's state.
pub(crate) const SECTION: u8 = 6;
/// The layout version that this release writes.
pub(crate) const VERSION: u8 = 1;

layout_struct!(RetentionMarks { marks });
layout_struct!(RetentionMark { at, input, record });

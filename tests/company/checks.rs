//! What must hold at the end of the quarter.

pub(crate) mod books;
pub(crate) mod console;
pub(crate) mod coverage;
pub(crate) mod reading;

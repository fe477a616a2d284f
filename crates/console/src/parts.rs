//! What several pages show alike.

pub(crate) mod changes;
pub(crate) mod chart;
pub(crate) mod checks;
pub(crate) mod clock;
pub(crate) mod diff;
pub(crate) mod earnings;
pub(crate) mod fate;
pub(crate) mod figures;
pub(crate) mod forms;
pub(crate) mod health;
pub(crate) mod scan;
pub(crate) mod text;

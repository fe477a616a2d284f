//! HTML components and formatting that several pages share.

pub(crate) mod campaigns;
pub(crate) mod changes;
pub(crate) mod chart;
pub(crate) mod checks;
pub(crate) mod clock;
pub(crate) mod diff;
pub(crate) mod earnings;
pub(crate) mod forms;
pub(crate) mod health;
pub(crate) mod message_status;
pub(crate) mod scan;
pub(crate) mod stats;
pub(crate) mod text;
pub(crate) mod time_zones;

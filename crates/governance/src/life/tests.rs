//! Scenarios of governance, by what they show.

mod alternates;
mod arbitration;
mod attempts;
mod caps;
mod devices;
mod ends;
mod holds;
mod names;
mod properties;
mod quiet_hours;
mod records;
mod rows;
mod spacing;
mod suppression;

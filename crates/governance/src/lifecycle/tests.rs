//! Tests of a message's lifecycle from request to delivery, by topic. Most are text scenarios, which `crate::testing`
//! runs against one in-memory customer.

mod alternates;
mod arbitration;
mod attempts;
mod cancellation;
mod caps;
mod devices;
mod pauses;
mod properties;
mod quiet_hours;
mod records;
mod refusal_details;
mod spacing;
mod stages;
mod suppression;

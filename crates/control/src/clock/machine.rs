//! Reads the operating system's wall clock.

use std::time::SystemTime;

use baton_config::ClockConfig;
use baton_model::time::{from_millis, saturating_add, to_millis};
use jiff::Timestamp;

use super::test_offset::TestOffset;

/// Returns the system time, in whole milliseconds.
#[expect(clippy::disallowed_methods, reason = "all other code reads the system time through this function")]
pub(crate) fn wall() -> Timestamp {
    Timestamp::try_from(SystemTime::now()).map_or(from_millis(0), to_millis)
}

/// The operating system's wall clock, plus an optional offset with which tests simulate clock skew.
#[derive(Debug, Default)]
pub struct SystemClock {
    offset: Option<TestOffset>,
}

impl SystemClock {
    /// Creates the clock, with a test offset if the configuration names a file for it.
    pub fn new(config: &ClockConfig) -> Self {
        Self { offset: config.test_offset_file.clone().map(TestOffset::new) }
    }

    /// The current time.
    pub fn now(&self) -> Timestamp {
        self.offset.as_ref().map_or_else(wall, |offset| saturating_add(wall(), offset.current()))
    }
}

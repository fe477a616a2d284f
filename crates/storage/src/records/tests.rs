//! Tests that the keys and values of rows are read back as they were written, and that malformed ones are rejected.

pub(super) mod made_up;

mod keys;
mod malformed;
mod persistence;
mod round_trip;

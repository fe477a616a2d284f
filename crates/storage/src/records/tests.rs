//! Tests that the keys and values of rows are read back as they were written, and that malformed ones are rejected.

pub(super) mod generator;

mod keys;
mod malformed;
mod persistence;
mod round_trip;

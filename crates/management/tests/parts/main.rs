//! Tests of the crate's logic that needs no node. As unit tests, they would compile all of its services again.

#![expect(clippy::unwrap_used, reason = "a panic fails the test")]

mod catalogs;
mod checksums;
mod cluster_check;
mod cluster_views;
mod diagnostics;
mod images;
mod routes_only;
mod test_clock;

//! The `baton` binary of the sources under test.

use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use baton_local_cluster::{BINARY_VARIABLE, binary_under_test};

/// Returns the binary's path. The first call rebuilds it if necessary.
pub fn baton() -> &'static Path {
    static BINARY: OnceLock<PathBuf> = OnceLock::new();
    BINARY.get_or_init(|| {
        binary_under_test(std::env::var_os(BINARY_VARIABLE), std::env::var_os("CARGO").as_deref()).unwrap()
    })
}

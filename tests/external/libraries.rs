//! The npm, pip and Go packages that tests use. They are installed once, from the lists in `libraries/`.

use std::path::Path;

use crate::Skipped;
use crate::shell::require;

/// Provides `node_modules` in `directory`, and skips the test unless there is a browser too.
pub(crate) async fn for_browser(directory: &Path) -> Result<(), Skipped> {
    require(directory, "command -v chromium").await?;
    link(directory, "node_modules").await
}

/// Provides the virtual environment `venv` in `directory`.
pub(crate) async fn for_python(directory: &Path) -> Result<(), Skipped> {
    link(directory, "venv").await
}

/// Provides `go_modules` in `directory`, which has gRPC for Go and its generators.
pub(crate) async fn for_go(directory: &Path) -> Result<(), Skipped> {
    link(directory, "go_modules").await
}

async fn link(directory: &Path, name: &str) -> Result<(), Skipped> {
    let commands = format!(r#"installed=$("$SOURCES/tests/external/libraries/install" {name}); ln -s "$installed" ."#);
    require(directory, &commands).await
}

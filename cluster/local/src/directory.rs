//! A cluster's directory, with `node-<n>.toml`, `node-<n>.log` and the data in `node-<n>/`.
//!
//! A temporary directory is deleted on drop, unless the caller keeps it. During a panic it is kept, and its path is
//! printed.

use std::io::{self, Write};
use std::path::{Path, PathBuf};

use tempfile::TempDir;

#[derive(Debug)]
pub(crate) struct ClusterDirectory {
    path: PathBuf,
    temporary: Option<TempDir>,
}

impl ClusterDirectory {
    /// Opens `given`, which must not contain a cluster, or creates a temporary directory.
    pub(crate) fn open(given: Option<&Path>) -> io::Result<Self> {
        let Some(given) = given else {
            let temporary = tempfile::Builder::new().prefix("baton-cluster-").tempdir()?;
            return Ok(Self { path: temporary.path().to_path_buf(), temporary: Some(temporary) });
        };
        std::fs::create_dir_all(given)?;
        let directory = Self { path: given.canonicalize()?, temporary: None };
        if directory.settings(1).exists() {
            return Err(io::Error::new(
                io::ErrorKind::AlreadyExists,
                "the directory already contains a cluster: choose another one",
            ));
        }
        Ok(directory)
    }

    pub(crate) fn path(&self) -> &Path {
        &self.path
    }

    /// The configuration file of a node.
    pub(crate) fn settings(&self, number: usize) -> PathBuf {
        self.path.join(format!("node-{number}.toml"))
    }

    /// What a node writes to stdout and stderr.
    pub(crate) fn log(&self, number: usize) -> PathBuf {
        self.path.join(format!("node-{number}.log"))
    }

    /// Returns a node's working directory.
    pub(crate) fn home(&self, number: usize) -> PathBuf {
        self.path.join(format!("node-{number}"))
    }

    /// Disables deletion on drop.
    pub(crate) fn keep(&mut self) {
        if let Some(temporary) = &mut self.temporary {
            temporary.disable_cleanup(true);
        }
    }
}

impl Drop for ClusterDirectory {
    fn drop(&mut self) {
        if std::thread::panicking() {
            self.keep();
            // A failure to write to stderr cannot be reported.
            let _ = writeln!(io::stderr(), "the cluster directory was kept: {}", self.path.display());
        }
    }
}

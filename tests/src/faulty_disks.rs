//! Makes the disk of a real node slow, or lets it hang, through a library that its process preloads.

use std::fs::{self, File};
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use baton_local_cluster::LocalClusterConfig;
use tempfile::TempDir;

/// Controls how long the syncs of each node take.
pub struct FaultyDisks(TempDir);

impl FaultyDisks {
    /// Builds the library with the C compiler.
    pub fn build() -> Self {
        let disks = Self(TempDir::new().unwrap());
        let source = concat!(env!("CARGO_MANIFEST_DIR"), "/src/faulty_disks.c");
        let built = Command::new("cc").args(["-shared", "-fPIC", source, "-o"]).arg(disks.library()).status();
        assert!(built.unwrap().success(), "{source} does not compile");
        disks
    }

    /// Makes every node of the cluster load the library.
    pub fn configure(&self, config: &mut LocalClusterConfig) {
        for node in 1..=config.nodes {
            let variables = [("LD_PRELOAD", self.library()), ("SYNC_DELAY_FILE", self.delay_file(node))];
            let variables = variables.map(|(name, path)| (name.to_owned(), path.display().to_string()));
            config.per_node.entry(node).or_default().environment.extend(variables);
        }
    }

    /// Delays each sync of a node.
    pub fn slow_down(&self, node: usize, delay: Duration) {
        File::create(self.delay_file(node)).unwrap().set_len(delay.as_millis().try_into().unwrap()).unwrap();
    }

    /// Lets no sync of a node finish.
    pub fn hang(&self, node: usize) {
        self.slow_down(node, Duration::from_hours(1));
    }

    /// Ends a node's fault, if it has one.
    pub fn heal(&self, node: usize) {
        let _ = fs::remove_file(self.delay_file(node));
    }

    fn library(&self) -> PathBuf {
        self.0.path().join("faulty_disks.so")
    }

    fn delay_file(&self, node: usize) -> PathBuf {
        self.0.path().join(format!("delay-{node}"))
    }
}

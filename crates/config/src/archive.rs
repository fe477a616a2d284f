//! The section `archive`: continuous backup.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// Where and how often the cluster archives itself. It must be the same on every node.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, Serialize)]
#[serde(default, deny_unknown_fields)]
pub struct ArchiveConfig {
    /// A directory that all nodes share, or `s3://bucket/path`. Without it, nothing is archived.
    pub location: Option<String>,
    /// The URL of a server other than Amazon S3.
    #[serde(deserialize_with = "crate::public::url")]
    pub s3_endpoint: Option<String>,
    /// The age public keys to encrypt to, or `none`. A bucket requires one of the two.
    pub recipients: Vec<String>,
    /// The time between two rounds of archiving new log entries.
    pub interval_seconds: u32,
    /// The time between two bases (full snapshots).
    pub base_hours: u32,
    /// How long a base and its log are kept after the next base is complete.
    pub keep_days: u32,
}

impl ArchiveConfig {
    /// The environment of the process, where the credentials of a bucket are found as by the AWS tools.
    pub fn environment() -> BTreeMap<String, String> {
        std::env::vars_os().filter_map(|(name, value)| name.into_string().ok().zip(value.into_string().ok())).collect()
    }
}

impl Default for ArchiveConfig {
    fn default() -> Self {
        Self {
            location: None,
            s3_endpoint: None,
            recipients: Vec::new(),
            interval_seconds: 5,
            base_hours: 24,
            keep_days: 2,
        }
    }
}

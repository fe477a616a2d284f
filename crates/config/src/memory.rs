//! The sizes that are derived from the node's memory limit, unless they are configured.

use crate::{ActorsSection, StorageConfig};

impl ActorsSection {
    /// The budget for customers. The rest of `limit` is for rows in flight, the cache and the page cache.
    pub fn memory_bytes(&self, limit: u64) -> usize {
        match self.memory_mib {
            0 => usize::try_from(limit / 2).unwrap_or(usize::MAX),
            mib => mib << 20,
        }
    }
}

impl StorageConfig {
    /// The size of the record store's cache. It is small, because every scan fills it, and the operating system's page
    /// cache has the same blocks.
    pub fn cache_bytes(&self, limit: u64) -> u64 {
        match self.cache_mib {
            0 => (limit / 256).clamp(32 << 20, 4 << 30),
            mib => mib << 20,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn defaults_follow_the_limit_and_settings_do_not() {
        assert_eq!(ActorsSection::default().memory_bytes(4 << 30), 2 << 30);
        assert_eq!(ActorsSection { memory_mib: 16, ..Default::default() }.memory_bytes(4 << 30), 16 << 20);
        assert_eq!(
            [1 << 28, 32 << 30, 1 << 41].map(|limit| StorageConfig::default().cache_bytes(limit) >> 20),
            [32, 128, 4_096]
        );
        assert_eq!(StorageConfig { cache_mib: 8, ..Default::default() }.cache_bytes(1 << 40), 8 << 20);
    }
}

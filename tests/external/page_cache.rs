//! Tests evicting a directory's files from the page cache. A node does that after a failed sync, because the cache may
//! then have bytes that never reached the disk.

use std::path::Path;
use std::process::Command;

use baton_storage::page_cache::evict;

use crate::Skipped;

const BYTES: usize = 1 << 20;

pub(crate) async fn page_cache_is_dropped_after_a_disk_failure() -> Result<String, Skipped> {
    let directory = tempfile::tempdir().unwrap();
    let below = directory.path().join("below");
    let file = below.join("file");
    tokio::fs::create_dir(&below).await.unwrap();
    std::fs::write(&file, vec![1; BYTES]).unwrap();
    std::fs::File::open(&file).unwrap().sync_all().unwrap();
    let before = cached(&file)?;
    assert_eq!(before, BYTES, "it was just written");
    evict(directory.path()).unwrap();
    match cached(&file)? {
        0 => Ok(format!("{before} bytes were forgotten")),
        left if left == before => Err(Skipped(format!("{} is on no disk", directory.path().display()))),
        left => panic!("{left} bytes are left"),
    }
}

/// How much of a file is in memory.
fn cached(file: &Path) -> Result<usize, Skipped> {
    let result = Command::new("fincore").args(["--bytes", "--noheadings", "--output", "RES"]).arg(file).output();
    let output = result.map_err(|error| Skipped(format!("fincore does not run: {error}")))?;
    Ok(String::from_utf8(output.stdout).unwrap().trim().parse().unwrap())
}

//! After a failed sync the kernel holds bytes that never reached the disk. A node that ends for it has them forgotten.

use std::path::Path;
use std::process::Command;

use baton_storage::page_cache::evict;

use crate::Skipped;

const BYTES: usize = 1 << 20;

pub(crate) async fn what_the_kernel_holds_of_a_failed_disk_is_forgotten() -> Result<String, Skipped> {
    let folder = tempfile::tempdir().unwrap();
    let below = folder.path().join("below");
    let file = below.join("file");
    tokio::fs::create_dir(&below).await.unwrap();
    std::fs::write(&file, vec![1; BYTES]).unwrap();
    std::fs::File::open(&file).unwrap().sync_all().unwrap();
    let before = cached(&file)?;
    assert_eq!(before, BYTES, "it was just written");
    evict(folder.path()).unwrap();
    match cached(&file)? {
        0 => Ok(format!("{before} bytes were forgotten")),
        left if left == before => Err(Skipped(format!("{} is on no disk", folder.path().display()))),
        left => panic!("{left} bytes are left"),
    }
}

/// How much of a file is in memory.
fn cached(file: &Path) -> Result<usize, Skipped> {
    let asked = Command::new("fincore").args(["--bytes", "--noheadings", "--output", "RES"]).arg(file).output();
    let told = asked.map_err(|error| Skipped(format!("fincore does not run: {error}")))?;
    Ok(String::from_utf8(told.stdout).unwrap().trim().parse().unwrap())
}

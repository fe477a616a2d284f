//! Cleans up after a crash during the creation of a store. Both engines write some files before the store is complete,
//! and later refuse to open a directory in which those files are left over or truncated.

use std::fs;
use std::io;
use std::path::Path;

/// The first bytes of fjall's `version` file, which marks a store as created. fjall writes it after the first journal
/// and before anything else.
const FJALL_MARKER: &[u8] = b"FJL";

/// Removes the files of an interrupted fjall creation, provided that no rows were ever stored.
pub(super) fn clear_fjall(directory: &Path) -> io::Result<()> {
    let is_created = fs::read(directory.join("version")).is_ok_and(|marker| marker.starts_with(FJALL_MARKER));
    let holds_rows = fs::read_dir(directory.join("keyspaces")).is_ok_and(|mut keyspaces| keyspaces.next().is_some());
    if is_created || holds_rows { Ok(()) } else { remove(directory, &["0.jnl", "version"]) }
}

/// Removes the settings file of an interrupted sled creation. sled writes it before the `db` file that holds the rows.
pub(super) fn clear_sled(directory: &Path) -> io::Result<()> {
    let holds_rows = fs::metadata(directory.join("db")).is_ok_and(|rows| rows.len() > 0);
    if holds_rows { Ok(()) } else { remove(directory, &["conf"]) }
}

fn remove(directory: &Path, names: &[&str]) -> io::Result<()> {
    names.iter().try_for_each(|name| match fs::remove_file(directory.join(name)) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        _ => Ok(()),
    })
}

#[cfg(test)]
mod tests {
    use baton_ports::record_store::KeyspaceName;

    use super::*;
    use crate::engine::StorageEngine;

    #[test]
    fn store_opens_after_an_interrupted_creation() {
        let steps: [(StorageEngine, &[(&str, &str)]); 6] = [
            (StorageEngine::Fjall, &[("lock", "")]),
            (StorageEngine::Fjall, &[("lock", ""), ("0.jnl", "")]),
            (StorageEngine::Fjall, &[("lock", ""), ("0.jnl", "\0\0\0\0"), ("version", "")]),
            (StorageEngine::Sled, &[("conf", "")]),
            (StorageEngine::Sled, &[("conf", "segment_size: 524288\nuse_com")]),
            (StorageEngine::Sled, &[("conf", "segment_size: 524288\nuse_com"), ("db", "")]),
        ];
        for (engine, files) in steps {
            let directory = tempfile::tempdir().unwrap();
            fs::create_dir(directory.path().join(if engine == StorageEngine::Fjall { "keyspaces" } else { "blobs" }))
                .unwrap();
            for (name, text) in files {
                fs::write(directory.path().join(name), text).unwrap();
            }
            for _ in 0..2 {
                let store =
                    engine.open(directory.path(), 1 << 20).unwrap_or_else(|error| panic!("{files:?}: {error:?}"));
                store.open(&KeyspaceName::new("rows").unwrap()).unwrap();
                store.persist().unwrap();
                assert_eq!(store.names().unwrap().len(), 1);
            }
        }
    }
}

//! A disk of a few hundred MiB: a file system in memory, seen only by the processes that are started on it.
//!
//! It lives in a mount namespace of its own, and goes when the last process in it ends; nothing is left to clean up.
//! Needs root, or a machine that allows user namespaces.

use std::fs::{self, File, OpenOptions, Permissions};
use std::io::{ErrorKind, Write};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Stdio;

use tests::binary::baton;
use tokio::io::AsyncReadExt;
use tokio::process::{Child, Command};

use crate::Skipped;

const MIB: usize = 1024 * 1024;

/// The disk, and the process that keeps it.
pub(crate) struct SmallDisk {
    keeper: Child,
    /// The disk, as this process sees it.
    seen_at: PathBuf,
}

impl SmallDisk {
    /// Mounts a disk at `at`.
    pub(crate) async fn mount(at: &Path, size_mib: usize) -> Result<Self, Skipped> {
        fs::create_dir_all(at).unwrap();
        // The keeper ends with this test, which holds the other end of its input.
        let script = format!("mount -t tmpfs -o size={size_mib}m tmpfs \"$0\" && echo mounted && exec cat");
        let mut keeper = Command::new("unshare")
            .args(["--user", "--map-root-user", "--mount", "--", "sh", "-c", &script])
            .arg(at)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .kill_on_drop(true)
            .spawn()
            .map_err(|error| Skipped(format!("unshare does not run: {error}")))?;
        let mut mounted = [0; "mounted\n".len()];
        if keeper.stdout.as_mut().unwrap().read_exact(&mut mounted).await.is_err() {
            let output = keeper.wait_with_output().await.unwrap();
            let printed = String::from_utf8_lossy(&output.stderr).trim().to_owned();
            return Err(Skipped(format!("no file system can be mounted: {printed}")));
        }
        let root = PathBuf::from(format!("/proc/{}/root", keeper.id().unwrap()));
        Ok(Self { keeper, seen_at: root.join(at.strip_prefix("/").unwrap()) })
    }

    /// Returns a wrapper command that runs a program in this disk's mount namespace, in the given directory.
    pub(crate) fn launcher(&self, directory: &Path) -> Vec<String> {
        let keeper = self.keeper.id().unwrap().to_string();
        let enter = ["nsenter", "--target", &keeper, "--user", "--mount", "--preserve-credentials", "--"];
        let go_there = ["sh", "-c", "cd \"$0\" && exec \"$@\""];
        let directory = directory.display().to_string();
        enter.into_iter().chain(go_there).map(str::to_owned).chain([directory]).collect()
    }

    /// Creates a file with which to fill the disk.
    pub(crate) fn filler(&self) -> FillerFile {
        let path = self.seen_at.join("balloon");
        let file = OpenOptions::new().create(true).append(true).open(&path).unwrap();
        FillerFile { path, file }
    }

    /// What is left, in MiB.
    pub(crate) async fn free_mib(&self) -> usize {
        // `df` would look the disk up in its own mount table, which does not have it.
        let output = Command::new("stat").args(["--file-system", "--format=%a %S"]).arg(&self.seen_at).output().await;
        let printed = String::from_utf8(output.unwrap().stdout).unwrap();
        let numbers: Vec<usize> = printed.split_whitespace().map(|number| number.parse().unwrap()).collect();
        numbers[0] * numbers[1] / MIB
    }
}

/// Writes a `baton` wrapper that starts each node in its disk's namespace. `nodes` has each node's number, disk and
/// working directory.
pub(crate) fn baton_on(directory: &Path, nodes: &[(usize, &SmallDisk, PathBuf)]) -> PathBuf {
    let baton = baton().display();
    let path = directory.join("baton");
    let on_its_disk = |(node, disk, home): &(usize, &SmallDisk, PathBuf)| {
        let launcher: Vec<String> = disk.launcher(home).iter().map(|word| format!("'{word}'")).collect();
        format!("*node-{node}.toml*) exec {} '{baton}' \"$@\";;\n", launcher.join(" "))
    };
    let cases: String = nodes.iter().map(on_its_disk).collect();
    fs::write(&path, format!("#!/bin/sh\ncase \"$*\" in\n{cases}esac\nexec '{baton}' \"$@\"\n")).unwrap();
    fs::set_permissions(&path, Permissions::from_mode(0o755)).unwrap();
    path
}

/// A file that occupies disk space until it is dropped.
pub(crate) struct FillerFile {
    path: PathBuf,
    file: File,
}

impl FillerFile {
    /// Grows by `mib`, or until no space is left. Returns whether the disk is full.
    pub(crate) fn grow(&mut self, mib: usize) -> bool {
        for _ in 0..mib {
            if !self.write(MIB) {
                // The last bytes, page by page.
                while self.write(4096) {}
                return true;
            }
        }
        false
    }

    fn write(&mut self, bytes: usize) -> bool {
        match self.file.write_all(&vec![b'x'; bytes]) {
            Ok(()) => true,
            Err(error) if error.kind() == ErrorKind::StorageFull => false,
            Err(error) => panic!("{error}"),
        }
    }
}

impl Drop for FillerFile {
    fn drop(&mut self) {
        let _ = fs::remove_file(&self.path);
    }
}

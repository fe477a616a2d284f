//! The container image, without a container engine: the last stage of the Dockerfile is applied to a base from
//! `debootstrap`, with the binary under test in place of the first stage's.

use std::fs;
use std::os::unix::fs::{PermissionsExt, chown};
use std::path::{Path, PathBuf};

use tests::binary::baton;
use tests::page;
use tokio::process::Command;

use crate::Skipped;
use crate::shell::{require, run};

pub(super) struct ContainerImage {
    root: PathBuf,
    /// The id of the user and of their group.
    user: u32,
    directory: String,
    entry_point: Vec<String>,
}

impl ContainerImage {
    pub(super) async fn build(directory: &Path) -> Result<Self, Skipped> {
        require(directory, "[ $(id -u) = 0 ]; command -v debootstrap; bwrap --ro-bind / / true").await?;
        let dockerfile = page::read("cluster/compose/Dockerfile").replace("\\\n", "");
        let root = directory.join("image");
        let mut image = Self { root, user: 0, directory: "/".to_owned(), entry_point: Vec::new() };
        let stage = &dockerfile[dockerfile.rfind("FROM ").unwrap()..];
        for line in stage.lines().filter(|line| !line.starts_with('#')) {
            match line.split_once(' ').unwrap() {
                ("FROM", base) => {
                    let suite = base.strip_prefix("debian:").unwrap().trim_end_matches("-slim");
                    run(directory, &format!("debootstrap --variant=minbase {suite} image")).await;
                }
                ("RUN", commands) => {
                    fs::write(image.root.join("step"), commands).unwrap();
                    run(directory, "bwrap --bind image / --dev /dev --proc /proc sh -e /step; rm image/step").await;
                }
                ("COPY", paths) => {
                    fs::copy(baton(), image.root.join(paths.rsplit_once(" /").unwrap().1)).unwrap();
                }
                ("USER", ids) => image.user = ids.split(':').next().unwrap().parse().unwrap(),
                ("WORKDIR", path) => path.clone_into(&mut image.directory),
                ("ENTRYPOINT", words) => image.entry_point = serde_json::from_str(words).unwrap(),
                ("VOLUME" | "EXPOSE" | "CMD", _) => {}
                other => panic!("{other:?} is not supported"),
            }
        }
        Ok(image)
    }

    /// Returns the command that runs the entry point as the image's user, without privileges and with a read-only root.
    /// `pod` has the file `hosts`, and a directory for each mount path, which comes with whether it is read-only.
    /// An `entry_point` that is not empty replaces the image's.
    pub(super) fn command(&self, pod: &Path, mounts: &[(&str, bool)], entry_point: &[&str]) -> Command {
        let mut command = Command::new("bwrap");
        command.args(["--die-with-parent", "--unshare-pid", "--ro-bind"]).arg(&self.root).arg("/");
        command.args(["--dev", "/dev", "--proc", "/proc", "--chdir", &self.directory]);
        fs::write(self.root.join("etc/hosts"), "").unwrap();
        command.arg("--ro-bind").arg(pod.join("hosts")).arg("/etc/hosts");
        // Outer directories are mounted first.
        let mut mounts = mounts.to_vec();
        mounts.sort_unstable();
        for (path, is_read_only) in mounts {
            let volume = pod.join(&path[1..]);
            fs::create_dir_all(self.root.join(&path[1..])).unwrap();
            // As Kubernetes prepares a volume for `fsGroup`.
            chown(&volume, Some(0), Some(self.user)).unwrap();
            fs::set_permissions(&volume, fs::Permissions::from_mode(0o2770)).unwrap();
            command.arg(if is_read_only { "--ro-bind" } else { "--bind" }).arg(volume).arg(path);
        }
        let user = self.user.to_string();
        command.args(["setpriv", "--reuid", &user, "--regid", &user, "--clear-groups", "--no-new-privs"]);
        if entry_point.is_empty() {
            command.args(&self.entry_point);
        }
        command.args(entry_point);
        command
    }
}

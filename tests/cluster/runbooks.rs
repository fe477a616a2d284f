//! The commands of the manual that set up a secured cluster and replace a disk, run as they are printed with the files of `cluster/`.
//!
//! A host is a loopback address and a directory. `runbooks/hosts.sh` has `ssh`, `scp` and `systemctl` for such hosts.

use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Command;

use tests::binary::baton;
use tests::page;
use tests::waiting::eventually;

use crate::arena::turn;

#[tokio::test(flavor = "multi_thread")]
async fn a_secured_cluster_is_set_up_and_repaired_as_the_manual_says() {
    let _turn = turn().await;
    let shell = Shell::new();
    let said = shell.follow("docs/security.md", "Set up a secured cluster");
    assert!(said.contains("healthy: 3 nodes are ready") && !said.contains("open:"), "{said}");
    assert!(said.contains(&format!("seeds = [\"{}.1:7401\"]", shell.network)), "{said}");
    for secret in ["ada.key", "join.env"] {
        let mode = shell.directory.path().join(secret).metadata().unwrap().permissions().mode();
        assert_eq!(mode & 0o077, 0, "others can read {secret}");
    }

    shell.run("ssh root@node-1.example.internal systemctl stop baton").unwrap();
    std::fs::remove_dir_all(shell.directory.path().join(format!("hosts/{}.1/baton", shell.network))).unwrap();
    shell.follow("docs/operations.md", "A disk is lost");
    let said = eventually("the cluster is healthy", async || shell.run("baton cluster health").ok()).await;
    assert!(said.contains("healthy: 3 nodes are ready"), "{said}");
}

/// The operator's shell, in a checkout.
struct Shell {
    directory: tempfile::TempDir,
    /// The first three numbers of the hosts' addresses.
    network: String,
}

impl Shell {
    fn new() -> Self {
        let directory = tempfile::tempdir().unwrap();
        let files = Path::new(env!("CARGO_MANIFEST_DIR")).join("../cluster");
        std::os::unix::fs::symlink(files, directory.path().join("cluster")).unwrap();
        let [.., high, low] = std::process::id().to_be_bytes();
        Self { directory, network: format!("127.{}.{low}", high.max(1)) }
    }

    /// Runs the commands of a section. Returns what they print.
    fn follow(&self, file: &str, heading: &str) -> String {
        let text = page::read(file);
        let blocks = page::blocks(page::section(&text, heading));
        let script: Vec<&str> =
            blocks.into_iter().filter_map(|(kind, block)| (kind == "sh").then_some(block)).collect();
        assert!(!script.is_empty(), "`{heading}` has no commands");
        self.run(&script.join("\n")).unwrap_or_else(|said| panic!("{heading}: {said}"))
    }

    fn run(&self, script: &str) -> Result<String, String> {
        let script = ["1", "2", "3", "$n"].iter().fold(script.to_owned(), |script, number| {
            script.replace(&format!("node-{number}.example.internal"), &format!("{}.{number}", self.network))
        });
        let path = format!("{}:{}", baton().parent().unwrap().display(), std::env::var("PATH").unwrap());
        let mut shell = Command::new("sh");
        shell.args(["-ec", &format!("{}\n{script}", include_str!("runbooks/hosts.sh"))]);
        shell.env_clear().envs([("PATH", &*path), ("NETWORK", &self.network), ("USER", "ada")]);
        let output = shell.env("HOME", self.directory.path()).current_dir(&self.directory).output().unwrap();
        let said = String::from_utf8_lossy(&output.stdout).into_owned();
        if output.status.success() { Ok(said) } else { Err(said + &String::from_utf8_lossy(&output.stderr)) }
    }
}

impl Drop for Shell {
    fn drop(&mut self) {
        let stopped = self.run("for n in 1 2 3; do ssh root@node-$n.example.internal systemctl stop baton; done");
        if std::thread::panicking() {
            println!("{stopped:?} {:?}", self.run("tail -n 20 hosts/*/log"));
        }
    }
}

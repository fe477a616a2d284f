//! The archive and the Debian package of `cargo xtask dist`, unpacked outside the repository.

use tests::binary::baton;

use crate::Skipped;
use crate::shell::{SOURCES, require, run};

const VERSION: &str = env!("CARGO_PKG_VERSION");

/// The files that state the version, and how.
const VERSIONED: [(&str, &str); 5] = [
    ("CHANGELOG.md", "\n## "),
    ("clients/python/pyproject.toml", "\nversion = \""),
    ("clients/typescript/package.json", "\"version\": \""),
    ("cluster/helm/baton/Chart.yaml", "\nversion: "),
    ("cluster/helm/baton/Chart.yaml", "\nappVersion: \""),
];

pub(crate) async fn they_run_the_demo() -> Result<String, Skipped> {
    let temporary = tempfile::tempdir().unwrap();
    // This test is in `build/<package>/<hash>/out`, below the programs of the workspace.
    let xtask = std::env::current_exe().unwrap().with_file_name("../../../../xtask");
    let directory = temporary.path();
    let baton = baton().display();
    let xtask = xtask.display();
    require(directory, &format!("dpkg-shlibdeps --version\ntest -x '{xtask}'")).await?;
    // Compressing the symbols of a debug build would take most of the time.
    let build = format!(
        "strip -o stripped '{baton}'
        (umask 077; CARGO_MANIFEST_DIR=\"$(cd '{SOURCES}' && pwd)/crates/xtask\" '{xtask}' dist --baton stripped --out .)
        sha256sum --check SHA256SUMS
        mkdir local && tar -xpf baton-{VERSION}-*.tar.gz --strip-components 1 -C local
        dpkg-deb --extract baton_{VERSION}_*.deb root"
    );
    run(directory, &build).await;
    assert_eq!(run(directory, "find local root -mindepth 1 ! -perm -o=r").await, "", "every user can read the files");
    assert!(run(directory, "dpkg-deb --field *.deb Depends").await.contains("libc6 (>="));
    run(directory, "root/usr/bin/baton config check --config root/etc/baton/node.toml").await;
    for prefix in ["local", "root/usr"] {
        let read = |path: &str| std::fs::read_to_string(directory.join(prefix).join(path)).expect(path);
        assert!(read("lib/systemd/system/baton.service").contains("ExecStart=baton serve"));
        assert!(read("share/bash-completion/completions/baton").contains("complete -F"));
        assert!(read("share/baton/proto/baton/v1/event.proto").contains("service EventService"));
        assert!(read("share/baton/journeys/welcome.yaml").contains("kind: Journey"));
        for (path, before) in VERSIONED {
            assert!(read(&format!("share/baton/{path}")).contains(&format!("{before}{VERSION}")), "{path}");
        }
        let report = run(directory, &format!("{prefix}/bin/baton demo --customers 5")).await;
        assert!(report.contains("post-purchase"), "{report}");
    }
    Ok(format!("both contain version {VERSION}"))
}

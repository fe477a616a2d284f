//! The unit with which systemd starts a node.

use std::path::Path;
use std::process::Command;

use tests::binary::baton;

use crate::Skipped;

pub(crate) fn systemd_accepts_it() -> Result<String, Skipped> {
    let unit = Path::new(env!("CARGO_MANIFEST_DIR")).join("../cluster/systemd/baton.service");
    let text = std::fs::read_to_string(unit).unwrap();
    assert!(text.contains("\nStartLimitIntervalSec=0\n"), "it gives up after five quick ends:\n{text}");
    for setting in ["CapabilityBoundingSet=", "SystemCallFilter=@system-service", "UMask=0077"] {
        assert!(text.lines().any(|line| line.starts_with(setting)), "{setting}");
    }
    let directory = tempfile::tempdir().unwrap();
    let here = directory.path().join("baton.service");
    std::fs::write(&here, text.replace("ExecStart=baton", &format!("ExecStart={}", baton().display()))).unwrap();
    let verified = Command::new("systemd-analyze").arg("verify").arg(&here).output();
    let verified = verified.map_err(|error| Skipped(format!("systemd-analyze does not run: {error}")))?;
    let output = String::from_utf8_lossy(&verified.stderr);
    assert!(verified.status.success() && output.is_empty(), "{}: {output}", verified.status);
    Ok("systemd-analyze has nothing to say".to_owned())
}

//! Turns the files of the archive into a Debian package, with the control files in `cluster/debian`.

use std::fs;
use std::path::Path;
use std::process::Command;

use super::{VERSION, copy, output, write};

/// Moves `prefix` into a package in `out`, and returns the package's file name.
pub(super) fn package(root: &Path, prefix: &Path, work: &Path, out: &Path) -> anyhow::Result<String> {
    let sources = root.join("cluster/debian");
    let tree = work.join("debian/baton");
    for file in ["conffiles", "postinst", "postrm", "prerm"] {
        copy(&sources.join(file), &tree.join("DEBIAN").join(file))?;
    }
    copy(&sources.join("node.toml"), &tree.join("etc/baton/node.toml"))?;
    let usr = tree.join("usr");
    fs::rename(prefix, &usr)?;
    fs::rename(usr.join("share/zsh/site-functions"), usr.join("share/zsh/vendor-completions"))?;
    copy(&root.join("LICENSE"), &usr.join("share/doc/baton/copyright"))?;

    // dpkg-shlibdeps requires this file to exist.
    write(&work.join("debian/control"), "")?;
    let libraries = output(Command::new("dpkg-shlibdeps").arg("-O").arg(usr.join("bin/baton")).current_dir(work))?;
    let architecture = output(Command::new("dpkg").arg("--print-architecture"))?;
    let control = fs::read_to_string(sources.join("control"))?
        .replace("${version}", VERSION)
        .replace("${architecture}", &architecture)
        .replace("${libraries}", libraries.trim_start_matches("shlibs:Depends="));
    write(&tree.join("DEBIAN/control"), control)?;

    let name = format!("baton_{VERSION}_{architecture}.deb");
    output(Command::new("chmod").args(["-R", "go=rX,g-s"]).arg(&tree))?;
    output(
        Command::new("dpkg-deb")
            .args(["--root-owner-group", "-Zgzip", "-z6", "--build"])
            .arg(&tree)
            .arg(out.join(&name)),
    )?;
    Ok(name)
}

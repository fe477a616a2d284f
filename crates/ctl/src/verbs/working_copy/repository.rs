//! Gives a directory a *location* that is the same in every clone of its git repository.
//!
//! It reads git's files itself, because the image of a pipeline may have no git, or one that distrusts the checkout.

use std::fs;
use std::path::{Path, PathBuf};

use crate::CliError;

#[derive(Debug, thiserror::Error)]
#[error("expected a name such as `shop`")]
pub(super) struct EmptySourceName;

/// Parses `--source`, which may also be the address of a remote.
pub(super) fn name(text: &str) -> Result<String, EmptySourceName> {
    Some(without_protocol(text.trim())).filter(|name| !name.is_empty()).ok_or(EmptySourceName)
}

/// Returns the name of the repository and the path within it, or else the absolute path. A `name` from the user also
/// applies outside git, where the repository is the current directory.
pub(super) fn locate(directory: &Path, name: Option<&str>) -> Result<String, CliError> {
    let absolute = |path: &Path| Path::new(".").join(path).canonicalize().map_err(|error| CliError::file(path, &error));
    let directory = absolute(directory)?;
    let checkout = directory.ancestors().find(|path| path.join(".git").exists());
    let (name, root) = match (name, checkout) {
        (Some(name), Some(root)) => (name.to_owned(), root.to_owned()),
        (Some(name), None) => (name.to_owned(), absolute(Path::new("."))?),
        (None, root) => root.and_then(|root| Some((remote(root)?, root.to_owned()))).unwrap_or_default(),
    };
    let within = directory.strip_prefix(root).unwrap_or(&directory).to_string_lossy();
    Ok(format!("{name}/{}", within.trim_start_matches('/')).trim_end_matches('/').to_owned())
}

/// Returns the address of the remote `origin`, or else of the first remote.
fn remote(root: &Path) -> Option<String> {
    let config = fs::read_to_string(git_directory(root).join("config")).ok()?;
    let mut section = "";
    let mut remotes = Vec::new();
    for line in config.lines().map(str::trim) {
        if line.starts_with('[') {
            section = line;
        } else if let Some((key, url)) = line.split_once('=')
            && section.starts_with("[remote ")
            && key.trim() == "url"
        {
            remotes.push((section, url.trim().trim_matches('"')));
        }
    }
    let origin = remotes.iter().find(|(section, _)| section.starts_with("[remote \"origin\"]"));
    origin.or(remotes.first()).map(|(_, url)| without_protocol(url))
}

/// In a submodule or a further worktree, `.git` is a file that names the directory.
fn git_directory(root: &Path) -> PathBuf {
    let link = fs::read_to_string(root.join(".git")).unwrap_or_default();
    let directory = root.join(link.strip_prefix("gitdir:").map_or(".git", str::trim));
    directory.join(fs::read_to_string(directory.join("commondir")).unwrap_or_default().trim())
}

/// Removes what differs between the addresses of one repository: the protocol, the port and any credentials.
fn without_protocol(url: &str) -> String {
    let (has_scheme, rest) = url.split_once("://").map_or((false, url), |(_, rest)| (true, rest));
    let name = if rest.starts_with('/') {
        rest.to_owned()
    } else {
        let rest = rest.rsplit_once('@').map_or(rest, |(_, rest)| rest).to_lowercase();
        match rest.split_once(if has_scheme { '/' } else { ':' }) {
            Some((host, path)) => format!("{}/{}", host.split(':').next().unwrap_or(host), path.trim_matches('/')),
            None => rest,
        }
    };
    let name = name.trim_end_matches('/');
    name.strip_suffix(".git").unwrap_or(name).trim_end_matches(['/', '.']).to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_address_of_a_repository_gives_one_source_without_credentials() {
        for url in [
            "https://example.com/acme/shop",
            "https://ci:secret@example.com/Acme/Shop.git/",
            "git@example.com:acme/shop.git",
            "ssh://git@example.com:2222/acme/shop.git",
            "example.com/acme/shop",
        ] {
            assert_eq!(without_protocol(url), "example.com/acme/shop", "{url}");
        }
        assert_eq!(without_protocol("file:///srv/Shop/.git"), "/srv/Shop");
    }

    #[test]
    fn a_worktree_has_the_source_of_its_repository() {
        let directory = tempfile::tempdir().unwrap();
        let root = directory.path().canonicalize().unwrap();
        let remotes = "[remote \"fork\"]\n\turl = a:b\n[remote \"origin\"]\n\turl = git@example.com:shop.git\n";
        for (name, text) in [
            ("main/.git/config", remotes),
            ("main/.git/worktrees/fix/commondir", "../..\n"),
            ("fix/.git", "gitdir: ../main/.git/worktrees/fix\n"),
            ("fix/journeys/a.yaml", ""),
            ("alone/.git/config", "[core]\n"),
        ] {
            fs::create_dir_all(root.join(name).parent().unwrap()).unwrap();
            fs::write(root.join(name), text).unwrap();
        }
        let check = |path, name, expected: &str| assert_eq!(locate(&root.join(path), name).unwrap(), expected);
        check("main", None, "example.com/shop");
        check("fix/journeys", None, "example.com/shop/journeys");
        check("fix/journeys", Some("tea"), "tea/journeys");
        check("alone", None, root.join("alone").to_str().unwrap());
    }
}

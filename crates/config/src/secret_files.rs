//! Secrets in files of their own: `password_file` names a file that holds what `password` would say.
//!
//! The files are read before any value gets its type, so the rest of the configuration knows one form only. No error repeats what such a
//! key says: it may be the secret itself, behind the wrong key.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::Read;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::error::ConfigError;
use super::written::{Data, Place, Written};

/// The keys that take a secret; `*` is any name.
const SECRETS: &[&str] = &[
    "cluster.join_token",
    "delivery.providers.*.authorization",
    "delivery.providers.*.password",
    "delivery.providers.*.secret",
    "embeddings.api_key",
    "keys.*.previous",
    "keys.*.secret",
    "oidc.client_secret",
    "sources.connections.*.password",
    "sources.connections.*.token",
    "sources.secrets.*.previous",
    "sources.secrets.*.secret",
];

/// No password or token is longer. A longer file is the wrong one, and is refused.
const FILE_BYTES_MAX: u64 = 64 * 1024;

/// The folder in which systemd has put the credentials of this service, if it has.
pub(super) fn credentials_folder() -> Option<PathBuf> {
    std::env::var_os("CREDENTIALS_DIRECTORY").filter(|folder| !folder.is_empty()).map(PathBuf::from)
}

/// Puts each secret in the place of the key that names its file. Relative paths begin at `credentials`, if there are any.
pub(super) fn read(all: &mut Written, credentials: Option<&Path>) -> Result<(), ConfigError> {
    read_of_recipes(all, credentials)?;
    SECRETS.iter().try_for_each(|secret| {
        all.visit("", secret, &|fields, prefix, name| replace(fields, prefix, name, credentials, Lines::One))
    })
}

/// How many lines a secret may have.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Lines {
    One,
    /// As a private key.
    Any,
}

/// Every key of a provider with a recipe may come from a file.
fn read_of_recipes(all: &mut Written, credentials: Option<&Path>) -> Result<(), ConfigError> {
    let providers = all
        .table()
        .and_then(|all| all.get_mut("delivery")?.table())
        .and_then(|delivery| delivery.get_mut("providers")?.table());
    for (name, fields) in providers.into_iter().flatten().filter_map(|(name, value)| Some((name, value.table()?))) {
        if fields
            .get("type")
            .is_some_and(|kind| matches!(&kind.data, Data::Text(kind) if kind.eq_ignore_ascii_case("http")))
        {
            let keys: Vec<String> =
                fields.keys().filter_map(|key| key.strip_suffix("_file")).map(str::to_owned).collect();
            let prefix = format!("delivery.providers.{name}.");
            keys.iter().try_for_each(|key| replace(fields, &prefix, key, credentials, Lines::Any))?;
        }
    }
    Ok(())
}

fn replace(
    fields: &mut BTreeMap<String, Written>,
    prefix: &str,
    name: &str,
    credentials: Option<&Path>,
    lines: Lines,
) -> Result<(), ConfigError> {
    let Some(Written { place, data }) = fields.remove(&format!("{name}_file")) else { return Ok(()) };
    let refused = |message: String| ConfigError::new(format!("{prefix}{name}_file"), message).placed(place.clone());
    if let Some(other) = fields.get(name) {
        return Err(refused(format!("conflicts with `{name}` ({}): remove one of them", other.place)));
    }
    let path = match data {
        Data::Text(path) if !path.is_empty() => PathBuf::from(path),
        Data::Text(_) | Data::List(_) | Data::Table(_) => {
            return Err(refused("must be the path of a file".to_owned()));
        }
    };
    let (path, within) = match credentials {
        _ if path.is_absolute() => (path, String::new()),
        Some(folder) => (folder.join(path), format!(" in {}", folder.display())),
        None => (path, " in the working directory".to_owned()),
    };
    let secret = secret_in(&path, lines).map_err(|wrong| refused(format!("refers to a file{within} that {wrong}")))?;
    let place = Place::SecretFile { path: Arc::from(path) };
    fields.insert(name.to_owned(), Written { place, data: Data::Text(secret) });
    Ok(())
}

/// What a file holds, without what editors add: a byte order mark, and line breaks at its end. Spaces may belong to a password.
fn secret_in(path: &Path, lines: Lines) -> Result<String, String> {
    let mut bytes = Vec::new();
    let length = File::open(path).and_then(|file| file.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes));
    let length = length.map_err(|error| format!("cannot be read: {error}"))?;
    if length as u64 > FILE_BYTES_MAX {
        return Err(format!("is larger than {FILE_BYTES_MAX} bytes: it must contain only the secret"));
    }
    let text = String::from_utf8(bytes).ok().filter(|text| !text.contains('\0'));
    let text = text.ok_or("is not valid UTF-8: save it with that encoding")?;
    let secret = text.trim_start_matches('\u{feff}').trim_end_matches(['\r', '\n']);
    if secret.trim().is_empty() {
        return Err("is empty: it must contain the secret".to_owned());
    }
    if lines == Lines::One && secret.contains(['\r', '\n']) {
        return Err("has several lines: it must contain only the secret".to_owned());
    }
    Ok(secret.to_owned())
}

#[cfg(test)]
mod tests;

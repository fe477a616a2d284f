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
use super::inline;
use super::written::{Data, Place, Written};

/// The keys that take a secret; `*` is any name.
const SECRETS: &[&str] = &[
    "cluster.join_token",
    "delivery.providers.*.authorization",
    "delivery.providers.*.password",
    "delivery.providers.*.secret",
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
    SECRETS.iter().try_for_each(|secret| read_below(all, "", secret, credentials))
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
    let providers = table(all)
        .and_then(|all| table(all.get_mut("delivery")?))
        .and_then(|delivery| table(delivery.get_mut("providers")?));
    for (name, fields) in providers.into_iter().flatten().filter_map(|(name, provider)| Some((name, table(provider)?)))
    {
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

fn table(written: &mut Written) -> Option<&mut BTreeMap<String, Written>> {
    inline::open_table(written);
    if let Data::Table(fields) = &mut written.data { Some(fields) } else { None }
}

/// The same for the keys of a table that fit `pattern`. Their whole names begin with `prefix`.
fn read_below(
    written: &mut Written,
    prefix: &str,
    pattern: &str,
    credentials: Option<&Path>,
) -> Result<(), ConfigError> {
    let Some(fields) = table(written) else { return Ok(()) };
    let Some((first, rest)) = pattern.split_once('.') else {
        return replace(fields, prefix, pattern, credentials, Lines::One);
    };
    let mut fitting = fields.iter_mut().filter(|(name, _)| first == "*" || name.as_str() == first);
    fitting.try_for_each(|(name, inner)| read_below(inner, &format!("{prefix}{name}."), rest, credentials))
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
        return Err(refused(format!("is given beside `{name}` ({}): remove one of them", other.place)));
    }
    let path = match data {
        Data::Text(path) if !path.is_empty() => PathBuf::from(path),
        Data::Text(_) | Data::List(_) | Data::Table(_) => {
            return Err(refused("names no file: write its path".to_owned()));
        }
    };
    let (path, within) = match credentials {
        _ if path.is_absolute() => (path, String::new()),
        Some(folder) => (folder.join(path), format!(" in {}", folder.display())),
        None => (path, " in the working directory".to_owned()),
    };
    let secret = secret_in(&path, lines).map_err(|wrong| refused(format!("names a file{within} that {wrong}")))?;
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
        return Err(format!("has more than {FILE_BYTES_MAX} bytes: write the secret alone into it"));
    }
    let text = String::from_utf8(bytes).ok().filter(|text| !text.contains('\0'));
    let text = text.ok_or("is not UTF-8: save it with that encoding")?;
    let secret = text.trim_start_matches('\u{feff}').trim_end_matches(['\r', '\n']);
    if secret.trim().is_empty() {
        return Err("is empty: write the secret into it".to_owned());
    }
    if lines == Lines::One && secret.contains(['\r', '\n']) {
        return Err("has several lines: write the secret alone into it".to_owned());
    }
    Ok(secret.to_owned())
}

#[cfg(test)]
mod tests;

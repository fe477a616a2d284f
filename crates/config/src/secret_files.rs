//! Reads secrets from files: `password_file` names a file that contains the value of `password`.
//!
//! The files are read before deserialisation, so the rest of the configuration sees only the plain key. No error quotes
//! the value of such a key, because it may be the secret itself under the wrong key.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::error::NodeConfigError;
use super::raw_value::{RawData, RawValue, ValueOrigin};

/// The keys that take a secret; `*` is any name.
const SECRETS: &[&str] = &[
    "cluster.join_token",
    "delivery.providers.*.authorization",
    "delivery.providers.*.imap_password",
    "delivery.providers.*.oauth_client_secret",
    "delivery.providers.*.oauth_refresh_token",
    "delivery.providers.*.password",
    "delivery.providers.*.secret",
    "delivery.providers.*.webhook_password",
    "embeddings.api_key",
    "keys.*.previous",
    "keys.*.secret",
    "oidc.client_secret",
    "sources.connections.*.password",
    "sources.connections.*.token",
    "sources.secrets.*.previous",
    "sources.secrets.*.secret",
];

/// The key whose secret is a JSON file, and so has several lines.
const SERVICE_ACCOUNT: &str = "delivery.providers.*.oauth_service_account";

/// No password or token is longer. A longer file is the wrong one, and is refused.
const FILE_BYTES_MAX: u64 = 64 * 1024;

/// Returns the directory with the systemd credentials of this service, if there is one.
pub(super) fn credentials_directory() -> Option<PathBuf> {
    std::env::var_os("CREDENTIALS_DIRECTORY").filter(|directory| !directory.is_empty()).map(PathBuf::from)
}

/// Replaces each `_file` key with the secret in its file. Relative paths are resolved against `credentials`, if given.
pub(super) fn read(all: &mut RawValue, credentials: Option<&Path>) -> Result<(), NodeConfigError> {
    read_recipe_secrets(all, credentials)?;
    all.visit("", SERVICE_ACCOUNT, &|fields, prefix, name| replace(fields, prefix, name, credentials, LineLimit::Any))?;
    SECRETS.iter().try_for_each(|secret| {
        all.visit("", secret, &|fields, prefix, name| replace(fields, prefix, name, credentials, LineLimit::One))
    })
}

/// How many lines a secret may have.
#[derive(Clone, Copy, PartialEq, Eq)]
enum LineLimit {
    One,
    /// Any number, as in a private key.
    Any,
}

/// Every key of a provider with a recipe may come from a file.
fn read_recipe_secrets(all: &mut RawValue, credentials: Option<&Path>) -> Result<(), NodeConfigError> {
    let providers = all
        .table()
        .and_then(|all| all.get_mut("delivery")?.table())
        .and_then(|delivery| delivery.get_mut("providers")?.table());
    for (name, fields) in providers.into_iter().flatten().filter_map(|(name, value)| Some((name, value.table()?))) {
        if fields
            .get("type")
            .is_some_and(|kind| matches!(&kind.data, RawData::Text(kind) if kind.eq_ignore_ascii_case("http")))
        {
            let keys: Vec<String> =
                fields.keys().filter_map(|key| key.strip_suffix("_file")).map(str::to_owned).collect();
            let prefix = format!("delivery.providers.{name}.");
            keys.iter().try_for_each(|key| replace(fields, &prefix, key, credentials, LineLimit::Any))?;
        }
    }
    Ok(())
}

fn replace(
    fields: &mut BTreeMap<String, RawValue>,
    prefix: &str,
    name: &str,
    credentials: Option<&Path>,
    lines: LineLimit,
) -> Result<(), NodeConfigError> {
    let Some(RawValue { origin, data }) = fields.remove(&format!("{name}_file")) else { return Ok(()) };
    let refused =
        |message: String| NodeConfigError::new(format!("{prefix}{name}_file"), message).with_origin(origin.clone());
    if let Some(other) = fields.get(name) {
        return Err(refused(format!("conflicts with `{name}` ({}): remove one of them", other.origin)));
    }
    let path = match data {
        RawData::Text(path) if !path.is_empty() => PathBuf::from(path),
        RawData::Text(_) | RawData::List(_) | RawData::Table(_) => {
            return Err(refused("must be the path of a file".to_owned()));
        }
    };
    let (path, within) = match credentials {
        _ if path.is_absolute() => (path, String::new()),
        Some(directory) => (directory.join(path), format!(" in {}", directory.display())),
        None => (path, " in the working directory".to_owned()),
    };
    let secret =
        read_secret(&path, lines).map_err(|wrong| refused(format!("refers to a file{within} that {wrong}")))?;
    let origin = ValueOrigin::SecretFile { path: Arc::from(path) };
    fields.insert(name.to_owned(), RawValue { origin, data: RawData::Text(secret) });
    Ok(())
}

/// Reads a secret without the trailing line breaks that editors add. Spaces are kept, because they may
/// belong to a password.
fn read_secret(path: &Path, lines: LineLimit) -> Result<String, String> {
    let text = baton_text::read_small_file(path, FILE_BYTES_MAX).map_err(|error| format!("cannot be read: {error}"))?;
    let secret = text.trim_end_matches(['\r', '\n']);
    if secret.trim().is_empty() {
        return Err("is empty: it must contain the secret".to_owned());
    }
    if lines == LineLimit::One && secret.contains(['\r', '\n']) {
        return Err("has several lines: it must contain only the secret".to_owned());
    }
    Ok(secret.to_owned())
}

#[cfg(test)]
mod tests;

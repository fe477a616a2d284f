//! What a configuration says without effect. A node starts with it all the same: it may have for years.

use std::collections::BTreeSet;

use super::error::{ConfigError, meant};
use super::written::Written;
use super::{Config, ProviderConfig, ProviderKind, address, read_recipe};

/// The warnings, each with its place and key.
pub(super) fn of(config: &Config, written: &Written) -> Vec<ConfigError> {
    let mut warnings = Vec::new();
    for (name, provider) in &config.delivery.providers {
        let key = format!("delivery.providers.{name}");
        if let Some(table) = written.find(&key) {
            warnings.extend(unknown_keys(&key, provider, table));
        }
        warnings.extend(without_effect(&key, provider));
    }
    let others = config.node.dial.iter().map(|(name, address)| (format!("node.dial.{name}"), address));
    let advertised = ("node.advertise_peer".to_owned(), &config.node.advertise_peer);
    for (key, address) in others.chain([advertised]).filter(|(_, address)| !address.is_empty()) {
        let wrong = address::host_and_port(address).err();
        warnings.extend(
            wrong.map(|what| ConfigError::new(key, format!("{what}; other nodes cannot connect to it as written"))),
        );
    }
    if config.public.listen.is_some() && config.public.url.is_none() {
        let message = "is set without `public.url`: events are accepted there, but messages will not link to it";
        warnings.push(ConfigError::new("public.listen", message));
    }
    if config.public.is_plaintext() {
        let message = "begins with `http://`, but email clients unsubscribe only over `https://`: use the URL of a \
            proxy that terminates TLS";
        warnings.push(ConfigError::new("public.url", message));
    }
    warnings.into_iter().map(|warning| warning.located(written)).collect()
}

/// Keys that a provider of this type does not have.
fn unknown_keys(key: &str, provider: &ProviderConfig, table: &Written) -> Vec<ConfigError> {
    let provider = serde_json::to_value(provider).unwrap_or_default();
    let known: BTreeSet<&str> = provider.as_object().into_iter().flatten().map(|(name, _)| name.as_str()).collect();
    let known: Vec<&str> = known.into_iter().collect();
    let unknown = table.names().filter(|name| !known.contains(&name.as_str()));
    unknown
        .map(|name| {
            let message = format!(
                "has no effect because this type of provider has no such key: expected {}",
                meant(name, &known)
            );
            ConfigError::new(format!("{key}.{name}"), message)
        })
        .collect()
}

/// Keys that need another one, or another value.
fn without_effect(key: &str, provider: &ProviderConfig) -> Vec<ConfigError> {
    match &provider.kind {
        ProviderKind::Smtp { user: Some(_), password: None, .. } => {
            vec![ConfigError::new(
                format!("{key}.user"),
                "has no effect without `password`: Baton will not authenticate",
            )]
        }
        ProviderKind::Smtp { user: None, password: Some(_), .. } => {
            vec![ConfigError::new(
                format!("{key}.password"),
                "has no effect without `user`: Baton will not authenticate",
            )]
        }
        ProviderKind::Call { hosts, .. } => {
            let never_asked = hosts.iter().filter(|host| as_asked(host) != **host);
            let warning = |host: &String| {
                let message = format!("contains `{host}`, which will never match a request: use `{}`", as_asked(host));
                ConfigError::new(format!("{key}.hosts"), message)
            };
            never_asked.map(warning).collect()
        }
        ProviderKind::Http(config) => {
            // A recipe that cannot be read is an error elsewhere.
            let warnings = read_recipe(&config.recipe).map(|recipe| recipe.warnings()).unwrap_or_default().into_iter();
            warnings.map(|warning| ConfigError::new(format!("{key}.recipe"), warning)).collect()
        }
        ProviderKind::File { .. } | ProviderKind::Webhook { .. } | ProviderKind::Smtp { .. } => Vec::new(),
    }
}

/// A host as requests name it: without `https://`, without a path, in small letters.
fn as_asked(host: &str) -> String {
    let host = host.trim().to_lowercase();
    let (scheme, host) = match host.strip_prefix("http://") {
        Some(host) => ("http://", host),
        None => ("", host.strip_prefix("https://").unwrap_or(&host)),
    };
    format!("{scheme}{}", host.split('/').next().unwrap_or_default())
}

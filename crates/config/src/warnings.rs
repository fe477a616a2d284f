//! Warns about settings that have no effect. They are not errors, because a node may have run with them for years.

use super::error::NodeConfigError;
use super::raw_value::RawValue;
use super::{Config, ProviderKind, ProviderSection, address, read_recipe};

/// Returns the warnings, each with its origin and key.
pub(super) fn collect(config: &Config, raw: &RawValue) -> Vec<NodeConfigError> {
    let mut warnings = Vec::new();
    for (name, provider) in &config.delivery.providers {
        let key = format!("delivery.providers.{name}");
        warnings.extend(without_effect(&key, provider));
        if let ProviderKind::Smtp { inbound, .. } = &provider.kind {
            if inbound.webhook_password.is_some() && config.public.listen.is_none() {
                let message = "has no effect without `public.listen`, which serves the webhook";
                warnings.push(NodeConfigError::new(format!("{key}.webhook_password"), message));
            }
            if inbound.imap_host.is_none() && (inbound.imap_user.is_some() || inbound.imap_password.is_some()) {
                warnings.push(NodeConfigError::new(format!("{key}.imap_host"), "is missing, so no mailbox is read"));
            }
        }
    }
    let others = config.node.dial.iter().map(|(name, address)| (format!("node.dial.{name}"), address));
    let advertised = ("node.advertise_peer".to_owned(), &config.node.advertise_peer);
    for (key, address) in others.chain([advertised]).filter(|(_, address)| !address.is_empty()) {
        let wrong = address::host_and_port(address).err();
        warnings.extend(
            wrong.map(|what| NodeConfigError::new(key, format!("{what}; other nodes cannot connect to it as written"))),
        );
    }
    if config.public.listen.is_some() && config.public.url.is_none() {
        let message = "is set without `public.url`: events are accepted there, but messages will not link to it";
        warnings.push(NodeConfigError::new("public.listen", message));
    }
    if config.public.is_plaintext() {
        let message = "begins with `http://`, but email clients unsubscribe only over `https://`: use the URL of a \
            proxy that terminates TLS";
        warnings.push(NodeConfigError::new("public.url", message));
    }
    warnings.into_iter().map(|warning| warning.with_origin_from(raw)).collect()
}

/// Warns about keys that take effect only with another key or another value.
fn without_effect(key: &str, provider: &ProviderSection) -> Vec<NodeConfigError> {
    match &provider.kind {
        ProviderKind::Smtp { password: Some(_), oauth, inbound, .. }
            if oauth.keys().is_some() && (inbound.imap_host.is_none() || inbound.imap_password.is_some()) =>
        {
            let message = "is used instead of the `oauth_` keys: remove it to log in with OAuth";
            vec![NodeConfigError::new(format!("{key}.password"), message)]
        }
        ProviderKind::Smtp { user: Some(_), password: None, oauth, .. } if oauth.keys().is_none() => {
            vec![NodeConfigError::new(
                format!("{key}.user"),
                "has no effect without `password`: Baton will not authenticate",
            )]
        }
        ProviderKind::Smtp { user: None, password: Some(_), .. } => {
            vec![NodeConfigError::new(
                format!("{key}.password"),
                "has no effect without `user`: Baton will not authenticate",
            )]
        }
        ProviderKind::Call { hosts, .. } => {
            let never_asked = hosts.iter().filter(|host| normalise_host(host) != **host);
            let warning = |host: &String| {
                let message =
                    format!("contains `{host}`, which will never match a request: use `{}`", normalise_host(host));
                NodeConfigError::new(format!("{key}.hosts"), message)
            };
            never_asked.map(warning).collect()
        }
        ProviderKind::Http(config) => {
            // A recipe that cannot be read is an error elsewhere.
            let warnings = read_recipe(&config.recipe).map_or_default(|recipe| recipe.warnings()).into_iter();
            warnings.map(|warning| NodeConfigError::new(format!("{key}.recipe"), warning)).collect()
        }
        ProviderKind::File { .. } | ProviderKind::Webhook { .. } | ProviderKind::Smtp { .. } => Vec::new(),
    }
}

/// Returns a host as requests name it: in lower case, without `https://` or a path.
fn normalise_host(host: &str) -> String {
    let host = host.trim().to_lowercase();
    let (scheme, host) = match host.strip_prefix("http://") {
        Some(host) => ("http://", host),
        None => ("", host.strip_prefix("https://").unwrap_or(&host)),
    };
    format!("{scheme}{}", host.split('/').next().unwrap_or_default())
}

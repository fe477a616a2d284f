//! The capabilities of the configured delivery providers, as far as they affect decisions about messages.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::taxonomy::Channel;
use crate::text_id::ChannelId;

/// The name under which the configuration has the providers of every channel that it does not list.
pub const OTHER_CHANNELS: &str = "*";

/// The limits of the providers, which are listed by name.
///
/// Nodes compare a hash of the `Debug` output, so renaming this type or a field makes releases appear to disagree.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Capabilities {
    /// For how long a provider recognises a repeated attempt by its idempotency key: zero if it takes no key. Providers
    /// that always recognise it are not listed.
    pub key_lifetimes: BTreeMap<String, Duration>,
    /// The device types that a provider reaches. Providers that reach all are not listed.
    pub platforms: BTreeMap<String, Vec<String>>,
    /// The providers that the configuration gives each channel.
    pub channels: BTreeMap<ChannelId, Vec<String>>,
}

impl Capabilities {
    /// Returns the providers of a message: those that its step names, else those of the channel's document, else those
    /// of the configuration.
    pub fn providers_of<'a>(&'a self, step_providers: &'a [String], channel: &'a Channel) -> &'a [String] {
        let configured = || {
            self.channels.get(&channel.id).or_else(|| self.channels.get(OTHER_CHANNELS)).map_or(&[][..], Vec::as_slice)
        };
        [step_providers, &channel.providers].into_iter().find(|names| !names.is_empty()).unwrap_or_else(configured)
    }

    /// Returns whether the provider reaches devices of that type.
    pub fn reaches(&self, provider: &str, platform: &str) -> bool {
        self.platforms.get(provider).is_none_or(|platforms| includes_platform(platforms, platform))
    }
}

/// Returns whether a provider's `platforms` cover a device type as an app has spelled it. An empty list covers all.
pub fn includes_platform(platforms: &[String], platform: &str) -> bool {
    platforms.is_empty() || platforms.iter().any(|served| served.eq_ignore_ascii_case(platform.trim()))
}

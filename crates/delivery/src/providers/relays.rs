//! Builds the ways in which an SMTP provider receives bounces, complaints and replies.

use std::path::Path;
use std::sync::Arc;

use baton_config::SmtpInboundConfig;
use baton_net::TrustedCas;
use baton_providers::Secret;
use baton_providers::imap::ImapMailbox;

use super::{LoginKeys, ProviderSetupError, check_name_in_urls, key_error};

/// The port of IMAP with implicit TLS (RFC 8314).
const IMAP_PORT: u16 = 993;

/// How the answers to an SMTP provider's emails reach Baton.
#[derive(Clone)]
pub struct RelayInbound {
    /// The password with which a mail server posts emails.
    pub webhook_password: Option<Secret>,
    /// The mailbox to read.
    pub mailbox: Option<Arc<ImapMailbox>>,
}

impl RelayInbound {
    pub(super) fn from_config(
        name: &str,
        config: &SmtpInboundConfig,
        logins: LoginKeys<'_>,
        ca: Option<&Path>,
    ) -> Result<Self, ProviderSetupError> {
        let with_ca = ca.map(TrustedCas::from_system_and_file).transpose();
        let with_ca = with_ca.map_err(|error| key_error(name, "ca", format!("cannot be used: {error}")))?;
        let mailbox = |host: &String| {
            Ok(Arc::new(ImapMailbox {
                host: host.clone(),
                port: config.imap_port.unwrap_or(IMAP_PORT),
                login: logins.for_mailbox(name, config)?,
                folder: config.imap_folder.clone().unwrap_or_else(|| "INBOX".to_owned()),
                cas: with_ca.unwrap_or_else(TrustedCas::from_system),
            }))
        };
        let mailbox: Result<_, ProviderSetupError> = config.imap_host.as_ref().map(mailbox).transpose();
        let webhook_password = config.webhook_password.clone().filter(|password| !password.expose().is_empty());
        let inbound = Self { webhook_password, mailbox: mailbox? };
        if inbound.is_configured() {
            check_name_in_urls(name, "`smtp` with a webhook or a mailbox")?;
        }
        Ok(inbound)
    }

    /// Whether there is a webhook or a mailbox.
    pub fn is_configured(&self) -> bool {
        self.webhook_password.is_some() || self.mailbox.is_some()
    }
}

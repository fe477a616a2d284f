//! Chooses how an SMTP provider logs in at its relay and at its mailbox. Each uses its own password if it has one, and
//! otherwise OAuth.

use baton_config::SmtpInboundConfig;
use baton_providers::Secret;
use baton_providers::mail_login::{MailLogin, MailOAuthConfig};

use super::{ProviderSetupError, key_error};

/// The provider's keys that both logins can use.
#[derive(Clone, Copy)]
pub(super) struct LoginKeys<'a> {
    pub(super) user: Option<&'a str>,
    pub(super) password: Option<&'a Secret>,
    pub(super) oauth: Option<MailOAuthConfig<'a>>,
}

impl LoginKeys<'_> {
    /// Returns `None` if the relay is used without a login.
    pub(super) fn for_relay(
        self,
        name: &str,
        inbound: &SmtpInboundConfig,
    ) -> Result<Option<MailLogin>, ProviderSetupError> {
        match (self.user, self.password, self.oauth) {
            (Some(user), Some(password), _) => Ok(Some(MailLogin::with_password(user, password.clone()))),
            (Some(user), None, Some(oauth)) => with_oauth(name, user, oauth).map(Some),
            (None, _, Some(_)) if inbound.imap_host.is_none() => {
                Err(key_error(name, "user", "is missing: OAuth needs the address of the mailbox"))
            }
            _ => Ok(None),
        }
    }

    pub(super) fn for_mailbox(self, name: &str, inbound: &SmtpInboundConfig) -> Result<MailLogin, ProviderSetupError> {
        let missing = |key| key_error(name, key, "is missing: `imap_host` needs it");
        let user = inbound.imap_user.as_deref().or(self.user).ok_or_else(|| missing("imap_user"))?;
        if let (None, Some(oauth)) = (&inbound.imap_password, self.oauth) {
            return with_oauth(name, user, oauth);
        }
        let password = inbound.imap_password.as_ref().or(self.password).ok_or_else(|| missing("imap_password"))?;
        Ok(MailLogin::with_password(user, password.clone()))
    }
}

fn with_oauth(name: &str, user: &str, oauth: MailOAuthConfig<'_>) -> Result<MailLogin, ProviderSetupError> {
    MailLogin::with_oauth(user, oauth).map_err(|error| key_error(name, error.key, error.reason))
}

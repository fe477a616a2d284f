//! The section `oidc`: single sign-on for the console.

use std::collections::BTreeMap;

use baton_model::access::Role;
use baton_providers::Secret;
use serde::{Deserialize, Serialize};

use super::delivery::masked_if_set;
use super::error::NodeConfigError;

/// A session stays valid after the user's account at the provider is removed, so it lasts a week at most.
const SESSION_HOURS_MAX: u32 = 168;

/// The `oidc` section. It is off without an `issuer`.
#[derive(Debug, Clone, Deserialize, Serialize)]
#[serde(default, deny_unknown_fields)]
pub struct OidcConfig {
    /// The identity provider's issuer URL, exactly as its discovery document has it.
    pub issuer: String,
    /// The id under which Baton is registered there.
    pub client_id: String,
    /// The secret of that registration.
    #[serde(serialize_with = "masked_if_set", deserialize_with = "super::non_empty_secret")]
    pub client_secret: Option<Secret>,
    /// The URL of `/console/callback` as browsers reach it.
    pub redirect_url: String,
    /// The scopes to request in addition to `openid`.
    pub scopes: Vec<String>,
    /// Other audiences that an ID token may have beside `client_id`.
    pub audiences: Vec<String>,
    /// The name or the dotted path of the claim that lists a user's groups.
    pub groups_claim: String,
    /// How long a login lasts.
    pub session_hours: u32,
    /// Who has each role: groups, `email:ADDRESS` or `domain:DOMAIN`.
    pub roles: BTreeMap<String, Vec<String>>,
}

impl Default for OidcConfig {
    fn default() -> Self {
        Self {
            issuer: String::new(),
            client_id: String::new(),
            client_secret: None,
            redirect_url: String::new(),
            scopes: vec!["profile".to_owned(), "email".to_owned()],
            audiences: Vec::new(),
            groups_claim: "groups".to_owned(),
            session_hours: 8,
            roles: BTreeMap::new(),
        }
    }
}

impl OidcConfig {
    pub(super) fn check(&self) -> Result<(), NodeConfigError> {
        let refuse = |key: &str, message: &str| Err(NodeConfigError::new(format!("oidc.{key}"), message.to_owned()));
        if !(1..=SESSION_HOURS_MAX).contains(&self.session_hours) {
            return refuse(
                "session_hours",
                &format!("is out of range: expected a value from 1 to {SESSION_HOURS_MAX}"),
            );
        }
        let missing = [
            ("issuer", self.issuer.is_empty()),
            ("client_id", self.client_id.is_empty()),
            ("client_secret", self.client_secret.is_none()),
            ("redirect_url", self.redirect_url.is_empty()),
            ("roles", self.roles.is_empty()),
        ];
        if missing.iter().all(|(_, is_missing)| *is_missing) {
            return Ok(());
        }
        if let Some((key, _)) = missing.iter().find(|(_, is_missing)| *is_missing) {
            return refuse(key, "is required for single sign-on");
        }
        for (key, url) in [("issuer", &self.issuer), ("redirect_url", &self.redirect_url)] {
            let starts = ["https://", "http://localhost:", "http://127.0.0.1:", "http://[::1]:"];
            if url.contains('@') || !starts.iter().any(|start| url.starts_with(start)) {
                return refuse(key, "must be an `https://` URL, or an `http://` URL with a port on this machine");
            }
        }
        if !self.redirect_url.ends_with("/console/callback") {
            return refuse("redirect_url", "must end with `/console/callback`");
        }
        let unknown = self.roles.keys().find_map(|role| role.parse::<Role>().err());
        unknown.map_or(Ok(()), |error| refuse("roles", &format!("has an {error}")))
    }
}

//! The authentication methods of recipes. They contain no credentials, only the *keys* (setting names) under which an
//! account has them.

use serde::Deserialize;

/// How requests to a provider are authenticated.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum RecipeAuth {
    /// A token (RFC 6750).
    Bearer(String),
    /// A user and a password (RFC 7617).
    Basic([String; 2]),
    /// A provider-specific header.
    Header {
        /// The header.
        name: String,
        /// The string that precedes the secret.
        #[serde(default)]
        prefix: String,
        /// The key with the secret.
        value: String,
    },
    /// A token that is fetched with client credentials (RFC 6749 §4.4).
    Oauth {
        /// The key with the URL of the token endpoint.
        url: String,
        /// The key with the client's id.
        id: String,
        /// The key with its secret.
        secret: String,
        /// The requested scope.
        scope: Option<String>,
    },
    /// A token that is fetched as a service account of Google (RFC 7523).
    Google {
        /// The key with the account's JSON.
        key: String,
        /// The requested scope.
        scope: String,
    },
    /// AWS signature version 4.
    Aws {
        /// The signing name, such as `ses`.
        service: String,
        /// The key with the region.
        region: String,
        /// The key with the access key's id.
        id: String,
        /// The key with its secret.
        secret: String,
        /// The key with the token of a session.
        session: Option<String>,
    },
    /// A provider token of Apple, over HTTP/2.
    Apns {
        /// The key with the `.p8` file's text.
        key: String,
        /// The key with its id.
        key_id: String,
        /// The key with the team's id.
        team_id: String,
    },
    /// Web Push: a self-signed token (RFC 8292), and a body encrypted for the browser (RFC 8291).
    Vapid {
        /// The key with the public key.
        public_key: String,
        /// The key with the private one.
        private_key: String,
        /// The key with a contact address for push services.
        subject: String,
    },
}

impl RecipeAuth {
    /// Returns the account keys that this method reads, as `(secret, not secret)`.
    pub(crate) fn keys(&self) -> (Vec<&String>, Vec<&String>) {
        match self {
            Self::Bearer(secret) | Self::Header { value: secret, .. } | Self::Google { key: secret, .. } => {
                (vec![secret], Vec::new())
            }
            Self::Basic([user, password]) => (vec![password], vec![user]),
            Self::Oauth { url, id, secret, .. } => (vec![secret], vec![url, id]),
            Self::Aws { region, id, secret, session, .. } => {
                ([secret].into_iter().chain(session).collect(), vec![region, id])
            }
            Self::Apns { key, key_id, team_id } => (vec![key], vec![key_id, team_id]),
            Self::Vapid { public_key, private_key, subject } => (vec![private_key], vec![public_key, subject]),
        }
    }
}

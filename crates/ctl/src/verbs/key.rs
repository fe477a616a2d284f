//! `baton key`

use std::io::Write;

use baton_client::Node;
use baton_model::access::{Role, WebOrigin};
use baton_wire::json;
use baton_wire::pb::admin::v1 as admin;
use jiff::SignedDuration;

use super::by::by;
use super::duration::parse_duration;
use crate::display::format_time;
use crate::{CliError, ClusterConnection, CommandOutput, table};

/// Manage API keys.
#[derive(Debug, clap::Subcommand)]
pub enum KeyVerb {
    /// Create an API key and print its secret, which is shown only once
    Create(KeyCreateArgs),
    /// List the API keys and when each was last used
    List,
    /// Rotate an API key and print its new secret
    ///
    /// The old secret remains valid for the duration of `--overlap`.
    Rotate(KeyRotateArgs),
    /// Revoke an API key
    ///
    /// The key stops working within a second, including on open streams.
    Revoke(KeyRevokeArgs),
}

/// Create an API key.
#[derive(Debug, clap::Args)]
pub struct KeyCreateArgs {
    /// Name of the API key in records and the audit log, such as `shop-backend`
    name: String,
    /// Comma-separated roles: ingest, read, proposer, author, approver, operator, privacy, backup or admin
    #[arg(
        long = "role",
        value_name = "ROLE",
        value_delimiter = ',',
        required_unless_present_any = ["metrics_only", "browser"]
    )]
    roles: Vec<Role>,
    /// Create a key without roles, which can only read metrics and shard leaders
    #[arg(long, conflicts_with = "roles")]
    metrics_only: bool,
    /// Create a browser key to embed in web pages and apps, which can only send events to the Segment API
    #[arg(long, conflicts_with_all = ["roles", "metrics_only"])]
    browser: bool,
    /// Comma-separated origins that may use a browser key, such as `https://shop.example` or `https://*.shop.example`
    #[arg(long = "origin", value_name = "ORIGIN", value_delimiter = ',', requires = "browser")]
    origins: Vec<WebOrigin>,
    /// Validity period, such as `90d` [default: until the key is revoked]
    #[arg(long = "for", value_name = "DURATION", value_parser = parse_duration)]
    lifetime: Option<SignedDuration>,
    /// Maximum number of requests per second on each node
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u32).range(1..))]
    rate: Option<u32>,
    /// Name to record in the audit log
    #[arg(long, value_name = "NAME", env = "USER", default_value = "", hide_default_value = true, value_parser = by)]
    by: String,
}

/// Rotate an API key.
#[derive(Debug, clap::Args)]
pub struct KeyRotateArgs {
    /// Name of the API key
    name: String,
    /// Period for which the old secret remains valid; use `0s` if it has leaked
    ///
    /// A key has at most two valid secrets, so the overlap of an earlier rotation ends at once.
    #[arg(long, value_name = "DURATION", default_value = "24h", value_parser = parse_duration)]
    overlap: SignedDuration,
    /// Name to record in the audit log
    #[arg(long, value_name = "NAME", env = "USER", default_value = "", hide_default_value = true, value_parser = by)]
    by: String,
}

/// Revoke an API key.
#[derive(Debug, clap::Args)]
pub struct KeyRevokeArgs {
    /// Name of the API key
    name: String,
    /// Name to record in the audit log
    #[arg(long, value_name = "NAME", env = "USER", default_value = "", hide_default_value = true, value_parser = by)]
    by: String,
}

impl KeyVerb {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let client = connection.client();
        let milliseconds = |length: SignedDuration| i64::try_from(length.as_millis()).unwrap_or(i64::MAX);
        match self {
            Self::Create(KeyCreateArgs { name, roles, metrics_only: _, browser, origins, lifetime, rate, by }) => {
                // In the API, 0 means that the key never expires.
                let lifetime_ms = lifetime.map_or(0, |lifetime| milliseconds(lifetime).max(1));
                let roles = roles.iter().map(Role::to_string).collect();
                let origins = origins.iter().map(WebOrigin::to_string).collect();
                let rate = rate.unwrap_or(0);
                let request = admin::CreateKeyRequest { by, name, roles, lifetime_ms, rate, browser, origins };
                Ok(issued_output(
                    &client.tell(request, async |node: Node, request| node.access().create_key(request).await).await?,
                ))
            }
            Self::Rotate(KeyRotateArgs { name, overlap, by }) => {
                let request = admin::RotateKeyRequest { by, name, overlap_ms: milliseconds(overlap) };
                Ok(issued_output(
                    &client.tell(request, async |node: Node, request| node.access().rotate_key(request).await).await?,
                ))
            }
            Self::Revoke(KeyRevokeArgs { name, by }) => {
                let text = format!("revoked API key `{name}`");
                let call = async |node: Node, request| node.access().revoke_key(request).await;
                Ok(CommandOutput::new(
                    json::from_pb(&client.tell(admin::RevokeKeyRequest { by, name }, call).await?),
                    text,
                ))
            }
            Self::List => {
                let call = async |node: Node, request| node.access().list_keys(request).await;
                Ok(list_output(&client.ask(admin::ListKeysRequest {}, call).await?))
            }
        }
    }
}

/// Outputs only the secrets, so that they can be redirected to a file. The explanation goes to standard error.
fn issued_output(issued: &admin::IssuedKey) -> CommandOutput {
    let key = issued.key.clone().unwrap_or_default();
    let old = key
        .previous_expire_time
        .map_or_default(|end| format!(" The old secret is valid until {}.", format_time(Some(end))));
    let name = &key.name;
    let secret = &issued.secret;
    let (notice, text) = if key.browser {
        let notice = format!(
            "Use the write key of `{name}` in web pages and apps, and keep the signing secret on your server. \
             Both are shown only once."
        );
        (notice, format!("write key       {secret}\nsigning secret  {}", issued.signing_secret))
    } else {
        (format!("The secret of `{name}` is shown only once. Store it like a password."), secret.clone())
    };
    // A failed write must not prevent the secret from being printed.
    let _ = writeln!(std::io::stderr(), "{notice}{old}");
    CommandOutput::new(json::from_pb(issued), text)
}

fn list_output(keys: &admin::Keys) -> CommandOutput {
    let or = |text: String, otherwise: &str| if text.is_empty() { otherwise.to_owned() } else { text };
    let row = |key: &admin::Key| {
        let rate = if key.rate == 0 { "-".to_owned() } else { format!("{}/s", key.rate) };
        let expires = or(format_time(key.expire_time), "never");
        let used = or(format_time(key.last_use_time), "never");
        let roles =
            if key.browser { format!("browser {}", key.origins.join(",")) } else { or(key.roles.join(","), "-") };
        [key.name.clone(), roles, rate, expires, used, or(format_time(key.previous_expire_time), "-")]
    };
    let text = if keys.keys.is_empty() {
        "no API keys; create one with `baton key create NAME --role admin`".to_owned()
    } else {
        table(["NAME", "ROLES", "RATE", "EXPIRES", "LAST USED", "OLD SECRET UNTIL"], keys.keys.iter().map(row))
    };
    CommandOutput::new(json::from_pb(keys), text)
}

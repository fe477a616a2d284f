//! Gives whoever has initialised a cluster with managed certificates an admin API key, and a context that uses it.

use baton_client::{ClientConfig, Node};
use baton_model::access::Role;
use baton_wire::pb::admin::v1 as admin;

use crate::contexts::{self, ClusterContext, ContextsFile};
use crate::private_file::{self, SECRET_MODE};
use crate::verbs::cluster::ca::fetch_authority;
use crate::verbs::console::login_link;
use crate::{CliError, ClusterConnection, ProcessEnv};

const KEY_NAME: &str = "first-admin";
const CONTEXT_NAME: &str = "local";

/// The context that was saved for a new cluster.
#[derive(Debug)]
pub struct FirstContext {
    name: String,
    is_current: bool,
    config: ClientConfig,
}

impl FirstContext {
    /// What to do if the context could not be saved.
    pub const ADVICE: &str = "create an API key over the node's admin socket: `baton key create NAME --role admin \
                              --endpoint unix:DATA_DIR/admin.sock`";

    /// Returns whether nobody has an API key, as after a first start that was interrupted.
    pub async fn is_missing(socket: &ClusterConnection) -> bool {
        let call = async |node: Node, request| node.access().list_keys(request).await;
        socket.client().ask(admin::ListKeysRequest {}, call).await.is_ok_and(|all: admin::Keys| all.keys.is_empty())
    }

    /// Creates the key over a connection to the admin socket. Returns `None` if the certificates are not managed.
    pub async fn create(socket: &ClusterConnection, process_env: &ProcessEnv) -> Result<Option<Self>, CliError> {
        let Some(admin::Authority { certificates, endpoint }) = fetch_authority(socket).await? else { return Ok(None) };
        let endpoints = vec![endpoint];
        let mut contexts = ContextsFile::read(process_env)?;
        // An earlier cluster at the same address has gone, so its context is replaced.
        let mut name = CONTEXT_NAME.to_owned();
        for number in 2.. {
            if contexts.by_name.get(&name).is_none_or(|known| known.endpoints == endpoints) {
                break;
            }
            name = format!("{CONTEXT_NAME}-{number}");
        }
        // This file is written first, so that no key is created whose secret cannot be saved.
        let ca = contexts::required_path(process_env)?.with_file_name(format!("{name}-ca.pem"));
        let ca = std::path::absolute(&ca).unwrap_or(ca);
        private_file::write(&ca, &certificates, SECRET_MODE)?;

        let request = admin::CreateKeyRequest {
            by: user(process_env),
            name: KEY_NAME.to_owned(),
            roles: vec![Role::Admin.to_string()],
            ..Default::default()
        };
        let call = async |node: Node, request| node.access().create_key(request).await;
        let key: admin::IssuedKey = socket.client().tell(request, call).await?;
        let config =
            ClientConfig { authority: Some(ca.clone()), key: key.secret.parse().ok(), ..ClientConfig::to(&endpoints) };
        contexts.by_name.insert(name.clone(), ClusterContext { endpoints, authority: Some(ca), key: Some(key.secret) });
        let is_current = *contexts.current.get_or_insert_with(|| name.clone()) == name;
        contexts.write(process_env)?;
        Ok(Some(Self { name, is_current, config }))
    }

    /// Returns a link that logs in to the console with the new key.
    pub async fn login_link(&self, process_env: &ProcessEnv) -> Result<String, CliError> {
        login_link(&ClusterConnection::with_config(self.config.clone()).await?, user(process_env), None).await
    }

    /// Says what was saved, and how to continue. It contains no secret.
    pub fn describe(&self) -> String {
        let name = &self.name;
        let switch = if self.is_current { String::new() } else { format!("run `baton context use {name}`, and ") };
        format!(
            "saved the API key `{KEY_NAME}` in the context `{name}`; to log in to the console, {switch}run `baton console`"
        )
    }
}

fn user(process_env: &ProcessEnv) -> String {
    process_env.variables.get("USER").filter(|user| !user.is_empty()).map_or("baton", String::as_str).to_owned()
}

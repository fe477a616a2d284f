//! What a closed cluster needs, made as its operators make it: `baton cert`, and `baton key create` over the socket of a node.

use std::path::Path;

use toml::Table;

use crate::birth::baton;
use crate::config::Config;
use crate::node::Node;

/// Below the folder of the cluster.
pub(crate) const CERTIFICATES: &str = "certs";

/// Makes an authority, and gives each node the certificate `node-N`, which names this machine.
pub(crate) async fn certify(config: &mut Config, folder: &Path) -> Result<(), String> {
    let folder =
        std::path::absolute(folder.join(CERTIFICATES)).map_err(|error| error.to_string())?.display().to_string();
    // Earlier releases know `cert ca` only by this name.
    baton(config, &["cert", "authority", "--dir", &folder]).await?;
    for number in 1..=config.nodes {
        let section =
            baton(config, &["cert", "node", &format!("node-{number}"), "localhost,127.0.0.1", "--dir", &folder])
                .await?;
        let section: Table =
            section.parse().map_err(|error| format!("did not print a valid `tls` section: {error}"))?;
        config.one_node.entry(number).or_default().settings.extend(section);
    }
    Ok(())
}

/// Makes the key `admin`.
pub(crate) async fn first_key(config: &Config, node: &Node) -> Result<String, String> {
    let secret = baton(config, &["key", "create", "admin", "--role", "admin", "--endpoint", &node.socket()]).await?;
    Ok(secret.trim().to_owned())
}

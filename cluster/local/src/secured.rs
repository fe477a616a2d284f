//! Creates the certificates and first API key of a secured cluster as an operator would: with `baton cert` or
//! `baton cluster ca`, and `baton key create` over a node's admin socket.

use std::fs;
use std::path::Path;

use toml::Table;

use crate::bootstrap::run_baton;
use crate::config::LocalClusterConfig;
use crate::node::LocalNode;

/// The directory of the certificates, relative to that of the cluster.
pub(crate) const CERTIFICATES: &str = "certs";

/// Creates a CA, and for each node a certificate `node-N` that is valid for this machine.
pub(crate) async fn create_certificates(config: &mut LocalClusterConfig, home: &Path) -> Result<(), String> {
    let directory =
        std::path::absolute(home.join(CERTIFICATES)).map_err(|error| error.to_string())?.display().to_string();
    run_baton(config, home, &["cert", "ca", "--dir", &directory]).await?;
    for number in 1..=config.nodes {
        let section = run_baton(
            config,
            home,
            &["cert", "node", &format!("node-{number}"), "localhost,127.0.0.1", "--dir", &directory],
        )
        .await?;
        let section: Table =
            section.parse().map_err(|error| format!("did not print a valid `tls` section: {error}"))?;
        config.per_node.entry(number).or_default().settings.extend(section);
    }
    Ok(())
}

/// Saves the CA file of a cluster with managed certificates.
pub(crate) async fn save_ca(config: &LocalClusterConfig, node: &LocalNode, file: &Path) -> Result<(), String> {
    let certificates = run_baton(config, node.home(), &["cluster", "ca", "--endpoint", &node.socket()]).await?;
    let written = file.parent().map_or(Ok(()), fs::create_dir_all).and_then(|()| fs::write(file, certificates));
    written.map_err(|error| error.to_string())
}

/// Creates the API key `admin`, and returns its secret.
pub(crate) async fn create_admin_key(config: &LocalClusterConfig, node: &LocalNode) -> Result<String, String> {
    let secret =
        run_baton(config, node.home(), &["key", "create", "admin", "--role", "admin", "--endpoint", &node.socket()])
            .await?;
    Ok(secret.trim().to_owned())
}

//! Finds the CA and API key of a command: in the flags, then the environment, then a saved context.

use std::io::{self, BufRead, BufReader};
use std::path::{Path, PathBuf};

use baton_client::{ClientConfig, InvalidKey, Key};

use crate::contexts::{ClusterContext, ContextsFile};
use crate::{CliError, Endpoints, ProcessEnv};

/// The variable that contains the API key. A key is never an argument, because other local users can see arguments.
const KEY_VARIABLE: &str = "BATON_KEY";

/// The authority and the key, or a context that has them.
#[derive(Debug, Clone, Default, clap::Args)]
pub struct CredentialArgs {
    /// Context to use instead of the current one, for the endpoints, CA and API key
    #[arg(long, value_name = "NAME", env = "BATON_CONTEXT", hide_env_values = true, global = true)]
    #[arg(help_heading = "Global options")]
    use_context: Option<String>,
    /// CA certificate to verify the nodes with [default: the system's trusted CAs]
    #[arg(long, value_name = "FILE", env = "BATON_CA", hide_env_values = true, global = true)]
    #[arg(help_heading = "Global options")]
    ca: Option<PathBuf>,
    /// File with the API key, or `-` for standard input; alternatively, set `BATON_KEY` to the key itself
    #[arg(long, value_name = "FILE", env = "BATON_KEY_FILE", hide_env_values = true, global = true)]
    #[arg(help_heading = "Global options")]
    pub(crate) key_file: Option<PathBuf>,
}

impl CredentialArgs {
    /// Builds the client configuration. Endpoints outside the current context belong to another cluster, and do not get
    /// the context's key.
    pub fn client_config(&self, named: &Endpoints, process_env: &ProcessEnv) -> Result<ClientConfig, CliError> {
        let contexts = ContextsFile::read(process_env)?;
        let is_meant = |context: &&ClusterContext| {
            self.use_context.is_some() || named.urls.iter().all(|url| context.endpoints.contains(url))
        };
        let context =
            self.use_context.as_ref().or(contexts.current.as_ref()).map(|name| contexts.get(name)).transpose()?;
        let ClusterContext { endpoints, authority, key } = context.filter(is_meant).cloned().unwrap_or_default();
        let mut config = self.without_context(named, process_env)?;
        if named.urls.is_empty() && !endpoints.is_empty() {
            config.endpoints = endpoints;
        }
        config.authority = config.authority.or(authority);
        if config.key.is_none() {
            config.key = key.map(|key| parse(&key, "the context")).transpose()?;
        }
        Ok(config)
    }

    /// Builds the client configuration from the flags and the environment only.
    pub(crate) fn without_context(
        &self,
        named: &Endpoints,
        process_env: &ProcessEnv,
    ) -> Result<ClientConfig, CliError> {
        let variable = process_env.variables.get(KEY_VARIABLE).filter(|key| !key.is_empty());
        let key =
            self.key_file.as_deref().map(read).or_else(|| variable.map(|key| parse(key, KEY_VARIABLE))).transpose()?;
        Ok(ClientConfig { authority: self.ca.clone(), key, ..ClientConfig::to(named.or_local()) })
    }
}

fn read(path: &Path) -> Result<Key, CliError> {
    let text = if path == Path::new("-") { read_line() } else { baton_text::read_file(path) };
    let text = text.map_err(|error| CliError::file(path, &error))?;
    parse(&text, &path.display().to_string())
}

/// Reads one line of standard input, byte by byte, which leaves the rest for the command.
fn read_line() -> io::Result<String> {
    let mut line = String::new();
    BufReader::with_capacity(1, baton_text::decode(io::stdin(), None)?).read_line(&mut line)?;
    Ok(line)
}

fn parse(text: &str, source: &str) -> Result<Key, CliError> {
    text.parse().map_err(|error: InvalidKey| CliError::usage(format!("{source}: {error}"), ""))
}

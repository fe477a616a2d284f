//! `baton context`

use baton_client::Client;
use serde_json::json;

use crate::contexts::{ClusterContext, ContextsFile};
use crate::{CliError, CommandOutput, CredentialArgs, Endpoints, ProcessEnv, table};

/// Manage named contexts.
#[derive(Debug, clap::Subcommand)]
pub enum ContextVerb {
    /// Save --endpoint, --ca and --key-file as a named context
    ///
    /// An existing context with that name is replaced. The first context becomes the current one.
    Add(ContextNameArgs),
    /// Set the current context
    Use(ContextNameArgs),
    /// List the contexts, without their API keys
    List,
    /// Remove a context
    ///
    /// Its API key remains valid until it is revoked.
    Remove(ContextNameArgs),
}

/// One context.
#[derive(Debug, clap::Args)]
pub struct ContextNameArgs {
    /// Name of the context, such as `production`
    name: String,
}

impl ContextVerb {
    pub(super) fn run(
        self,
        endpoints: &Endpoints,
        credentials: &CredentialArgs,
        process_env: &ProcessEnv,
    ) -> Result<CommandOutput, CliError> {
        let mut contexts = ContextsFile::read(process_env)?;
        match self {
            Self::List => return Ok(build_output(&contexts)),
            Self::Add(ContextNameArgs { name }) => {
                let config = credentials.without_context(endpoints, process_env)?;
                Client::connect(config.clone())?;
                let authority = config.authority.map(|file| std::path::absolute(&file).unwrap_or(file));
                let key = config.key.map(|key| key.expose().to_owned());
                contexts.by_name.insert(name.clone(), ClusterContext { endpoints: config.endpoints, authority, key });
                contexts.current.get_or_insert(name);
            }
            Self::Use(ContextNameArgs { name }) => {
                contexts.get(&name)?;
                contexts.current = Some(name);
            }
            Self::Remove(ContextNameArgs { name }) => {
                contexts.get(&name)?;
                contexts.by_name.remove(&name);
                contexts.current.take_if(|current| *current == name);
            }
        }
        contexts.write(process_env)?;
        Ok(build_output(&contexts))
    }
}

fn build_output(contexts: &ContextsFile) -> CommandOutput {
    let mut values = Vec::new();
    let mut rows = Vec::new();
    for (name, ClusterContext { endpoints, authority, key }) in &contexts.by_name {
        let authority = authority.as_ref().map(|file| file.display().to_string());
        values.push(json!({"name": name, "endpoints": endpoints, "authority": authority, "has_key": key.is_some()}));
        let mark = if contexts.current.as_ref() == Some(name) { "*" } else { "" };
        let key = if key.is_some() { "yes" } else { "no" };
        rows.push([mark.to_owned(), name.clone(), endpoints.join(","), authority.unwrap_or_default(), key.to_owned()]);
    }
    let text = if rows.is_empty() {
        "no contexts; add one with `baton context add NAME --endpoint URL --ca FILE --key-file FILE`".to_owned()
    } else {
        table(["CURRENT", "NAME", "ENDPOINTS", "CA", "API KEY"], rows)
    };
    CommandOutput::new(json!({"current": contexts.current, "contexts": values}), text)
}

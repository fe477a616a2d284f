//! `baton context`

use baton_client::Client;
use serde_json::json;

use crate::contexts::{Context, Contexts};
use crate::{Answer, Credentials, Endpoints, Failure, Surroundings, table};

/// Manage named contexts.
#[derive(Debug, clap::Subcommand)]
pub enum ContextVerb {
    /// Save --endpoint, --ca and --key-file as a named context
    ///
    /// An existing context with that name is replaced. The first context becomes the current one.
    Add(Named),
    /// Set the current context
    Use(Named),
    /// List the contexts, without their API keys
    List,
    /// Remove a context
    ///
    /// Its API key remains valid until it is revoked.
    Remove(Named),
}

/// One context.
#[derive(Debug, clap::Args)]
pub struct Named {
    /// Name of the context, such as `production`
    name: String,
}

impl ContextVerb {
    pub(super) fn run(
        self,
        endpoints: &Endpoints,
        credentials: &Credentials,
        surroundings: &Surroundings,
    ) -> Result<Answer, Failure> {
        let mut contexts = Contexts::read(surroundings)?;
        match self {
            Self::List => return Ok(answer(&contexts)),
            Self::Add(Named { name }) => {
                let config = credentials.without_context(endpoints, surroundings)?;
                Client::connect(config.clone())?;
                let authority = config.authority.map(|file| std::path::absolute(&file).unwrap_or(file));
                let key = config.key.map(|key| key.expose().to_owned());
                contexts.by_name.insert(name.clone(), Context { endpoints: config.endpoints, authority, key });
                contexts.current.get_or_insert(name);
            }
            Self::Use(Named { name }) => {
                contexts.get(&name)?;
                contexts.current = Some(name);
            }
            Self::Remove(Named { name }) => {
                contexts.get(&name)?;
                contexts.by_name.remove(&name);
                contexts.current.take_if(|current| *current == name);
            }
        }
        contexts.write(surroundings)?;
        Ok(answer(&contexts))
    }
}

fn answer(contexts: &Contexts) -> Answer {
    let mut values = Vec::new();
    let mut rows = Vec::new();
    for (name, Context { endpoints, authority, key }) in &contexts.by_name {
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
    Answer::new(json!({"current": contexts.current, "contexts": values}), text)
}

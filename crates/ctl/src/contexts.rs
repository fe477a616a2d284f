//! The contexts file, which stores the endpoints, CA and API key of each cluster that a user works with.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use crate::{CliError, CliExit, ProcessEnv, private_file};

/// The whole file.
#[derive(Default, Deserialize, Serialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct ContextsFile {
    /// The name of the context that commands use by default.
    pub(crate) current: Option<String>,
    #[serde(rename = "contexts")]
    pub(crate) by_name: BTreeMap<String, ClusterContext>,
}

/// The connection settings of one cluster. `authority` is the path of its CA certificate.
#[derive(Clone, Default, Deserialize, Serialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct ClusterContext {
    pub(crate) endpoints: Vec<String>,
    pub(crate) authority: Option<PathBuf>,
    pub(crate) key: Option<String>,
}

impl ContextsFile {
    /// Reads the file. Returns no contexts if it is missing or the home directory is inaccessible, as for a system
    /// service.
    pub(crate) fn read(process_env: &ProcessEnv) -> Result<Self, CliError> {
        let Some(path) = path(process_env).filter(|path| path.exists()) else { return Ok(Self::default()) };
        let text = baton_text::read_file(&path).map_err(|error| CliError::file(&path, &error))?;
        toml::from_str(&text).map_err(|error| {
            // The parser's error would quote the line, which may contain an API key.
            let line =
                1 + text.bytes().take(error.span().map_or(0, |span| span.start)).filter(|byte| *byte == b'\n').count();
            let advice = "fix the line, or delete the file and run `baton context add`";
            CliError::new(CliExit::Failed, format!("{}:{line}: invalid contexts file", path.display()), advice)
        })
    }

    pub(crate) fn write(&self, process_env: &ProcessEnv) -> Result<(), CliError> {
        let path = required_path(process_env)?;
        let text = toml::to_string(self).map_err(|error| CliError::new(CliExit::Failed, error.to_string(), ""))?;
        private_file::write(&path, &text, private_file::SECRET_MODE)
    }

    pub(crate) fn get(&self, name: &str) -> Result<&ClusterContext, CliError> {
        let advice = "list the contexts with `baton context list`";
        let missing = || CliError::new(CliExit::NotFound, format!("there is no context `{name}`"), advice);
        self.by_name.get(name).ok_or_else(missing)
    }
}

pub(crate) fn required_path(process_env: &ProcessEnv) -> Result<PathBuf, CliError> {
    path(process_env).ok_or_else(|| {
        CliError::usage("there is no home directory to store contexts in", "set BATON_CONTEXTS to a file path")
    })
}

/// Returns the name of the context that commands use if they get no endpoint.
pub fn current_context(process_env: &ProcessEnv) -> Option<String> {
    ContextsFile::read(process_env).ok()?.current
}

fn path(process_env: &ProcessEnv) -> Option<PathBuf> {
    let variable = |name| process_env.variables.get(name).filter(|value| !value.is_empty()).map(Path::new);
    let directory = variable("XDG_CONFIG_HOME").map(PathBuf::from).or_else(|| Some(variable("HOME")?.join(".config")));
    variable("BATON_CONTEXTS").map(PathBuf::from).or_else(|| Some(directory?.join("baton/contexts.toml")))
}

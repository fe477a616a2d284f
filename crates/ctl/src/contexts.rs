//! The file of contexts: for each cluster that a person works with, its endpoints, its authority and a key.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use crate::{Exit, Failure, Surroundings, private_file};

/// The whole file.
#[derive(Default, Deserialize, Serialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Contexts {
    /// The one that commands use unless they name another.
    pub(crate) current: Option<String>,
    #[serde(rename = "contexts")]
    pub(crate) by_name: BTreeMap<String, Context>,
}

/// The way to one cluster.
#[derive(Clone, Default, Deserialize, Serialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Context {
    pub(crate) endpoints: Vec<String>,
    pub(crate) authority: Option<PathBuf>,
    pub(crate) key: Option<String>,
}

impl Contexts {
    /// None where there is no file, or no home that can be entered, as for a service.
    pub(crate) fn read(surroundings: &Surroundings) -> Result<Self, Failure> {
        let Some(path) = path(surroundings).filter(|path| path.exists()) else { return Ok(Self::default()) };
        let text = std::fs::read_to_string(&path).map_err(|error| Failure::file(&path, &error))?;
        toml::from_str(&text).map_err(|error| {
            // The error itself would repeat the line, with its key.
            let line =
                1 + text.bytes().take(error.span().map_or(0, |span| span.start)).filter(|byte| *byte == b'\n').count();
            let advice = "fix the line, or delete the file and run `baton context add`";
            Failure::new(Exit::Failed, format!("{}:{line}: invalid contexts file", path.display()), advice)
        })
    }

    pub(crate) fn write(&self, surroundings: &Surroundings) -> Result<(), Failure> {
        let path = path(surroundings).ok_or_else(|| {
            Failure::usage("there is no home directory to store contexts in", "set BATON_CONTEXTS to a file path")
        })?;
        let text = toml::to_string(self).map_err(|error| Failure::new(Exit::Failed, error.to_string(), ""))?;
        private_file::write(&path, &text, private_file::SECRET)
    }

    pub(crate) fn get(&self, name: &str) -> Result<&Context, Failure> {
        let advice = "list the contexts with `baton context list`";
        let missing = || Failure::new(Exit::NotFound, format!("there is no context `{name}`"), advice);
        self.by_name.get(name).ok_or_else(missing)
    }
}

fn path(surroundings: &Surroundings) -> Option<PathBuf> {
    let variable = |name| surroundings.variables.get(name).filter(|value| !value.is_empty()).map(Path::new);
    let folder = variable("XDG_CONFIG_HOME").map(PathBuf::from).or_else(|| Some(variable("HOME")?.join(".config")));
    variable("BATON_CONTEXTS").map(PathBuf::from).or_else(|| Some(folder?.join("baton/contexts.toml")))
}

//! `baton init`

use std::fs;
use std::path::{Path, PathBuf};

use baton_ctl::{CliError, CliExit, CommandOutput};
use baton_journey::document::DocumentKind;
use baton_journey::schema::json_schema;
use serde_json::json;

/// Where a project keeps its documents and tests.
pub(super) const DIRECTORY: &str = "journeys";

const FILES: [(&str, &str); 6] = [
    ("journeys/shared.yaml", include_str!("init/shared.yaml")),
    ("journeys/welcome.yaml", include_str!("init/welcome.yaml")),
    ("journeys/welcome.test.txt", include_str!("init/welcome.test.txt")),
    ("journeys/no-consent.test.txt", include_str!("init/no-consent.test.txt")),
    (".github/workflows/baton.yml", include_str!("init/workflow.yml")),
    (".vscode/settings.json", include_str!("init/settings.json")),
];

#[derive(Debug, clap::Args)]
pub(crate) struct InitProjectArgs {
    /// Directory of the project; existing files in it are kept
    #[arg(value_name = "DIR", default_value = ".")]
    directory: PathBuf,
}

impl InitProjectArgs {
    pub(crate) fn run(self) -> Result<CommandOutput, CliError> {
        let documents = self.directory.join(DIRECTORY);
        // Among real documents, the example would be published with them.
        if fs::read_dir(&documents).is_ok_and(|mut entries| entries.next().is_some()) {
            let message = format!("{} already contains files", documents.display());
            return Err(CliError::new(CliExit::Refused, message, "name another directory, as in `baton init example`"));
        }
        let schema = json_schema(&DocumentKind::ALL);
        let mut created = Vec::new();
        let mut kept = Vec::new();
        for (name, text) in FILES.into_iter().chain([("baton.schema.json", schema.as_str())]) {
            let path = self.directory.join(name);
            if path.symlink_metadata().is_ok() {
                kept.push(name);
            } else {
                write(&path, text)?;
                created.push(name);
            }
        }
        let lines = created.iter().map(|name| format!("created {name}\n"));
        let lines: String = lines.chain(kept.iter().map(|name| format!("kept the existing {name}\n"))).collect();
        let text =
            format!("{lines}\nIn the project, run `baton test`, or start a node with `baton dev -f {DIRECTORY}`.");
        Ok(CommandOutput::new(json!({"created": created, "kept": kept}), text))
    }
}

/// Writes a file, and creates its directory if necessary.
pub(super) fn write(path: &Path, text: &str) -> Result<(), CliError> {
    let written = path.parent().map_or(Ok(()), fs::create_dir_all).and_then(|()| fs::write(path, text));
    written.map_err(|error| CliError::file(path, &error))
}

//! `baton journey import`

use std::path::{Path, PathBuf};

use baton_importer::VendorFile;
use serde_json::json;

use crate::{CliError, CommandOutput};

/// Convert Dittofeed journeys and PostHog workflows to Baton documents.
#[derive(Debug, clap::Args)]
pub struct JourneyImportArgs {
    /// JSON or YAML exports of the journeys and of the segments that they use; `-` reads standard input
    #[arg(required = true, value_name = "FILE")]
    files: Vec<PathBuf>,
}

impl JourneyImportArgs {
    /// Converts the files without a node. The user reviews, fixes and publishes the output.
    pub(in crate::verbs) fn run(&self) -> Result<CommandOutput, CliError> {
        let files = self.files.iter().map(|path| read(path)).collect::<Result<Vec<_>, _>>()?;
        let imported = baton_importer::import(&files)
            .map_err(|error| CliError::usage(error.to_string(), "export the journey as JSON, and pass that file"))?;
        Ok(CommandOutput::new(json!(imported), imported.to_yaml()))
    }
}

fn read(path: &Path) -> Result<VendorFile, CliError> {
    let text = baton_text::open(path).and_then(baton_text::read).map_err(|error| CliError::file(path, &error))?;
    Ok(VendorFile { name: path.display().to_string(), text })
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;
    use crate::verbs::{Verb, journey::JourneyVerb};
    use crate::{CliExit, Endpoints, ProcessEnv};

    #[tokio::test]
    async fn import_needs_no_node() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("flow.json");
        let run = async || {
            let verb = Verb::Journey(JourneyVerb::Import(JourneyImportArgs { files: vec![path.clone()] }));
            verb.run(
                &Endpoints { urls: vec!["http://127.0.0.1:1".to_owned()] },
                &crate::CredentialArgs::default(),
                &ProcessEnv::default(),
            )
            .await
        };
        let flow = r#"{"actions": [{"id": "t", "type": "trigger", "config": {"type": "manual"}}], "edges": []}"#;
        fs::write(&path, flow).unwrap();
        let output = run().await.unwrap();
        assert!(output.text.contains("kind: Journey\nid: flow\n"), "{}", output.text);
        assert_eq!(output.value["documents"][0]["steps"][0]["exit"], "completed");
        fs::write(&path, "kind: Journey").unwrap();
        assert_eq!(run().await.unwrap_err().exit, CliExit::Usage);
    }
}

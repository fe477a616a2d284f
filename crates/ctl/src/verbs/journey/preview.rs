//! `baton journey preview`

use baton_wire::json;
use baton_wire::pb::v1 as pb;

use super::conflicts::forecast;
use crate::verbs::documents::DocumentPaths;
use crate::{CliError, ClusterConnection, CommandOutput, table};

/// Show how publishing documents would affect enrolments.
#[derive(Debug, clap::Args)]
pub struct JourneyPreviewArgs {
    #[command(flatten)]
    sources: DocumentPaths,
}

impl JourneyPreviewArgs {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let files = self.sources.read()?;
        let call = async |node: baton_client::Node, request| node.journeys().preview(request).await;
        let preview =
            connection.client().ask(pb::PreviewRequest { files: files.clone(), sample_size: 0 }, call).await?;
        let mut value = json::from_pb(&preview);
        let mut text = effects(&preview);
        let call = async |node: baton_client::Node, request| node.insights().get_conflicts(request).await;
        match connection.client().ask(pb::GetConflictsRequest { files, ..Default::default() }, call).await {
            Ok(conflicts) => {
                value["conflicts"] = json::from_pb(&conflicts);
                text = format!("{text}\n\n{}", forecast(&conflicts));
            }
            // The preview is useful without the forecast.
            Err(status) => text = format!("{text}\n\nno forecast of conflicts: {}", status.message()),
        }
        Ok(CommandOutput::new(value, text))
    }
}

pub(in crate::verbs) fn effects(preview: &pb::PreviewResponse) -> String {
    if preview.counts_withheld {
        return "the documents are valid; counting the affected customers needs the role `read`".to_owned();
    }
    let row = |of: &pb::JourneyPreview| {
        let pb::JourneyPreview { journey, stay, r#move, exit, enter, send } = of;
        let counts = [stay, r#move, exit, enter, send].map(ToString::to_string);
        let [stay, go_on, exit, enter, send] = counts;
        [journey.clone(), stay, go_on, exit, enter, send]
    };
    table(["JOURNEY", "STAY", "MOVE", "EXIT", "ENTER", "SEND NOW"], preview.journeys.iter().map(row))
}

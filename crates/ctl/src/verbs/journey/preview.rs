//! `baton journey preview`

use baton_wire::json;
use baton_wire::pb::v1 as pb;

use crate::verbs::documents::DocumentPaths;
use crate::{Answer, Connection, Failure, table};

/// Show how publishing documents would affect enrolments.
#[derive(Debug, clap::Args)]
pub struct Preview {
    #[command(flatten)]
    sources: DocumentPaths,
}

impl Preview {
    pub(super) async fn run(self, connection: &Connection) -> Result<Answer, Failure> {
        let request = pb::PreviewRequest { files: self.sources.read()? };
        let call = async |node: baton_client::Node, request| node.journeys().preview(request).await;
        let preview = connection.client().ask(request, call).await?;
        let row = |of: &pb::JourneyPreview| {
            let pb::JourneyPreview { journey, stay, r#move, exit, enter, send } = of;
            let counts = [stay, r#move, exit, enter, send].map(ToString::to_string);
            let [stay, go_on, exit, enter, send] = counts;
            [journey.clone(), stay, go_on, exit, enter, send]
        };
        let heading = ["JOURNEY", "STAY", "MOVE", "EXIT", "ENTER", "SEND NOW"];
        let text = table(heading, preview.journeys.iter().map(row));
        Ok(Answer::new(json::from_pb(&preview), text))
    }
}

//! `baton message drop`

use baton_wire::pb::v1 as pb;
use serde_json::json;

use crate::verbs::by::by;
use crate::{Answer, Connection, Failure};

/// A message whose retries are exhausted.
#[derive(Debug, clap::Args)]
pub struct DeadMessage {
    /// Whose
    customer_id: String,
    /// Which, 32 hexadecimal digits; `baton message list --state dead` has them
    message_id: String,
    /// Who asks
    #[arg(long, env = "USER", default_value = "", hide_default_value = true, value_parser = by)]
    by: String,
}

impl DeadMessage {
    pub(super) async fn drop(self, connection: &Connection) -> Result<Answer, Failure> {
        let Self { customer_id, message_id, by } = self;
        let value = json!({"message_id": message_id, "dropped": true});
        let about = customer_id.clone();
        let request = pb::DropMessageRequest { workspace: 0, customer_id, message_id, by };
        let call = async |node: baton_client::Node, request| node.messages().drop(request).await;
        connection.client().ask_about(&about, request, call).await?;
        Ok(Answer::new(value, "it is given up, and its journey continues"))
    }
}

//! `baton message resend`

use baton_wire::json;
use baton_wire::pb::v1 as pb;
use serde_json::json;

use crate::verbs::by::by;
use crate::{Answer, Connection, Failure};

/// Send an accepted message again as a new message.
#[derive(Debug, clap::Args)]
pub struct ResendMessage {
    /// ID of the customer
    customer_id: String,
    /// ID of the message (32 hexadecimal digits), as shown by `baton message list --customer ID`
    message_id: String,
    /// Reason for resending the message
    #[arg(long, value_name = "TEXT")]
    reason: String,
    /// Your name, for the customer's timeline
    #[arg(long, value_name = "NAME", env = "USER", default_value = "", hide_default_value = true, value_parser = by)]
    by: String,
    /// Idempotency key: repeating the command with the same value resends only once [default: a random ID]
    #[arg(long, value_name = "ID")]
    request_id: Option<String>,
}

impl ResendMessage {
    pub(super) async fn run(self, connection: &Connection) -> Result<Answer, Failure> {
        let Self { customer_id, message_id, reason, by, request_id } = self;
        let request_id = request_id.unwrap_or_else(|| uuid::Uuid::new_v4().to_string());
        let about = customer_id.clone();
        let request = pb::ResendMessageRequest { workspace: 0, customer_id, message_id, by, reason, request_id };
        let call = async |node: baton_client::Node, request| node.messages().resend(request).await;
        let resent = connection.client().ask_about(&about, request, call).await?;
        let message = resent.message.unwrap_or_default();
        Ok(Answer::new(json!({"message": json::from_pb(&message)}), told(&message)))
    }
}

/// Where the new message stands.
pub(super) fn told(message: &pb::Message) -> String {
    let pb::Message { id, state, reason, detail, .. } = message;
    let why = match detail.as_str() {
        "" => reason.clone(),
        detail => format!("{reason}: {detail}"),
    };
    match state.as_str() {
        "deferred" => format!("deferred ({why}); will be sent as {id}"),
        "released" | "attempting" | "accepted" => format!("sending again as {id}"),
        state => format!("not sent again: {id} is {state} ({why})"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn whoever_asks_hears_whether_it_goes_out() {
        for (state, reason, detail, expected) in [
            ("accepted", "", "", "sending again as 7"),
            ("deferred", "quiet_hours", "`night`", "deferred (quiet_hours: `night`); will be sent as 7"),
            ("cancelled", "suppression_list", "", "not sent again: 7 is cancelled (suppression_list)"),
        ] {
            let [id, state, reason, detail] = ["7", state, reason, detail].map(ToOwned::to_owned);
            assert_eq!(told(&pb::Message { id, state, reason, detail, ..Default::default() }), expected);
        }
    }
}

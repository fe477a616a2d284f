//! `baton template send-test`

use baton_wire::json;
use baton_wire::pb::v1 as pb;

use super::which;
use crate::verbs::by::by;
use crate::{Answer, Connection, Exit, Failure};

/// Send a test message.
#[derive(Debug, clap::Args)]
pub struct SendTest {
    #[command(flatten)]
    which: which::Which,
    /// Recipient: an email address, or the kind of address that the channel uses
    #[arg(long, value_name = "ADDRESS")]
    to: String,
    /// Send the message even if values are missing; their names appear in their place
    #[arg(long, alias = "with-holes")]
    allow_missing: bool,
    /// Your name, for the audit log
    #[arg(long, value_name = "NAME", env = "USER", default_value = "", hide_default_value = true, value_parser = by)]
    by: String,
}

impl SendTest {
    pub(super) async fn run(self, connection: &Connection) -> Result<Answer, Failure> {
        let Self { which, to, allow_missing: with_holes, by } = self;
        let request = pb::SendTestRequest { template: Some(which.read()?), to: to.clone(), with_holes, by };
        let call = async |node: baton_client::Node, request| node.definitions().send_test(request).await;
        Ok(answer(&to, &connection.client().tell(request, call).await?))
    }
}

fn answer(to: &str, tested: &pb::SendTestResponse) -> Answer {
    let pb::SendTestResponse { outcome, answer } = tested;
    let said = if answer.is_empty() { String::new() } else { format!(": {answer}") };
    let (exit, text) = match outcome.as_str() {
        "accepted" => (Exit::Done, format!("sent to {to}{said}")),
        "unknown" => (Exit::Failed, format!("may have been sent to {to}{said}")),
        _ => (Exit::Failed, format!("not sent to {to}{said}")),
    };
    Answer { exit, ..Answer::new(json::from_pb(tested), text) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_the_provider_said_is_told() {
        let check = |outcome: &str, said: &str, exit: Exit, expected: &str| {
            let tested = pb::SendTestResponse { outcome: outcome.to_owned(), answer: said.to_owned() };
            let answer = answer("me@shop.example", &tested);
            assert_eq!((answer.exit, answer.text.as_str()), (exit, expected));
        };
        check("accepted", "2.0.0 Ok: queued", Exit::Done, "sent to me@shop.example: 2.0.0 Ok: queued");
        check("accepted", "", Exit::Done, "sent to me@shop.example");
        check("failed", "answered 550", Exit::Failed, "not sent to me@shop.example: answered 550");
        check("unknown", "no answer", Exit::Failed, "may have been sent to me@shop.example: no answer");
    }
}

//! `baton message show`

use baton_model::printable::one_line;
use baton_wire::json;
use baton_wire::pb::v1 as pb;

use crate::display::{format_provider_template, format_time};
use crate::{CliError, ClusterConnection, CommandOutput};

/// The most characters of a header line. No intentional subject is longer.
const LINE_CHARS_MAX: usize = 1_000;

/// Show the content of a message.
#[derive(Debug, clap::Args)]
pub struct ShowMessageArgs {
    /// ID of the customer
    customer_id: String,
    /// ID of the message (32 hexadecimal digits), as shown by `baton message list --customer ID`
    message_id: String,
    /// Show the HTML part of an email instead of its text part
    #[arg(long)]
    html: bool,
}

impl ShowMessageArgs {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let Self { customer_id, message_id, html } = self;
        let about = customer_id.clone();
        let request = pb::GetMessageContentRequest { workspace: 0, customer_id, message_id };
        let call = async |node: baton_client::Node, request| node.messages().get_content(request).await;
        let content = connection.client().ask_about(&about, request, call).await?;
        let value = json::from_pb(&content);
        let data = value.get("data").map_or_default(ToString::to_string);
        Ok(CommandOutput::new(
            value,
            text(&content, &data, html) + &crate::display::replay_notes(false, content.approximate),
        ))
    }
}

/// Formats the non-empty header lines, followed by the body.
fn text(content: &pb::MessageContent, data: &str, wants_html: bool) -> String {
    let sent = match format_time(content.attempt_time) {
        at if at.is_empty() => "not yet (this is a preview)".to_owned(),
        at => at,
    };
    let lines = [
        ("from", &content.from),
        ("reply to", &content.reply_to),
        ("to", &content.to),
        ("sent", &sent),
        ("subject", &content.subject),
        ("provider template", &content.held.as_ref().map_or_default(format_provider_template)),
        ("data", &data.to_owned()),
    ];
    let extras = baton_wire::message::extra_lines(content.extras.as_ref());
    let lines = lines
        .into_iter()
        .chain(extras.iter().map(|(name, value)| (*name, value)))
        .filter(|(_, value)| !value.is_empty());
    let above =
        lines.fold(String::new(), |above, (name, value)| above + name + ": " + &one_line(value, LINE_CHARS_MAX) + "\n");
    let below = match (wants_html, content.text.is_empty(), content.html.is_empty()) {
        (true, _, true) => "the message has no HTML part",
        (false, true, false) => "the message has only an HTML part; use --html to show it",
        (true, ..) => &content.html,
        (false, ..) => &content.text,
    };
    // The body is untrusted and is printed to a terminal.
    let below: String = below.chars().filter(|c| !c.is_control() || matches!(c, '\n' | '\t')).collect();
    format!("{above}\n{below}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn email_shows_headers_and_body() {
        let content = pb::MessageContent {
            from: "Shop <hello@shop.example>".to_owned(),
            to: "ada@example.org".to_owned(),
            subject: "Hi\nto: eve".to_owned(),
            text: "Hello,\r\n\u{1b}[2Jyou".to_owned(),
            ..Default::default()
        };
        let above = "from: Shop <hello@shop.example>\nto: ada@example.org\nsent: not yet (this is a preview)\n";
        let html = pb::MessageContent { html: "<p>Hello".to_owned(), text: String::new(), ..content.clone() };
        let parameters = vec!["Ada".to_owned(), "A-7".to_owned()];
        let held = Some(pb::HeldTemplate {
            name: "shipped".to_owned(),
            language: "en_US".to_owned(),
            parameters,
            ..Default::default()
        });
        let held = pb::MessageContent { held, text: "Hello".to_owned(), ..content.clone() };
        for (content, wants_html, expected) in [
            (&held, false, "subject: Hi to: eve\nprovider template: shipped in en_US, {{1}} Ada, {{2}} A-7\n\nHello"),
            (&content, false, "subject: Hi to: eve\n\nHello,\n[2Jyou"),
            (&content, true, "subject: Hi to: eve\n\nthe message has no HTML part"),
            (&html, true, "subject: Hi to: eve\n\n<p>Hello"),
            (&html, false, "subject: Hi to: eve\n\nthe message has only an HTML part; use --html to show it"),
        ] {
            assert_eq!(text(content, "", wants_html), format!("{above}{expected}"));
        }
    }
}

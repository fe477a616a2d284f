//! `baton template preview`

use std::fs;
use std::path::PathBuf;

use baton_model::plural::counted;
use baton_wire::json;
use baton_wire::pb::v1 as pb;

use super::render_args;
use crate::display::format_provider_template;
use crate::{CliError, ClusterConnection, CommandOutput};

/// Render a template for a customer.
#[derive(Debug, clap::Args)]
pub struct PreviewTemplateArgs {
    #[command(flatten)]
    which: render_args::TemplateRenderArgs,
    /// File to write the HTML to, for viewing in a browser
    #[arg(long, value_name = "FILE")]
    html: Option<PathBuf>,
}

impl PreviewTemplateArgs {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let request = self.which.read()?;
        let call = async |node: baton_client::Node, request| node.definitions().preview_template(request).await;
        let preview = connection.client().ask_about(&request.customer_id.clone(), request, call).await?;
        if let Some(path) = &self.html {
            if preview.html.is_empty() && preview.holes.is_empty() {
                return Err(CliError::usage("the template has no HTML", "omit --html"));
            }
            // The byte-order mark declares UTF-8 to the browser, in place of the email's header.
            let page = format!("\u{feff}{}", preview.html);
            fs::write(path, page).map_err(|error| CliError::file(path, &error))?;
        }
        let text = text(&preview, self.html.map(|path| path.display().to_string()));
        Ok(CommandOutput::new(json::from_pb(&preview), text))
    }
}

fn text(preview: &pb::TemplatePreview, html_file: Option<String>) -> String {
    let pb::TemplatePreview { from, reply_to, to, subject, text, html, language, channel, is_mail, .. } = preview;
    let pb::TemplatePreview { journey, step, event, held, holes, .. } = preview;
    let or = |text: &String, other: &str| if text.is_empty() { other.to_owned() } else { text.clone() };
    let mut lines = Vec::new();
    let mut line = |name: &str, value: String| lines.push(format!("{name:<9} {value}"));
    if *is_mail {
        line("from", or(from, "the provider's default sender"));
        line("reply to", or(reply_to, "the sender"));
    }
    line("to", if channel.is_empty() { to.clone() } else { format!("{} on {channel}", or(to, "no address")) });
    line("language", or(language, "default"));
    if !journey.is_empty() {
        let event = if event.is_empty() { String::new() } else { format!(", after {event}") };
        line("sent by", format!("step {step} of journey {journey}{event}"));
    }
    if !subject.is_empty() {
        line("subject", subject.clone());
    }
    for (name, value) in baton_wire::message::extra_lines(preview.extras.as_ref()) {
        line(name, value);
    }
    if let Some(held) = held {
        line("template", format!("{} (provider template)", format_provider_template(held)));
    }
    if let Some(pb::SmsSize { encoding, parts, non_gsm_characters: others }) = &preview.sms {
        // Escapes show invisible characters, such as a no-break space.
        let why = if others.is_empty() { String::new() } else { format!(", because of {others:?}") };
        line("size", format!("{} in {encoding}{why}", counted(*parts, "part")));
    }
    lines.push(format!("\n{}", text.trim_end()));
    match html_file {
        Some(path) => lines.push(format!("\nHTML written to {path}")),
        None if !html.is_empty() => lines.push(format!("\nHTML:\n{}", html.trim_end())),
        None => {}
    }
    if !holes.is_empty() {
        lines.push("\nthis message would not be sent:".to_owned());
        lines.extend(holes.iter().map(format_missing_value));
    }
    let shown = |c: char| if c.is_control() && !['\n', '\t'].contains(&c) { '\u{fffd}' } else { c };
    lines.join("\n").replace("\r\n", "\n").chars().map(shown).collect()
}

fn format_missing_value(hole: &pb::Hole) -> String {
    let pb::Hole { part, variable, reason } = hole;
    let variable = if variable.is_empty() { String::new() } else { format!("`{variable}` ") };
    format!("  {part}: {variable}{reason}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn email_is_shown_in_full_with_its_missing_values() {
        let hole = |part: &str, variable: &str, reason: &str| pb::Hole {
            part: part.to_owned(),
            variable: variable.to_owned(),
            reason: reason.to_owned(),
        };
        let preview = pb::TemplatePreview {
            holes: vec![hole("text", "vars.code", "has no value for customer `ada`"), hole("html", "", "is too long")],
            reply_to: "case-7@shop.example".to_owned(),
            to: "ada@example.com".to_owned(),
            subject: "Hello Ada".to_owned(),
            text: "Hello \u{1b}[31mAda,\r\n{{ vars.code }}\n".to_owned(),
            html: "<p>Hello".to_owned(),
            language: "de".to_owned(),
            channel: "email".to_owned(),
            is_mail: true,
            journey: "welcome".to_owned(),
            step: "hello".to_owned(),
            event: "Signed Up".to_owned(),
            ..Default::default()
        };
        let expected = "from      the provider's default sender\n\
                        reply to  case-7@shop.example\n\
                        to        ada@example.com on email\n\
                        language  de\n\
                        sent by   step hello of journey welcome, after Signed Up\n\
                        subject   Hello Ada\n\
                        \nHello \u{fffd}[31mAda,\n{{ vars.code }}\n\
                        \nHTML:\n<p>Hello\n\
                        \nthis message would not be sent:\n\
                        \x20 text: `vars.code` has no value for customer `ada`\n\
                        \x20 html: is too long";
        assert_eq!(text(&preview, None), expected);
        assert!(text(&preview, Some("a.html".to_owned())).contains("\nHTML written to a.html\n"));
    }
}

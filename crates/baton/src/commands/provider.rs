//! `baton provider`

mod payload;

use std::path::PathBuf;

use baton_config::LoadedConfig;
use baton_ctl::{CliError, CliExit, CommandOutput};
use baton_delivery::providers::{ProviderTrial, ProviderTrialResult};
use baton_model::plural::counted;
use baton_model::printable::one_line;
use baton_model::send::Category;
use baton_ports::channel::{HostedTemplate, ProviderOutcome};
use baton_provider_recipe::built_in;
use serde_json::json;

use super::config::refused;

/// Test a delivery provider, or print a provider recipe.
#[derive(Debug, clap::Subcommand)]
pub(crate) enum ProviderVerb {
    /// Send a test message through a provider
    ///
    /// Prints the request and the response, with secrets redacted. No running node is needed.
    Test(Box<TestProviderArgs>),
    /// Show the delivery reports and replies that a recipe reads from a webhook
    ///
    /// Nothing is sent or stored, and the signature is not verified. No running node is needed.
    Try(payload::TryPayloadArgs),
    /// Print a built-in recipe, to read it or to use it as a starting point
    Recipe {
        /// Name of the recipe
        #[arg(value_parser = built_in().map(|(name, _)| name))]
        name: String,
    },
}

/// A message to try a provider with. No node has to run.
#[derive(Debug, clap::Args)]
pub(crate) struct TestProviderArgs {
    /// Name of the provider in the configuration
    name: String,
    /// Recipient: an email address, phone number, device token, browser push subscription (JSON) or chat id
    #[arg(long, value_name = "ADDRESS", allow_hyphen_values = true)]
    to: String,
    /// Subject of an email, or title of a push notification
    #[arg(long, default_value = "A test")]
    subject: String,
    /// Text of the message
    #[arg(long, default_value = "This is a test of Baton.")]
    text: String,
    /// Category of the message; some recipes send marketing messages on a separate stream
    #[arg(long, default_value = "transactional", value_parser = ["transactional", "service", "marketing"])]
    category: String,
    /// Template stored at the provider, to send instead of the text
    #[arg(long = "provider-template", value_name = "NAME")]
    held: Option<String>,
    /// Language of the provider template
    #[arg(long, default_value = "en_US", requires = "held")]
    language: String,
    /// Value for the next placeholder of the provider template; may be repeated
    #[arg(long = "parameter", value_name = "VALUE", requires = "held")]
    parameters: Vec<String>,
    /// Path to the TOML configuration file; `BATON__SECTION__KEY` environment variables override it
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
}

impl ProviderVerb {
    pub(crate) async fn run(self) -> Result<CommandOutput, CliError> {
        match self {
            Self::Test(test) => test.run().await,
            Self::Try(payload) => payload.run(),
            Self::Recipe { name } => {
                let text = built_in()
                    .into_iter()
                    .find_map(|(known, text)| (known == name).then_some(text))
                    .unwrap_or_default();
                Ok(CommandOutput::new(json!({"name": name, "text": text}), text.trim_end()))
            }
        }
    }
}

impl TestProviderArgs {
    async fn run(self) -> Result<CommandOutput, CliError> {
        let Self { name, to, subject, text, category, held, language, parameters, config } = self;
        refuse_endpoint_flag(&name)?;
        let loaded = LoadedConfig::load(config.as_deref(), &[]).map_err(|error| refused(&error))?;
        let trial = ProviderTrial {
            provider: name,
            to,
            subject,
            text,
            hosted_template: held.map(|name| HostedTemplate {
                name,
                language,
                parameters,
                ..HostedTemplate::default()
            }),
            category: match category.as_str() {
                "marketing" => Category::Marketing,
                "service" => Category::Service,
                _ => Category::Transactional,
            },
        };
        let ProviderTrialResult { exchange, own_tracking, mailbox } =
            trial.run(&loaded.config).await.map_err(|error| refused(&error))?;
        let (explanation, exit) = match &exchange.outcome {
            ProviderOutcome::Accepted { provider_message_id } => {
                (provider_message_id.as_deref().unwrap_or_default(), CliExit::Success)
            }
            other => (other.reason(), CliExit::Refused),
        };
        let marked = |mark: &str, text: &Option<String>| {
            text.as_ref().map(|text| {
                text.lines()
                    .map(|line| format!("{mark} {}", one_line(line, usize::MAX)).trim_end().to_owned())
                    .collect::<Vec<_>>()
                    .join("\n")
            })
        };
        let outcome = exchange.outcome.name();
        let tracking =
            own_tracking.as_ref().map(|what| format!("the recipe cannot turn off the provider's own tracking: {what}"));
        let verdict = if explanation.is_empty() { outcome.to_owned() } else { format!("{outcome}: {explanation}") };
        let mailbox_error = mailbox.as_ref().and_then(|opened| opened.as_ref().err()).map(ToString::to_string);
        let mailbox = mailbox.map(|opened| match opened {
            Ok((name, emails)) => {
                format!("the mailbox of {name} can be read, and has {}", counted(emails, "email"))
            }
            Err(error) => format!("the mailbox cannot be read: {error}"),
        });
        let parts = [marked(">", &exchange.request), marked("<", &exchange.response), tracking, mailbox, Some(verdict)];
        let value = json!({
            "request": exchange.request,
            "answer": exchange.response,
            "outcome": outcome,
            "said": explanation,
            "own_tracking": own_tracking,
            "mailbox_error": mailbox_error,
        });
        let mut output = CommandOutput::new(value, parts.into_iter().flatten().collect::<Vec<_>>().join("\n\n"));
        output.exit = if mailbox_error.is_some() { CliExit::Refused } else { exit };
        Ok(output)
    }
}

/// `--endpoint` names a node. Ignoring it would send a real message for a user who meant a mock of the provider. The
/// arguments are searched directly because the parsed value may also come from `BATON_ENDPOINT`, which is harmless
/// here.
fn refuse_endpoint_flag(provider: &str) -> Result<(), CliError> {
    if std::env::args_os().any(|word| word.to_string_lossy().split('=').next() == Some("--endpoint")) {
        let advice = format!("to send to a mock, set `delivery.providers.{provider}.endpoint` in the configuration");
        return Err(CliError::usage("`--endpoint` names a Baton node, which this command does not use", advice));
    }
    Ok(())
}

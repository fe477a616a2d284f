//! `baton template`

mod preview;
mod render_args;
mod send_test;

use crate::{CliError, ClusterConnection, CommandOutput};

/// Preview and test templates.
#[derive(Debug, clap::Subcommand)]
pub enum TemplateVerb {
    /// Render a template for a customer without sending it
    ///
    /// Also lists every missing value that would prevent the message from being sent.
    Preview(preview::PreviewTemplateArgs),
    /// Send a test message to an address of your choice
    ///
    /// The template is rendered for a customer, but the test does not count as a message to that customer.
    SendTest(send_test::SendTestArgs),
}

impl TemplateVerb {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        match self {
            Self::Preview(verb) => verb.run(connection).await,
            Self::SendTest(verb) => verb.run(connection).await,
        }
    }
}
